// The items of a range of ranks of a tree as they were at one moment, a page at a time, while the tree changes. Made in
// O(blocks + changed pages) and holding no more than that: pages that are clean are read again when their turn comes,
// from the view of the store opened with it; changed pages are in memory anyway and are pinned. Nothing is admitted to
// the page cache: a reply over everything does not drive out what others use.
//
// Invariants: (1) a page is given out for the time until the next call only; (2) what is in memory stands for a stored
// row only while the view says that it has not changed; (3) after close() nothing is read.

import { assert } from '../../base/assert.js'
import type { RowRef } from '../cache/page-misses.js'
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
import { decodePageOf, rowFromChunk, rowsOfPage } from './page-read.js'

/** Bytes of pages that are fetched at a time, and how many pages at most. */
const WINDOW_BYTES = 512 * 1024
const WINDOW_PAGES = 64

/** Items [from, to) of a page. */
export interface PageSpan<P> {
  readonly page: P
  readonly from: number
  readonly to: number
}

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

interface SpanRef<K, P extends Page<K>> {
  readonly ref: PageRef<K, P>
  readonly from: number
  readonly to: number
}

interface Window<K, P extends Page<K>> {
  readonly spans: SpanRef<K, P>[]
  /** Undefined when nothing has to be fetched, or it has been. */
  ready: Promise<void> | undefined
}

/** Says whether pages that begin at `first` and end before `next` (undefined: the end) are wanted. */
export type PageFilter<K> = (first: K, next: K | undefined) => boolean

