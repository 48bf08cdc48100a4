// Gives the entries of a snapshot (snapshot-spans.ts) a window at a time. Reader threads fill the next windows while
// one is sent. Such a window may be dropped while its reader is slow, and is then read again.
//
// Invariant: entries are given out for the time until the next call only, unless their buffer is borrowed.

import { capacityFor } from '../../base/buffer-pool.js'
import type { PooledBuffer } from '../../base/buffer-pool.js'
import type { StreamId } from '../../base/stream-id.js'
import { entriesIn } from './entry-pages.js'
import { chunkOfPage } from './page-node.js'
import type { OpenRead, ReadCost } from '../../base/read-cost.js'
import type { SnapshotSpans, SpanRef } from './snapshot-spans.js'
import type { PageSpan } from './tree-snapshot.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import type { WirePage } from '../pages/wire-page.js'
import { Window, WINDOW_BYTES, WindowPage, WindowState } from '../cache/window.js'
import type { Windows } from '../cache/windows.js'

type Span = SpanRef<StreamId, WirePage>

/** Each wait for a window doubles what is read ahead, up to this much. */
const AHEAD_BYTES_MAX = 2 << 20
const AHEAD_BYTES_MIN = 256 * 1024

/** Pages in reading order, which are all stored or all in memory. */
interface Batch {
  readonly spans: Span[]
  readonly isStored: boolean
  bytes: number
  /** It has the pages of `spans`, and those that were given since it was read. */
  window: Window | undefined
}

/** Pages of stream entries as they were at one moment. */
export interface EntrySnapshot extends OpenRead {
  /**
   * The next entries, which ascend within a span; undefined at the end.
   * @param bytesMax about the most that the reader takes at once. One page may exceed it.
   * @throws CorruptionError
   */
  next(bytesMax?: number): PageSpan<WirePage> | undefined
  /** Gives up what next() has given last. */
  release(): void
}

export class WindowSnapshot implements EntrySnapshot {
  readonly #spans: SnapshotSpans<StreamId, WirePage>
  readonly #windows: Windows | undefined
  readonly #batches: Batch[] = []
  /** Taken from #spans, and in no batch yet. The last to be read comes first. */
  readonly #unplanned: Span[] = []
  #plannedBytes = 0
  #aheadBytes = AHEAD_BYTES_MIN
  /** Holds what next() has given last. */
  #given: PooledBuffer | undefined = undefined

  constructor(spans: SnapshotSpans<StreamId, WirePage>, windows: Windows | undefined) {
    this.#spans = spans
    this.#windows = windows
  }

  get cost(): ReadCost {
    return this.#spans.cost
  }

  get nextBytes(): number {
    const bytes = this.#firstBatch()?.spans[0].bodyBytes ?? 0
    // A large page is sent from a window of its own.
    return bytes > WINDOW_BYTES / 4 ? capacityFor(bytes + 1024) : bytes
  }

