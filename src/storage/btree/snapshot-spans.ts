// The pages of a range of ranks of a tree as they were at one moment, while the tree changes. Made in O(blocks +
// changed pages) and holding no more than that: pages that are clean are read again when their turn comes, from the
// view of the store opened with it; changed pages are in memory anyway and are pinned.
//
// Invariants: (1) what is in memory stands for a stored row only while the view says that it has not changed; (2) after
// close() nothing is read.

import { assert } from '../../base/assert.js'
import { isUnstored } from '../chunks.js'
import { Table } from '../row.js'
import type { Rows, RowsView } from '../rows.js'
import { BlockBody } from './block-body.js'
import { DescriptorBlock } from './descriptor-block.js'
import type { Page } from '../pages/page.js'
import { readDelta } from './delta-read.js'
import type { DeltaState } from './delta-read.js'
import { chunkOfPage } from './page-node.js'
import type { PageNode, TreeIdentity } from './page-node.js'
import { PagePin } from './page-pin.js'
import { decodePageOf, rowFromChunk } from './page-read.js'
import type { ReadCost } from '../../base/read-cost.js'

/** The objects for one page or block, about. */
const REF_BYTES = 200

/** A page as its descriptor said at that moment. */
interface PageRef<K, P extends Page<K>> extends DeltaState {
  /** Of the tree, or one that was read again for this snapshot alone. */
  readonly node: PageNode<K, P>
  readonly pageNo: number
  readonly count: number
  readonly bodyBytes: number
  readonly pin: PagePin<P> | undefined
}

/** A block: its pages, or, when it was clean, what is needed to read it again. */
interface BlockRef<K, P extends Page<K>> {
  readonly live: DescriptorBlock<K, P>
  readonly count: number
  readonly pages: readonly PageRef<K, P>[] | undefined
  /** With the sums of that moment, and no body; of a clean block. */
  readonly twin: DescriptorBlock<K, P> | undefined
}

/** Items [from, to) of a page. */
export interface SpanRef<K, P extends Page<K>> {
  readonly ref: PageRef<K, P>
  readonly from: number
  readonly to: number
}

/** Says whether pages that begin at `first` and end before `next` (undefined: the end) are wanted. */
export type PageFilter<K> = (first: K, next: K | undefined) => boolean

export class SnapshotSpans<K, P extends Page<K>> {
  readonly view: RowsView
  /** With the chunks that the tree had at that moment. */
  readonly tree: TreeIdentity<K, P>
  readonly #blocks: BlockRef<K, P>[] = []
  readonly isBackwards: boolean
  readonly #filter: PageFilter<K> | undefined
  /** Items to pass over before the first one wanted, and items still to come. */
  #skip: number
  #rest: number
  /** The next block, and the next page in it: counted from the end when going backwards. */
  #block = 0
  #page = 0
  #pages: readonly PageRef<K, P>[] | undefined
  /** The pages whose pins it holds. */
  readonly #pinned = new Set<PageRef<K, P>>()
  #pinnedBytes = 0
  isClosed = false

  /**
   * @param blocks those with items [from, to) in them
   * @param skip items of the first block (the last, when going backwards) before the range
   */
  constructor(
    rows: Rows,
    blocks: readonly DescriptorBlock<K, P>[],
    skip: number,
    items: number,
    backwards: boolean,
    filter?: PageFilter<K>,
  ) {
    this.view = rows.view()
    this.tree = { ...blocks[0].tree, chunks: blocks[0].tree.chunks?.slice() }
    this.isBackwards = backwards
    this.#filter = filter
    this.#skip = skip
    this.#rest = items
    for (const block of blocks) this.#blocks.push(this.#take(block, rows))
    if (backwards) this.#blocks.reverse()
  }

  #take(block: DescriptorBlock<K, P>, rows: Rows): BlockRef<K, P> {
    const { count, body } = block
    if (!block.inline && block.dirtyEpoch === 0) {
      const twin = new DescriptorBlock<K, P>(block.tree, block.number, block.firstKey)
      twin.setSums(block.nodeCount, count, block.bodyBytes, block.summaryMin)
      return { live: block, count, pages: undefined, twin }
    }
    assert(body !== undefined, 'a changed block is resident')
    const pages = this.ordered(nodesOf(body).map(node => this.#hold(node, rows)))
    return { live: block, count, pages, twin: undefined }
  }

  /** Pins a page that the view lacks: a changed one, or one whose chunk no checkpoint has stored yet. */
  #hold(node: PageNode<K, P>, rows: Rows): PageRef<K, P> {
    const { tree, pageNo, count, bodyBytes, resident } = node
    const isUnstoredChunk = node.isChunk && isUnstored(rows, chunkOfPage(tree, pageNo))
    if (node.dirtyEpoch === 0 && !isUnstoredChunk) return refOf(node)
    assert(resident !== undefined || isUnstoredChunk, 'a changed page is resident')
    const read = (): P => decodePageOf(tree, pageNo, rowFromChunk(tree, node, rows), count, bodyBytes)
    const pin = (node.pin ??= new PagePin(resident ?? read(), rows.cache, resident === undefined))
    pin.holders++
    this.#pinnedBytes += bodyBytes
    const ref = refOf(node, pin)
    this.#pinned.add(ref)
    return ref
  }

  /** Turns ascending order into reading order, or the reverse, in place. */
  ordered<T>(items: T[]): T[] {
    return this.isBackwards ? items.reverse() : items
  }

