// Codec of journal records. RecordBuffer builds them one behind the other in one growing buffer, so that a tick's
// records leave with one write; readRecord reads one back. The layout is drawn in docs/format/journal.md.
// Used by: journal.ts, recovery.ts.
//
// Invariants of RecordBuffer: (1) bytes[0, used) are whole records except for their checksums, which the write fills
// in;
// (2) an open record lies behind them and is forgotten by abandon(); (3) sequence numbers are gapless.

import { isAllocationFailure } from '../../base/allocation.js'
import { assert } from '../../base/assert.js'
import { bulkBytesMax, putBulk } from '../../base/bulk.js'
import { copyIntoView, viewOf } from '../../base/copy-bytes.js'
import { putHeader } from '../../base/decimal.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { crc32c } from '../../native/crc32c.js'
import { RECORD } from '../../native/journal-write.js'
import { SEGMENT_VERSION } from './journal-segment.js'

/** Offsets inside one effect of a record. On disk, so frozen. */
export const EFFECT = { DATABASE: 0, LENGTH: 4, BODY: 8 } as const
const EFFECT_V1 = { DATABASE: 0, LENGTH: 1, BODY: 5 } as const

const BUFFER_BYTES_START = 1 << 20
/** Buffers that one huge record made larger than this are given back. */
const BUFFER_BYTES_KEPT_MAX = 16 << 20
/** A segment is read into one Buffer, which must stay below 2 GiB with its header and preallocated tail. */
const RECORD_BYTES_MAX = 2032 << 20
/** Writes are refused beyond this. The rest of a record is for effects that cannot be refused, such as eviction. */
export const EFFECTS_BYTES_MAX = 2000 << 20
export const EFFECTS_TOO_LARGE = 'ERR the writes of one command, transaction or script may not exceed 2000 MiB'
/** Allocated beyond a reservation, for headers, settings and rewritten arguments. */
const RESERVE_SLACK_BYTES = 4096
const TWO_32 = 4294967296
const MULTI_BULK = 42 // '*'
/** A kind, a count, a line end. */
const HEADER_BYTES_MAX = 16

export interface Effect {
  readonly database: number
  /** The command as a complete RESP array. */
  readonly bytes: Buffer
}

export interface JournalRecord {
  /** Format version of its segment. */
  readonly version: number
  readonly sequence: number
  /** The frozen clock of the command, Unix ms. */
  readonly nowMs: number
  readonly effects: readonly Effect[]
}

export class RecordBuffer {
  bytes = Buffer.allocUnsafeSlow(BUFFER_BYTES_START)
  #view = viewOf(this.bytes)
  /** End of the whole records. */
  used = 0
  /** Start of the open record's header is `used`; this is its end so far. 0 when none is open. */
  #at = 0
  #effects = 0
  /** An effect did not fit: the open record is incomplete and must not be written. */
  #overflowed = false

  get open(): boolean {
    return this.#at !== 0
  }

  /** The size of the open record so far. */
  get openBytes(): number {
    return this.#at === 0 ? 0 : this.#at - this.used
  }

  /** Makes room for `bytes` of further effects. @throws ReplyError when there is none; nothing is changed then */
  reserve(bytes: number): void {
    const at = this.#at === 0 ? this.used : this.#at
    const end = at + bytes + RESERVE_SLACK_BYTES
    if (end > this.bytes.length || end > EFFECTS_BYTES_MAX) this.#growOrRefuse(at, end)
  }

