// The two rows of a shared block: its records, each with a checksum, and the list of their keys. Frozen; see
// docs/format/packed.md.

import { copyBytes } from '../../base/copy-bytes.js'
import { CorruptionError } from '../../base/errors.js'
import { crc32c } from '../../native/crc32c.js'
import { CODE_BYTES, huffmanDecode } from '../../native/huffman.js'
import type { RowRef } from '../cache/page-misses.js'
import { Table } from '../row.js'

/** The body is the record itself if it has its length, and otherwise its Huffman encoding. */
export const STORED_RECORD = { CHECKSUM: 0, LENGTH: 4, BODY: 6 } as const
export const BLOCK_RECORDS_MAX = 1024
/** A key with a longer name is not packed. */
export const PACKED_NAME_BYTES_MAX = 1024

export const KEY_LIST_VERSION = 1
export const KEY_LIST = { VERSION: 0, SERIAL: 1, COUNT: 5, KEYS: 7 } as const
/** Then the generation, the expiry and the first expiry of a field, each only if flagged, and the name. */
export const LISTED_KEY = { FLAGS: 0, STORED_BYTES: 1, NAME_BYTES: 3, REST: 5 } as const
export const LISTED_FLAG = {
  TYPE_MASK: 7,
  NO_GROUPS: 8,
  GENERATION: 16,
  EXPIRES: 32,
  FIELDS_EXPIRE: 64,
  SETTLED: 128,
} as const
/** Added to NAME_BYTES for a stream that has chunks, so that deleting any other key needs no read. */
export const LISTED_CHUNKS = 0x8000
export const LISTED_KEY_BYTES_MAX = LISTED_KEY.REST + 4 + 8 + 8 + PACKED_NAME_BYTES_MAX

/** What a key list says about the groups of a stream. The directory keeps it as the stream's reload hint. */
export const enum StoredWork {
  Unknown,
  /** None has an unread or a pending entry. */
  Settled,
  NoGroups,
}
/** By StoredWork. */
export const WORK_FLAGS: readonly number[] = [0, LISTED_FLAG.SETTLED, LISTED_FLAG.NO_GROUPS]

function workIn(flags: number): StoredWork {
  if ((flags & LISTED_FLAG.SETTLED) !== 0) return StoredWork.Settled
  return (flags & LISTED_FLAG.NO_GROUPS) === 0 ? StoredWork.Unknown : StoredWork.NoGroups
}

/** What a key counts beside its record and its name: its share of the list with one expiry. */
const KEY_OVERHEAD_BYTES = LISTED_KEY.REST + 8

/** The space that a key takes in a block, about. */
export function weightOf(storedBytes: number, nameBytes: number): number {
  return storedBytes + nameBytes + KEY_OVERHEAD_BYTES
}

export function blockKey(block: number): Buffer {
  const key = Buffer.allocUnsafe(4)
  key.writeUInt32BE(block)
  return key
}

/** A record's index in its block and its offset there, as one integer. */
export function placeOf(index: number, offset: number): number {
  return (index << 16) | offset
}

export function indexIn(place: number): number {
  return place >>> 16
}

export function offsetIn(place: number): number {
  return place & 0xffff
}

/** It includes where the record lies, so that no other record passes for it, even in an older block of that number. */
export function recordChecksum(bytes: Uint8Array, from: number, length: number, serial: number, place: number): number {
  return crc32c(bytes, from, from + length) ^ Math.imul(serial, 0x9e3779b1) ^ place
}

const decoded = Buffer.allocUnsafeSlow(1 << 16)

/**
 * The record at `place`, valid until the next call; undefined if it is corrupt.
 * @param block undefined when the row is missing
 */
export function decodeRecord(
  block: Buffer | undefined,
  serial: number,
  place: number,
  storedBytes: number,
): Buffer | undefined {
  const at = offsetIn(place)
  if (block === undefined || at + storedBytes > block.length) return undefined
  return decodeStored(block.subarray(at, at + storedBytes), block, serial, place)
}

/** The part of a block that holds one record. */
export function recordRow(block: number, place: number, storedBytes: number): RowRef {
  return { table: Table.Records, key: blockKey(block), from: offsetIn(place), bytes: storedBytes }
}

/** Whether decodeStored() needs the block's code for these bytes. */
export function isEncoded(stored: Buffer): boolean {
  return stored.length - STORED_RECORD.BODY !== lengthIn(stored)
}

