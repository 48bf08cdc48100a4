// Gives the items of a snapshot (snapshot-spans.ts) a page at a time. While one batch of pages is used, the next is
// fetched. Nothing is admitted to the page cache: a reply over everything does not drive out what others use.
//
// Invariant: a page is given out for the time until the next call only.

import type { RowRef } from '../cache/page-misses.js'
import type { Page } from '../pages/page.js'
import { rowsOfPage } from './page-read.js'
import type { OpenRead, ReadCost } from '../../base/read-cost.js'
import type { SnapshotSpans, SpanRef } from './snapshot-spans.js'

/** Bytes of pages that are fetched at a time, and how many pages at most. */
const BATCH_BYTES = 512 * 1024
const BATCH_PAGES = 64
/** A larger page is fetched alone, and only once its reader has memory for it. */
const AHEAD_PAGE_BYTES_MAX = 32 * 1024

/** Items [from, to) of a page. */
export interface PageSpan<P> {
  readonly page: P
  readonly from: number
  readonly to: number
}

interface Batch<K, P extends Page<K>> {
  readonly spans: SpanRef<K, P>[]
  /** Undefined when nothing has to be fetched, or it has been. */
  ready: Promise<void> | undefined
}

export class TreeSnapshot<K, P extends Page<K>> implements OpenRead {
  readonly #spans: SnapshotSpans<K, P>
  #batch: Batch<K, P> = { spans: [], ready: undefined }
  #ahead: Batch<K, P> | undefined
  /** Taken from #spans, and in no batch yet. */
  #nextSpan: SpanRef<K, P> | undefined

  constructor(spans: SnapshotSpans<K, P>) {
    this.#spans = spans
  }

  get cost(): ReadCost {
    return this.#spans.cost
  }

  get nextBytes(): number {
    return (this.#batch.spans[0] ?? this.#ahead?.spans[0] ?? this.#peek())?.bodyBytes ?? 0
  }

  #peek(): SpanRef<K, P> | undefined {
    return (this.#nextSpan ??= this.#spans.next())
  }

  renew(bytesMax: number): void {
    this.#spans.renew(bytesMax)
  }

  fetch(): Promise<void> | undefined {
    if (this.#batch.spans.length > 0 || this.#spans.isClosed) return undefined
    const batch = this.#ahead ?? this.#plan()
    if (batch.ready !== undefined) {
      this.#ahead = batch
      return batch.ready.then(() => void (batch.ready = undefined))
    }
    this.#batch = batch
    this.#ahead = (this.#peek()?.bodyBytes ?? Infinity) <= AHEAD_PAGE_BYTES_MAX ? this.#plan() : undefined
    return undefined
  }

  /** The next page with items of the range; undefined at the end. @throws CorruptionError */
  next(): PageSpan<P> | undefined {
    const spans = this.#spans
    if (spans.isClosed) return undefined
    if (this.#batch.spans.length === 0 && this.fetch() !== undefined) {
      // Whoever does not wait reads from the disk.
      this.#batch = this.#ahead!
      this.#ahead = undefined
    }
    const span = this.#batch.spans.shift()
    return span && spans.read(span)
  }

  /** Lets go of all pages and of the view. */
  close(): void {
    this.#spans.close()
  }

  /** Takes the next spans, as many as are fetched at a time, and has those fetched that are not in memory. */
  #plan(): Batch<K, P> {
    const source = this.#spans
    const spans: SpanRef<K, P>[] = []
    const rows: RowRef[] = []
    for (let bytes = 0, span; spans.length < BATCH_PAGES && bytes < BATCH_BYTES && (span = this.#peek());) {
      if (spans.length > 0 && span.bodyBytes > AHEAD_PAGE_BYTES_MAX) break
      this.#nextSpan = undefined
      spans.push(span)
      bytes += span.bodyBytes
      if (source.inMemory(span) === undefined) rows.push(...rowsOfPage(source.tree, span, span.unstored))
    }
    return { spans, ready: rows.length === 0 ? undefined : source.view.fetch(rows) }
  }
}
