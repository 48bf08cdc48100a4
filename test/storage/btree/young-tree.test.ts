import t from 'tap'
import { collectNow } from '../../support/collect-now.js'
import { idOf } from '../../../src/base/stream-id.js'
import type { StreamId } from '../../../src/base/stream-id.js'
import { OrderedPages } from '../../../src/storage/btree/ordered-pages.js'
import { wireCodec } from '../../../src/storage/pages/wire-page.js'
import type { WirePage } from '../../../src/storage/pages/wire-page.js'
import { YOUNG_PAGES_MAX, YoungTree } from '../../../src/storage/btree/young-tree.js'
import { DirtyRows } from '../../../src/storage/checkpoint/dirty-rows.js'
import { MemoryRows } from '../../support/memory-rows.js'
import { LentImage, StoreObject, Table } from '../../../src/storage/row.js'

type Tree = OrderedPages<StreamId, WirePage> | YoungTree<StreamId, WirePage>

const FIELDS = Buffer.from(`$1\r\nf\r\n$100\r\n${'x'.repeat(100)}\r\n`)
const OWNER = new StoreObject(99)
const PER_PAGE = 2
/** Four blocks. */
const PAGES = 52

const wholeTree = (rows: MemoryRows, young?: YoungTree<StreamId, WirePage>) =>
  new OrderedPages(rows, OWNER, wireCodec, () => undefined, young?.grownUp())

function append(tree: Tree): void {
  const id = idOf(tree.count + 1)
  const node = tree.count % PER_PAGE === 0 ? tree.appendNode(id) : tree.last()!
  tree.willChange(node).append(id, 1, FIELDS, 0, FIELDS.length)
  tree.changed(node)
}

/** All that the store knows of it after a checkpoint. */
function traces(tree: Tree, rows: MemoryRows): string {
  rows.flushAndEvict()
  const stored = [Table.Pages, Table.Blocks].flatMap(table => [...rows.scan(table, Buffer.alloc(0))])
  const bytes = Buffer.concat([tree.encodeRoot(), ...stored.flatMap(({ key, value }) => [key, value])])
  return `${tree.count} ${bytes.toString('latin1')}`
}

t.test('at each size it leaves what a whole tree does, and so does the one that it becomes', async t => {
  // Appends between two checkpoints: a page in parts, and several pages on both sides of the end of a block.
  for (const perCheckpoint of [1, 11]) {
    for (let youngEntries = 0; youngEntries <= PAGES * PER_PAGE; youngEntries += perCheckpoint === 1 ? 13 : 1) {
      const [rows, modelRows] = [new MemoryRows(), new MemoryRows()]
      const young = new YoungTree(rows, OWNER, wireCodec)
      const model = wholeTree(modelRows)
      let tree: Tree = young
      const differing: number[] = []
      for (let entries = 0; entries <= PAGES * PER_PAGE + perCheckpoint; entries++) {
        if (entries === youngEntries) tree = wholeTree(rows, young)
        if (entries % perCheckpoint === 0 && traces(tree, rows) !== traces(model, modelRows)) differing.push(entries)
        append(tree)
        append(model)
      }
      t.same(differing, [], `grown up with ${youngEntries} entries`)
    }
  }
})

t.test('the tree that takes over finds pages that are stored, in the cache and changed', async t => {
  for (let stored = 1; stored < PAGES; stored++) {
    const rows = new MemoryRows()
    const young = new YoungTree(rows, OWNER, wireCodec)
    for (let i = 0; i < stored * PER_PAGE; i++) {
      append(young)
      rows.flushAndEvict()
    }
    for (let i = 0; i < 2 * PER_PAGE; i++) append(young)
    rows.flush()
    for (let i = 0; i <= PER_PAGE; i++) append(young)
    const tree = wholeTree(rows, young)
    const ids = Array.from({ length: tree.count }, (_, rank) => idOf(rank + 1))
    t.same(
      ids.map(id => tree.find(id)).map(place => place && tree.page(place.node).keyAt(place.index)),
      ids,
    )
    t.equal(young.last(), undefined, 'and nobody else keeps its nodes')
    tree.release()
    t.equal(rows.cache.bytesUsed, 0, 'nor any that the cache knows')
  }
})

t.test('it is full with so many pages in memory, and no longer once they have left', async t => {
  const rows = new MemoryRows()
  const young = new YoungTree(rows, OWNER, wireCodec)
  while (!young.isFull) append(young)
  t.equal(young.last()?.pageNo, YOUNG_PAGES_MAX)
  rows.flushAndEvict()
  t.equal(young.isFull, false)
})

t.test('a cut gets its blocks as they were, whatever is appended before they are encoded', async t => {
  const cutsOf = (make: (rows: MemoryRows) => Tree): string[] => {
    const [rows, dirty] = [new MemoryRows(), new DirtyRows()]
    rows.touch = row => dirty.touch(row)
    const tree = make(rows)
    const stored = new Map<string, string>()
    const states: string[] = []
    while (tree.count < PAGES * PER_PAGE) {
      const cut = dirty.cut()
      for (let i = 0; i < PER_PAGE + 1; i++) append(tree)
      while (!cut.allEncoded) {
        cut.encodeNext((row, value) => {
          const bytes = value instanceof LentImage ? value.whole() : value
          stored.set(`${row.table} ${row.rowKey().toString('hex')}`, bytes?.toString('latin1') ?? '')
        })
      }
      dirty.encoded()
      cut.cleanSome(Infinity)
      rows.cache.evictAll()
      states.push([...stored].sort().join())
    }
    return states
  }
  t.same(
    cutsOf(rows => new YoungTree(rows, OWNER, wireCodec)),
    cutsOf(rows => wholeTree(rows)),
  )
})

t.test('of pages that have left memory it keeps no nodes', async t => {
  const rows = new MemoryRows()
  const young = new YoungTree(rows, OWNER, wireCodec)
  const nodes: WeakRef<object>[] = []
  while (young.count < PAGES * PER_PAGE) {
    for (let i = 0; i < PER_PAGE; i++) append(young)
    nodes.push(new WeakRef(young.last()!))
    rows.flushAndEvict()
  }
  await new Promise(setImmediate)
  collectNow()
  t.same(nodes.map(node => node.deref()).filter(node => node !== undefined).length, 1)
  t.equal(young.last()?.pageNo, PAGES)
})

t.test('a page that was stored 8 bytes above the maximum is split only when it grows', async t => {
  for (const isYoung of [true, false]) {
    const [rows, codec] = [new MemoryRows(), { ...wireCodec }]
    const tree = isYoung ? new YoungTree(rows, OWNER, codec) : new OrderedPages(rows, OWNER, codec, () => undefined)
    for (let i = 0; i < PER_PAGE; i++) append(tree)
    rows.flushAndEvict()
    const node = tree.last()!
    codec.bodyBytesMax = node.bodyBytes - 8
    const page = tree.willChange(node)
    tree.changed(node)
    t.equal(tree.last()!.count, PER_PAGE)
    if (isYoung) continue
    page.append(idOf(9), 1, FIELDS, 0, FIELDS.length)
    tree.changed(node)
    t.same([tree.count, tree.last()!.count], [3, 1])
  }
})
