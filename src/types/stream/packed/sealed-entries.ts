// The older entries of a packed stream, whose bytes lie in chunks. The record keeps the ID and position of each, so
// only a command that needs an entry's fields reads a chunk.
//
// Invariants: (1) every chunk has a live entry; (2) only the first chunk has removed entries, at its front.

import { assert } from '../../../base/assert.js'
import { copyIntoView } from '../../../base/copy-bytes.js'
import { CorruptionError } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { PageMiss } from '../../../storage/cache/page-misses.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { createChunk, deleteChunk } from '../../../storage/chunks.js'
import type { ChunkReader, ChunkSpan } from '../../../storage/chunks.js'
import { chunkRow } from '../../../storage/deltas/stored-chunk.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import type { Rows } from '../../../storage/rows.js'
import { packedBytesMax } from '../../key-value.js'
import { HEADER, headerField } from './layout.js'
import {
  CHUNK,
  chunkCount,
  chunkTable,
  endPosition,
  ensureSection,
  entryTable,
  removeSectionIfEmpty,
  SEALED_ENTRY,
  sealedCount,
  setEndPosition,
} from './sealed-section.js'

/** A chunk of several entries is at most this share of packed-max-bytes, because it is read whole for one entry. */
export const CHUNK_SHARE = 1 / 4

/** A packed stream, as far as its entries need it. */
export interface EntryHolder {
  readonly rows: Rows
  readonly record: PackedRecord
  readonly chunks: ChunkReader
}

/** Where a sealed entry begins, or after the last one ends. */
export function positionOf(record: PackedRecord, rank: number): number {
  const entries = entryTable(record)
  return rank === entries.rows ? endPosition(record) : entries.get(rank, SEALED_ENTRY.POSITION)
}

/** The index of the chunk that holds a sealed entry. */
export function chunkAtRank(record: PackedRecord, rank: number): number {
  const position = positionOf(record, rank)
  return chunkTable(record).countBelow(CHUNK.POSITION, position + 1) - 1
}

export function chunkId(record: PackedRecord, index: number): number {
  return chunkTable(record).get(index, CHUNK.ID)
}

export function spanOf(record: PackedRecord, index: number): ChunkSpan {
  return chunkSpans(record, index, index + 1)[0]
}

/** Of chunks [first, end). */
export function chunkSpans(record: PackedRecord, first = 0, end = chunkCount(record)): ChunkSpan[] {
  if (first === end) return []
  const [chunks, entries] = [chunkTable(record), entryTable(record)]
  const spans: ChunkSpan[] = []
  for (let index = first, from = entries.countBelow(SEALED_ENTRY.POSITION, chunkStart(record, first)); index < end;) {
    const id = chunks.get(index, CHUNK.ID)
    const position = chunkStart(record, ++index)
    const to = entries.countBelow(SEALED_ENTRY.POSITION, position)
    spans.push({ id, from, to, liveBytes: position - entries.get(from, SEALED_ENTRY.POSITION) })
    from = to
  }
  return spans
}

/** The bytes of the removed entries that the first chunk still has. */
export function deadBytes(record: PackedRecord): number {
  return chunkCount(record) === 0 ? 0 : positionOf(record, 0) - chunkStart(record, 0)
}

/** As ChunkReader.read(). */
export function readChunkAt({ record, chunks }: EntryHolder, index: number): Buffer {
  const id = chunkId(record, index)
  const bytes = chunks.read(id)
  if (bytes.length === chunkBytes(record, index)) return bytes
  throw new CorruptionError(`chunk ${id} has ${bytes.length} bytes where ${chunkBytes(record, index)} are expected`)
}

/** A chunk, or its end with all live entries. Valid as with readChunkAt(). */
function liveEndOf(holder: EntryHolder, index: number, isFinished = false): Buffer {
  return holder.chunks.peek?.(chunkId(holder.record, index), isFinished) ?? readChunkAt(holder, index)
}

const isQueue = (record: PackedRecord): boolean => headerField(record, HEADER.GROUPS) > 0

