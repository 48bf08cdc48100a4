// An ID as a RESP bulk string: '$<length>', '<ms>-<seq>'.

import { digitsOf, putDecimal, putHeader, putLineEnd } from 'millrace-shared/decimal'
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

/** The ID that putIdWords() wrote last. An XADD writes its ID three times, and the next has the same milliseconds. */
const last = Buffer.allocUnsafeSlow(ID_BULK_BYTES_MAX)
const lastView = new DataView(last.buffer)
/** `seqDigits` is 0 if there is no ID, or if its sequence exceeds 32 bits. */
const lastId = { msHi: 0, msLo: 0, seqLo: 0, seqDigits: 0, length: 0 }

/** As putIdBulk(), but faster. It may overwrite all of the ID_BULK_BYTES_MAX bytes from `at` on. */
export function putIdWords(target: DataView, at: number, id: StreamId): number {
  const length = encodeLast(id)
  for (let i = 0; i < length; i += 4) target.setInt32(at + i, lastView.getInt32(i, true), true)
  return at + length
}

/** Returns the length of the bulk string. The halves are kept as signed integers, which V8 does not box. */
function encodeLast(id: StreamId): number {
  const isSameMs = (id.msLo | 0) === lastId.msLo && (id.msHi | 0) === lastId.msHi && id.seqHi === 0
  if (isSameMs && (id.seqLo | 0) === lastId.seqLo && lastId.seqDigits > 0) return lastId.length
  const seqDigits = id.seqHi === 0 ? digitsOf(id.seqLo) : 0
  if (isSameMs && seqDigits === lastId.seqDigits) putDecimal(last, lastId.length - 2 - seqDigits, id.seqLo, seqDigits)
  else lastId.length = putIdBulk(last, 0, id)
  lastId.msHi = id.msHi | 0
  lastId.msLo = id.msLo | 0
  lastId.seqLo = id.seqLo | 0
  lastId.seqDigits = seqDigits
  return lastId.length
}

function putLongId(target: Uint8Array, at: number, id: StreamId): number {
  const digits = formatId(id)
  const bulk = Buffer.from(`$${digits.length}\r\n${digits}\r\n`, 'latin1')
  target.set(bulk, at)
  return at + bulk.length
}
