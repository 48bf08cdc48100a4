import t from 'tap'
import { CorruptionError } from '../../../../src/base/errors.js'
import { idOf } from '../../../../src/base/stream-id.js'
import type { StreamId } from '../../../../src/base/stream-id.js'
import { BlockBody } from '../../../../src/storage/btree/block-body.js'
import { DescriptorBlock } from '../../../../src/storage/btree/descriptor-block.js'
import { PageNode } from '../../../../src/storage/btree/page-node.js'
import { PAGE_KIND } from '../../../../src/storage/pages/page.js'
import { recordCodec } from '../../../../src/storage/pages/record-page.js'
import type { RecordPage } from '../../../../src/storage/pages/record-page.js'
import { StoreObject } from '../../../../src/storage/row.js'
import { seeded } from '../../../support/seeded.js'

type Body = BlockBody<StreamId, RecordPage>

const codec = recordCodec({ kind: PAGE_KIND.consumerPel, payloadBytes: 0 })
const tree = { id: 77, codec, owner: new StoreObject(1) }
const nodeOf = (pageNo: number, ms: number, count: number) =>
  Object.assign(new PageNode<StreamId, RecordPage>(tree, pageNo, idOf(ms)), { count, bodyBytes: count * 16 })

/** A block whose page i begins with ID i*10 and has so many items. */
function block(...counts: number[]): DescriptorBlock<StreamId, RecordPage> {
  const made = new DescriptorBlock<StreamId, RecordPage>(tree, 3, idOf(10))
  const body = new BlockBody(made)
  for (const [i, count] of counts.entries()) {
    body.insert(i, nodeOf(i + 1, (i + 1) * 10, count))
    made.nodeCount++
    made.count += count
    made.bodyBytes += count * 16
  }
  made.body = body
  return made
}

const pageNumbers = (body: Body) => body.nodes().map(node => node.pageNo)

t.test('nodes know their place through inserts, removals and moves', async t => {
  const body = block(5, 6, 7, 8).body!
  t.equal(body.countBefore(3), 18)
  body.insert(1, nodeOf(9, 15, 100))
  t.same(pageNumbers(body), [1, 9, 2, 3, 4])
  body.remove(2)
  t.same(
    body.nodes().map(node => node.index),
    [0, 1, 2, 3],
  )
  t.equal(body.countBefore(4), 5 + 100 + 7 + 8)
  const target = block(1).body!
  body.moveTo(target, 2)
  t.same(pageNumbers(body), [1, 9])
  t.same(pageNumbers(target), [1, 3, 4])
  t.ok(target.nodes().every((node, index) => node.index === index && node.body === target))
  t.equal(target.countBefore(3), 1 + 7 + 8)
})

t.test('a block comes back from its row as it was, and is searched without a node', async t => {
  const made = block(5, 6, 7)
  const body = new BlockBody(made, made.decodeRow(made.encodeRow()))
  t.same([body.indexFor(idOf(25)), body.countBefore(2), body.placeOf(11)], [1, 11, { at: 2, index: 0 }])
  t.same(body.nodes(), [])
  t.match(body.nodeAt(1), { pageNo: 2, count: 6, bodyBytes: 96, firstKey: idOf(20), index: 1 })
  t.same(pageNumbers(body), [2])
  t.same(body.encode(), made.body!.encode())
})

t.test('a row that contradicts the root, or itself, is refused by name', async t => {
  const made = block(5, 6, 7)
  const row = made.encodeRow()
  const refused = { name: 'CorruptionError', message: /descriptor block 3 of tree 77/ }
  for (const change of [{ count: 17 }, { bodyBytes: 1 }, { nodeCount: 2 }, { nodeCount: 4 }, { firstKey: idOf(9) }]) {
    t.throws(() => Object.assign(block(5, 6, 7), change as object).decodeRow(row), refused, JSON.stringify(change))
  }
  t.throws(() => made.decodeRow(undefined), CorruptionError)
  t.throws(() => made.decodeRow(row.subarray(0, row.length - 1)), CorruptionError)
  made.body!.nodeAt(2).firstKey = idOf(20)
  t.throws(() => block(5, 6, 7).decodeRow(made.encodeRow()), /out of order/)
})

t.test('a block leaves when it is clean and no page of it is resident; a held node keeps its body', async t => {
  for (const leave of ['evict', 'shrink'] as const) {
    const made = block(5, 6)
    const body = made.body!
    made.dirtyEpoch = 1
    t.equal(made[leave](), false)
    made.dirtyEpoch = 0
    body.nodeAt(1).resident = codec.empty()
    t.equal(made[leave](), false)
    body.nodeAt(1).resident = undefined
    body.nodeAt(1).visibleSummary = body.nodeAt(1).summary + 1
    t.equal(made[leave](), true)
    t.equal(body.nodeAt(1).visibleSummary, body.nodeAt(1).summary, 'as in a body that is read anew')
    t.equal(made.body, undefined)
    t.same(made.encoded, leave === 'shrink' ? body.toEncoded() : undefined)
    t.equal(made[leave](), false)
    t.equal(made.revived(), body)
    t.equal(made.revived(), undefined, 'once')
  }
})

t.test('a body answers alike, whichever of its descriptors have nodes', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const answers = (body: Body, ms: number, at: number) => ({
    index: body.indexFor(idOf(ms)),
    before: body.countBefore(at),
    place: body.placeOf(body.countBefore(at)),
    bounded: body.firstWithSummaryAtMost(at, 1),
    lowest: body.summaryMin(false),
    next: body.pageNoAfter(at),
    bytes: body.encode().toString('hex'),
  })
  let differences = 0
  for (let round = 0; round < 60; round++) {
    const counts = Array.from({ length: random.between(2, 100) }, () => random.between(1, 300))
    const objects = block(...counts).body!
    for (const node of objects.nodes()) node.summary = random.below(9)
    const mixed = new BlockBody(block().body!.block, objects.toEncoded())
    for (let step = 0; step < 25 && objects.length > 1; step++) {
      const [at, kind, count] = [random.below(objects.length), random.below(6), random.between(1, 300)]
      for (const body of [objects, mixed]) {
        const { msLo } = body.nodeAt(at).firstKey
        if (kind === 0) body.setSizes(at, count, 16 * count)
        else if (kind === 1) body.remove(at)
        else if (kind === 2 && msLo % 10 === 0 && body.indexFor(idOf(msLo + 9)) === at) {
          body.insert(at + 1, nodeOf(200 + step, msLo + 5, count))
        } else if (kind === 3 && at > body.length - 4 && at > 0) body.moveTo(block().body!, at)
        else if (kind === 4 && at === 0) body.setSeparator(0, idOf(1))
      }
      const [ms, probe] = [random.below(1100), random.below(objects.length)]
      if (JSON.stringify(answers(mixed, ms, probe)) !== JSON.stringify(answers(objects, ms, probe))) differences++
    }
  }
  t.equal(differences, 0)
})
