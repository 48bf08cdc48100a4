// Decides when the entries of a packed stream leave its record for chunks, and when the stream outgrows the packed
// form. Sizes are shares of packed-max-bytes. Why: docs/internals/storage.md#chunks.

import { copyIntoView, viewOf } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import { CELL_BYTES_MAX, NO_CELL } from '../../../storage/packed/cell-arena.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { putEntryHeaderWords } from '../../../storage/pages/wire-entry.js'
import { packedBytesMax } from '../../key-value.js'
import { PEL_RECORD_BYTES } from '../pel/pel-record.js'
import { hasSealed } from './layout.js'
import { bytesBefore, entryCount } from './packed-entries.js'
import { sealNodes } from './packed-nodes.js'
import { appendSealed, CHUNK_SHARE, chunkId, deadBytes, hasOpenChunk } from './sealed-entries.js'
import type { EntryHolder } from './sealed-entries.js'
import { chunkCount, endPosition } from './sealed-section.js'
import { appendToTail, removeFromTail, tailBytes, tailCount, tailId, tailOffset } from './tail-entries.js'

/** A record has room beyond packed-max-bytes for this many entries to become pending in one command. */
export const TAIL_ENTRIES_MAX = 256
/** Without credit, a tail is sealed at this size. The first chunk comes later, because it adds a second read. */
const TAIL_SHARES = { first: 1 / 8, next: 1 / 16 }
/** Long entries are sealed after two or three, so that none is written more often than that. */
const LONG_ENTRY_SHARE = 1 / 64
const LONG_TAIL_SHARES = { first: 3 / 64, next: 1 / 32 }
/** Until a checkpoint has written this much of a record, nothing of it is rewritten, and it may fill the bound. */
const REWRITTEN_SHARE = 1 / 64
/** All entries together. No reply from a packed stream is streamed, so they also have a fixed limit. */
const ENTRIES_FACTOR = 32
const ENTRY_BYTES_MAX = 1024 * 1024
const ENTRIES_MAX = 940
/** About what a record gains with its first chunk. */
const SECTION_BYTES = 96
/** Positions rise for as long as a stream has chunks, and must stay below 2^48. */
const POSITION_MAX = 2 ** 47

const scratch = Buffer.allocUnsafeSlow(CELL_BYTES_MAX)
const scratchView = viewOf(scratch)

export function entryBytesMax(bound: number): number {
  return Math.min(bound * ENTRIES_FACTOR, ENTRY_BYTES_MAX)
}

/** Seals the tail if that is due before the stream gains about `bytes`. Clients see no change. */
export function sealIfDue(holder: EntryHolder, bytes: number): void {
  if (isDue(holder, bytes)) holder.rows.misses.blocking(() => sealTail(holder))
}

function isDue({ rows, record }: EntryHolder, bytes: number): boolean {
  const [bound, tail] = [packedBytesMax(rows), tailBytes(record)]
  if (tail === 0 || record.cell === NO_CELL || record.length - tail + SECTION_BYTES + bytes > bound) return false
  // Streams that grow in step would all be sealed at once, so each has a limit of its own.
  const share = 1 - (Math.imul(record.cell, 0x9e3779b1) >>> 24) / 1024
  if (record.length + bytes > bound || tail > bound * share || tailCount(record) >= TAIL_ENTRIES_MAX * share)
    return true
  // A tail must not bring a promotion forward, because all tails begin to grow at the same checkpoint.
  if (!leavesPelRoom(record, bytes, bound * promotionShare(record))) return true
  const fillsChunk = hasSealed(record) && tail + 2 * bytes > bound * CHUNK_SHARE
  if (!fillsChunk && rows.packed!.rewriteCredit.affords(tail + bytes)) return false
  const shares = bytes >= bound * LONG_ENTRY_SHARE ? LONG_TAIL_SHARES : TAIL_SHARES
  if (hasSealed(record)) return tail + bytes >= bound * shares.next
  return tail + bytes >= bound * shares.first && record.lastStoredBytes >= bound * REWRITTEN_SHARE
}

function sealTail(holder: EntryHolder): void {
  const { record } = holder
  const count = tailCount(record)
  const ids = Array.from({ length: count }, (_, i) => tailId(record, i))
  const offsets = Array.from({ length: count + 1 }, (_, i) => tailOffset(record, i))
  // The tail leaves first, because each new row of the sealed section would move it.
  record.bytes.copy(scratch, offsets[0], record.at + offsets[0], record.at + offsets[count])
  removeFromTail(record, 0, count)
  for (let i = 0; i < count; i++) appendSealed(holder, ids[i], scratch, offsets[i], offsets[i + 1])
  sealNodes(record)
}

/** As StreamValue.append(), without the counts. An entry goes straight into a chunk while one is open. */
export function appendEntry(
  holder: EntryHolder,
  id: StreamId,
  pairs: number,
  fields: Buffer,
  from: number,
  to: number,
): void {
  const { rows, record } = holder
  const skipsTail =
    hasSealed(record) &&
    tailCount(record) === 0 &&
    (to - from >= packedBytesMax(rows) * TAIL_SHARES.next || hasOpenChunk(holder))
  if (!skipsTail) return appendToTail(record, id, pairs, fields, from, to)
  const at = putEntryHeaderWords(scratch, scratchView, 0, id, pairs)
  appendSealed(holder, id, scratch, 0, copyIntoView(fields, from, to, scratch, scratchView, at))
  sealNodes(record)
}

/** Whether the entries leave room for `bytes` more, and for all of them to become pending. */
export function entriesFit(record: PackedRecord, bytes: number, bound: number): boolean {
  if (tailCount(record) >= TAIL_ENTRIES_MAX || record.length + bytes > bound) return false
  if (chunkCount(record) === 0) return true
  const [count, share] = [entryCount(record), promotionShare(record)]
  return (
    count < ENTRIES_MAX * share &&
    leavesPelRoom(record, bytes, bound * share) &&
    bytesBefore(record, count) + bytes <= entryBytesMax(bound) * share &&
    endPosition(record) < POSITION_MAX
  )
}

/** Streams that grow in step would all be promoted at once, so each has this share of the limits. */
function promotionShare(record: PackedRecord): number {
  return chunkCount(record) === 0 ? 1 : 1 - (Math.imul(chunkId(record, 0), 0x9e3779b1) >>> 24) / 2048
}

function leavesPelRoom(record: PackedRecord, bytes: number, bound: number): boolean {
  return record.length + bytes + Math.max(entryCount(record) - TAIL_ENTRIES_MAX, 0) * PEL_RECORD_BYTES <= bound
}

/** Whether the first chunk keeps more bytes of removed entries than the stream has of live ones. */
export function isSparse(record: PackedRecord): boolean {
  return hasSealed(record) && deadBytes(record) > bytesBefore(record, entryCount(record))
}
