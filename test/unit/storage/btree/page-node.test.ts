import t from 'tap'
import { InvariantError } from '../../../../src/base/assert.js'
import { CorruptionError } from '../../../../src/base/errors.js'
import { idOf } from '../../../../src/base/stream-id.js'
import { ByteReader } from '../../../../src/storage/pages/byte-reader.js'
import { ByteWriter } from '../../../../src/storage/pages/byte-writer.js'
import { BlockBody } from '../../../../src/storage/btree/block-body.js'
import { DescriptorBlock } from '../../../../src/storage/btree/descriptor-block.js'
import { scanDescriptors } from '../../../../src/storage/btree/encoded-descriptors.js'
import { PageNode } from '../../../../src/storage/btree/page-node.js'
import { decodePageRow } from '../../../../src/storage/pages/page-row.js'
import { PAGE_KIND } from '../../../../src/storage/pages/page.js'
import { recordCodec } from '../../../../src/storage/pages/record-page.js'
import { wireCodec } from '../../../../src/storage/pages/wire-page.js'
import { numberedKey, StoreObject, Table } from '../../../../src/storage/row.js'
import type { BorrowedImage } from '../../../../src/storage/row.js'
import { SLOW } from '../../../support/slow.js'

const codec = recordCodec({ kind: PAGE_KIND.consumerPel, payloadBytes: 0 })
const tree = { id: 77, codec, owner: new StoreObject(1) }

function node(pageNo = 5) {
  const made = new PageNode(tree, pageNo, idOf(1_700_000_000_000, 2))
  Object.assign(made, { count: 300, bodyBytes: 4800, summary: 2 ** 40 })
  return made
}

t.test('a descriptor comes back as it was written', async t => {
  const writer = new ByteWriter(8)
  node().writeTo(writer)
  Object.assign(node(0xffffffff), { firstKey: idOf(1_700_000_000_001) }).writeTo(writer)
  const reader = new ByteReader(writer.done(), 'the block')
  const { firstKey } = node()
  const body = new BlockBody(new DescriptorBlock(tree, 1, firstKey), scanDescriptors(reader, codec, 2).encoded)
  t.match(body.nodeAt(0), { pageNo: 5, count: 300, bodyBytes: 4800, summary: 2 ** 40, firstKey })
  t.equal(body.nodeAt(1).pageNo, 0xffffffff)
  reader.end()
})

t.test('a descriptor of no page, or of an empty one, is refused', async t => {
  for (const wrong of [{ pageNo: 0 }, { pageNo: 2 ** 32 }, { count: 0 }]) {
    const writer = new ByteWriter(8)
    Object.assign(node(), wrong).writeTo(writer)
    t.throws(() => scanDescriptors(new ByteReader(writer.done(), 'the block'), codec, 1), CorruptionError)
  }
})

t.test('its row is the page’s; only a clean page can be evicted', async t => {
  const page = codec.empty()
  page.insert(idOf(7))
  const made = node()
  t.throws(() => made.encodeRow(), InvariantError)
  made.resident = page
  t.equal(made.table, Table.Pages)
  t.same(made.rowKey(), numberedKey(77, 5))
  t.same(decodePageRow(made.encodeRow(), codec.kind, 1, made.what), page.encodeBody())
  made.dirtyEpoch = 3
  t.equal(made.evict(), false)
  t.equal(made.resident, page)
  made.dirtyEpoch = 0
  t.equal(made.evict(), true)
  t.equal(made.resident, undefined)
})

t.test('a stream page is handed out as it is, and as it was: whatever is done to the page later', SLOW, async t => {
  const page = wireCodec.empty()
  const fields = Buffer.from('$1\r\nf\r\n$1\r\nv\r\n')
  const append = (ms: number) => page.append(idOf(ms), 1, fields, 0, fields.length)
  for (let ms = 1; ms <= 8; ms++) append(ms)
  const streamNode = new PageNode({ ...tree, codec: wireCodec }, 5, idOf(1))
  t.throws(() => streamNode.imageRow(), InvariantError)
  streamNode.resident = page
  const changes = {
    append: () => append(9),
    'fill its buffer and get another': () => Array.from({ length: 900 }, (_, i) => append(10 + i)),
    'lose its first entry': () => page.removeRange(0, 1),
    'lose one in the middle': () => page.removeRange(3, 4),
    'lose its last and get another': () => (page.removeRange(page.count - 1, page.count), append(2000)),
    'be split': () => page.splitOff(2),
  }
  for (const [what, change] of Object.entries(changes)) {
    const whole = streamNode.encodeRow()
    const image = streamNode.imageRow() as BorrowedImage
    t.equal(image.bytes, page.bytes, 'nothing was copied')
    change()
    t.same(image.whole(), whole, `it may ${what}`)
    t.notSame(streamNode.encodeRow(), whole)
  }
})
