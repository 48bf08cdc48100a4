// The newest entries of a packed stream, which lie in its record: the RESP that a reader receives, and an index of
// their IDs. Ranks count from the first entry of this tail.

import { assert } from '../../../base/assert.js'
import { copyIntoView, viewOf } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { ENTRY_HEADER_BYTES_MAX, putEntryHeaderWords } from '../../../storage/pages/wire-entry.js'
import {
  addToField,
  compareWith,
  HEADER,
  headerField,
  INDEX,
  indexOffset,
  rankAmong,
  readId,
  sealedBytes,
  writeId,
} from './layout.js'

const header = Buffer.alloc(ENTRY_HEADER_BYTES_MAX)
const headerView = viewOf(header)

export function tailCount(record: PackedRecord): number {
  return headerField(record, HEADER.LENGTH)
}

export function tailBytes(record: PackedRecord): number {
  return headerField(record, HEADER.ENTRY_BYTES) - sealedBytes(record)
}

/** The number of entries below `id`; with `orEqual`, not above it. */
export function tailRank(record: PackedRecord, id: StreamId, orEqual: boolean): number {
  return rankAmong(record.view, indexAt(record, 0), INDEX.BYTES, tailCount(record), id, orEqual)
}

export function tailId(record: PackedRecord, rank: number): StreamId {
  return readId(record.view, indexAt(record, rank))
}

export function isTailId(record: PackedRecord, rank: number, id: StreamId): boolean {
  return rank < tailCount(record) && compareWith(record.view, indexAt(record, rank), id) === 0
}

/** The offset in the record at which an entry begins, or after the last one ends. */
export function tailOffset(record: PackedRecord, rank: number): number {
  const start = HEADER.BYTES + sealedBytes(record)
  return rank === 0 ? start : start + record.view.getUint16(indexAt(record, rank - 1) + INDEX.END)
}

/** As StreamValue.append(), without the counts. */
export function appendToTail(
  record: PackedRecord,
  id: StreamId,
  pairs: number,
  fields: Buffer,
  from: number,
  to: number,
): void {
  const headerBytes = putEntryHeaderWords(header, headerView, 0, id, pairs)
  const length = headerBytes + to - from
  const offset = indexOffset(record)
  const indexBytes = headerField(record, HEADER.LENGTH) * INDEX.BYTES
  // One gap for the entry and its place in the index, so that the record grows once.
  const at = record.splice(offset + indexBytes, 0, length + INDEX.BYTES) - indexBytes
  const { bytes, view } = record
  if (indexBytes > 0) bytes.copyWithin(at + length, at, at + indexBytes)
  copyIntoView(fields, from, to, bytes, view, copyIntoView(header, 0, headerBytes, bytes, view, at))
  writeId(view, at + length + indexBytes, id)
  view.setUint16(at + length + indexBytes + INDEX.END, offset - tailOffset(record, 0) + length)
  addToField(record, HEADER.ENTRY_BYTES, length)
  addToField(record, HEADER.LENGTH, 1)
}

/** Removes entries [from, to), without the counts. */
export function removeFromTail(record: PackedRecord, from: number, to: number): void {
  if (from === to) return
  assert(from >= 0 && from < to && to <= headerField(record, HEADER.LENGTH), 'only entries that exist are removed')
  const start = tailOffset(record, from)
  const length = tailOffset(record, to) - start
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
