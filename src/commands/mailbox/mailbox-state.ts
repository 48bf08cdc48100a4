// The hash beside a mailbox's stream: its days and boundaries, in retention format 5 (docs/format/mailbox.md).

import { assert } from '../../base/assert.js'
import { ReplyError } from '../../base/errors.js'
import { BorrowedBytes } from '../../types/compact-record.js'
import type { HashValue, ListpackLimits } from '../../types/hash/hash-value.js'
import type { ReadableHash } from '../../types/hash/unexpired-hash.js'
import { NO_OFFSET } from './mailbox-arguments.js'

/** Active days lie at most this far apart, which bounds the state. */
export const SPAN_DAYS_MAX = 30

const FORMAT = '5'
const FIELD = {
  format: 'retention_format_version',
  days: 'days',
  highest: 'highest_seq',
  gap: 'expired_gap_boundary',
  trim: 'trim_watermark',
  rebuildUntil: 'rebuild_until',
} as const
/** Offsets in the field `days`, and in each of its days. On disk, so frozen. */
export const DAYS = { ENTRIES: 0, DAYS: 6 } as const
export const DAY = { NUMBER: 0, EXPIRES_AT: 6, FIRST: 12, LAST: 18, BYTES: 24 } as const
const TWO_24 = 2 ** 24
const DAYS_BYTES_MAX = DAYS.DAYS + (SPAN_DAYS_MAX + 1) * DAY.BYTES
const SEQ_DIGITS = 16
const EPOCH_DIGITS = 4
const HEX = Buffer.from('0123456789abcdef')
/** For a value that cannot be overwritten where it lies. The hash copies it. */
const scratch = Buffer.alloc(DAYS_BYTES_MAX)

export interface Day {
  /** Days since 1970. */
  readonly number: number
  readonly expiresAtS: number
  /** No event of the day has a lower offset. */
  first: number
  /** The offset of its last event group. */
  last: number
}

export function corrupt(reason: string): ReplyError {
  return new ReplyError(`MBXCORRUPT ${reason}`)
}

/** Offsets are NO_OFFSET where there is none. */
export class MailboxState {
  /** Those that have expired stay until the next write. */
  days: Day[] = []
  /** The length that the stream must have. */
  entries = 0
  highest = NO_OFFSET
  gap = NO_OFFSET
  trim = NO_OFFSET
  /** Scans cover nothing until a rebuild has ended. */
  readonly isRebuilding: boolean = false
  readonly #storedGap: number = NO_OFFSET
  readonly #storedTrim: number = NO_OFFSET

  /** @throws ReplyError MBXFORMAT, MBXCORRUPT */
  constructor(
    hash: ReadableHash | undefined,
    readonly epoch: number,
  ) {
    if (hash === undefined) return
    const format = bytesOf(hash, FIELD.format)
    if (format?.length !== 1 || format.bytes[format.from] !== FORMAT.charCodeAt(0)) {
      throw new ReplyError(`MBXFORMAT ${FIELD.format} is not ${FORMAT}`)
    }
    this.highest = this.#readOffset(hash, FIELD.highest)
    const days = bytesOf(hash, FIELD.days)
    if (days !== undefined) this.#readDays(days)
    // Most states have only these three fields, and a lookup of a missing field scans the whole hash.
    if (hash.count === 3 && days !== undefined && this.highest !== NO_OFFSET) return
    this.gap = this.#storedGap = this.#readOffset(hash, FIELD.gap)
    this.trim = this.#storedTrim = this.#readOffset(hash, FIELD.trim)
    this.isRebuilding = this.highest < Number(textOf(hash, FIELD.rebuildUntil) ?? NO_OFFSET)
  }

  day(number: number): Day | undefined {
    const { days } = this
    for (let i = 0; i < days.length; i++) if (days[i].number === number) return days[i]
    return undefined
  }

  /** The gap boundary, with the days that have expired by now. */
  gapAt(nowS: number): number {
    let { gap } = this
    for (const { expiresAtS, last } of this.days) if (expiresAtS <= nowS && last > gap) gap = last
    return gap
  }

  /** @param hash empty, or the one that this was read from */
  writeTo(hash: HashValue, limits: ListpackLimits): void {
    if (hash.count === 0) hash.set(FIELD.format, FORMAT, limits)
    if (this.highest !== NO_OFFSET) this.#writeOffset(hash, FIELD.highest, this.highest, limits)
    const days = placeOf(hash, FIELD.days, DAYS.DAYS + this.days.length * DAY.BYTES)
    this.#putDays(days)
    if (days.bytes === scratch) hash.set(FIELD.days, days, limits)
    if (this.gap !== this.#storedGap) this.#writeOffset(hash, FIELD.gap, this.gap, limits)
    if (this.trim !== this.#storedTrim) this.#writeOffset(hash, FIELD.trim, this.trim, limits)
  }

  /** The `mailbox_seq` in 16 hex digits. */
  seqText(offset: number): string {
    this.#putSeq(offset, scratch, 0)
    return scratch.latin1Slice(0, SEQ_DIGITS)
  }

  #writeOffset(hash: HashValue, field: string, offset: number, limits: ListpackLimits): void {
    const seq = placeOf(hash, field, SEQ_DIGITS)
    this.#putSeq(offset, seq.bytes, seq.from)
    if (seq.bytes === scratch) hash.set(field, seq, limits)
  }

  #putSeq(offset: number, bytes: Buffer, at: number): void {
    const [high, low] = [(this.epoch << 16) | Math.floor(offset / 2 ** 32), offset | 0]
    for (let i = 0; i < 8; i++) {
      bytes[at + i] = HEX[(high >>> (28 - 4 * i)) & 15]
      bytes[at + 8 + i] = HEX[(low >>> (28 - 4 * i)) & 15]
    }
  }

