// The pages of a range of ranks of a tree as they were at one moment, while the tree changes. Made in O(blocks +
// changed pages) and holding no more than that: pages that are clean are read again when their turn comes, from a view
// of the store; changed pages are in memory anyway and are pinned.
//
// Invariants: (1) what is in memory stands for a stored row only while the view says that it has not changed; (2) the
// view has each page that is still to come and has no pin; (3) after close() nothing is read.

import { assert } from '../../base/assert.js'
import { isUnstored } from '../chunks.js'
import { Table } from '../row.js'
import type { Rows, RowsView } from '../rows.js'
import { BlockBody } from './block-body.js'
import { DescriptorBlock } from './descriptor-block.js'
import type { Page } from '../pages/page.js'
import { readDelta } from './delta-read.js'
import { chunkOfPage } from './page-node.js'
import type { PageNode, TreeIdentity } from './page-node.js'
import { PagePin } from './page-pin.js'
import { decodePageOf, rowFromChunk } from './page-read.js'
import type { ReadCost } from '../../base/read-cost.js'

/** The objects for one page or block, about. */
const REF_BYTES = 400

/** Items [from, to) of a page, with what its descriptor said at that moment. */
export interface SpanRef<K, P extends Page<K>> {
  /** Of the tree, or one that was read again for this snapshot alone. */
  readonly node: PageNode<K, P>
  readonly firstKey: K
  readonly pageNo: number
  readonly count: number
  readonly bodyBytes: number
  readonly deltaBytes: number
  readonly deltaRuns: number
  readonly from: number
  readonly to: number
  unstored: Buffer | undefined
  pin: PagePin<P> | undefined
  /** No view has the page as it was, so its pin stays. */
  isReplaced: boolean
}

/** The part of a block that is still to come. */
interface BlockRef<K, P extends Page<K>> {
  readonly live: DescriptorBlock<K, P>
  readonly firstKey: K
  /** In reading order: the pages that are passed, then the items before the range, and the items in the range. */
  passed: number
  skip: number
  rest: number
  /** With the sums of that moment, for as long as the view has the block. */
  twin: DescriptorBlock<K, P> | undefined
  /** The descriptors in the view, once they were needed. */
  stored: BlockBody<K, P> | undefined
  /** In place of a twin. The last to be read comes first. */
  spans: SpanRef<K, P>[] | undefined
}

/** Says whether pages that begin at `first` and end before `next` (undefined: the end) are wanted. */
export type PageFilter<K> = (first: K, next: K | undefined) => boolean

export class SnapshotSpans<K, P extends Page<K>> {
  view: RowsView
  /** With the chunks that the tree had at that moment. */
  readonly tree: TreeIdentity<K, P>
  readonly isBackwards: boolean
  isClosed = false
  readonly #rows: Rows
  /** The last to be read comes first. */
  readonly #blocks: BlockRef<K, P>[] = []
  readonly #filter: PageFilter<K> | undefined
  /** All that exist and were not let go, whether next() has given them or not. */
  readonly #spans = new Set<SpanRef<K, P>>()
  #pinnedBytes = 0

  /**
   * @param blocks those with items of the range in them
   * @param skip items of the first block (the last, when going backwards) before the range
   */
  constructor(
    rows: Rows,
    blocks: DescriptorBlock<K, P>[],
    skip: number,
    items: number,
    backwards: boolean,
    filter?: PageFilter<K>,
  ) {
    assert(filter === undefined || !backwards, 'a filter is for going forwards')
    this.#rows = rows
    this.tree = { ...blocks[0].tree, chunks: blocks[0].tree.chunks?.slice() }
    this.view = rows.view(this.tree.id)
    this.isBackwards = backwards
    this.#filter = filter
    for (const block of this.ordered(blocks)) {
      const rest = Math.min(block.count - skip, items)
      this.#blocks.push(this.#take(block, skip, rest))
      items -= rest
      skip = 0
    }
    this.#blocks.reverse()
  }

