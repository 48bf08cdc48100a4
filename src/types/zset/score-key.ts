// Keys of a sorted set's tree by score: the score in eight bytes whose order is that of the numbers, then the member.
// Frozen (docs/format/zset.md). Minus zero lies where zero does: the two are equal, and members decide between them.

import { latin1Of } from '../../base/copy-bytes.js'
import { putU32 } from '../../base/stream-id.js'
import type { KeyBuffer } from '../../storage/pages/key-buffer.js'

export const SCORE_BYTES = 8
/** Up to so many characters a loop costs less than the call of a native function. */
const WRITTEN_HERE_MAX = 32
const SIGN = 0x80
const NO_MEMBER = ''
const scratch = new DataView(new ArrayBuffer(SCORE_BYTES))

/**
 * The key of a member; with no member, not above any key of this score and above all keys of lower scores.
 * @param keys where it is put; a Buffer of its own without
 */
export function scoreKey(score: number, member: string = NO_MEMBER, keys?: KeyBuffer): Buffer {
  const bytes = SCORE_BYTES + member.length
  const key = keys?.ofLength(bytes) ?? Buffer.allocUnsafe(bytes)
  scratch.setFloat64(0, score === 0 ? 0 : score)
  // Positive numbers are in order already, behind the negative ones; those are in reverse order.
  const flip = score < 0 ? -1 : 0
  putU32(key, 0, scratch.getInt32(0) ^ (flip | (SIGN << 24)))
  putU32(key, 4, scratch.getInt32(4) ^ flip)
  if (member.length > WRITTEN_HERE_MAX) key.latin1Write(member, SCORE_BYTES)
  else for (let i = 0; i < member.length; i++) key[SCORE_BYTES + i] = member.charCodeAt(i)
  return key
}

/** Above all keys of this score, not above any key of higher ones. */
export function keyAboveScore(score: number, keys?: KeyBuffer): Buffer {
  const key = scoreKey(score, NO_MEMBER, keys)
  // No score's bytes are all 255, so the sum has eight bytes too.
  let i = SCORE_BYTES - 1
  while (key[i] === 255) key[i--] = 0
  key[i]++
  return key
}

/** The score of the key that begins at `at`. */
export function scoreIn(bytes: Buffer, at = 0): number {
  const flip = bytes[at] >= SIGN ? 0 : 255
  scratch.setUint8(0, bytes[at] ^ (flip || SIGN))
  for (let i = 1; i < SCORE_BYTES; i++) scratch.setUint8(i, bytes[at + i] ^ flip)
  return scratch.getFloat64(0)
}

/** The member of the key in [from, to). */
export function memberIn(bytes: Buffer, from = 0, to = bytes.length): string {
  return latin1Of(bytes, from + SCORE_BYTES, to)
}
