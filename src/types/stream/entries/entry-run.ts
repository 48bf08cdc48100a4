// Slices of the pages of a stream that answer reads.

import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { WireCursor } from '../../../storage/pages/wire-cursor.js'
import { EntryCursor } from '../../../storage/pages/wire-entry.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'

/** Stored entries that lie side by side: `bytes[from, to)` is the RESP of `entries` whole entries. */
export interface WireSlice {
  readonly bytes: Buffer
  readonly from: number
  readonly to: number
  readonly entries: number
  readonly firstId: StreamId
  /** Bytes of its first `entries` entries. */
  bytesOf(entries: number): number
  /** Its first `entries` entries. */
  head(entries: number): WireSlice
  /** Each entry by itself. */
  singly(): Iterable<WireSlice>
  /** As singly(), without an object for each. Returns false as soon as `visit` does. */
  every(visit: (id: StreamId, bytes: Buffer, from: number, to: number) => boolean): boolean
}

/** Consecutive entries in RESP, with an index. */
export interface EncodedEntries {
  readonly bytes: Buffer
  readonly count: number
  /** For `count`, the end of the last entry. */
  startOf(index: number): number
  idAt(index: number): StreamId
}

/** An entry as StreamValue.append() takes it. */
type VisitEntry = (id: StreamId, pairs: number, fields: Buffer, from: number, to: number) => void

const LINE_FEED = 10

/** Of the well-formed entry at `at`, which is '*2', '$<bytes>', the ID, '*<strings>', then fields and values. */
export function fieldsOfEntry(bytes: Buffer, at: number): { pairs: number; fieldsFrom: number } {
  let countAt = at
  for (let lines = 0; lines < 3; countAt++) if (bytes[countAt] === LINE_FEED) lines++
  const cursor = new WireCursor(bytes, countAt)
  return { pairs: cursor.header() / 2, fieldsFrom: cursor.at }
}

export function countEntries(slices: readonly WireSlice[]): number {
  let entries = 0
  for (let i = 0; i < slices.length; i++) entries += slices[i].entries
  return entries
}

export function bytesIn(slices: readonly WireSlice[]): number {
  let bytes = 0
  for (let i = 0; i < slices.length; i++) bytes += slices[i].to - slices[i].from
  return bytes
}

export function eachEntry(run: EncodedEntries, visit: VisitEntry): void {
  for (let i = 0; i < run.count; i++) {
    const { pairs, fieldsFrom } = fieldsOfEntry(run.bytes, run.startOf(i))
    visit(run.idAt(i), pairs, run.bytes, fieldsFrom, run.startOf(i + 1))
  }
}

export function bytesOfRun(run: EncodedEntries): Buffer {
  return run.bytes.subarray(run.startOf(0), run.startOf(run.count))
}

/** The ID of its first entry, as text. */
export function firstIdText(slice: WireSlice): string {
  return formatId(firstIdOf(slice))
}

export function firstIdOf({ bytes, from, to }: Pick<WireSlice, 'bytes' | 'from' | 'to'>): StreamId {
  const cursor = new EntryCursor(bytes, from, to)
  cursor.next()
  return { msHi: cursor.msHi, msLo: cursor.msLo, seqHi: cursor.seqHi, seqLo: cursor.seqLo }
}

export function lastIdOf(slice: WireSlice): StreamId {
  return firstIdOf({ bytes: slice.bytes, from: slice.from + slice.bytesOf(slice.entries - 1), to: slice.to })
}

/** A slice that knows its page: entries [index, index + entries). Page and index are void once the tree changed. */
export class EntryRun implements WireSlice, EncodedEntries {
  readonly bytes: Buffer
  readonly from: number
  readonly to: number

  constructor(
    readonly page: WirePage,
    readonly index: number,
    readonly entries: number,
  ) {
    this.bytes = page.bytes
    this.from = page.offsetOf(index)
    this.to = page.endOf(index + entries - 1)
  }

  bytesOf(entries: number): number {
    return entries === 0 ? 0 : this.page.endOf(this.index + entries - 1) - this.from
  }

  head(entries: number): EntryRun {
    return entries === this.entries ? this : new EntryRun(this.page, this.index, entries)
  }

  *singly(): Generator<EntryRun> {
    for (let i = 0; i < this.entries; i++) yield new EntryRun(this.page, this.index + i, 1)
  }

  every(visit: (id: StreamId, bytes: Buffer, from: number, to: number) => boolean): boolean {
    const { page, index, bytes } = this
    for (let i = index; i < index + this.entries; i++)
      if (!visit(page.keyAt(i), bytes, page.offsetOf(i), page.endOf(i))) return false
    return true
  }

  get count(): number {
    return this.entries
  }

  startOf(index: number): number {
    return this.from + this.bytesOf(index)
  }

  idAt(index: number): StreamId {
    return this.page.keyAt(this.index + index)
  }

  get firstId(): StreamId {
    return this.page.keyAt(this.index)
  }

  get lastId(): StreamId {
    return this.page.keyAt(this.index + this.entries - 1)
  }
}

/** '*2', CR, LF: the array header of a stored entry. A reply that adds elements to the entry replaces the header. */
export const STORED_HEAD_BYTES = 4

/** Where the entry that begins at `from` ends. */
export function endOfEntry(bytes: Buffer, from: number): number {
  const cursor = new WireCursor(bytes, from + STORED_HEAD_BYTES)
  cursor.bulk()
  for (let strings = cursor.header(); strings > 0; strings--) cursor.bulk()
  return cursor.at
}
