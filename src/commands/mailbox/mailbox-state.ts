// The hash beside a mailbox's stream: its days and boundaries, in retention format 5 (docs/format/mailbox.md).

import { assert } from '../../base/assert.js'
import { ReplyError } from '../../base/errors.js'
import { BorrowedBytes, owned } from '../../types/compact-record.js'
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
const NUMBER_BYTES = 6
const DAYS_BYTES_MAX = DAYS.DAYS + (SPAN_DAYS_MAX + 1) * DAY.BYTES
const SEQ_DIGITS = 16
const EPOCH_DIGITS = 4
const HEX = Buffer.from('0123456789abcdef')
/** The buffer in which a field's value is encoded. The hash copies the value. */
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
    if (textOf(hash, FIELD.format) !== FORMAT) throw new ReplyError(`MBXFORMAT ${FIELD.format} is not ${FORMAT}`)
    this.highest = this.#readOffset(hash, FIELD.highest)
    const days = textOf(hash, FIELD.days)
    if (days !== undefined) this.#readDays(days)
    // Most states have only these three fields, and a lookup of a missing field scans the whole hash.
    if (hash.count === 3 && days !== undefined && this.highest !== NO_OFFSET) return
    this.gap = this.#storedGap = this.#readOffset(hash, FIELD.gap)
    this.trim = this.#storedTrim = this.#readOffset(hash, FIELD.trim)
    this.isRebuilding = this.highest < Number(textOf(hash, FIELD.rebuildUntil) ?? NO_OFFSET)
  }

  day(number: number): Day | undefined {
    for (const day of this.days) if (day.number === number) return day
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
    if (this.highest !== NO_OFFSET) hash.set(FIELD.highest, this.#seqBytes(this.highest), limits)
    hash.set(FIELD.days, this.#encodeDays(), limits)
    if (this.gap !== this.#storedGap) hash.set(FIELD.gap, this.#seqBytes(this.gap), limits)
    if (this.trim !== this.#storedTrim) hash.set(FIELD.trim, this.#seqBytes(this.trim), limits)
  }

  /** The `mailbox_seq` in 16 hex digits. */
  seqText(offset: number): string {
    return owned<string>(this.#seqBytes(offset))
  }

  #seqBytes(offset: number): BorrowedBytes {
    const high = this.epoch * 2 ** 16 + Math.floor(offset / 2 ** 32)
    for (let i = 0; i < SEQ_DIGITS; i++) scratch[i] = HEX[((i < 8 ? high : offset) >>> (28 - 4 * (i & 7))) & 15]
    return new BorrowedBytes(scratch, 0, SEQ_DIGITS)
  }

  #readOffset(hash: ReadableHash, field: string): number {
    const seq = textOf(hash, field)
    if (seq === undefined) return NO_OFFSET
    const offset = hexAt(seq, EPOCH_DIGITS, SEQ_DIGITS)
    if (seq.length === SEQ_DIGITS && hexAt(seq, 0, EPOCH_DIGITS) === this.epoch && offset >= 0) return offset
    throw corrupt(`${field} is no sequence of this epoch`)
  }

  #readDays(bytes: string): void {
    if (bytes.length % DAY.BYTES !== DAYS.DAYS || bytes.length > DAYS_BYTES_MAX) {
      throw corrupt(`${FIELD.days} has ${bytes.length} bytes`)
    }
    this.entries = numberAt(bytes, DAYS.ENTRIES)
    for (let at: number = DAYS.DAYS; at < bytes.length; at += DAY.BYTES) {
      const day: Day = {
        number: numberAt(bytes, at + DAY.NUMBER),
        expiresAtS: numberAt(bytes, at + DAY.EXPIRES_AT),
        first: numberAt(bytes, at + DAY.FIRST),
        last: numberAt(bytes, at + DAY.LAST),
      }
      if (day.first > day.last || day.last > this.highest || this.day(day.number) !== undefined) {
        throw corrupt(`the record of day ${day.number} is damaged`)
      }
      this.days.push(day)
    }
  }

  #encodeDays(): BorrowedBytes {
    assert(this.days.length <= SPAN_DAYS_MAX + 1, 'the days of a mailbox lie within its span')
    putNumber(this.entries, DAYS.ENTRIES)
    let at: number = DAYS.DAYS
    for (const { number, expiresAtS, first, last } of this.days) {
      putNumber(number, at + DAY.NUMBER)
      putNumber(expiresAtS, at + DAY.EXPIRES_AT)
      putNumber(first, at + DAY.FIRST)
      putNumber(last, at + DAY.LAST)
      at += DAY.BYTES
    }
    return new BorrowedBytes(scratch, 0, at)
  }
}

function putNumber(value: number, at: number): void {
  scratch.writeUIntBE(value, at, NUMBER_BYTES)
}

/** As latin1. No field that is read this way is long, so a long one is cut. */
export function textOf(hash: ReadableHash, field: string): string | undefined {
  const value = hash.get(field)
  return typeof value === 'object' ? value.latin1Slice(0, Math.min(value.length, 4096)) : value
}

/** Six bytes, big-endian. */
export function numberAt(bytes: string, at: number): number {
  let value = 0
  for (let i = at; i < at + NUMBER_BYTES; i++) value = value * 256 + bytes.charCodeAt(i)
  return value
}

/** NaN unless they are lower-case hex digits. */
function hexAt(text: string, from: number, to: number): number {
  let value = 0
  for (let i = from; i < to; i++) {
    const code = text.charCodeAt(i)
    value = value * 16 + (code >= 48 && code <= 57 ? code - 48 : code >= 97 && code <= 102 ? code - 87 : NaN)
  }
  return value
}
