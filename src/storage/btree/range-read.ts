// Reads a short range of a tree whose pages may be cold. The descriptors tell which pages the range needs, so all pages
// are requested before the first is read. A page that is used for the first time stays in a buffer of the command, and
// gets neither a node nor a place in the cache.

import { unlessCorrupt } from '../../base/errors.js'
import type { PageMiss } from '../cache/page-misses.js'
import { Requests } from '../cache/requests.js'
import type { Page } from '../pages/page.js'
import type { Rows } from '../rows.js'
import type { DescriptorBlock } from './descriptor-block.js'
import { DescriptorCursor } from './descriptor-cursor.js'
import { readAhead, SCAN_PAGES_MIN } from './page-fetch.js'
import { borrowPage } from './page-read.js'
import type { PageTree } from './page-tree.js'
import type { PageSpan } from './tree-snapshot.js'

/** A longer range goes through the cache, or is streamed to the client. */
const BYTES_MAX = 768 * 1024
const PAGES_MAX = 64
/** A reader that needs more commands than this to pass a page moves the page out of the arena. */
export const COPIES_MAX = 8

export interface RangeQuery<K> {
  /** The read goes from this key towards `until`, and includes both. */
  readonly from: K
  readonly until: K
  readonly itemsMax: number
  readonly backwards: boolean
  /** The reader is known to continue after the range, as a consumer group does. */
  readonly isQueue: boolean
  /** Estimates the fraction of the keys between two separators that lies below `key`. */
  shareBelow(key: K, first: K, next: K): number
}

/**
 * Returns the items of the range in reading order, valid until the command ends, or the miss that the command must wait
 * for. Returns undefined for a range that is too long to be read in this way.
 * @throws CorruptionError
 */
export function readRange<K, P extends Page<K>>(
  tree: PageTree<K, P>,
  query: RangeQuery<K>,
): PageSpan<P>[] | PageMiss | undefined {
  return tree.rows.buffers.isOpen ? new RangeRead(tree, query).run() : undefined
}

/** A page that was read without being cached. */
interface PageUse<K, P extends Page<K>> {
  readonly block: DescriptorBlock<K, P>
  readonly index: number
  /** Identifies the page, and whether only its rest was read. */
  readonly part: number
  readonly bodyBytes: number
}

class RangeRead<K, P extends Page<K>> {
  readonly #tree: PageTree<K, P>
  readonly #rows: Rows
  readonly #query: RangeQuery<K>
  readonly #requests: Requests
  readonly #cursor: DescriptorCursor<K, P>
  readonly #uses: PageUse<K, P>[] = []
  #itemsLeft: number
  /** The number and total size of the pages read so far. */
  #pages = 0
  #bytes = 0
  /** How many pages from the cursor on have been requested. */
  #requested = 0

  constructor(tree: PageTree<K, P>, query: RangeQuery<K>) {
    this.#tree = tree
    this.#rows = tree.rows
    this.#query = query
    this.#requests = new Requests(tree.rows)
    this.#cursor = new DescriptorCursor(tree, this.#requests)
    this.#itemsLeft = query.itemsMax
  }

