// Has the next checkpoint rewrite the parts of a tree whose stored form still holds removed items: a page with a delta
// that removes or replaces some, a trimmed first page, and a separator that is not part of a live key.

import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { peekChunk } from '../chunks.js'
import { countChanges } from '../pages/item-changes.js'
import { PAGE_KIND } from '../pages/page.js'
import type { Page } from '../pages/page.js'
import { countIn } from '../pages/page-row.js'
import { Table } from '../row.js'
import type { Rows } from '../rows.js'
import { readDelta } from './delta-read.js'
import type { Descriptor } from './encoded-descriptors.js'
import type { OrderedPages, PageNode } from './ordered-pages.js'
import { chunkOfPage } from './page-node.js'

/** A separator of this length in a tree of fields is only a hash. */
const HASH_BYTES = 8
const ITEMS_AHEAD = 4096
const scratch: Descriptor = { pageNo: 0, count: 0, bodyBytes: 0, summary: 0, deltaBytes: 0, deltaRuns: 0 }

/** For a tree of entries or of items. @param current is called right before each step, and gives the tree */
export function* purgeTree<K, P extends Page<K>>(current: () => OrderedPages<K, P> | undefined): Steps {
  let from: K | undefined
  do from = yield* step(() => purgeNext(current(), from))
  while (from !== undefined)
}

/** Purges one page at most, and returns the separator at which to go on. */
function purgeNext<K, P extends Page<K>>(tree: OrderedPages<K, P> | undefined, from: K | undefined): K | undefined {
  if (tree === undefined || tree.released || tree.pageCount === 0) return undefined
  const { codec, blocks } = tree
  const block = blocks[from === undefined ? 0 : tree.list.indexFor(from, codec)]
  const body = tree.descriptorsOf(block)
  const keptBytes = codec.kind === PAGE_KIND.wire ? Infinity : codec.kind === PAGE_KIND.fields ? HASH_BYTES : 0
  let index = from === undefined ? 0 : body.indexFor(from)
  for (let isDone = false; index < body.length && !isDone; index++) {
    const mayBeTrimmed = codec.restOf !== undefined && index + block.index === 0
    const mayHoldItems = mayBeTrimmed || body.describe(index, scratch).deltaBytes > 0
    const mayHoldKey = keptBytes < Infinity && codec.encodeKey(body.keyAt(index)).length > keptBytes
    isDone = mayHoldItems || mayHoldKey
    if (!isDone) continue
    const node = tree.nodeAt(block, index)
    const firstKey = mayHoldKey ? tree.page(node, keptBytes === 0 ? ITEMS_AHEAD : 0).keyAt(0) : undefined
    if (mayHoldItems && holdsRemoved(tree.rows, node)) tree.willChange(node)
    if (firstKey === undefined) continue
    const separator = codec.encodeKey(node.firstKey)
    const isLive = codec.encodeKey(firstKey).subarray(0, separator.length).equals(separator)
    if (!isLive) tree.raiseSeparator(node, firstKey)
  }
  return index < body.length ? body.keyAt(index) : blocks.at(block.index + 1)?.firstKey
}

function holdsRemoved<K, P extends Page<K>>(rows: Rows, node: PageNode<K, P>): boolean {
  if (node.dirtyEpoch !== 0) return true
  if (node.isChunk) return peekChunk(rows, chunkOfPage(node.tree, node.pageNo)).length > node.bodyBytes
  if (node.tree.codec.kind === PAGE_KIND.wire && node.deltaBytes > 0) return true
  const changes = readDelta(node, node, rows)
  const storedCount = countIn(rows.read(Table.Pages, node.rowKey(), 'borrowed')) ?? NaN
  // The counts agree only if each change has added an item, and no trim has removed one.
  return storedCount + (changes === undefined ? 0 : countChanges(changes)) !== node.count
}