  fetch(): Promise<void> | undefined {
    const batches = this.#batches
    while ((batches.length === 0 || this.#plannedBytes - batches[0].bytes < this.#aheadBytes) && this.#planBatch());
    for (const [i, batch] of batches.entries()) {
      const isMissing = batch.isStored && (batch.window?.state ?? WindowState.Dropped) === WindowState.Dropped
      if (isMissing && (i === 0 || this.#windows!.hasRoomAhead(batch.bytes))) this.#read(batch, i === 0)
    }
    const window = batches[0]?.window
    if (window === undefined || window.state >= WindowState.Ready) return undefined
    window.isAwaited = true
    this.#aheadBytes = Math.min(2 * this.#aheadBytes, AHEAD_BYTES_MAX)
    return window.arrival
  }

  next(bytesMax = Infinity): PageSpan<WirePage> | undefined {
    this.release()
    const batch = this.#firstBatch()
    if (batch === undefined) return undefined
    // Memory is short then, and what is read ahead would be displaced before its turn.
    this.#aheadBytes = bytesMax < WINDOW_BYTES ? 0 : Math.max(this.#aheadBytes, AHEAD_BYTES_MIN)
    const { spans, isStored } = batch
    const count = countFitting(spans, bytesMax)
    const window = isStored ? batch.window : this.#copy(spans.slice(0, count))
    const isWhole = window?.state === WindowState.Ready && !window.pages.at(-1)!.hasFailed
    // Whoever does not wait reads page by page from the disk, which also reports why a page has failed.
    const taken = spans.splice(0, isWhole ? Math.min(count, window.pages.length) : 1)
    const result = isWhole ? this.#spanIn(window, taken) : this.#spans.read(taken[0])
    if (!isStored) window?.drop(false)
    else if (isWhole && spans.length > 0) window.isAwaited = window.isOld = false
    else if (window !== undefined) this.#windows!.drop(window)
    if (isStored && !isWhole) this.#batches[0] = { ...batch, isStored: false, window: undefined }
    if (spans.length === 0) this.#plannedBytes -= this.#batches.shift()!.bytes
    return result
  }

  /** The batches are planned anew, because their windows belong to the old view. */
  renew(bytesMax: number): void {
    if (this.#spans.renew(bytesMax)) this.#unplan()
  }

  release(): void {
    this.#given?.giveBack()
    this.#given = undefined
  }

  /** Lets go of all pages and of the view. */
  close(): void {
    this.release()
    this.#unplan()
    this.#unplanned.length = 0
    this.#spans.close()
  }

  #unplan(): void {
    for (const { spans, window } of this.#batches.splice(0).reverse()) {
      for (const span of spans.reverse()) this.#unplanned.push(span)
      if (window !== undefined) this.#windows!.drop(window)
    }
    this.#plannedBytes = 0
  }

  #firstBatch(): Batch | undefined {
    if (this.#batches.length === 0) this.#planBatch()
    return this.#batches[0]
  }

  /** False at the end. */
  #planBatch(): boolean {
    let span = this.#nextSpan()
    if (span === undefined) return false
    const batch: Batch = { spans: [], isStored: this.#isStored(span), bytes: 0, window: undefined }
    for (let entries = 0; span !== undefined && this.#isStored(span) === batch.isStored; span = this.#nextSpan()) {
      entries += span.count
      if (batch.spans.length > 0 && !Window.holds(batch.spans.length + 1, entries, batch.bytes + span.bodyBytes)) break
      batch.spans.push(span)
      batch.bytes += span.bodyBytes
    }
    if (span !== undefined) this.#unplanned.push(span)
    this.#batches.push(batch)
    this.#plannedBytes += batch.bytes
    return true
  }

  #nextSpan(): Span | undefined {
    return this.#unplanned.pop() ?? this.#spans.next()
  }

  #isStored(span: Span): boolean {
    return this.#windows !== undefined && span.deltaBytes === 0 && this.#spans.inMemory(span) === undefined
  }

  #read(batch: Batch, isAwaited: boolean): void {
    const { tree, view } = this.#spans
    const pages = batch.spans.map(span => new WindowPage(span, chunkOfPage(tree, span.pageNo)))
    batch.window = this.#windows!.readAsOf(view.snapshot!, tree.id, this.#spans.ordered(pages), isAwaited)
  }

  /** A window with the first of these pages that lie in the arena, which no reply may refer to. */
  #copy(spans: readonly Span[]): Window | undefined {
    const pages: WindowPage[] = []
    for (const span of spans) {
      const page = this.#spans.inMemory(span)
      if (page?.arena === undefined) break
      pages.push(new WindowPage(span, NO_CHUNK, page))
    }
    if (pages.length === 0) return undefined
    const window = new Window(this.#spans.tree.id)
    for (const page of this.#spans.ordered(pages)) window.add(page)
    window.begin()
    window.copySources()
    return window
  }

  #spanIn(window: Window, spans: Span[]): PageSpan<WirePage> {
    for (const span of spans) this.#spans.letGo(span)
    this.#given = window.buffer.borrow()
    const startOf = (span: Span): number => window.pages.find(({ pageNo }) => pageNo === span.pageNo)!.firstEntry
    const [first, last] = [this.#spans.ordered(spans)[0], spans.at(-1)!]
    return { page: entriesIn(window), from: startOf(first) + first.from, to: startOf(last) + last.to }
  }
}

/** How many of the first spans fit `bytesMax`; one at least. */
function countFitting(spans: readonly Span[], bytesMax: number): number {
  let count = 1
  for (let bytes = spans[0].bodyBytes; count < spans.length; count++) {
    bytes += spans[count].bodyBytes
    if (bytes > bytesMax) break
  }
  return count
}
