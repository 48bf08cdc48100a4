// Gives the entries of a snapshot (snapshot-spans.ts) a window at a time. Reader threads fill the next windows while
// one is sent. Such a window may be dropped while its reader is slow, and is then read again.
//
// Invariant: entries are given out for the time until the next call only, unless their buffer is borrowed.

import type { PooledBuffer } from '../../base/buffer-pool.js'
import type { StreamId } from '../../base/stream-id.js'
import { entriesIn } from './entry-pages.js'
import { chunkOfPage } from './page-node.js'
import type { ReadCost } from '../../base/read-cost.js'
import type { SnapshotSpans, SpanRef } from './snapshot-spans.js'
import type { PageSpan } from './tree-snapshot.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import type { WirePage } from '../pages/wire-page.js'
import { Window, WindowPage, WindowState } from '../cache/window.js'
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
  window: Window | undefined
}

export class WindowSnapshot {
  readonly #spans: SnapshotSpans<StreamId, WirePage>
  readonly #windows: Windows | undefined
  readonly #batches: Batch[] = []
  /** Taken from #spans, and too much for the last batch. */
  #nextSpan: Span | undefined = undefined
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

  /** What must be waited for before next(); undefined when it can be called now. */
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

  /** The next entries, which ascend within a span; undefined at the end. @throws CorruptionError */
  next(): PageSpan<WirePage> | undefined {
    this.release()
    if (this.#spans.isClosed || (this.#batches.length === 0 && !this.#planBatch())) return undefined
    const [batch] = this.#batches
    const { spans } = batch
    const window = batch.isStored ? batch.window : this.#copy(spans)
    const isWhole = window?.state === WindowState.Ready && !window.pages.at(-1)!.hasFailed
    // Whoever does not wait reads page by page from the disk, which also reports why a page has failed.
    const taken = spans.splice(0, isWhole ? window.pages.length : 1)
    const result = isWhole ? this.#spanIn(window, taken) : this.#spans.read(taken[0])
    if (window !== undefined && batch.isStored) this.#windows!.drop(window)
    else window?.drop(false)
    if (batch.isStored && !isWhole) this.#batches[0] = { ...batch, isStored: false, window: undefined }
    if (spans.length === 0) this.#plannedBytes -= this.#batches.shift()!.bytes
    return result
  }

  /** Gives up what next() has given last. */
  release(): void {
    this.#given?.giveBack()
    this.#given = undefined
  }

  /** Lets go of all pages and of the view. */
  close(): void {
    this.release()
    for (const { window } of this.#batches.splice(0)) if (window !== undefined) this.#windows!.drop(window)
    this.#spans.close()
  }

  /** False at the end. */
  #planBatch(): boolean {
    const source = this.#spans
    let span = this.#nextSpan ?? source.next()
    if (span === undefined || source.isClosed) return false
    const batch: Batch = { spans: [], isStored: this.#isStored(span), bytes: 0, window: undefined }
    for (let entries = 0; span !== undefined && this.#isStored(span) === batch.isStored; span = source.next()) {
      entries += span.ref.count
      if (batch.spans.length > 0 && !Window.holds(batch.spans.length + 1, entries, batch.bytes + span.ref.bodyBytes))
        break
      batch.spans.push(span)
      batch.bytes += span.ref.bodyBytes
    }
    this.#nextSpan = span
    this.#batches.push(batch)
    this.#plannedBytes += batch.bytes
    return true
  }

  #isStored({ ref }: Span): boolean {
    return this.#windows !== undefined && ref.deltaBytes === 0 && this.#spans.inMemory(ref) === undefined
  }

  #read(batch: Batch, isAwaited: boolean): void {
    const { tree, view } = this.#spans
    const pages = batch.spans.map(({ ref }) => new WindowPage(ref, chunkOfPage(tree, ref.pageNo)))
    batch.window = this.#windows!.readAsOf(view.snapshot!, tree.id, this.#spans.ordered(pages), isAwaited)
  }

  /** A window with the first of these pages that lie in the arena, which no reply may refer to. */
  #copy(spans: readonly Span[]): Window | undefined {
    const pages: WindowPage[] = []
    for (const { ref } of spans) {
      const page = this.#spans.inMemory(ref)
      if (page?.arena === undefined) break
      pages.push(new WindowPage(ref, NO_CHUNK, page))
    }
    if (pages.length === 0) return undefined
    const window = new Window(this.#spans.tree.id)
    for (const page of this.#spans.ordered(pages)) window.add(page)
    window.begin()
    window.copySources()
    return window
  }

  #spanIn(window: Window, spans: Span[]): PageSpan<WirePage> {
    for (const { ref } of spans) this.#spans.letGo(ref)
    this.#given = window.buffer.borrow()
    const ascending = this.#spans.ordered(spans)
    return {
      page: entriesIn(window),
      from: ascending[0].from,
      to: window.pages.at(-1)!.firstEntry + ascending.at(-1)!.to,
    }
  }
}