  #growOrRefuse(at: number, end: number): void {
    if (end > EFFECTS_BYTES_MAX) throw new ReplyError(EFFECTS_TOO_LARGE)
    try {
      this.#reallocate(at, end)
    } catch (error) {
      throw isAllocationFailure(error) ? new ReplyError(replyErrors.noMemory) : error
    }
  }

  begin(sequence: number, nowMs: number): void {
    assert(this.#at === 0, 'a journal record is open already')
    const start = this.used
    this.#reserve(start, RECORD.BODY)
    const view = this.#view
    view.setUint32(start + RECORD.SEQUENCE, sequence >>> 0, true)
    view.setUint32(start + RECORD.SEQUENCE + 4, sequence / TWO_32, true)
    view.setUint32(start + RECORD.NOW_MS, nowMs >>> 0, true)
    view.setUint32(start + RECORD.NOW_MS + 4, nowMs / TWO_32, true)
    this.#at = start + RECORD.BODY
    this.#effects = 0
    this.#overflowed = false
  }

  add(database: number, bytes: Buffer, from: number, to: number): void {
    this.#openEffect(database, to - from)
    this.#copy(bytes, from, to)
  }

  addSpliced(
    database: number,
    bytes: Buffer,
    from: number,
    to: number,
    cutFrom: number,
    cutTo: number,
    piece: Buffer,
    pieceBytes: number,
  ): void {
    this.#openEffect(database, to - from - (cutTo - cutFrom) + pieceBytes)
    this.#copy(bytes, from, cutFrom)
    this.#copy(piece, 0, pieceBytes)
    this.#copy(bytes, cutTo, to)
  }

  addArguments(database: number, args: readonly (Buffer | string | number | bigint)[]): void {
    const lengthAt = this.#at + EFFECT.LENGTH
    this.#openEffect(database, 0)
    const from = this.#at
    this.#reserve(from, HEADER_BYTES_MAX)
    this.#at = putHeader(this.bytes, from, MULTI_BULK, args.length)
    for (let i = 0; i < args.length; i++) {
      this.#reserve(this.#at, bulkBytesMax(args[i]))
      this.#at = putBulk(this.bytes, this.#at, args[i])
    }
    this.#view.setUint32(lengthAt, this.#at - from, true)
  }

  /** True when the record had effects and is kept. */
  end(): boolean {
    assert(this.#at !== 0, 'no journal record is open')
    const kept = this.#effects > 0 && !this.#overflowed
    if (kept) {
      this.#view.setUint32(this.used + RECORD.LENGTH, this.#at - this.used, true)
      this.#view.setUint32(this.used + RECORD.EFFECTS, this.#effects, true)
      this.used = this.#at
    }
    this.#at = 0
    return kept
  }

  abandon(): void {
    this.#at = 0
  }

  /** Moves the records from `from` on to the end of `target`; none may be open in either. */
  moveTail(from: number, target: RecordBuffer): void {
    assert(this.#at === 0, 'a journal record is open')
    const length = this.used - from
    if (length === 0) return
    target.#reserve(target.used, length)
    this.bytes.copy(target.bytes, target.used, from, this.used)
    target.used += length
    this.used = from
  }

  /** Forgets the whole records; an open one must not exist. */
  clear(): void {
    assert(this.#at === 0, 'a journal record is open')
    this.used = 0
    if (this.bytes.length > BUFFER_BYTES_KEPT_MAX) {
      this.bytes = Buffer.allocUnsafeSlow(BUFFER_BYTES_START)
      this.#view = viewOf(this.bytes)
    }
  }

  #openEffect(database: number, length: number): void {
    assert(this.#at !== 0, 'no journal record is open')
    this.#reserve(this.#at, EFFECT.BODY + length)
    this.#view.setUint32(this.#at + EFFECT.DATABASE, database, true)
    this.#view.setUint32(this.#at + EFFECT.LENGTH, length, true)
    this.#at += EFFECT.BODY
    this.#effects++
  }

  #copy(source: Buffer, from: number, to: number): void {
    this.#at = copyIntoView(source, from, to, this.bytes, this.#view, this.#at)
  }

  #reserve(at: number, more: number): void {
    if (at + more > this.bytes.length) this.#grow(at, more)
  }

  #grow(at: number, more: number): void {
    try {
      assert(at + more - this.used <= RECORD_BYTES_MAX, 'a journal record of 2 GiB')
      this.#reallocate(at, at + more)
    } catch (error) {
      this.#overflowed = true
      throw error
    }
  }

  #reallocate(at: number, needed: number): void {
    const doubled = Math.max(this.bytes.length * 2, needed)
    const larger = Buffer.allocUnsafeSlow(needed > RECORD_BYTES_MAX ? doubled : Math.min(doubled, RECORD_BYTES_MAX))
    this.bytes.copy(larger, 0, 0, at)
    this.bytes = larger
    this.#view = viewOf(larger)
  }
}

/**
 * Length of the good record at `at`, or 0 when there is none: cut short, wrong checksum, or lengths that do not fit.
 */
export function recordBytesAt(bytes: Buffer, at: number): number {
  if (bytes.length - at < RECORD.BODY) return 0
  const length = bytes.readUInt32LE(at + RECORD.LENGTH)
  if (length <= RECORD.BODY || length > bytes.length - at) return 0
  return bytes.readUInt32LE(at + RECORD.CRC) === crc32c(bytes, at + RECORD.SEQUENCE, at + length) ? length : 0
}

export function sequenceAt(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + RECORD.SEQUENCE) + bytes.readUInt32LE(at + RECORD.SEQUENCE + 4) * TWO_32
}

/** The record at `at`, whose checksum holds; undefined when its effects do not fill it exactly. Slices, not copies. */
export function readRecord(
  bytes: Buffer,
  at: number,
  length: number,
  version = SEGMENT_VERSION,
): JournalRecord | undefined {
  const layout = version === 1 ? EFFECT_V1 : EFFECT
  const end = at + length
  const count = bytes.readUInt32LE(at + RECORD.EFFECTS)
  const effects: Effect[] = []
  let position = at + RECORD.BODY
  for (let i = 0; i < count; i++) {
    if (end - position < layout.BODY) return undefined
    const database = bytes.readUIntLE(position + layout.DATABASE, layout.LENGTH - layout.DATABASE)
    const from = position + layout.BODY
    position = from + bytes.readUInt32LE(position + layout.LENGTH)
    if (position > end) return undefined
    effects.push({ database, bytes: bytes.subarray(from, position) })
  }
  if (position !== end) return undefined
  const nowMs = bytes.readUInt32LE(at + RECORD.NOW_MS) + bytes.readUInt32LE(at + RECORD.NOW_MS + 4) * TWO_32
  return { version, sequence: sequenceAt(bytes, at), nowMs, effects }
}
