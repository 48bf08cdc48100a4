// The section of a packed stream's record that describes its sealed entries, which are those that lie in chunks. It has
// three tables: the chunks, the older macro nodes and the entries. Frozen; see docs/format/packed.md.
//
// A position counts bytes along the stream's chunks, as if they lay end to end.

import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { getU48, putU48 } from '../../../storage/row.js'
import { addToField, FLAG, hasSealed, HEADER, SEALED, sealedBytes } from './layout.js'
import { NumberTable, TABLE, tableEnd, tableRows } from './number-table.js'

/** The columns of each table. */
export const CHUNK = { POSITION: 0, ID: 1, COLUMNS: 2 } as const
export const SEALED_NODE = { FIRST_ID: 0, LAST_ID: 4, LIVE: 8, DELETED: 9, LISTPACK_BYTES: 10, COLUMNS: 11 } as const
export const SEALED_ENTRY = { ID: 0, POSITION: 4, COLUMNS: 5 } as const

const CHUNKS_AT = HEADER.BYTES + SEALED.TABLES
const EMPTY_BYTES = SEALED.TABLES + 3 * TABLE.COLUMNS

function spliceSection(record: PackedRecord, offset: number, removed: number, inserted: number): number {
  const at = record.splice(offset, removed, inserted)
  addToField(record, HEADER.BYTES + SEALED.SECTION_BYTES, inserted - removed)
  addToField(record, HEADER.ENTRY_BYTES, inserted - removed)
  return at
}

function nodesAt(record: PackedRecord): number {
  return tableEnd(record, CHUNKS_AT, CHUNK.COLUMNS)
}

function entriesAt(record: PackedRecord): number {
  return tableEnd(record, nodesAt(record), SEALED_NODE.COLUMNS)
}

/** The record must have the section, as for the other two tables. */
export function chunkTable(record: PackedRecord): NumberTable {
  return new NumberTable(record, CHUNKS_AT, CHUNK.COLUMNS, spliceSection)
}

export function nodeTable(record: PackedRecord): NumberTable {
  return new NumberTable(record, nodesAt(record), SEALED_NODE.COLUMNS, spliceSection)
}

export function entryTable(record: PackedRecord): NumberTable {
  return new NumberTable(record, entriesAt(record), SEALED_ENTRY.COLUMNS, spliceSection)
}

export function chunkCount(record: PackedRecord): number {
  return hasSealed(record) ? tableRows(record, CHUNKS_AT) : 0
}

export function sealedNodeCount(record: PackedRecord): number {
  return hasSealed(record) ? tableRows(record, nodesAt(record)) : 0
}

export function sealedCount(record: PackedRecord): number {
  return hasSealed(record) ? tableRows(record, entriesAt(record)) : 0
}

/** The position behind the last chunk. */
export function endPosition({ bytes, at }: PackedRecord): number {
  return getU48(bytes, at + HEADER.BYTES + SEALED.END)
}

export function setEndPosition({ bytes, at }: PackedRecord, position: number): void {
  putU48(bytes, at + HEADER.BYTES + SEALED.END, position)
}

export function ensureSection(record: PackedRecord): void {
  if (hasSealed(record)) return
  const at = record.splice(HEADER.BYTES, 0, EMPTY_BYTES)
  for (let i = 0; i < EMPTY_BYTES; i++) record.bytes[at + i] = 0
  record.view.setUint16(at + SEALED.SECTION_BYTES, EMPTY_BYTES)
  addToField(record, HEADER.ENTRY_BYTES, EMPTY_BYTES)
  record.bytes[record.at + HEADER.FLAGS] |= FLAG.SEALED
}

export function removeSectionIfEmpty(record: PackedRecord): void {
  if (sealedBytes(record) !== EMPTY_BYTES) return
  record.splice(HEADER.BYTES, EMPTY_BYTES, 0)
  addToField(record, HEADER.ENTRY_BYTES, -EMPTY_BYTES)
  record.bytes[record.at + HEADER.FLAGS] &= ~FLAG.SEALED
}