/** Loads the chunks of sealed entries [from, to), and waits once for all of them. @throws PageMiss, CorruptionError */
export function preloadSealed(holder: EntryHolder, from: number, to: number): void {
  const { record, chunks } = holder
  const first = chunkAtRank(record, from)
  const count = to - from === 1 ? 1 : chunkAtRank(record, to - 1) + 1 - first
  const mayUseWindow = isQueue(record) ? count > 1 : to - from > 1
  const waits = mayUseWindow ? chunks.request?.(chunkSpans(record, first, first + count), isQueue(record)) : undefined
  if (waits !== undefined && waits.length > 0) throw new PageMiss(waits)
  holder.rows.misses.readFirst(count, i => void liveEndOf(holder, first + i))
}

/** Requests the chunks of the sealed entries among [from, to), unless the chunks are in memory. */
export function requestSealed(holder: EntryHolder, from: number, to: number, requests: Requests): void {
  const { rows, record, chunks } = holder
  const end = Math.min(to, sealedCount(record))
  if (from >= end) return
  const spans = chunkSpans(record, chunkAtRank(record, from), chunkAtRank(record, end - 1) + 1)
  if (!requests.isAhead && !requests.waitFor(chunks.request?.(spans, isQueue(record)) ?? [])) return
  for (const { id } of spans)
    if (!rows.packed!.chunks.has(id) && chunks.peek?.(id, false) === undefined) requests.need(chunkRow(id))
}

/** Copies sealed entries [from, to) to target[at], and returns their end there. @throws PageMiss, CorruptionError */
export function copySealed(holder: EntryHolder, from: number, to: number, target: Buffer, at: number): number {
  const { record } = holder
  const [start, end] = [positionOf(record, from), positionOf(record, to)]
  if (to - from > 1 && holder.rows.misses.armed) preloadSealed(holder, from, to)
  for (let index = chunkAtRank(record, from), position = start; position < end; index++) {
    const chunkEnd = chunkStart(record, index + 1)
    const bytes = liveEndOf(holder, index, chunkEnd <= end)
    const base = chunkEnd - bytes.length
    position += bytes.copy(target, at + position - start, position - base, Math.min(end - base, bytes.length))
  }
  return at + end - start
}

/** Whether the last chunk can still grow. */
export function hasOpenChunk({ rows, record }: EntryHolder): boolean {
  const count = chunkCount(record)
  return count > 0 && rows.packed!.chunks.isOpen(chunkId(record, count - 1))
}

/** Adds the entry in bytes[from, to) after the sealed ones. The bytes are copied before the record changes. */
export function appendSealed(holder: EntryHolder, id: StreamId, bytes: Buffer, from: number, to: number): void {
  const { rows, record } = holder
  const last = chunkCount(record) - 1
  const position = last < 0 ? 0 : endPosition(record)
  const bytesMax = packedBytesMax(rows) * CHUNK_SHARE
  if (hasOpenChunk(holder) && chunkBytes(record, last) + to - from <= bytesMax) {
    const chunk = rows.packed!.chunks.extend(chunkId(record, last), to - from, bytesMax)
    copyIntoView(bytes, from, to, chunk.bytes, chunk.view, chunk.at + chunk.length - (to - from))
  } else {
    const created = createChunk(rows, bytes, from, to)
    ensureSection(record)
    chunkTable(record).append([position, created])
  }
  entryTable(record).append([id.msHi, id.msLo, id.seqHi, id.seqLo, position])
  setEndPosition(record, position + to - from)
}

/** Loads what removeSealed() will read. @throws PageMiss, CorruptionError */
export function preloadRemoval(holder: EntryHolder, from: number, to: number): void {
  if (from === 0) return
  for (const index of [chunkAtRank(holder.record, from), chunkAtRank(holder.record, to - 1)]) {
    const span = spanOf(holder.record, index)
    if (span.from < from || span.to > to) readChunkAt(holder, index)
  }
}

