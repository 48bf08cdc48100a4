// The record of a packed stream, and access to the fields in it. Frozen; docs/format/packed.md draws it.
//
// The header is followed by the sealed section, the entries of the tail, their index, the newest macro nodes, the open
// node's field names, the idempotence window, the extension's section and the groups. The entries come early because
// they are most of it, and a change moves what lies behind it.

import { assert } from '../../../base/assert.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { countOf } from '../count.js'
import type { Count } from '../count.js'

export const PACKED_STREAM_VERSION = 1
/** Of a record that has an idempotence window. */
export const WITH_WINDOW_VERSION = 2
export const HEADER = {
  VERSION: 0,
  FLAGS: 1,
  GROUPS: 2,
  /** LENGTH and NODES leave out what the sealed section lists. ENTRY_BYTES includes that section. */
  LENGTH: 4,
  ENTRY_BYTES: 6,
  NODES: 8,
  MASTER_BYTES: 10,
  /** 0 if the record has no extension. Any other value belongs to the extension. */
  EXTENSION_TAG: 12,
  LAST_ID: 16,
  MAX_DELETED_ID: 32,
  ENTRIES_ADDED: 48,
  BYTES: 56,
} as const
/** OPEN: the last macro node is open. SEALED: the record has a sealed section. */
export const FLAG = { OPEN: 1, SEALED: 2 } as const
/** See sealed-section.ts. */
export const SEALED = { SECTION_BYTES: 0, END: 2, TABLES: 8 } as const
/** Of one entry. It ends so many bytes after the first one begins. */
export const INDEX = { ID: 0, END: 16, BYTES: 18 } as const
export const NODE = { FIRST_ID: 0, LAST_ID: 16, LIVE: 32, DELETED: 34, LISTPACK_BYTES: 38, BYTES: 42 } as const
export const WINDOW = { SECTION_BYTES: 0, DURATION: 2, SIZE_MAX: 6, ADDED: 10, DUPLICATES: 18, PRODUCERS: 26 } as const
/** Its name is followed by its entries, as in the record of a paged stream's producer. */
export const PACKED_PRODUCER = { NAME_BYTES: 0, ENTRIES: 2, NAME: 4 } as const
/** The section of the stream's extension begins with its length. */
export const EXTENSION = { SECTION_BYTES: 0, BODY: 2 } as const

/** Then its name, its consumers by name, and its pending entries by ID, as records of a PEL page. */
export const GROUP = {
  GROUP_BYTES: 0,
  NAME_BYTES: 2,
  CONSUMERS: 4,
  PENDING: 6,
  RELEASED: 8,
  KNOWN: 10,
  NEXT_CONSUMER: 11,
  NEXT_RELEASE: 15,
  LAST_DELIVERED_ID: 23,
  ENTRIES_READ: 39,
  POSITION: 47,
  NAME: 55,
} as const
/** Bits of GROUP.KNOWN. */
export const KNOWN = { ENTRIES_READ: 1, POSITION: 2 } as const
/** Times are doubles; one that was never active has NEVER_ACTIVE. */
export const CONSUMER = { NUMBER: 0, SEEN: 4, ACTIVE: 12, NAME_BYTES: 20, NAME: 22 } as const
export const NEVER_ACTIVE = -1

const TWO_32 = 4294967296
const SAFE_HIGH = 0x200000

/** A 16-bit field of the header. */
export function headerField({ view, at }: PackedRecord, field: number): number {
  return view.getUint16(at + field)
}

export function addToField({ view, at }: PackedRecord, offset: number, delta: number): void {
  const sum = view.getUint16(at + offset) + delta
  assert(sum >>> 16 === 0, 'a count or length of a packed stream fits 16 bits')
  view.setUint16(at + offset, sum)
}

export function hasSealed({ bytes, at }: PackedRecord): boolean {
  return (bytes[at + HEADER.FLAGS] & FLAG.SEALED) !== 0
}

