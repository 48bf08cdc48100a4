// Bytes to latin1 strings for short arguments. Names of keys, fields and members come again and again, and making a
// string costs a call out of JavaScript: what was seen twice is kept, and found by a hash of its bytes. A cache of
// fixed size that forgets by overwriting; it holds no more than TEXT_BYTES_MAX per slot.

import { latin1Of, sameBytes } from '../base/copy-bytes.js'

/** Longer texts are made anew: comparing them would cost what is saved. */
const TEXT_BYTES_MAX = 40
const SLOTS = 1 << 14

const texts: string[] = Array.from({ length: SLOTS }, () => '')
const lengths = new Uint8Array(SLOTS)
/** Of what is kept: most names that only share a slot are told apart without a look at their bytes. */
const hashes = new Int32Array(SLOTS)
const contents = new DataView(new ArrayBuffer(SLOTS * TEXT_BYTES_MAX))
/** Hash of the last text that was not found in a slot: only what comes twice moves in, so that names that never return
 * cost nothing but their own string. */
const missed = new Int32Array(SLOTS)

/** Bytes [from, from + length) as a latin1 string: one character per byte. */
export function shortText(bytes: Buffer, from: number, length: number): string {
  if (length > TEXT_BYTES_MAX || length === 0) return latin1Of(bytes, from, from + length)
  let hash = length
  let at = from
  const to = from + length
  // A turn of a loop costs more than the bytes that are read in it.
  for (; at + 4 <= to; at += 4) {
    hash =
      Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) ^
      bytes[at] ^
      (bytes[at + 1] << 8) ^
      (bytes[at + 2] << 16) ^
      (bytes[at + 3] << 24)
  }
  for (; at < to; at++) hash = (Math.imul(hash, 31) + bytes[at]) | 0
  hash = Math.imul(hash, 0x9e3779b1)
  const slot = hash >>> 18
  if (hashes[slot] === hash && lengths[slot] === length && sameBytes(bytes, from, to, contents, slot * TEXT_BYTES_MAX))
    return texts[slot]
  const text = latin1Of(bytes, from, from + length)
  if (missed[slot] !== hash) {
    missed[slot] = hash
    return text
  }
  texts[slot] = text
  hashes[slot] = hash
  lengths[slot] = length
  for (let i = 0; i < length; i++) contents.setUint8(slot * TEXT_BYTES_MAX + i, bytes[from + i])
  return text
}
