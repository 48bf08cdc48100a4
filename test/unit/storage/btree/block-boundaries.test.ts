// Reads of a tree that cross its index blocks. Each page holds one item, so that little data fills several blocks.

import t from 'tap'
import type { Test } from 'tap'
import { OrderedPages } from '../../../../src/storage/btree/ordered-pages.js'
import { itemCodec } from '../../../../src/storage/pages/item-page.js'
import { ReadRows } from '../../../../src/storage/read-rows.js'
import { StoreObject } from '../../../../src/storage/row.js'
import { MemoryRows } from '../../../support/memory-rows.js'

const KEYS = Array.from({ length: 200 }, (_, i) => Buffer.from(String(i).padStart(3, '0')))

function treeOfBlocks(t: Test) {
  const rows = new MemoryRows(1 << 20)
  const tree = new OrderedPages(rows, new StoreObject(rows.newId()), itemCodec(), () => undefined)
  for (const key of KEYS) {
    const node = tree.appendNode(key)
    tree.willChange(node).set(key, key)
    tree.changed(node)
  }
  t.ok(tree.blocks.length > 2, 'the tree has several blocks')
  return tree
}

t.test('a snapshot keeps its order across blocks, in both directions', async t => {
  const tree = treeOfBlocks(t)
  const expected = KEYS.slice(3, 195).map(String)
  for (const backwards of [false, true]) {
    const snapshot = tree.snapshot(3, 195, backwards)
    const seen: string[] = []
    for (let span; (span = snapshot.next()) !== undefined;) seen.push(String(span.page.keyAt(span.from)))
    snapshot.close()
    t.same(seen, backwards ? expected.toReversed() : expected)
  }
})

t.test("a batch of keys ends with its page, also if that is a block's last", async t => {
  const tree = treeOfBlocks(t)
  t.same(
    KEYS.map((key, at) => tree.countWithin(tree.nodeFor(key)!, KEYS, at)),
    KEYS.map(() => 1),
  )
})

t.test('a read-only pass holds no evicted block, and a node from before an eviction still leads on', async t => {
  const written = treeOfBlocks(t)
  while (written.rows.flushAndEvict() > 0);
  const rows = new ReadRows(written.rows)
  rows.cache.bytesMax = 0
  const tree = new OrderedPages(rows, new StoreObject(1), itemCodec(), () => undefined, written.encodeRoot())
  const [first, seen] = [tree.first()!, [] as string[]]
  for (let node = first; node !== undefined; node = tree.next(node)) {
    for (let i = 0; i < 4; i++) rows.cache.advance()
    seen.push(String(tree.page(node).keyAt(0)))
  }
  t.same(seen, KEYS.map(String))
  t.same([tree.blocks[0].body, tree.blocks[0].revived()], [undefined, undefined])
  t.same([tree.page(first).keyAt(0), tree.page(tree.next(first)!).keyAt(0)], KEYS.slice(0, 2))
})
