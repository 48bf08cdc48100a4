// Encodes journal records. RecordBuffer appends them to one growing buffer, so that a tick's records take one write.
// record-reader.ts decodes them. Layout: docs/format/journal.md.
//
// Invariants of RecordBuffer: (1) bytes[0, used) are complete records except for their checksums, which the write fills
// in; (2) the effects since begin() or reopen() follow them, and only end() counts them in a header; (3) sequence
// numbers have no gaps.

import { putHeaderWord } from 'millrace-shared/decimal'
import { isAllocationFailure } from '../../base/allocation.js'
import { assert } from '../../base/assert.js'
import { bulkBytesMax, EncodedArguments, putBulk, putTextBulk } from '../../base/bulk.js'
import type { BulkValue } from '../../base/bulk.js'
import { copyIntoView, viewOf } from '../../base/copy-bytes.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { ID_BULK_BYTES_MAX, putIdWords } from '../../base/id-bulk.js'
import type { StreamId } from '../../base/stream-id.js'
import { crc32c } from '../../native/crc32c.js'
import { RECORD } from '../../native/journal-write.js'
import type { EffectArgument, EncodedCommand } from './effects.js'

/** Offsets inside one effect of a record. On disk, so frozen. */
export const EFFECT = { DATABASE: 0, LENGTH: 4, BODY: 8 } as const