export class TreeSnapshot<K, P extends Page<K>> {
  readonly #view: RowsView
  /** With the chunks that the tree had at that moment. */
  readonly #tree: TreeIdentity<K, P>
  readonly #blocks: BlockRef<K, P>[] = []
  readonly #backwards: boolean
  readonly #filter: PageFilter<K> | undefined
  /** Items to pass over before the first one wanted, and items still to come. */
  #skip: number
  #rest: number
  /** The next block, and the next page in it: counted from the end when going backwards. */
  #block = 0
  #page = 0
  #pages: readonly PageRef<K, P>[] | undefined
  #window: Window<K, P> = { spans: [], ready: undefined }
  #ahead: Window<K, P> | undefined
  /** Bytes of changed pages that are held. */
  pinnedBytes = 0
  #closed = false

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
    this.#view = rows.view()
    this.#tree = { ...blocks[0].tree, chunks: blocks[0].tree.chunks?.slice() }
    this.#backwards = backwards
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
      twin.nodeCount = block.nodeCount
      twin.count = count
      twin.bodyBytes = block.bodyBytes
      return { live: block, count, pages: undefined, twin }
    }
    assert(body !== undefined, 'a changed block is resident')
    const pages = this.#ordered(nodesOf(body).map(node => this.#hold(node, rows)))
    return { live: block, count, pages, twin: undefined }
  }

  /** Pins a page that the view lacks: a changed one, or one whose chunk no checkpoint has stored yet. */
  #hold(node: PageNode<K, P>, rows: Rows): PageRef<K, P> {
    const { tree, pageNo, count, bodyBytes, resident } = node
    const isUnstoredChunk = node.isChunk && isUnstored(rows, chunkOfPage(tree, pageNo))
    if (node.dirtyEpoch === 0 && !isUnstoredChunk) return refOf(node)
    assert(resident !== undefined || isUnstoredChunk, 'a changed page is resident')
    const read = (): P => decodePageOf(tree, pageNo, rowFromChunk(tree, node, rows), count, bodyBytes)
    const pin = (node.pin ??= new PagePin(resident ?? read()))
    pin.holders++
    this.pinnedBytes += bodyBytes
    return refOf(node, pin)
  }

  #ordered(pages: PageRef<K, P>[]): PageRef<K, P>[] {
    return this.#backwards ? pages.reverse() : pages
  }

  /** What must be waited for before next(); undefined when it can be called now. */
  fetch(): Promise<void> | undefined {
    if (this.#window.spans.length > 0 || this.#closed) return undefined
    const window = this.#ahead ?? this.#plan()
    if (window.ready !== undefined) {
      this.#ahead = window
      return window.ready.then(() => void (window.ready = undefined))
    }
    this.#window = window
    // Read ahead: while this window is sent, the next is fetched.
    this.#ahead = window.spans.length > 0 ? this.#plan() : undefined
    return undefined
  }

  /** The next page with items of the range; undefined at the end. @throws CorruptionError */
  next(): PageSpan<P> | undefined {
    if (this.#closed) return undefined
    if (this.#window.spans.length === 0 && this.fetch() !== undefined) {
      // Whoever does not wait reads from the disk.
      this.#window = this.#ahead!
      this.#ahead = undefined
    }
    const span = this.#window.spans.shift()
    if (span === undefined) return undefined
    const page = this.#pageOf(span.ref)
    page.own?.()
    this.#letGo(span.ref)
    return { page, from: span.from, to: span.to }
  }

  /** Lets go of all pages and of the view. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    for (const span of this.#window.spans) this.#letGo(span.ref)
    for (const span of this.#ahead?.spans ?? []) this.#letGo(span.ref)
    for (let i = this.#page; i < (this.#pages?.length ?? 0); i++) this.#letGo(this.#pages![i])
    const next = this.#pages === undefined ? this.#block : this.#block + 1
    for (const { pages } of this.#blocks.slice(next)) for (const ref of pages ?? []) this.#letGo(ref)
    this.#view.close()
  }

  #letGo({ pin, node, bodyBytes }: PageRef<K, P>): void {
    if (pin === undefined) return
    this.pinnedBytes -= bodyBytes
    if (--pin.holders > 0) return
    if (node.pin === pin) node.pin = undefined
    else pin.page.release?.()
  }

  #pageOf(ref: PageRef<K, P>): P {
    return this.#inMemory(ref) ?? this.#readPage(ref)
  }

  #inMemory({ node, deltaBytes, pin }: PageRef<K, P>): P | undefined {
    if (pin !== undefined) return pin.page
    // As long as the page's own record stays the same, its delta only grows.
    return this.#view.isUnchanged(node) && node.deltaBytes === deltaBytes ? node.resident : undefined
  }

  #readPage(ref: PageRef<K, P>): P {
    const { node, count, bodyBytes } = ref
    const changes = readDelta(node, ref, this.#view)
    const value = rowFromChunk(this.#tree, ref, this.#view) ?? this.#view.read(Table.Pages, node.rowKey())
    return decodePageOf(node.tree, node.pageNo, value, count, bodyBytes, changes)
  }

  /** Takes the next spans, as many as are fetched at a time, and has those fetched that are not in memory. */
  #plan(): Window<K, P> {
    const spans: SpanRef<K, P>[] = []
    const rows: RowRef[] = []
    let bytes = 0
    while (this.#rest > 0 && spans.length < WINDOW_PAGES && bytes < WINDOW_BYTES) {
      const ref = this.#nextRef()
      if (ref === undefined) break
      const span = this.#spanOf(ref)
      if (span === undefined) {
        this.#letGo(ref)
        continue
      }
      spans.push(span)
      bytes += ref.bodyBytes
      if (this.#inMemory(ref) === undefined) rows.push(...rowsOfPage(this.#tree, ref, ref.unstored))
    }
    return { spans, ready: rows.length === 0 ? undefined : this.#view.fetch(rows) }
  }

  /** The items of a page that are in the range and wanted. */
  #spanOf(ref: PageRef<K, P>): SpanRef<K, P> | undefined {
    const { count } = ref
    if (this.#skip >= count) {
      this.#skip -= count
      return undefined
    }
    const taken = Math.min(count - this.#skip, this.#rest)
    const from = this.#backwards ? count - this.#skip - taken : this.#skip
    this.#skip = 0
    this.#rest -= taken
    if (this.#filter?.(ref.node.firstKey, this.#peekKey()) === false) return undefined
    return { ref, from, to: from + taken }
  }

  /** The separator of the page that comes next, going forwards. */
  #peekKey(): K | undefined {
    assert(!this.#backwards, 'a filter is for going forwards')
    const next = this.#pages?.[this.#page]
    if (next !== undefined) return next.node.firstKey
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
    const next = this.#blocks[this.#block + 1]
    const nextKey = next === undefined ? undefined : (next.twin ?? next.pages![0].node).firstKey
    if (this.#filter(twin.firstKey, nextKey)) return false
    const taken = Math.min(count - this.#skip, this.#rest)
    this.#skip = 0
    this.#rest -= taken
    return true
  }

  #read({ live, twin }: BlockRef<K, P>): PageRef<K, P>[] {
    assert(twin !== undefined, 'a block without pages was clean')
    const isLive = live.isLoaded && this.#view.isUnchanged(live)
    const encoded = isLive ? live.encoded : twin.decodeRow(this.#view.read(Table.Blocks, twin.rowKey()))
    const body = encoded === undefined ? live.body! : new BlockBody(twin, encoded)
    return this.#ordered(nodesOf(body).map(node => refOf(node)))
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