  #readOffset(hash: ReadableHash, field: string): number {
    const seq = bytesOf(hash, field)
    if (seq === undefined) return NO_OFFSET
    const { bytes, from } = seq
    const isOfEpoch = seq.length === SEQ_DIGITS && hexAt(bytes, from, from + EPOCH_DIGITS) === this.epoch
    const offset = isOfEpoch ? hexAt(bytes, from + EPOCH_DIGITS, from + SEQ_DIGITS) : NaN
    if (offset >= 0) return offset
    throw corrupt(`${field} is no sequence of this epoch`)
  }

  #readDays({ bytes, from, length }: BorrowedBytes): void {
    if (length % DAY.BYTES !== DAYS.DAYS || length > DAYS_BYTES_MAX) throw corrupt(`${FIELD.days} has ${length} bytes`)
    this.entries = numberAt(bytes, from + DAYS.ENTRIES)
    for (let at = from + DAYS.DAYS; at < from + length; at += DAY.BYTES) {
      const day: Day = {
        number: numberAt(bytes, at + DAY.NUMBER),
        expiresAtS: numberAt(bytes, at + DAY.EXPIRES_AT),
        first: numberAt(bytes, at + DAY.FIRST),
        last: numberAt(bytes, at + DAY.LAST),
      }
      if (day.first > day.last || day.last > this.highest || this.day(day.number) !== undefined) {
        throw corrupt(`the record of day ${day.number} is damaged`)
      }
      // A push would make room for 17, and most mailboxes have few.
      if (this.days.length === 0) this.days = [day]
      else this.days.push(day)
    }
  }

  #putDays({ bytes, from }: BorrowedBytes): void {
    const { days } = this
    assert(days.length <= SPAN_DAYS_MAX + 1, 'the days of a mailbox lie within its span')
    putNumber(this.entries, bytes, from + DAYS.ENTRIES)
    for (let i = 0, at = from + DAYS.DAYS; i < days.length; i++, at += DAY.BYTES) {
      putNumber(days[i].number, bytes, at + DAY.NUMBER)
      putNumber(days[i].expiresAtS, bytes, at + DAY.EXPIRES_AT)
      putNumber(days[i].first, bytes, at + DAY.FIRST)
      putNumber(days[i].last, bytes, at + DAY.LAST)
    }
  }
}

/** Where a new value of `length` bytes is written: over the old one if that is as long, and otherwise in `scratch`. */
function placeOf(hash: HashValue, field: string, length: number): BorrowedBytes {
  const old = hash.toOverwrite(field)
  return old?.length === length ? old : new BorrowedBytes(scratch, 0, length)
}

/** Valid until the hash changes. */
function bytesOf(hash: ReadableHash, field: string): BorrowedBytes | undefined {
  const { compact } = hash
  if (compact !== undefined) return compact.borrow(field)
  const text = textOf(hash, field)
  return text === undefined ? undefined : new BorrowedBytes(Buffer.from(text, 'latin1'), 0, text.length)
}

/** As latin1. No field that is read this way is long, so a long one is cut. */
export function textOf(hash: ReadableHash, field: string): string | undefined {
  const value = hash.get(field)
  return typeof value === 'object' ? value.latin1Slice(0, Math.min(value.length, 4096)) : value
}

/** Six bytes, big-endian. */
export function numberAt(bytes: Buffer, at: number): number {
  const high = (bytes[at] << 16) | (bytes[at + 1] << 8) | bytes[at + 2]
  return high * TWO_24 + ((bytes[at + 3] << 16) | (bytes[at + 4] << 8) | bytes[at + 5])
}

function putNumber(value: number, bytes: Buffer, at: number): void {
  assert(value >= 0 && value < TWO_24 * TWO_24, 'a number of the state fits six bytes')
  const high = (value / TWO_24) | 0
  for (let i = 0; i < 3; i++) {
    bytes[at + i] = high >> (16 - 8 * i)
    bytes[at + 3 + i] = value >> (16 - 8 * i)
  }
}

/** NaN unless they are lower-case hex digits. */
function hexAt(bytes: Buffer, from: number, to: number): number {
  let value = 0
  for (let i = from; i < to; i++) {
    const code = bytes[i]
    value = value * 16 + (code >= 48 && code <= 57 ? code - 48 : code >= 97 && code <= 102 ? code - 87 : NaN)
  }
  return value
}