const BUFFER_BYTES_START = 1 << 20
/** A buffer that has grown beyond this is replaced when it is cleared. */
const BUFFER_BYTES_KEPT_MAX = 16 << 20
/** A segment is read into one Buffer, which must stay below 2 GiB with its header and preallocated tail. */
const RECORD_BYTES_MAX = 2032 << 20
/** Writes are refused beyond this. The rest of a record is for effects that cannot be refused, such as eviction. */
export const EFFECTS_BYTES_MAX = 2000 << 20
export const EFFECTS_TOO_LARGE = 'ERR the writes of one command, transaction or script may not exceed 2000 MiB'
/** Allocated beyond a reservation, for headers, settings and rewritten arguments. */
const RESERVE_SLACK_BYTES = 4096
/** A longer record takes no further command, because a replica applies a record without yielding. */
const SHARED_BYTES_MAX = 8192
const NOT_SHARED = -1
const TWO_32 = 4294967296
const MULTI_BULK = 42 // '*'
/** Of a RESP array: the type byte, the count and CRLF. */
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
  /** The end of the complete records. */
  used = 0
  /** The header of the open record, or of the last one. */
  #start = 0
  /** The end of the open record so far; 0 when none is open. */
  #at = 0
  #effects = 0
  /** The clock of the record at #start, if it may take further commands. */
  #sharedMs = NOT_SHARED
  /** An effect did not fit: the open record is incomplete and must not be written. */
  #overflowed = false

  get open(): boolean {
    return this.#at !== 0
  }

  get isReopened(): boolean {
    return this.#start < this.used
  }

  /** Of the complete record at `at`. */
  sequenceAt(at: number): number {
    const view = this.#view
    return view.getUint32(at + RECORD.SEQUENCE, true) + view.getUint32(at + RECORD.SEQUENCE + 4, true) * TWO_32
  }

  /** What was added since begin() or reopen(). */
  get openBytes(): number {
    return this.#at === 0 ? 0 : this.#at - this.used
  }

  /** Makes room for `bytes` of further effects. @throws ReplyError when there is none; nothing is changed then */
  reserve(bytes: number): void {
    const at = this.#at === 0 ? this.used : this.#at
    const end = at + bytes + RESERVE_SLACK_BYTES
    if (end > this.bytes.length || end > EFFECTS_BYTES_MAX) this.#growOrRefuse(at, end)
  }

  /** The most that reserve() grants without an allocation. */
  get freeBytes(): number {
    return this.bytes.length - this.used - this.openBytes - RESERVE_SLACK_BYTES
  }

  /** What reserve() would allocate. */
  growthFor(bytes: number): number {
    const { freeBytes } = this
    return bytes <= freeBytes ? 0 : this.#capacityFor(this.bytes.length + bytes - freeBytes)
  }

  #growOrRefuse(at: number, end: number): void {
    if (end > EFFECTS_BYTES_MAX) throw new ReplyError(EFFECTS_TOO_LARGE)
    try {
      this.#reallocate(at, end)
    } catch (error) {
      throw isAllocationFailure(error) ? new ReplyError(replyErrors.noMemory) : error
    }
  }

  begin(sequence: number, nowMs: number, mayShare = false): void {
    assert(this.#at === 0, 'a journal record is open already')
    const start = (this.#start = this.used)
    this.#sharedMs = mayShare ? nowMs : NOT_SHARED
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

  /** Continues the last record, which must not be written yet. False unless it is short, shareable and of `nowMs`. */
  reopen(nowMs: number): boolean {
    const bytes = this.used - this.#start
    if (nowMs !== this.#sharedMs || bytes <= 0 || bytes > SHARED_BYTES_MAX) return false
    assert(this.#at === 0, 'a journal record is open already')
    this.#at = this.used
    this.#effects = 0
    this.#overflowed = false
    return true
  }

  /** Returns where the effect's command begins. */
  add(database: number, args: readonly EffectArgument[]): number {
    assert(this.#at !== 0, 'no journal record is open')
    const from = this.#at + EFFECT.BODY
    this.#reserve(from, HEADER_BYTES_MAX)
    this.#at = putHeaderWord(this.bytes, this.#view, from, MULTI_BULK, argumentCount(args))
    for (let i = 0; i < args.length; i++) {
      const arg = args[i]
      if (typeof arg === 'string') this.#addText(arg)
      else if (arg instanceof EncodedArguments) this.#addEncoded(arg)
      else if (typeof arg !== 'object' || ArrayBuffer.isView(arg)) this.#addValue(arg)
      else if (isList(arg)) for (let k = 0; k < arg.length; k++) this.#addValue(arg[k])
      else this.#addId(arg)
    }
    return this.#endEffect(database, from)
  }

  /** As add(), for a command that is a complete RESP array already. */
  addRequest(database: number, { buffer, from, to }: EncodedCommand): number {
    assert(this.#at !== 0, 'no journal record is open')
    const at = this.#at + EFFECT.BODY
    this.#reserve(at, to - from)
    this.#at = copyIntoView(buffer, from, to, this.bytes, this.#view, at)
    return this.#endEffect(database, at)
  }

  #endEffect(database: number, from: number): number {
    this.#view.setUint32(from - EFFECT.BODY + EFFECT.DATABASE, database, true)
    this.#view.setUint32(from - EFFECT.BODY + EFFECT.LENGTH, this.#at - from, true)
    this.#effects++
    return from
  }

  /** A copy of the open record from `from` on. */
  copyFrom(from: number): Buffer {
    return Buffer.from(this.bytes.subarray(from, this.#at))
  }

  /** True when effects were added and are kept. */
  end(): boolean {
    assert(this.#at !== 0, 'no journal record is open')
    const kept = this.#effects > 0 && !this.#overflowed
    if (kept) {
      const start = this.#start
      const earlier = this.isReopened ? this.#view.getUint32(start + RECORD.EFFECTS, true) : 0
      this.#view.setUint32(start + RECORD.LENGTH, this.#at - start, true)
      this.#view.setUint32(start + RECORD.EFFECTS, earlier + this.#effects, true)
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
    this.#sharedMs = target.#sharedMs = NOT_SHARED
  }

  /** Discards all records. None may be open. */
  clear(): void {
    assert(this.#at === 0, 'a journal record is open')
    this.used = 0
    this.#sharedMs = NOT_SHARED
    if (this.bytes.length > BUFFER_BYTES_KEPT_MAX) {
      this.bytes = Buffer.allocUnsafeSlow(BUFFER_BYTES_START)
      this.#view = viewOf(this.bytes)
    }
  }

  #addEncoded({ bytes, from, to }: EncodedArguments): void {
    this.#reserve(this.#at, to - from)
    this.#at = copyIntoView(bytes, from, to, this.bytes, this.#view, this.#at)
  }

  #addText(text: string): void {
    this.#reserve(this.#at, bulkBytesMax(text))
    this.#at = putTextBulk(this.bytes, this.#view, this.#at, text)
  }

  #addValue(value: BulkValue): void {
    this.#reserve(this.#at, bulkBytesMax(value))
    this.#at = putBulk(this.bytes, this.#at, value)
  }

  #addId(id: StreamId): void {
    this.#reserve(this.#at, ID_BULK_BYTES_MAX)
    this.#at = putIdWords(this.#view, this.#at, id)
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

  #capacityFor(needed: number): number {
    const doubled = Math.max(this.bytes.length * 2, needed)
    return needed > RECORD_BYTES_MAX ? doubled : Math.min(doubled, RECORD_BYTES_MAX)
  }

  #reallocate(at: number, needed: number): void {
    const larger = Buffer.allocUnsafeSlow(this.#capacityFor(needed))
    this.bytes.copy(larger, 0, 0, at)
    this.bytes = larger
    this.#view = viewOf(larger)
  }
}

const isList = Array.isArray as (arg: EffectArgument) => arg is readonly BulkValue[]

function argumentCount(args: readonly EffectArgument[]): number {
  let count = 0
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]
    count += typeof arg === 'string' ? 1 : arg instanceof EncodedArguments ? arg.count : isList(arg) ? arg.length : 1
  }
  return count
}

/** The length of the record at `at`; 0 if it is incomplete or fails its checksum. */
export function recordBytesAt(bytes: Buffer, at: number): number {
  if (bytes.length - at < RECORD.BODY) return 0
  const length = bytes.readUInt32LE(at + RECORD.LENGTH)
  if (length <= RECORD.BODY || length > bytes.length - at) return 0
  return bytes.readUInt32LE(at + RECORD.CRC) === crc32c(bytes, at + RECORD.SEQUENCE, at + length) ? length : 0
}

export function sequenceAt(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + RECORD.SEQUENCE) + bytes.readUInt32LE(at + RECORD.SEQUENCE + 4) * TWO_32
}

export function nowMsAt(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + RECORD.NOW_MS) + bytes.readUInt32LE(at + RECORD.NOW_MS + 4) * TWO_32
}

/** Where the effect at `at` ends. */
export function effectEnd(bytes: Buffer, at: number): number {
  return at + EFFECT.BODY + bytes.readUInt32LE(at + EFFECT.LENGTH)
}
