// An ID as a RESP bulk string: '$<length>', '<ms>-<seq>'.
// XADD writes its ID to all three, and the next one is mostly of the same millisecond: the last text is kept.

import { copyWords, viewOf } from './copy-bytes.js'
import { digitsOf, putDecimal, putHeader, putLineEnd } from './decimal.js'
import { formatId, SAFE_HI_MAX, STREAM_ID_TEXT_BYTES_MAX } from './stream-id.js'
import type { StreamId } from './stream-id.js'

export const ID_BULK_BYTES_MAX = '$41\r\n'.length + STREAM_ID_TEXT_BYTES_MAX + 2

const BULK = 36
const DASH = 45
const TWO_32 = 4294967296

const text = Buffer.alloc(ID_BULK_BYTES_MAX)
const textView = viewOf(text)
/** By length: a whole array is copied in a third of the time that a loop over as many bytes takes. */
const texts = Array.from({ length: ID_BULK_BYTES_MAX + 1 }, (_, bytes) => text.subarray(0, bytes))
/** What `text` holds: of an ID with a short sequence its milliseconds, else -1, and where its parts lie. */
const last = { ms: -1, seq: 0, seqAt: 0, seqDigits: 0, bytes: 0 }

/**
 * Writes it at `at`, where there must be room for it; returns the offset behind it.
 * @param view of all of `target`, from who keeps one
 */
export function putIdBulk(target: Uint8Array, at: number, id: StreamId, view?: DataView): number {
  const ms = id.msHi * TWO_32 + id.msLo
  if (id.msHi > SAFE_HI_MAX || id.seqHi !== 0) spellLong(id)
  else if (ms !== last.ms || id.seqLo !== last.seq) spell(ms, id.seqLo)
  // It has nine bytes or more, and no ASCII text spells a NaN.
  if (view !== undefined) copyWords(textView, 0, last.bytes, view, at)
  else target.set(texts[last.bytes], at)
  return at + last.bytes
}

function spell(ms: number, seq: number): void {
  const seqDigits = digitsOf(seq)
  if (ms !== last.ms || seqDigits !== last.seqDigits) {
    const msDigits = digitsOf(ms)
    const dash = putDecimal(text, putHeader(text, 0, BULK, msDigits + 1 + seqDigits), ms, msDigits)
    text[dash] = DASH
    last.ms = ms
    last.seqAt = dash + 1
    last.seqDigits = seqDigits
    last.bytes = putLineEnd(text, dash + 1 + seqDigits)
  }
  last.seq = seq
  putDecimal(text, last.seqAt, seq, seqDigits)
}

function spellLong(id: StreamId): void {
  const digits = formatId(id)
  last.ms = -1
  last.bytes = text.write(`$${digits.length}\r\n${digits}\r\n`, 'latin1')
}
