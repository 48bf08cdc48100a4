// The range and the list of a packed stream's entries.

import { ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import type { EntryList, EntryRange, Exists, LongRange, RangeOrder } from '../entries/entry-reads.js'
import { EntryRun } from '../entries/entry-run.js'
import type { WireSlice } from '../entries/entry-run.js'
import type { EntrySearch } from '../entries/entry-search.js'
import { ListSnapshot, RangeSnapshot } from '../entries/long-reads.js'
import type { IdSource } from '../id-source.js'
import { hasSealed } from './layout.js'
import {
  ABSENT,
  bytesBefore,
  entryCount,
  findEntry,
  idAtRank,
  preloadRanks,
  rankOf,
  sliceOf,
} from './packed-entries.js'
import { PackedSnapshot } from './packed-snapshot.js'
import { requestSealed } from './sealed-entries.js'
import type { EntryHolder } from './sealed-entries.js'

export class PackedRange implements EntryRange {
  readonly #holder: EntryHolder
  /** Ranks. */
  readonly #from: number
  readonly #to: number
  readonly #isBackwards: boolean

  constructor(
    holder: EntryHolder,
    start: StreamId,
    end: StreamId,
    readonly count: number,
    order: RangeOrder,
  ) {
    const from = rankOf(holder.record, start)
    const to = end === ID_MAX ? entryCount(holder.record) : Math.max(rankOf(holder.record, end, true), from)
    this.#holder = holder
    this.#isBackwards = order === 'backwards'
    this.#from = this.#isBackwards ? Math.max(from, to - count) : from
    this.#to = this.#isBackwards ? to : Math.min(to, from + count)
  }

  exceeds(bytes: number): boolean {
    const { record } = this.#holder
    return bytesBefore(record, this.#to) - bytesBefore(record, this.#from) > bytes
  }

  /** A chunk that is missing is thrown. */
  fetch(): undefined {
    return undefined
  }

  request(requests: Requests): void {
    requestSealed(this.#holder, this.#from, this.#to, requests)
  }

  read(): WireSlice[] {
    const [holder, from, to] = [this.#holder, this.#from, this.#to]
    if (from >= to) return []
    if (!this.#isBackwards) return [sliceOf(holder, from, to, holder.rows.buffers)]
    // A slice of the record has no index, so finding its entries from the end would take a pass for each.
    return Array.from(sliceOf(holder, from, to, holder.rows.buffers).singly()).reverse()
  }

  first(): WireSlice | undefined {
    return this.read()[0]
  }

  [Symbol.iterator](): Iterator<WireSlice> {
    return this.read().values()
  }

  open(): LongRange {
    const [from, to] = [this.#from, this.#to]
    return new RangeSnapshot(new PackedSnapshot(this.#holder, from, to, this.#isBackwards), to - from)
  }

  search(search: EntrySearch): boolean {
    const [holder, isBackwards, all] = [this.#holder, this.#isBackwards, this.#to - this.#from]
    if (all <= 0) return true
    const ranksOf = (count: number): [number, number] =>
      isBackwards ? [this.#to - count, this.#to] : [this.#from, this.#from + count]
    const bytesOf = ([from, to]: [number, number]): number =>
      bytesBefore(holder.record, to) - bytesBefore(holder.record, from)
    let count = all
    while (count > 1 && bytesOf(ranksOf(count)) > search.ownBytesLeft) count >>= 1
    const { bytes, from, to } = sliceOf(holder, ...ranksOf(count), holder.rows.buffers)
    const run = new EntryRun(new WirePage(bytes.subarray(from, to), count), 0, count)
    if (!search.examine(run, isBackwards)) return false
    if (count < all) search.next = idAtRank(holder.record, isBackwards ? this.#to - count - 1 : this.#from + count)
    return count === all
  }
}

export function openPackedList(holder: EntryHolder, source: IdSource): ListSnapshot {
  const [from, to] = [rankOf(holder.record, source.first), rankOf(holder.record, source.last, true)]
  return new ListSnapshot(new PackedSnapshot(holder, from, to, false), [source.open()])
}

export class PackedList implements EntryList {
  readonly #holder: EntryHolder
  readonly #ranks: readonly number[]

  constructor(
    holder: EntryHolder,
    readonly ids: readonly StreamId[],
  ) {
    this.#holder = holder
    this.#ranks = ids.map(id => findEntry(holder.record, id))
  }

  get entryBytes(): number {
    return this.#ranks.reduce((sum, rank) => sum + this.#bytesAt(rank), 0)
  }

  get heldBytes(): number {
    return this.entryBytes
  }

  get countInBatch(): number {
    return this.ids.length
  }

  countFitting(bytesMax: number, extraBytes = 0): number {
    let left = bytesMax
    const last = this.#ranks.findIndex(rank => (left -= this.#bytesAt(rank) + extraBytes) < 0)
    return last < 0 ? this.ids.length : last + 1
  }

  request(requests: Requests): void {
    for (const rank of this.#ranks) if (rank !== ABSENT) requestSealed(this.#holder, rank, rank + 1, requests)
  }

  read(): (WireSlice | undefined)[] {
    this.#load()
    return this.#ranks.map(rank => (rank === ABSENT ? undefined : sliceOf(this.#holder, rank, rank + 1)))
  }

  exist(verifies: boolean): Exists[] {
    if (verifies) this.#load()
    return this.#ranks.map(rank => rank !== ABSENT || undefined)
  }

  #load(): void {
    const [holder, ranks] = [this.#holder, this.#ranks]
    if (!hasSealed(holder.record)) return
    holder.rows.misses.readFirst(ranks.length, i => {
      if (ranks[i] !== ABSENT) preloadRanks(holder, ranks[i], ranks[i] + 1)
    })
  }

  #bytesAt(rank: number): number {
    const { record } = this.#holder
    return rank === ABSENT ? 0 : bytesBefore(record, rank + 1) - bytesBefore(record, rank)
  }
}
