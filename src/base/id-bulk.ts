// An ID as a RESP bulk string: '$<length>', '<ms>-<seq>'.

import { digitsOf, putDecimal, putHeader, putLineEnd } from './decimal.js'
import { formatId, SAFE_HI_MAX, STREAM_ID_TEXT_BYTES_MAX } from './stream-id.js'
import type { StreamId } from './stream-id.js'

export const ID_BULK_BYTES_MAX = '$41\r\n'.length + STREAM_ID_TEXT_BYTES_MAX + 2

const BULK = 36
const DASH = 45
const TWO_32 = 4294967296

/** Writes the ID at `at`, where there must be room for it. Returns the offset behind it. */
export function putIdBulk(target: Uint8Array, at: number, id: StreamId): number {
  if (id.msHi > SAFE_HI_MAX || id.seqHi !== 0) return putLongId(target, at, id)
  const ms = id.msHi * TWO_32 + id.msLo
  const msDigits = digitsOf(ms)
  const seqDigits = digitsOf(id.seqLo)
  const dash = putDecimal(target, putHeader(target, at, BULK, msDigits + 1 + seqDigits), ms, msDigits)
  target[dash] = DASH
  return putLineEnd(target, putDecimal(target, dash + 1, id.seqLo, seqDigits))
}

function putLongId(target: Uint8Array, at: number, id: StreamId): number {
  const digits = formatId(id)
  const bulk = Buffer.from(`$${digits.length}\r\n${digits}\r\n`, 'latin1')
  target.set(bulk, at)
  return at + bulk.length
}