/** The length of the sealed section, or 0. */
export function sealedBytes(record: PackedRecord): number {
  return hasSealed(record) ? record.view.getUint16(record.at + HEADER.BYTES + SEALED.SECTION_BYTES) : 0
}

export function indexOffset({ view, at }: PackedRecord): number {
  return HEADER.BYTES + view.getUint16(at + HEADER.ENTRY_BYTES)
}

export function nodesOffset(record: PackedRecord): number {
  return indexOffset(record) + headerField(record, HEADER.LENGTH) * INDEX.BYTES
}

export function masterOffset(record: PackedRecord): number {
  return nodesOffset(record) + headerField(record, HEADER.NODES) * NODE.BYTES
}

export function hasSection({ view, at }: PackedRecord): boolean {
  return view.getInt32(at + HEADER.EXTENSION_TAG) !== 0
}

export function hasWindow({ bytes, at }: PackedRecord): boolean {
  return bytes[at + HEADER.VERSION] === WITH_WINDOW_VERSION
}

export function windowOffset(record: PackedRecord): number {
  return masterOffset(record) + headerField(record, HEADER.MASTER_BYTES)
}

export function sectionOffset(record: PackedRecord): number {
  const offset = windowOffset(record)
  return hasWindow(record) ? offset + record.view.getUint16(record.at + offset + WINDOW.SECTION_BYTES) : offset
}

export function groupsOffset(record: PackedRecord): number {
  const offset = sectionOffset(record)
  return hasSection(record) ? offset + record.view.getUint16(record.at + offset + EXTENSION.SECTION_BYTES) : offset
}

export function readId(view: DataView, at: number): StreamId {
  return {
    msHi: view.getUint32(at),
    msLo: view.getUint32(at + 4),
    seqHi: view.getUint32(at + 8),
    seqLo: view.getUint32(at + 12),
  }
}

export function writeId(view: DataView, at: number, id: StreamId): void {
  view.setUint32(at, id.msHi)
  view.setUint32(at + 4, id.msLo)
  view.setUint32(at + 8, id.seqHi)
  view.setUint32(at + 12, id.seqLo)
}

/** The sign of the ID at `at` minus `id`. */
export function compareWith(view: DataView, at: number, id: StreamId): number {
  return (
    view.getUint32(at) - id.msHi ||
    view.getUint32(at + 4) - id.msLo ||
    view.getUint32(at + 8) - id.seqHi ||
    view.getUint32(at + 12) - id.seqLo
  )
}

/** Among `count` ascending IDs, `stride` bytes apart from `at` on: how many are below `id`, or `orEqual` to it. */
export function rankAmong(
  view: DataView,
  at: number,
  stride: number,
  count: number,
  id: StreamId,
  orEqual = false,
): number {
  const limit = orEqual ? 1 : 0
  let low = 0
  let high = count
  // The last one is tried first: most searches end there.
  for (let middle = high - 1; low < high; middle = (low + high) >>> 1) {
    if (compareWith(view, at + middle * stride, id) < limit) low = middle + 1
    else high = middle
  }
  return low
}

export function readCount(view: DataView, at: number): Count {
  const high = view.getInt32(at)
  return high < SAFE_HIGH && high > -SAFE_HIGH ? high * TWO_32 + view.getUint32(at + 4) : countOf(view.getBigInt64(at))
}

export function writeCount(view: DataView, at: number, count: Count): void {
  if (typeof count === 'bigint') return view.setBigInt64(at, count)
  const high = Math.floor(count / TWO_32)
  view.setInt32(at, high)
  view.setUint32(at + 4, count - high * TWO_32)
}

/** The sign of the name in bytes[at, at + length) minus `name`. */
export function compareName(bytes: Buffer, at: number, length: number, name: string): number {
  for (let i = 0, end = Math.min(length, name.length); i < end; i++) {
    const difference = bytes[at + i] - name.charCodeAt(i)
    if (difference !== 0) return difference
  }
  return length - name.length
}
