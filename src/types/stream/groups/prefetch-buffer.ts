// A copy of a group's next entries, with their index, in one pooled buffer. A group that takes a few entries at a time
// then plans one range for many deliveries. A delivery from the copy needs no descriptor, window or tree, each of which
// would be a miss in the processor's cache among many streams.
//
// Invariant: the copy has no gap from `#after` to its last entry. It is only a cache, so an aborted command has nothing
// to undo in it.

import { assert } from '../../../base/assert.js'
import { Holder, PooledBuffer } from '../../../base/buffer-pool.js'
import { compareIds, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ENTRY_INDEX_BYTES, placeEntries } from '../../../native/page-items.js'
import type { PageMiss } from '../../../storage/cache/page-misses.js'
import { WireIndex } from '../../../storage/pages/wire-index.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import type { Evictable } from '../../../storage/rows.js'
import type { EntryRange } from '../entries/entry-reads.js'
import { EntryRun } from '../entries/entry-run.js'
import type { GroupStream } from './group-stream.js'

const BYTES_MAX = 32 * 1024
/** When a copy is used up, the next copy serves this many times as many deliveries. */
const GROWTH = 4
const DELIVERIES_MAX = 256
/** After entries were copied in vain, five reads take no copy. */
const DELIVERIES_AFTER_WASTE = 1 / GROWTH ** 4
const OBJECT_BYTES = 400

export class PrefetchBuffer implements Evictable {
  usedTick = 0
  cacheSlot = -1
  #page: WirePage | undefined = undefined
  #buffer: PooledBuffer | undefined = undefined
  /** Where the last delivery has ended, and so where the next one probably begins. */
  #next = 0
  /** The counters `removed` and `emptied` of the stream's Entries, when the copy was last known to be current. */
  #removed = 0
  #emptied = 0
  #after = ID_MIN
  /** How many deliveries the next copy is for. Up to 1 there is none. */
  #deliveries = 1
  cachedBytes = 0
  readonly #stream: GroupStream

  constructor(stream: GroupStream) {
    this.#stream = stream
  }

  /** Whether a copy would serve several deliveries of `count` entries. */
  static suits({ entryBytes, length }: GroupStream, count: number): boolean {
    return GROWTH * count * (entryBytes / length + ENTRY_INDEX_BYTES) <= BYTES_MAX
  }

  /**
   * The `count` entries that follow `after`, if it has them all. They are valid until the command ends.
   * @throws PageMiss, CorruptionError
   */
  take(after: StreamId, count: number): EntryRun | undefined {
    const [page, { rows, entries }, next] = [this.#page, this.#stream, this.#next]
    if (page === undefined || !rows.buffers.isOpen) return undefined
    const index = next > 0 && page.compareAt(next - 1, after) === 0 ? next : this.#indexAfter(page, after)
    if (index < 0 || index + count > page.count) return undefined
    if (this.#removed !== entries.removed && !this.#outlivesRemovals(after, page.keyAt(index))) return undefined
    this.usedTick = rows.cache.tick
    this.#next = index + count
    rows.buffers.borrow(this.#buffer!)
    return new EntryRun(page, index, count)
  }

  hasLeft(count: number): boolean {
    return this.#page !== undefined && this.#next + count <= this.#page.count
  }

  #indexAfter(page: WirePage, after: StreamId): number {
    const start = compareIds(after, this.#after) < 0 ? undefined : nextId(after)
    return start === undefined ? -1 : page.lowerBound(start)
  }

  /** Workers often delete or trim what they have acknowledged, which leaves the entries from `first` on as they are. */
  #outlivesRemovals(after: StreamId, first: StreamId): boolean {
    const { entries, firstId } = this.#stream
    const isIntact = compareIds(entries.highestDeleted, first) < 0 && compareIds(firstId, first) <= 0
    // Reading the first ID may have evicted the copy.
    if (!isIntact || this.#emptied !== entries.emptied || this.#page === undefined) return false
    this.#removed = entries.removed
    this.#after = after
    return true
  }

  /**
   * Replaces the copy by one of the entries from `start` on. A group's first read takes none, because it may be its
   * only one. Returns what the command must wait for.
   * @param start follows `after`
   * @throws PageMiss, CorruptionError, also for entries that this delivery does not need
   */
  fill(after: StreamId, start: StreamId, count: number): PageMiss | undefined {
    this.clear(count)
    const deliveries = this.#deliveries
    this.#deliveries = DELIVERIES_AFTER_WASTE
    const range = deliveries > 1 ? this.#rangeFor(start, count, deliveries) : undefined
    const miss = range?.fetch()
    this.#deliveries = miss === undefined ? Math.min(deliveries * GROWTH, DELIVERIES_MAX) : deliveries
    if (range !== undefined && miss === undefined) this.#copy(range.read(), after)
    return miss
  }

  #rangeFor(start: StreamId, count: number, deliveries: number): EntryRange<EntryRun> | undefined {
    const stream = this.#stream
    // The count of countFitting() includes the entry that exceeds the bytes.
    const fitting = stream.countFitting(start, deliveries * count + 1, BYTES_MAX, false, ENTRY_INDEX_BYTES) - 1
    return fitting < 2 * count ? undefined : stream.range(start, ID_MAX, fitting - (fitting % count), 'queue')
  }

  /** Copies as many of the entries as fit, since their sizes were estimated. */
  #copy(runs: readonly EntryRun[], after: StreamId): void {
    const { rows, entries } = this.#stream
    const heads: EntryRun[] = []
    let [count, length] = [0, 0]
    for (const run of runs) {
      let taken = run.entries
      while (taken > 0 && length + run.bytesOf(taken) + taken * ENTRY_INDEX_BYTES > BYTES_MAX) taken--
      if (taken > 0) heads.push(run.head(taken))
      count += taken
      length += run.bytesOf(taken) + taken * ENTRY_INDEX_BYTES
      if (taken < run.entries) break
    }
    if (count === 0) return
    const buffer = (this.#buffer = PooledBuffer.take(length, Holder.Cache))
    const start = count * ENTRY_INDEX_BYTES
    let at = start
    for (const { bytes, from, to } of heads) at += bytes.copy(buffer.bytes, at, from, to)
    assert(at === length, 'the copy has the length that was counted')
    this.#page = WirePage.indexed(buffer.bytes, start, length, WireIndex.over(buffer.words, 0, count))
    this.#next = 0
    this.#after = after
    this.#removed = entries.removed
    this.#emptied = entries.emptied
    this.cachedBytes = OBJECT_BYTES + buffer.bytes.length
    // A read of the stream's own pages reports what is wrong with them.
    if (placeEntries(buffer.bytes, start, length, count, buffer.words) === 0) rows.cache.admit(this)
    else this.evict()
  }

  /** @param count so many entries may be left without having been copied in vain */
  clear(count = 1): void {
    if (this.#page === undefined) return
    this.#stream.rows.cache.forget(this)
    this.#release(count)
  }

  evict(): boolean {
    this.#release(1)
    return true
  }

  #release(count: number): void {
    if (this.hasLeft(count)) this.#deliveries = DELIVERIES_AFTER_WASTE
    this.#buffer!.release(Holder.Cache)
    this.#page = this.#buffer = undefined
  }
}
