// Arguments of a command as RESP bulk strings.

import { CRLF, digitsOf, putDecimal, putHeader, putHeaderWord, putLineEnd } from 'millrace-shared/decimal'
import { putLatin1 } from './copy-bytes.js'
import type { StreamId } from './stream-id.js'

/** Strings are latin1. */
export type BulkValue = Buffer | string | number | bigint

/** `count` consecutive arguments that lie in bytes[from, to) as bulk strings already. */
export class EncodedArguments {
  constructor(
    readonly bytes: Buffer,
    readonly from: number,
    readonly to: number,
    readonly count: number,
  ) {}
}

/** One argument of an effect for the journal, or several. */
export type EffectArgument = BulkValue | StreamId | EncodedArguments | readonly BulkValue[]

const DOLLAR = 36
/** '$', the digits of a length, two line ends. */
const FRAME_BYTES_MAX = 16
/** Of a double, and of an integer of 64 bits. */
const NUMBER_CHARS_MAX = 25

/** The room that putBulk() needs. A bigint must fit 64 bits. */
export function bulkBytesMax(value: BulkValue): number {
  return FRAME_BYTES_MAX + (typeof value === 'string' || typeof value === 'object' ? value.length : NUMBER_CHARS_MAX)
}

/** Writes '$<length>', the value and their line ends at `at`; returns the offset behind them. */
export function putBulk(target: Buffer, at: number, value: BulkValue): number {
  if (typeof value === 'object') {
    const from = putHeader(target, at, DOLLAR, value.length)
    // A whole buffer needs no view, and so displaces none of those that copyBytes() keeps.
    target.set(value, from)
    return putLineEnd(target, from + value.length)
  }
  if (typeof value === 'number' && value >= 0 && Number.isSafeInteger(value)) {
    const digits = digitsOf(value)
    return putLineEnd(target, putDecimal(target, putHeader(target, at, DOLLAR, digits), value, digits))
  }
  const text = typeof value === 'string' ? value : String(value)
  return putLineEnd(target, putLatin1(text, target, putHeader(target, at, DOLLAR, text.length)))
}

/** As putBulk(), with fewer stores. @param view of all of `target` */
export function putTextBulk(target: Buffer, view: DataView, at: number, text: string): number {
  const end = putLatin1(text, target, putHeaderWord(target, view, at, DOLLAR, text.length))
  view.setUint16(end, CRLF, true)
  return end + 2
}
