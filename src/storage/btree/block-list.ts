// The index blocks of a tree in order, kept balanced, with the running sum of their items. The sums are kept up to the
// first block that changed since they were used, so that appends cost nothing and a rank costs one pass over what
// changed.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import type { Page, PageCodec } from '../pages/page.js'
import type { Rows } from '../rows.js'
import type { BlockBody } from './block-body.js'
import { NODES_INLINE_MAX, NODES_PER_BLOCK_MAX } from './block-body.js'
import { DescriptorBlock, INLINE_BLOCK_NO } from './descriptor-block.js'

/** A page or block below this share of its maximum is merged with a neighbour, where that needs no read. */
export const MERGE_BELOW = 1 / 4
/** What a merged page or block may fill at most, so that it is not split again at once. */
export const MERGED_MAX = 1 / 2
const NO_SUMS = new Float64Array(1)
const NO_BLOCKS: never[] = []

export class BlockList<K, P extends Page<K>> {
  readonly blocks: DescriptorBlock<K, P>[] = NO_BLOCKS
  /** before[i] is the number of items in blocks [0, i); right for i <= #valid. */
  #before = NO_SUMS
  #valid = 0

  insert(this: Mutable<BlockList<K, P>>, at: number, block: DescriptorBlock<K, P>): void {
    // An array of just one: of very many small trees most never have another, and a push makes room for seventeen.
    if (this.blocks.length === 0) this.blocks = [block]
    else this.blocks.splice(at, 0, block)
    this.#renumber(at)
  }

  remove(at: number): void {
    this.blocks.splice(at, 1)
    this.#renumber(at)
  }

  /** Gives the descriptors in `body`, and their sums, to another block in the same place. */
  replace(body: BlockBody<K, P>, block: DescriptorBlock<K, P>): void {
    const old = body.block
    block.setSums(old.nodeCount, old.count, old.bodyBytes, old.summaryMin, old.visibleMin)
    block.body = body
    body.block = block
    block.index = old.index
    this.blocks[old.index] = block
  }

  clear(this: Mutable<BlockList<K, P>>): void {
    this.blocks = NO_BLOCKS
    this.#before = NO_SUMS
    this.#valid = 0
  }

  /** Must be called when the item count of block `at` changed. */
  countChanged(at: number): void {
    if (at < this.#valid) this.#valid = at
  }

  /** Items in blocks [0, at). */
  countBefore(at: number): number {
    if (at > this.#valid) this.#sumUpTo(at)
    return this.#before[at]
  }

  /** The block with the item of `rank`, which must be below the number of all items. */
  indexAtRank(rank: number): number {
    let low = 0
    let high = this.blocks.length - 1
    if (high > this.#valid) this.#sumUpTo(high)
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#before[middle] <= rank) low = middle
      else high = middle - 1
    }
    return low
  }

  /** The last block whose first key is <= `key`; the first block when there is none. */
  indexFor(key: K, codec: PageCodec<K, P>): number {
    const blocks = this.blocks
    const prefix = codec.prefix?.(key) ?? 0
    let low = 0
    let high = blocks.length - 1
    // The last block is tried first, because most lookups of a stream ID end there.
    for (let middle = high; low < high; middle = (low + high + 1) >>> 1) {
      const block = blocks[middle]
      if (block.prefix === prefix ? codec.compare(block.firstKey, key) <= 0 : block.prefix < prefix) low = middle
      else high = middle - 1
    }
    return low
  }

  /** Moves the descriptors of `source` from `at` on to the end of `target`. */
  moveNodes(rows: Rows, source: BlockBody<K, P>, at: number, target: BlockBody<K, P>): void {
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
      block.countNodes(sign * moved.length, rows.cache)
      this.countChanged(block.index)
    }
  }

  /** After a descriptor was removed from `body`: merges sparse blocks, and moves a small tree into its root. */
  rebalance(rows: Rows, body: BlockBody<K, P>): void {
    const { block } = body
    if (body.length === 0) this.#removeBlock(rows, block)
    else {
      block.firstKey = body.keyAt(0)
      if (!block.inline && body.length < NODES_PER_BLOCK_MAX * MERGE_BELOW) this.#merge(rows, block.index)
    }
    if (this.blocks.length !== 1) return
    const only = this.blocks[0]
    // A block that is not loaded is not worth a read: the next removal from it comes here again.
    if (only.inline || only.nodeCount > NODES_INLINE_MAX / 2 || only.body === undefined) return
    rows.markDirty(only)
    this.replace(only.body, new DescriptorBlock<K, P>(only.tree, INLINE_BLOCK_NO, only.firstKey))
    only.deleteRow(rows.cache)
  }

  #merge(rows: Rows, index: number): void {
    for (let leftIndex = Math.max(index - 1, 0); leftIndex <= index; leftIndex++) {
      const left = this.blocks[leftIndex]?.body
      const right = this.blocks[leftIndex + 1]?.body
      if (left === undefined || right === undefined) continue
      if (left.length + right.length > NODES_PER_BLOCK_MAX * MERGED_MAX) continue
      rows.markDirty(left.block)
      rows.markDirty(right.block)
      this.moveNodes(rows, right, 0, left)
      return this.#removeBlock(rows, right.block)
    }
  }

  #removeBlock(rows: Rows, block: DescriptorBlock<K, P>): void {
    this.remove(block.index)
    if (!block.inline) block.deleteRow(rows.cache)
  }

  #sumUpTo(at: number): void {
    if (at >= this.#before.length) {
      const grown = new Float64Array(Math.max(16, at * 2))
      grown.set(this.#before)
      this.#before = grown
    }
    const before = this.#before
    const blocks = this.blocks
    for (let i = this.#valid; i < at; i++) before[i + 1] = before[i] + blocks[i].count
    this.#valid = at
  }

  #renumber(from: number): void {
    const blocks = this.blocks
    for (let i = from; i < blocks.length; i++) blocks[i].index = i
    if (from < this.#valid) this.#valid = from
  }
}
