import t from 'tap'
import { idOf } from '../../src/base/stream-id.js'
import type { StreamId } from '../../src/base/stream-id.js'
import { NODES_INLINE_MAX } from '../../src/pages/descriptor-block.js'
import { OrderedPages } from '../../src/pages/ordered-pages.js'
import { wireCodec } from '../../src/pages/wire-page.js'
import type { WirePage } from '../../src/pages/wire-page.js'
import { YoungTree } from '../../src/pages/young-tree.js'
import { MemoryRows } from '../../src/store/memory-rows.js'
import { StoreObject, Table } from '../../src/store/row.js'

type Tree = OrderedPages<StreamId, WirePage> | YoungTree<StreamId, WirePage>

const FIELDS = Buffer.from(`$1\r\nf\r\n$100\r\n${'x'.repeat(100)}\r\n`)
const OWNER = new StoreObject(99)
const PER_PAGE = 5

const wholeTree = (rows: MemoryRows, young?: YoungTree<StreamId, WirePage>) =>
  new OrderedPages(rows, OWNER, wireCodec, () => undefined, young?.grownUp())

function append(tree: Tree): void {
  const id = idOf(tree.count + 1)
  const node = tree.count % PER_PAGE === 0 ? tree.appendNode(id) : tree.last()!
  tree.willChange(node).append(id, 1, FIELDS, 0, FIELDS.length)
  tree.changed(node)
}

/** All that the store and the cache know of it after a checkpoint. */
function traces(tree: Tree, rows: MemoryRows): unknown {
  const { dirtyCount } = rows
  rows.flush()
  const stored = [Table.Pages, Table.Blocks].map(table => [...rows.scan(table, Buffer.alloc(0))])
  return { count: tree.count, root: tree.encodeRoot(), dirtyCount, stored, cachedBytes: rows.cache.bytesUsed }
}

t.test('at each size it leaves what a whole tree does, and so does the one that it becomes', async t => {
  for (const youngEntries of [0, 1, PER_PAGE + 2, NODES_INLINE_MAX * PER_PAGE]) {
    const [rows, modelRows] = [new MemoryRows(), new MemoryRows()]
    const young = new YoungTree(rows, OWNER, wireCodec)
    const model = wholeTree(modelRows)
    let tree: Tree = young
    const [found, wanted] = [[traces(tree, rows)], [traces(model, modelRows)]]
    for (let entries = 0; entries < (NODES_INLINE_MAX + 2) * PER_PAGE; entries++) {
      if (entries === youngEntries) {
        t.equal(young.isFull, entries === NODES_INLINE_MAX * PER_PAGE)
        tree = wholeTree(rows, young)
      }
      append(tree)
      append(model)
      found.push(traces(tree, rows))
      wanted.push(traces(model, modelRows))
    }
    t.same(found, wanted, `grown up with ${youngEntries} entries`)
  }
})

t.test('the tree that takes over finds pages that are stored, in the cache and changed', async t => {
  const rows = new MemoryRows()
  const young = new YoungTree(rows, OWNER, wireCodec)
  for (let i = 0; i < PER_PAGE; i++) append(young)
  t.equal(rows.flushAndEvict(), 1)
  t.throws(() => young.page(young.last()!), /a young tree reads no page/)
  for (let i = 0; i < PER_PAGE; i++) append(young)
  rows.flush()
  append(young)
  const tree = wholeTree(rows, young)
  const ids = Array.from({ length: 2 * PER_PAGE + 1 }, (_, rank) => idOf(rank + 1))
  t.same(
    ids.map(id => tree.find(id)).map(place => place && tree.page(place.node).keyAt(place.index)),
    ids,
  )
  t.equal(young.last(), undefined, 'and nobody else keeps its nodes')
})
