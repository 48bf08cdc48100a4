// The entries of a packed stream: the RESP that a reader receives, and an index of their IDs. An entry is known by its
// rank.

import { assert } from '../../../base/assert.js'
import { copyIntoView, viewOf } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { CommandBuffers } from '../../../storage/cache/command-buffers.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { scratchFor, SHARED_BYTES_MAX } from '../../../storage/packed/scratch.js'
import { ENTRY_HEADER_BYTES_MAX, EntryCursor, putEntryHeader } from '../../../storage/pages/wire-entry.js'
import { firstIdOf } from '../entries/entry-run.js'
import type { WireSlice } from '../entries/entry-run.js'
import {
  addToField,
  compareWith,
  HEADER,
  headerField,
  INDEX,
  indexOffset,
  rankAmong,
  readId,
  writeId,
} from './layout.js'

export const ABSENT = -1

const header = Buffer.alloc(ENTRY_HEADER_BYTES_MAX)
const headerView = viewOf(header)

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

  *singly(): Generator<WireSlice> {
    const cursor = new EntryCursor(this.bytes, this.from, this.to)
    for (let from = cursor.at; from < this.to; from = cursor.at) {
      cursor.next()
      yield new CopiedSlice(this.bytes, from, cursor.at, 1)
    }
  }
}

/** The number of entries below `id`; with `orEqual`, not above it. */
export function rankOf(record: PackedRecord, id: StreamId, orEqual = false): number {
  const count = headerField(record, HEADER.LENGTH)
  return rankAmong(record.view, record.at + indexOffset(record), INDEX.BYTES, count, id, orEqual)
}

/** The rank of the entry, or ABSENT. */
export function findEntry(record: PackedRecord, id: StreamId): number {
  const rank = rankOf(record, id)
  const isThere = rank < headerField(record, HEADER.LENGTH) && compareWith(record.view, indexAt(record, rank), id) === 0
  return isThere ? rank : ABSENT
}

export function idAtRank(record: PackedRecord, rank: number): StreamId {
  return readId(record.view, indexAt(record, rank))
}

/** The offset in the record at which an entry begins, or after the last one ends. */
export function entryOffset(record: PackedRecord, rank: number): number {
  return HEADER.BYTES + (rank === 0 ? 0 : record.view.getUint16(indexAt(record, rank - 1) + INDEX.END))
}

/** Entries [from, to), which must not be empty. @param buffers for a slice that need not outlive the command */
export function sliceOf(record: PackedRecord, from: number, to: number, buffers?: CommandBuffers): WireSlice {
  assert(from < to && to <= headerField(record, HEADER.LENGTH), 'a slice holds entries that exist')
  const start = record.at + entryOffset(record, from)
  const end = record.at + entryOffset(record, to)
  if (end - start > SHARED_BYTES_MAX && buffers?.hasRoom(end - start) === true) {
    const { bytes, view } = buffers.take(end - start)
    return new CopiedSlice(bytes, 0, copyIntoView(record.bytes, start, end, bytes, view, 0), to - from)
  }
  const slab = scratchFor(end - start)
  const at = slab.take(end - start)
  return new CopiedSlice(slab.bytes, at, copyIntoView(record.bytes, start, end, slab.bytes, slab.view, at), to - from)
}

/** As StreamValue.append(), without the counts. */
export function appendEntry(
  record: PackedRecord,
  id: StreamId,
  pairs: number,
  fields: Buffer,
  from: number,
  to: number,
): void {
  const headerBytes = putEntryHeader(header, 0, id, pairs, headerView)
  const length = headerBytes + to - from
  const offset = indexOffset(record)
  const indexBytes = headerField(record, HEADER.LENGTH) * INDEX.BYTES
  // One gap for the entry and its place in the index, so that the record grows once.
  const at = record.splice(offset + indexBytes, 0, length + INDEX.BYTES) - indexBytes
  const { bytes, view } = record
  if (indexBytes > 0) bytes.copyWithin(at + length, at, at + indexBytes)
  copyIntoView(fields, from, to, bytes, view, copyIntoView(header, 0, headerBytes, bytes, view, at))
  writeId(view, at + length + indexBytes, id)
  view.setUint16(at + length + indexBytes + INDEX.END, offset - HEADER.BYTES + length)
  addToField(record, HEADER.ENTRY_BYTES, length)
  addToField(record, HEADER.LENGTH, 1)
}

/** Removes entries [from, to), without the counts. */
export function removeEntries(record: PackedRecord, from: number, to: number): void {
  if (from === to) return
  assert(from >= 0 && from < to && to <= headerField(record, HEADER.LENGTH), 'only entries that exist are removed')
  const start = entryOffset(record, from)
  const length = entryOffset(record, to) - start
  record.splice(indexOffset(record) + from * INDEX.BYTES, (to - from) * INDEX.BYTES, 0)
  record.splice(start, length, 0)
  addToField(record, HEADER.ENTRY_BYTES, -length)
  addToField(record, HEADER.LENGTH, from - to)
  const { view } = record
  const end = indexAt(record, headerField(record, HEADER.LENGTH))
  for (let at = indexAt(record, from) + INDEX.END; at < end; at += INDEX.BYTES) {
    view.setUint16(at, view.getUint16(at) - length)
  }
}

function indexAt(record: PackedRecord, rank: number): number {
  return record.at + indexOffset(record) + rank * INDEX.BYTES
}