function lengthIn(stored: Buffer): number {
  return (stored[STORED_RECORD.LENGTH] << 8) | stored[STORED_RECORD.LENGTH + 1]
}

/** As decodeRecord(), of the record's own bytes. @param code begins with the code of its block */
export function decodeStored(stored: Buffer, code: Buffer, serial: number, place: number): Buffer | undefined {
  if (stored.length < STORED_RECORD.BODY) return undefined
  const length = lengthIn(stored)
  if (!isEncoded(stored)) copyBytes(stored, STORED_RECORD.BODY, stored.length, decoded, 0)
  else if (huffmanDecode(stored, STORED_RECORD.BODY, stored.length, code, decoded, length) < 0) return undefined
  const isIntact = stored.readInt32BE(STORED_RECORD.CHECKSUM) === recordChecksum(decoded, 0, length, serial, place)
  return isIntact ? decoded.subarray(0, length) : undefined
}

export function lostRecord(block: number, place: number): CorruptionError {
  return new CorruptionError(`The checksum of record ${indexIn(place)} of block ${block} does not hold.`)
}

/** Reads a key list. After next() the fields describe one key, whose name is bytes[nameAt, nameAt + nameBytes). */
export class KeyListReader {
  readonly serial: number
  readonly count: number
  index = -1
  generation = 0
  typeCode = 0
  work = StoredWork.Unknown
  hasChunks = false
  place = 0
  storedBytes = 0
  nameAt = 0
  nameBytes = 0
  expireAtMs = 0
  fieldsExpireAtMs = 0
  #at: number = KEY_LIST.KEYS
  #offset = CODE_BYTES

  /** @throws CorruptionError */
  constructor(
    readonly block: number,
    readonly bytes: Buffer,
  ) {
    if (bytes.length < KEY_LIST.KEYS || bytes[KEY_LIST.VERSION] !== KEY_LIST_VERSION) throw this.#malformed()
    this.serial = bytes.readInt32BE(KEY_LIST.SERIAL)
    this.count = bytes.readUInt16BE(KEY_LIST.COUNT)
  }

  get name(): string {
    return this.bytes.latin1Slice(this.nameAt, this.nameAt + this.nameBytes)
  }

  /** False after the last key. @throws CorruptionError */
  next(): boolean {
    const { bytes } = this
    let at = this.#at
    if (++this.index >= this.count) {
      if (at !== bytes.length) throw this.#malformed()
      return false
    }
    const flags = bytes[at + LISTED_KEY.FLAGS]
    this.typeCode = flags & LISTED_FLAG.TYPE_MASK
    this.work = workIn(flags)
    this.storedBytes = (bytes[at + LISTED_KEY.STORED_BYTES] << 8) | bytes[at + LISTED_KEY.STORED_BYTES + 1]
    const nameField = (bytes[at + LISTED_KEY.NAME_BYTES] << 8) | bytes[at + LISTED_KEY.NAME_BYTES + 1]
    this.nameBytes = nameField & ~LISTED_CHUNKS
    this.hasChunks = nameField >= LISTED_CHUNKS
    at += LISTED_KEY.REST
    const generationBytes = (flags & LISTED_FLAG.GENERATION) === 0 ? 0 : 4
    const expiryBytes = (flags & LISTED_FLAG.EXPIRES) === 0 ? 0 : 8
    const fieldsBytes = (flags & LISTED_FLAG.FIELDS_EXPIRE) === 0 ? 0 : 8
    this.nameAt = at + generationBytes + expiryBytes + fieldsBytes
    this.#at = this.nameAt + this.nameBytes
    if (this.#at > bytes.length || this.#offset > 0xffff) throw this.#malformed()
    if (generationBytes > 0) this.generation = bytes.readUInt32BE(at)
    this.expireAtMs = expiryBytes === 0 ? 0 : bytes.readDoubleBE(at + generationBytes)
    this.fieldsExpireAtMs = fieldsBytes === 0 ? 0 : bytes.readDoubleBE(at + generationBytes + expiryBytes)
    this.place = placeOf(this.index, this.#offset)
    this.#offset += this.storedBytes
    return true
  }

  #malformed(): CorruptionError {
    return new CorruptionError(`The key list of block ${this.block} is malformed.`)
  }
}
