// Finds, reads and removes the entries of a packed stream: its sealed entries, then those of its tail. An entry is
// known by its rank.

import { assert } from '../../../base/assert.js'
import { copyIntoView } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { CommandBuffers } from '../../../storage/cache/command-buffers.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { scratchFor, SHARED_BYTES_MAX } from '../../../storage/packed/scratch.js'
import { EntryCursor } from '../../../storage/pages/wire-entry.js'
import { firstIdOf } from '../entries/entry-run.js'
import type { EncodedEntries, WireSlice } from '../entries/entry-run.js'
import { hasSealed } from './layout.js'
import { copySealed, positionOf, preloadRemoval, preloadSealed, removeSealed } from './sealed-entries.js'
import type { EntryHolder } from './sealed-entries.js'
import { entryTable, SEALED_ENTRY, sealedCount } from './sealed-section.js'
import { isTailId, removeFromTail, tailCount, tailId, tailOffset, tailRank } from './tail-entries.js'

export const ABSENT = -1

/** Entries [from, to). */
export interface RankRun {
  readonly from: number
  to: number
}

/** A copy of some entries, since the record changes in place. */
class CopiedSlice implements WireSlice {
  constructor(
    readonly bytes: Buffer,
    readonly from: number,
    readonly to: number,
    readonly entries: number,
  ) {}

  bytesOf(entries: number): number {
    if (entries === this.entries) return this.to - this.from
    const cursor = new EntryCursor(this.bytes, this.from, this.to)
    for (let i = 0; i < entries; i++) cursor.next()
    return cursor.at - this.from
  }

  get firstId(): StreamId {
    return firstIdOf(this)
  }

  head(entries: number): WireSlice {
    return new CopiedSlice(this.bytes, this.from, this.from + this.bytesOf(entries), entries)
  }

  every(visit: (id: StreamId, bytes: Buffer, from: number, to: number) => boolean): boolean {
    return this.singly().every(({ firstId, bytes, from, to }) => visit(firstId, bytes, from, to))
  }

  *singly(): Generator<WireSlice> {
    const cursor = new EntryCursor(this.bytes, this.from, this.to)
    for (let from = cursor.at; from < this.to; from = cursor.at) {
      cursor.next()
      yield new CopiedSlice(this.bytes, from, cursor.at, 1)
    }
  }
}

export function entryCount(record: PackedRecord): number {
  return sealedCount(record) + tailCount(record)
}

/** The number of entries below `id`; with `orEqual`, not above it. */
export function rankOf(record: PackedRecord, id: StreamId, orEqual = false): number {
  const inTail = tailRank(record, id, orEqual)
  if (!hasSealed(record)) return inTail
  return inTail > 0 ? sealedCount(record) + inTail : entryTable(record).rankOfId(id, orEqual)
}

/** The rank of the entry, or ABSENT. */
export function findEntry(record: PackedRecord, id: StreamId): number {
  const rank = rankOf(record, id)
  const sealed = sealedCount(record)
  const isThere = rank < sealed ? entryTable(record).compareId(rank, id) === 0 : isTailId(record, rank - sealed, id)
  return isThere ? rank : ABSENT
}

export function idAtRank(record: PackedRecord, rank: number): StreamId {
  const sealed = sealedCount(record)
  return rank < sealed ? entryTable(record).getId(rank, SEALED_ENTRY.ID) : tailId(record, rank - sealed)
}

/** The bytes of the first `count` entries. */
export function bytesBefore(record: PackedRecord, count: number): number {
  const sealed = Math.min(sealedCount(record), count)
  const inTail = tailOffset(record, count - sealed) - tailOffset(record, 0)
  return sealed === 0 ? inTail : positionOf(record, sealed) - positionOf(record, 0) + inTail
}

/**
 * Entries [from, to), which must not be empty.
 * @param buffers for a slice that need not outlive the command
 * @throws PageMiss, CorruptionError
 */
export function sliceOf(holder: EntryHolder, from: number, to: number, buffers?: CommandBuffers): WireSlice {
  const { record } = holder
  const sealed = sealedCount(record)
  assert(from < to && to <= sealed + tailCount(record), 'a slice holds entries that exist')
  const start = record.at + tailOffset(record, Math.max(from - sealed, 0))
  const end = record.at + tailOffset(record, Math.max(to - sealed, 0))
  const sealedTo = Math.min(to, sealed)
  const length = end - start + (from < sealed ? positionOf(record, sealedTo) - positionOf(record, from) : 0)
  const slab = length > SHARED_BYTES_MAX && buffers?.hasRoom(length) === true ? undefined : scratchFor(length)
  const { bytes, view } = slab ?? buffers!.take(length)
  const at = slab?.take(length) ?? 0
  const tailAt = from < sealed ? copySealed(holder, from, sealedTo, bytes, at) : at
  return new CopiedSlice(bytes, at, copyIntoView(record.bytes, start, end, bytes, view, tailAt), to - from)
}

/** As sliceOf(), with an index. */
export function runOf(holder: EntryHolder, from: number, to: number): EncodedEntries {
  const { record } = holder
  const slice = sliceOf(holder, from, to)
  const base = slice.from - bytesBefore(record, from)
  return {
    bytes: slice.bytes,
    count: to - from,
    startOf: index => base + bytesBefore(record, from + index),
    idAt: index => idAtRank(record, from + index),
  }
}

/** Loads the chunks that hold any of entries [from, to). @throws PageMiss, CorruptionError */
export function preloadRanks(holder: EntryHolder, from: number, to: number): void {
  const sealedTo = Math.min(to, sealedCount(holder.record))
  if (from < sealedTo) preloadSealed(holder, from, sealedTo)
}

/** Loads what removing the entries `ids` will read, and returns their ranks. @throws PageMiss, CorruptionError */
export function prepareRemoval(holder: EntryHolder, ids: readonly StreamId[]): RankRun[] {
  const runs: RankRun[] = []
  for (const rank of ids.map(id => findEntry(holder.record, id)).sort((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && rank <= last.to) last.to = rank + 1
    else if (rank !== ABSENT) runs.push({ from: rank, to: rank + 1 })
  }
  const sealed = sealedCount(holder.record)
  if (sealed === 0) return runs
  holder.rows.misses.readFirst(runs.length, i => {
    if (runs[i].from < sealed) preloadRemoval(holder, runs[i].from, Math.min(runs[i].to, sealed))
  })
  return runs
}

/** Removes entries [from, to), without the counts. From rank 0 on it reads nothing. */
export function removeEntries(holder: EntryHolder, from: number, to: number): void {
  const sealed = sealedCount(holder.record)
  if (from < Math.min(to, sealed)) removeSealed(holder, from, Math.min(to, sealed))
  removeFromTail(holder.record, Math.max(from - sealed, 0), Math.max(to - sealed, 0))
}
