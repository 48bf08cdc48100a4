// Verifies that the record of a packed stream agrees with itself and with its chunks.

import { CorruptionError } from '../../../base/errors.js'
import { compareIds, equalIds, formatId, ID_MIN } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { CHUNK_ROWS } from '../../../storage/deltas/stored-chunk.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { EntryCursor } from '../../../storage/pages/wire-entry.js'
import type { EncodedEntries } from '../entries/entry-run.js'
import { extensionType } from '../extension-type.js'
import { PEL_RECORD_BYTES, RELEASED } from '../pel/pel-record.js'
import { IDEMPOTENT_ENTRY } from '../known-ids.js'
import { PENDING } from './group-cursor.js'
import {
  compareWith,
  CONSUMER,
  GROUP,
  groupsOffset,
  hasSealed,
  hasSection,
  hasWindow,
  HEADER,
  headerField,
  indexOffset,
  PACKED_PRODUCER,
  PACKED_STREAM_VERSION,
  readId,
  sealedBytes,
  sectionOffset,
  WINDOW,
  windowOffset,
} from './layout.js'
import { entryCount, idAtRank, rankOf, runOf } from './packed-entries.js'
import { nodesOf } from './packed-nodes.js'
import { chunkSpans, deadBytes, positionOf } from './sealed-entries.js'
import type { EntryHolder } from './sealed-entries.js'
import { CHUNK, chunkTable, entryTable, sealedCount } from './sealed-section.js'
import { tailCount, tailId, tailOffset } from './tail-entries.js'

export function expectPacked(condition: boolean, what: string): void {
  if (!condition) throw new CorruptionError(`packed stream ${what}`)
}

/** @throws CorruptionError */
export function checkPackedStream(record: PackedRecord): void {
  expectPacked(record.length >= HEADER.BYTES && windowOffset(record) <= record.length, 'is cut off')
  if (hasWindow(record)) checkWindow(record)
  else expectPacked(record.bytes[record.at + HEADER.VERSION] === PACKED_STREAM_VERSION, 'has an unknown version')
  if (hasSection(record)) extensionType().checkSection(record)
  if (hasSealed(record)) checkSealed(record)
  checkEntries(record)
  let entries = 0
  for (const { firstId, live } of nodesOf(record)) {
    expectPacked(rankOf(record, firstId) === entries, 'has macro nodes that miscount its entries')
    entries += live
  }
  expectPacked(entries === entryCount(record), 'has macro nodes that miscount its entries')
  let offset = groupsOffset(record)
  for (let left = headerField(record, HEADER.GROUPS); left > 0; left--) offset += checkGroup(record, offset)
  expectPacked(offset === record.length, 'has bytes behind its groups')
}

function checkWindow(record: PackedRecord): void {
  const { view, at } = record
  let offset = windowOffset(record) + WINDOW.PRODUCERS
  expectPacked(offset <= record.length && sectionOffset(record) <= record.length, 'is cut off')
  while (offset + PACKED_PRODUCER.NAME <= sectionOffset(record)) {
    const entries = view.getUint16(at + offset + PACKED_PRODUCER.ENTRIES)
    expectPacked(entries > 0, 'has a producer without entries')
    offset += PACKED_PRODUCER.NAME + view.getUint16(at + offset) + entries * IDEMPOTENT_ENTRY.BYTES
  }
  expectPacked(offset === sectionOffset(record), 'has an idempotence window of the wrong length')
}

/** Reads every chunk of a record that checkPackedStream() has accepted. */
export function checkChunks(holder: EntryHolder, inspection: Inspection): void {
  const show = (rank: number): string => formatId(idAtRank(holder.record, rank))
  for (const { id, from, to } of chunkSpans(holder.record)) {
    inspection.ownsTree(id, CHUNK_ROWS)
    const lost = `; ${to - from} entries from ${show(from)} to ${show(to - 1)} are lost`
    inspection.attempt(() => checkRun(runOf(holder, from, to)), lost)
    inspection.pageRead()
  }
}

/** @throws CorruptionError unless the entries are those that their index names */
export function checkRun(run: EncodedEntries): void {
  const cursor = new EntryCursor(run.bytes, run.startOf(0), run.startOf(run.count))
  for (let i = 0; i < run.count; i++) {
    cursor.next()
    expectPacked(equalIds(cursor, run.idAt(i)) && cursor.at === run.startOf(i + 1), 'has a wrong index')
  }
}

function checkSealed(record: PackedRecord): void {
  const { end } = entryTable(record)
  expectPacked(
    end <= indexOffset(record) && end === HEADER.BYTES + sealedBytes(record),
    'has a malformed sealed section',
  )
  for (let rank = sealedCount(record); rank > 0; rank--) {
    expectPacked(positionOf(record, rank - 1) < positionOf(record, rank), 'has positions out of order')
  }
  let next = 0
  for (const [index, { from, to }] of chunkSpans(record).entries()) {
    const position = positionOf(record, from)
    const isAligned = index === 0 ? deadBytes(record) >= 0 : chunkTable(record).get(index, CHUNK.POSITION) === position
    expectPacked(from === next && to > from && isAligned, 'has a chunk that does not begin with an entry')
    next = to
  }
  expectPacked(next === sealedCount(record), 'has sealed entries outside its chunks')
}

function checkEntries(record: PackedRecord): void {
  const { bytes, view, at } = record
  const count = tailCount(record)
  expectPacked(tailOffset(record, count) === indexOffset(record), 'has a wrong index')
  checkRun({ bytes, count, startOf: rank => at + tailOffset(record, rank), idAt: rank => tailId(record, rank) })
  let before = ID_MIN
  for (let rank = 0; rank < entryCount(record); rank++) {
    const id = idAtRank(record, rank)
    expectPacked(compareIds(before, id) < 0, 'has entries out of order')
    before = id
  }
  expectPacked(compareWith(view, at + HEADER.LAST_ID, before) >= 0, 'reaches beyond its last ID')
}

/** Returns the group's length. */
function checkGroup(record: PackedRecord, offset: number): number {
  const { view } = record
  const start = record.at + offset
  expectPacked(offset + GROUP.NAME <= record.length, 'is cut off')
  const length = view.getUint16(start + GROUP.GROUP_BYTES)
  expectPacked(offset + length <= record.length, 'is cut off')
  const end = start + length
  const owners = new Set<number>()
  let at = start + GROUP.NAME + view.getUint16(start + GROUP.NAME_BYTES)
  for (let left = view.getUint16(start + GROUP.CONSUMERS); left > 0; left--) {
    expectPacked(at + CONSUMER.NAME <= end, 'has a group that is cut off')
    owners.add(view.getUint32(at + CONSUMER.NUMBER))
    at += CONSUMER.NAME + view.getUint16(at + CONSUMER.NAME_BYTES)
  }
  expectPacked(at + view.getUint16(start + GROUP.PENDING) * PEL_RECORD_BYTES === end, 'has a group of the wrong length')
  let released = 0
  for (const first = at; at < end; at += PEL_RECORD_BYTES) {
    const owner = view.getUint32(at + PENDING.CONSUMER)
    if (owner === RELEASED) released++
    else expectPacked(owners.has(owner), 'has a pending entry of an unknown consumer')
    const ascends = at === first || compareWith(view, at - PEL_RECORD_BYTES, readId(view, at)) < 0
    expectPacked(ascends, 'has pending entries out of order')
  }
  expectPacked(released === view.getUint16(start + GROUP.RELEASED), 'miscounts its released entries')
  return length
}
