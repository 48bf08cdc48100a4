// Keeps the index blocks of a tree balanced: moves page descriptors between blocks, merges sparse blocks, and moves the
// descriptors of a small tree into its root. The sums of each block follow.

import { assert } from '../../base/assert.js'
import type { Page } from '../pages/page.js'
import type { Rows } from '../rows.js'
import type { BlockList } from './block-list.js'
import { NODES_INLINE_MAX, NODES_PER_BLOCK_MAX } from './block-body.js'
import type { BlockBody } from './block-body.js'
import { DescriptorBlock, INLINE_BLOCK_NO } from './descriptor-block.js'
import type { TreeIdentity } from './page-node.js'

/** A page or block below this share of its maximum is merged with a neighbour, where that needs no read. */
export const MERGE_BELOW = 1 / 4
/** What a merged page or block may fill at most, so that it is not split again at once. */
export const MERGED_MAX = 1 / 2

/** The block has gained `delta` descriptors. */
export function countNodes<K, P extends Page<K>>(rows: Rows, block: DescriptorBlock<K, P>, delta: number): void {
  block.nodeCount += delta
  block.charge(rows.cache)
}

/** Moves the descriptors of `source` from `at` on to the end of `target`. */
export function moveNodes<K, P extends Page<K>>(
  rows: Rows,
  list: BlockList<K, P>,
  source: BlockBody<K, P>,
  at: number,
  target: BlockBody<K, P>,
): void {
  assert(source.block.dirtyEpoch > 0 && target.block.dirtyEpoch > 0, 'blocks are marked dirty before they change')
  let count = 0
  let bodyBytes = 0
  let { summaryMin, visibleMin } = target.block
  const moved = source.moveTo(target, at)
  for (const node of moved) {
    count += node.count
    bodyBytes += node.bodyBytes
    summaryMin = Math.min(summaryMin, node.summary)
    visibleMin = Math.min(visibleMin, node.visibleSummary)
  }
  target.block.firstKey = target.keyAt(0)
  target.block.summaryMin = summaryMin
  target.block.visibleMin = visibleMin
  for (const [block, sign] of [
    [source.block, -1],
    [target.block, 1],
  ] as const) {
    block.count += sign * count
    block.bodyBytes += sign * bodyBytes
    countNodes(rows, block, sign * moved.length)
    list.countChanged(block.index)
  }
}

/** Gives the descriptors in `body`, and their sums, to another block in the same place. */
export function replaceBlock<K, P extends Page<K>>(
  list: BlockList<K, P>,
  body: BlockBody<K, P>,
  block: DescriptorBlock<K, P>,
): void {
  const old = body.block
  block.nodeCount = old.nodeCount
  block.count = old.count
  block.bodyBytes = old.bodyBytes
  block.summaryMin = old.summaryMin
  block.visibleMin = old.visibleMin
  block.body = body
  body.block = block
  list.replace(old.index, block)
}

/** After a descriptor was removed from `body`. */
export function rebalance<K, P extends Page<K>>(
  rows: Rows,
  list: BlockList<K, P>,
  tree: TreeIdentity<K, P>,
  body: BlockBody<K, P>,
): void {
  const { block } = body
  if (body.length === 0) removeBlock(rows, list, block)
  else {
    block.firstKey = body.keyAt(0)
    if (!block.inline && body.length < NODES_PER_BLOCK_MAX * MERGE_BELOW) mergeBlock(rows, list, block.index)
  }
  if (list.blocks.length !== 1) return
  const only = list.blocks[0]
  // A block that is not loaded is not worth a read: the next removal from it comes here again.
  if (only.inline || only.nodeCount > NODES_INLINE_MAX / 2 || only.body === undefined) return
  rows.markDirty(only)
  replaceBlock(list, only.body, new DescriptorBlock<K, P>(tree, INLINE_BLOCK_NO, only.firstKey))
  deleteRow(rows, only)
}

function mergeBlock<K, P extends Page<K>>(rows: Rows, list: BlockList<K, P>, index: number): void {
  for (let leftIndex = Math.max(index - 1, 0); leftIndex <= index; leftIndex++) {
    const left = list.blocks[leftIndex]?.body
    const right = list.blocks[leftIndex + 1]?.body
    if (left === undefined || right === undefined) continue
    if (left.length + right.length > NODES_PER_BLOCK_MAX * MERGED_MAX) continue
    rows.markDirty(left.block)
    rows.markDirty(right.block)
    moveNodes(rows, list, right, 0, left)
    return removeBlock(rows, list, right.block)
  }
}

function removeBlock<K, P extends Page<K>>(rows: Rows, list: BlockList<K, P>, block: DescriptorBlock<K, P>): void {
  list.remove(block.index)
  if (!block.inline) deleteRow(rows, block)
}

function deleteRow<K, P extends Page<K>>(rows: Rows, block: DescriptorBlock<K, P>): void {
  assert(block.dirtyEpoch > 0, 'a block is marked dirty before it is removed')
  rows.cache.forget(block)
  block.body = undefined
  block.removed = true
}