/** Removes sealed entries [from, to). Unless they are the first ones, a chunk that loses only some is rewritten. */
export function removeSealed(holder: EntryHolder, from: number, to: number): void {
  const { record } = holder
  assert(from < to && to <= sealedCount(record), 'only entries that exist are removed')
  if (from === 0) {
    removeChunks(holder, 0, to === sealedCount(record) ? chunkCount(record) : chunkAtRank(record, to))
    entryTable(record).remove(0, to)
    return removeSectionIfEmpty(record)
  }
  const gap = positionOf(record, to) - positionOf(record, from)
  const [first, last] = [chunkAtRank(record, from), chunkAtRank(record, to - 1)]
  const [keptFrom, keptTo] = [spanOf(record, first).from, spanOf(record, last).to]
  const [before, after] = [copyOf(holder, keptFrom, from), copyOf(holder, to, keptTo)]
  const kept = (first === last ? [Buffer.concat([before, after])] : [before, after]).filter(one => one.length > 0)
  // What precedes the gap moves up, because most removals are near the front.
  replaceChunks(holder, first, last + 1, kept, positionOf(record, keptFrom) + gap)
  const chunks = chunkTable(record)
  for (let i = 0; i < first; i++) chunks.set(i, CHUNK.POSITION, chunks.get(i, CHUNK.POSITION) + gap)
  const entries = entryTable(record)
  entries.remove(from, to)
  for (let i = 0; i < from; i++) entries.set(i, SEALED_ENTRY.POSITION, entries.get(i, SEALED_ENTRY.POSITION) + gap)
}

/** Rewrites the first chunk without its removed entries. @throws PageMiss, CorruptionError */
export function compactFirstChunk(holder: EntryHolder): void {
  const live = copyOf(holder, 0, spanOf(holder.record, 0).to)
  holder.rows.misses.blocking(() => replaceChunks(holder, 0, 1, [live], positionOf(holder.record, 0)))
}

/** Gives the copy of a record chunks of its own. @throws PageMiss, CorruptionError before any change */
export function duplicateChunks(holder: EntryHolder): void {
  const { rows, record } = holder
  if (chunkCount(record) === 0) return
  rows.misses.readFirst(chunkCount(record), index => void readChunkAt(holder, index))
  const copies = Array.from({ length: chunkCount(record) }, (_, index) => Buffer.from(readChunkAt(holder, index)))
  for (const [index, bytes] of copies.entries()) {
    const id = createChunk(rows, bytes)
    chunkTable(record).set(index, CHUNK.ID, id)
  }
}

/** Deletes chunks [from, to) without reading them, and leaves the record as it is. */
export function deleteChunks(rows: Rows, record: PackedRecord, from = 0, to = chunkCount(record)): void {
  for (let index = from; index < to; index++) deleteChunk(rows, chunkId(record, index), chunkBytes(record, index))
}

function removeChunks({ rows, record }: EntryHolder, from: number, to: number): void {
  record.willChange()
  for (let index = from; index < to; index++) {
    const bytes = chunkBytes(record, index)
    rows.noteRemoval?.(bytes, rows.packed?.chunks.isOpen(chunkId(record, index)) === true ? bytes : 0)
  }
  deleteChunks(rows, record, from, to)
  chunkTable(record).remove(from, to)
}

/** Puts no more new chunks in the place of chunks [from, to). The first begins at position `start`. */
function replaceChunks({ rows, record }: EntryHolder, from: number, to: number, bodies: Buffer[], start: number): void {
  record.willChange()
  deleteChunks(rows, record, from, to)
  const ids = bodies.map(body => createChunk(rows, body))
  const chunks = chunkTable(record)
  chunks.remove(from + ids.length, to)
  for (let i = 0, position = start; i < ids.length; position += bodies[i++].length) {
    chunks.set(from + i, CHUNK.POSITION, position)
    chunks.set(from + i, CHUNK.ID, ids[i])
  }
}

function copyOf(holder: EntryHolder, from: number, to: number): Buffer {
  const copy = Buffer.allocUnsafe(positionOf(holder.record, to) - positionOf(holder.record, from))
  if (from < to) copySealed(holder, from, to, copy, 0)
  return copy
}

/** Where a chunk begins, or after the last one ends. */
function chunkStart(record: PackedRecord, index: number): number {
  const chunks = chunkTable(record)
  return index === chunks.rows ? endPosition(record) : chunks.get(index, CHUNK.POSITION)
}

function chunkBytes(record: PackedRecord, index: number): number {
  return chunkStart(record, index + 1) - chunkStart(record, index)
}