  get cost(): ReadCost {
    const ownBytes = (this.#blocks.length + this.#pinned.size + (this.#pages?.length ?? 0)) * REF_BYTES
    return { ownBytes, pinnedBytes: this.#pinnedBytes, diskBytes: this.view.keptBytes }
  }

  /** The next page with items of the range; undefined at the end. @throws CorruptionError */
  next(): SpanRef<K, P> | undefined {
    for (let ref; this.#rest > 0 && !this.isClosed && (ref = this.#nextRef());) {
      const span = this.#spanOf(ref)
      if (span !== undefined) return span
      this.letGo(ref)
    }
    return undefined
  }

  /** The page of a span, which is valid until the tree changes. Lets go of it. @throws CorruptionError */
  read({ ref, from, to }: SpanRef<K, P>): { page: P; from: number; to: number } {
    const page = this.inMemory(ref) ?? this.#readPage(ref)
    page.own?.()
    this.letGo(ref)
    return { page, from, to }
  }

  /** Lets go of all pages and of the view. */
  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    for (const ref of this.#pinned) this.letGo(ref)
    this.view.close()
  }

  /** The page is not needed any more. */
  letGo(ref: PageRef<K, P>): void {
    const { pin, node } = ref
    if (pin === undefined || !this.#pinned.delete(ref)) return
    this.#pinnedBytes -= ref.bodyBytes
    if (--pin.holders > 0) return
    if (node.pin === pin) node.pin = undefined
    pin.end()
  }

  inMemory({ node, bodyBytes, deltaBytes, pin }: PageRef<K, P>): P | undefined {
    if (pin !== undefined) return pin.page
    // As long as the page's own record stays the same, its delta only grows, and only a trim changes its size.
    const isSame = this.view.isUnchanged(node) && node.deltaBytes === deltaBytes && node.bodyBytes === bodyBytes
    return isSame ? node.resident : undefined
  }

  #readPage(ref: PageRef<K, P>): P {
    const { node, count, bodyBytes } = ref
    const changes = readDelta(node, ref, this.view)
    const value = rowFromChunk(this.tree, ref, this.view) ?? this.view.read(Table.Pages, node.rowKey())
    return decodePageOf(node.tree, node.pageNo, value, count, bodyBytes, changes)
  }

  /** The items of a page that are in the range and wanted. */
  #spanOf(ref: PageRef<K, P>): SpanRef<K, P> | undefined {
    const { count } = ref
    if (this.#skip >= count) {
      this.#skip -= count
      return undefined
    }
    const taken = Math.min(count - this.#skip, this.#rest)
    const from = this.isBackwards ? count - this.#skip - taken : this.#skip
    this.#skip = 0
    this.#rest -= taken
    if (this.#filter?.(ref.node.firstKey, this.#peekKey()) === false) return undefined
    return { ref, from, to: from + taken }
  }

  /** The separator of the page that comes next, going forwards. */
  #peekKey(): K | undefined {
    assert(!this.isBackwards, 'a filter is for going forwards')
    const next = this.#pages?.[this.#page]
    return next === undefined ? this.#nextBlockKey() : next.node.firstKey
  }

  #nextBlockKey(): K | undefined {
    const block = this.#blocks[this.#block + 1]
    return block === undefined ? undefined : (block.twin ?? block.pages![0].node).firstKey
  }

  #nextRef(): PageRef<K, P> | undefined {
    for (;;) {
      const block = this.#blocks[this.#block]
      if (block === undefined) return undefined
      this.#pages ??= this.#passes(block) ? [] : (block.pages ?? this.#read(block))
      if (this.#page < this.#pages.length) return this.#pages[this.#page++]
      this.#block++
      this.#page = 0
      this.#pages = undefined
    }
  }

  /** True when no page of a block that would have to be read is wanted; then it is counted as passed over. */
  #passes({ twin, count }: BlockRef<K, P>): boolean {
    if (this.#filter === undefined || twin === undefined) return false
    if (this.#filter(twin.firstKey, this.#nextBlockKey())) return false
    this.#rest -= Math.min(count - this.#skip, this.#rest)
    this.#skip = 0
    return true
  }

  #read({ live, twin }: BlockRef<K, P>): PageRef<K, P>[] {
    assert(twin !== undefined, 'a block without pages was clean')
    const isLive = live.isLoaded && this.view.isUnchanged(live)
    const encoded = isLive ? live.encoded : twin.decodeRow(this.view.read(Table.Blocks, twin.rowKey()))
    const body = encoded === undefined ? live.body! : new BlockBody(twin, encoded)
    return this.ordered(nodesOf(body).map(node => refOf(node)))
  }
}

/** Returns a node for each descriptor, without adding nodes to the tree. */
function nodesOf<K, P extends Page<K>>(body: BlockBody<K, P>): PageNode<K, P>[] {
  return Array.from({ length: body.length }, (_, i) => body.nodeIfAny(i) ?? body.detachedNodeAt(i))
}

function refOf<K, P extends Page<K>>(node: PageNode<K, P>, pin?: PagePin<P>): PageRef<K, P> {
  const { pageNo, count, bodyBytes, deltaBytes, deltaRuns, unstored } = node
  return { node, pageNo, count, bodyBytes, deltaBytes, deltaRuns, unstored, pin }
}