  #take(live: DescriptorBlock<K, P>, skip: number, rest: number): BlockRef<K, P> {
    const { firstKey, body } = live
    const block: BlockRef<K, P> = {
      live,
      firstKey,
      passed: 0,
      skip,
      rest,
      twin: undefined,
      stored: undefined,
      spans: undefined,
    }
    if (!live.inline && live.dirtyEpoch === 0) {
      block.twin = new DescriptorBlock<K, P>(live.tree, live.number, firstKey)
      block.twin.setSums(live.nodeCount, live.count, live.bodyBytes, live.summaryMin)
      return block
    }
    assert(body !== undefined, 'a changed block is resident')
    for (const span of this.#expand(block, body)) if (!this.#isStored(span)) this.#pinLive(span)
    return block
  }

  /** Makes all spans of a block, which then needs no view. */
  #expand(block: BlockRef<K, P>, body: BlockBody<K, P>): SpanRef<K, P>[] {
    const spans: SpanRef<K, P>[] = []
    while (block.rest > 0) spans.push(this.#nextIn(block, body))
    block.twin = block.stored = undefined
    return (block.spans = spans.reverse())
  }

  /** Whether a view that is opened now has the span's page as its node describes it. */
  #isStored({ node, pageNo }: SpanRef<K, P>): boolean {
    return node.dirtyEpoch === 0 && !(node.isChunk && isUnstored(this.#rows, chunkOfPage(this.tree, pageNo)))
  }

  #pinLive(span: SpanRef<K, P>): void {
    const { node, pageNo, count, bodyBytes } = span
    const { tree, resident } = node
    assert(resident !== undefined || node.isChunk, 'a changed page is resident')
    const read = (): P => decodePageOf(tree, pageNo, rowFromChunk(tree, node, this.#rows), count, bodyBytes)
    this.#pin(span, (node.pin ??= new PagePin(resident ?? read(), this.#rows.cache, resident === undefined)))
  }

  #pin(span: SpanRef<K, P>, pin: PagePin<P>): void {
    span.pin = pin
    pin.holders++
    this.#pinnedBytes += span.bodyBytes
  }

  #unpin(span: SpanRef<K, P>): void {
    const { pin, node } = span
    if (pin === undefined) return
    span.pin = undefined
    this.#pinnedBytes -= span.bodyBytes
    if (--pin.holders > 0) return
    if (node.pin === pin) node.pin = undefined
    pin.end()
  }

  /** Turns ascending order into reading order, or the reverse, in place. */
  ordered<T>(items: T[]): T[] {
    return this.isBackwards ? items.reverse() : items
  }

