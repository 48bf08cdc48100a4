// Encodes a request with many short arguments. If any argument is a Buffer, ioredis makes several native calls for each
// argument, which would be the largest cost for the owner of a mailbox shard.

import { putHeader, putLineEnd } from 'millrace-shared/decimal'

const ARRAY = '*'.charCodeAt(0)
const BULK = '$'.charCodeAt(0)
const ASCII_MAX = 0x7f
/** The framing of one argument: the type byte, the digits of the length, and two line ends. */
const FRAME_BYTES_MAX = 16

/** Undefined if a string has a character beyond ASCII. */
export function encodeAsciiRequest(words: readonly (string | Buffer)[]): Buffer | undefined {
  let bytesMax = FRAME_BYTES_MAX
  for (const word of words) bytesMax += FRAME_BYTES_MAX + word.length
  const bytes = Buffer.allocUnsafe(bytesMax)
  let at = putHeader(bytes, 0, ARRAY, words.length)
  for (const word of words) {
    at = putHeader(bytes, at, BULK, word.length)
    if (typeof word !== 'string') bytes.set(word, at)
    else if (!putAscii(word, bytes, at)) return undefined
    at = putLineEnd(bytes, at + word.length)
  }
  return bytes.subarray(0, at)
}

function putAscii(text: string, bytes: Buffer, at: number): boolean {
  let bits = 0
  for (let i = 0; i < text.length; i++) bits |= bytes[at + i] = text.charCodeAt(i)
  return bits <= ASCII_MAX
}