  run(): PageSpan<P>[] | PageMiss | undefined {
    const [cursor, query] = [this.#cursor, this.#query]
    const spans: PageSpan<P>[] = []
    let hasRead = false
    let isOnPage = this.#itemsLeft > 0 && cursor.seek(query.from) && this.#overlapsFirstPage
    for (; isOnPage; isOnPage = this.#itemsLeft > 0 && this.#step(cursor)) {
      const inMemory = this.#pageInMemory(cursor)
      if (inMemory === undefined && this.#requested <= 0) {
        if (!this.#requestPages()) return undefined
        const { miss } = this.#requests
        if (miss !== undefined) return miss
      }
      this.#bytes += cursor.page.bodyBytes
      if (this.#pages >= PAGES_MAX || this.#bytes > BYTES_MAX) return undefined
      const span = inMemory === undefined ? this.#readSpan() : this.#spanOf(this.#passed(inMemory))
      if (span.to > span.from) spans.push(span)
      hasRead ||= inMemory === undefined
      this.#itemsLeft -= span.to - span.from
      this.#pages++
      this.#requested--
    }
    const { miss } = this.#requests
    if (miss !== undefined || !hasRead) return miss ?? spans
    this.#cacheRepeatedPages()
    if (query.backwards) return spans
    const pagesPerRead = query.isQueue ? Math.min(Math.ceil(query.itemsMax / cursor.page.count), PAGES_MAX) : 0
    readAhead(this.#tree, cursor.body, cursor.index, pagesPerRead, this.#rows.misses.retrying)
    return spans
  }

  /** False for a range that lies before the first page of the tree. */
  get #overlapsFirstPage(): boolean {
    const { from, until, backwards } = this.#query
    return this.#cursor.body.compareAt(this.#cursor.index, backwards ? from : until) <= 0
  }

  #step(cursor: DescriptorCursor<K, P>): boolean {
    const { until, backwards } = this.#query
    return backwards ? cursor.previous(until) : cursor.next(until)
  }

  /**
   * A queue's reader passes a page once. Moving that page out of the arena would allocate a buffer, and every few
   * megabytes of new buffers cost a collection of the whole heap. So the reader gets a copy in a buffer of the command.
   */
  #passed(page: P): P {
    const [{ treeId }, { buffers }, { pageNo }] = [this.#tree, this.#rows, this.#cursor.page]
    const isWorthCopying = this.#query.isQueue && this.#query.itemsMax * COPIES_MAX >= page.count
    // The last page may grow while the command runs.
    if (page.arena === undefined || !isWorthCopying || this.#cursor.nextKey === undefined) return page
    let copy = buffers.ownPageOf(treeId, pageNo) as P | undefined
    if (copy !== undefined) return copy.count === page.count ? copy : page
    if (!buffers.hasRoom(page.bodyBytes)) return page
    buffers.keepPage(treeId, pageNo, (copy = page.copyIn!(buffers)))
    return copy
  }

  #pageInMemory({ node, page }: DescriptorCursor<K, P>): P | undefined {
    if (node?.resident !== undefined) return this.#tree.page(node)
    return page.deltaBytes > 0
      ? undefined
      : (this.#rows.buffers.pageOf(this.#tree.treeId, page.pageNo) as P | undefined)
  }

  /**
   * Requests the pages from the cursor on that the rest of the range is likely to need. False if there are too many.
   */
  #requestPages(): boolean {
    const ahead = new DescriptorCursor(this.#tree, this.#requests)
    ahead.moveTo(this.#cursor.body, this.#cursor.index)
    const cold = []
    let [items, pages, bytes] = [this.#itemsLeft + (this.#pages === 0 ? this.#itemsPassedOver() : 0), 0, this.#bytes]
    do {
      bytes += ahead.page.bodyBytes
      if (this.#pages + ++pages > PAGES_MAX || bytes > BYTES_MAX) return false
      if (this.#pageInMemory(ahead) === undefined) cold.push(ahead.rows())
      items -= ahead.page.count
      // The estimate may reach into a corrupt block that the range does not need.
    } while (items > 0 && unlessCorrupt(() => this.#step(ahead), false))
    // Pages in memory count too, so that a scan stays a scan when most of its pages have arrived.
    if (this.#pages + pages >= SCAN_PAGES_MIN && this.#rows.attempt.mayScan) return false
    for (const rows of cold) this.#requests.add(rows)
    this.#requested = pages
    return true
  }

  /**
   * Estimates how many items of the first page precede the range. Too low an estimate costs a second wait, and too high
   * an estimate costs a needless read.
   */
  #itemsPassedOver(): number {
    const { body, index, page, nextKey } = this.#cursor
    const { from, backwards, itemsMax } = this.#query
    if (nextKey === undefined || itemsMax === 1) return 0
    const share = Math.min(Math.max(this.#query.shareBelow(from, body.keyAt(index), nextKey), 0), 1)
    const below = Math.min(Math.floor(share * page.count), page.count - 1)
    return backwards ? page.count - 1 - below : below
  }

  #readSpan(): PageSpan<P> {
    const [tree, rows] = [this.#tree, this.#rows]
    const { body, index, page: descriptor } = this.#cursor
    const { pageNo, bodyBytes } = descriptor
    if (descriptor.deltaBytes > 0 || !rows.buffers.hasRoom(bodyBytes)) {
      return this.#spanOf(tree.page(tree.nodeAt(body.block, index)))
    }
    const page = borrowPage(body.block.tree, descriptor, rows, this.#query.isQueue)
    const span = this.#spanOf(page)
    if (!this.#query.backwards) rows.attempt.reads.sequential.passed(tree.treeId, pageNo, body.pageNoAfter(index))
    if (span.to <= span.from) return span
    // Reading the rest of a page is tracked separately, because a reader that resumes there repeats no item.
    const isRest = this.#query.backwards
      ? span.from === 0 && span.to < page.count
      : span.from > 0 && span.to === page.count
    this.#uses.push({ block: body.block, index, part: 2 * pageNo + Number(isRest), bodyBytes })
    return span
  }

  /** Only a complete read counts as a use, because a read that misses runs again over the same pages. */
  #cacheRepeatedPages(): void {
    const [tree, { attempt, cache }] = [this.#tree, this.#rows]
    for (const { block, index, part, bodyBytes } of this.#uses) {
      const isRepeated = attempt.reads.recent.isRepeated(tree.treeId, part, bodyBytes, cache.bytesMax)
      // The tree caches a copy of the borrowed page, and keeps its block loaded.
      if (isRepeated) tree.page(tree.nodeAt(block, index))
    }
  }

  /** The items of the page that belong to the rest of the range. */
  #spanOf(page: P): PageSpan<P> {
    const { from, until, backwards } = this.#query
    const isFirst = this.#pages === 0
    if (backwards) {
      const to = isFirst ? upperBound(page, from) : page.count
      return { page, from: Math.max(to - this.#itemsLeft, page.lowerBound(until)), to }
    }
    const first = isFirst ? page.lowerBound(from) : 0
    return { page, from: first, to: Math.min(first + this.#itemsLeft, upperBound(page, until)) }
  }
}

/** The first index whose key is above `key`. */
function upperBound<K>(page: Page<K>, key: K): number {
  const index = page.lowerBound(key)
  return index < page.count && page.isAt(index, key) ? index + 1 : index
}