  get cost(): ReadCost {
    const ownBytes = (this.#blocks.length + this.#spans.size) * REF_BYTES
    return { ownBytes, pinnedBytes: this.#pinnedBytes, diskBytes: this.view.keptBytes }
  }

  /** The next page with items of the range; undefined at the end. @throws CorruptionError */
  next(): SpanRef<K, P> | undefined {
    const filter = this.#filter
    for (let block; (block = this.#blocks.at(-1)) !== undefined;) {
      const nextBlockKey = this.#blocks.at(-2)?.firstKey
      const isUnread = block.twin !== undefined && block.passed === 0
      const body = isUnread && filter?.(block.firstKey, nextBlockKey) === false ? undefined : this.#bodyOf(block)
      const span = body === undefined ? block.spans?.pop() : this.#nextIn(block, body)
      const isLast = body === undefined ? !block.spans?.length : block.rest === 0
      if (isLast) this.#blocks.pop()
      if (span === undefined) continue
      if (filter === undefined) return span
      const nextKey = isLast ? nextBlockKey : (body?.keyAt(block.passed) ?? block.spans!.at(-1)!.firstKey)
      if (filter(span.firstKey, nextKey)) return span
      this.letGo(span)
    }
    return undefined
  }

  /** Of a block that has a twin. @throws CorruptionError */
  #bodyOf(block: BlockRef<K, P>): BlockBody<K, P> | undefined {
    const { live, twin } = block
    if (twin === undefined) return undefined
    const isLive = this.view.isUnchanged(live)
    if (isLive && live.body !== undefined) return live.body
    if (block.stored !== undefined) return block.stored
    const encoded = (isLive && live.encoded) || twin.decodeRow(this.view.read(Table.Blocks, twin.rowKey()))
    return (block.stored = new BlockBody(twin, encoded))
  }

  /** The block must have further items. It adds no node to the tree. */
  #nextIn(block: BlockRef<K, P>, body: BlockBody<K, P>): SpanRef<K, P> {
    for (;;) {
      const at = this.isBackwards ? body.length - ++block.passed : block.passed++
      const node = body.nodeIfAny(at) ?? body.detachedNodeAt(at)
      const { firstKey, pageNo, count, bodyBytes, deltaBytes, deltaRuns, unstored } = node
      if (block.skip >= count) {
        block.skip -= count
        continue
      }
      const taken = Math.min(count - block.skip, block.rest)
      const from = this.isBackwards ? count - block.skip - taken : block.skip
      const to = from + taken
      block.skip = 0
      block.rest -= taken
      const span = {
        node,
        firstKey,
        pageNo,
        count,
        bodyBytes,
        deltaBytes,
        deltaRuns,
        from,
        to,
        unstored,
        pin: undefined,
        isReplaced: false,
      }
      this.#spans.add(span)
      return span
    }
  }

  /** The page of a span, which is valid until the tree changes. Lets go of it. @throws CorruptionError */
  read(span: SpanRef<K, P>): { page: P; from: number; to: number } {
    const page = this.inMemory(span) ?? this.#readPage(span)
    page.own?.()
    this.letGo(span)
    return { page, from: span.from, to: span.to }
  }

  /** See OpenRead.renew(). Returns whether the view is another one now. */
  renew(bytesMax: number): boolean {
    if (this.isClosed || !this.view.isOutdated) return false
    const { changes } = this.view
    const blocks = this.#blocks.filter(({ twin }) => twin !== undefined && changes.has(twin.partNumber))
    const blockBytes = blocks.reduce((sum, { twin }) => sum + twin!.nodeCount * REF_BYTES, 0)
    if (blockBytes > bytesMax) return false
    for (const block of blocks) this.#expand(block, this.#bodyOf(block)!)
    const spans = Array.from(this.#spans)
    for (const span of spans) {
      // A trim changes no row, but a checkpoint that is repeated may store the page without the trimmed items.
      const isTrimmed = span.pin !== undefined && span.node.bodyBytes !== span.bodyBytes
      span.isReplaced ||= isTrimmed || changes.has(span.pageNo)
    }
    const lost = spans.filter(({ isReplaced, pin }) => isReplaced && pin === undefined)
    if (lost.reduce((sum, { bodyBytes }) => sum + bodyBytes, blockBytes) > bytesMax) return false
    for (const span of lost) this.#pin(span, new PagePin(this.#readPage(span), this.#rows.cache, true))
    const view = this.#rows.view(this.tree.id)
    this.view.close()
    this.view = view
    for (const span of spans) {
      if (span.isReplaced) continue
      span.unstored = span.node.unstored
      if (this.#isStored(span)) this.#unpin(span)
    }
    return true
  }

  /** Lets go of all pages and of the view. */
  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#blocks.length = 0
    for (const span of this.#spans) this.letGo(span)
    this.view.close()
  }

  /** The page is not needed any more. */
  letGo(span: SpanRef<K, P>): void {
    this.#spans.delete(span)
    this.#unpin(span)
  }

  inMemory({ node, bodyBytes, deltaBytes, pin }: SpanRef<K, P>): P | undefined {
    if (pin !== undefined) return pin.page
    // As long as the page's own record stays the same, its delta only grows, and only a trim changes its size.
    const isSame = this.view.isUnchanged(node) && node.deltaBytes === deltaBytes && node.bodyBytes === bodyBytes
    return isSame ? node.resident : undefined
  }

  #readPage(span: SpanRef<K, P>): P {
    const { node, count, bodyBytes } = span
    const changes = readDelta(node, span, this.view)
    const value = rowFromChunk(this.tree, span, this.view) ?? this.view.read(Table.Pages, node.rowKey())
    return decodePageOf(node.tree, node.pageNo, value, count, bodyBytes, changes)
  }
}
