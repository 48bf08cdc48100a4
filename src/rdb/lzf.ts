// LZF, the compression of long strings in Redis' dumps; reading only, since what is written plain is read everywhere.

import { expandLzf } from '../native/rdb.js'
import { PayloadError } from './payload-error.js'

/** Three bytes of input give 264 of output at most. */
const RATIO_MAX = 88
/** How far back a run can refer. */
const WINDOW_BYTES = 8192
const CHUNK_BYTES = 256 * 1024

const offsets = new Uint32Array(2)

/**
 * The `length` bytes that `input` holds compressed.
 * @param scratch holds the result if it is large enough
 * @throws PayloadError when it does not hold exactly so many
 */
export function decompress(input: Buffer, length: number, scratch?: Buffer): Buffer {
  if (length > input.length * RATIO_MAX) throw new PayloadError('compressed string too short for its length')
  const output = scratch && length <= scratch.length ? scratch.subarray(0, length) : Buffer.allocUnsafeSlow(length)
  offsets[0] = offsets[1] = 0
  if (expandLzf(input, output, offsets) < 0 || offsets[0] !== input.length || offsets[1] !== length) throw malformed()
  return output
}

/** As decompress(), in bounded memory. Each chunk is valid until the next. */
export function* decompressChunks(chunks: Iterable<Buffer>, length: number): Generator<Buffer, void, undefined> {
  const output = Buffer.allocUnsafeSlow(WINDOW_BYTES + CHUNK_BYTES)
  let input = Buffer.alloc(0)
  let kept = 0
  let left = length
  for (const chunk of chunks) {
    input = Buffer.concat([input, chunk])
    for (;;) {
      offsets.set([0, kept])
      if (expandLzf(input, output, offsets) < 0) throw malformed()
      const [used, end] = offsets
      if (used === 0) break
      input = input.subarray(used)
      left -= end - kept
      if (left < 0) throw malformed()
      yield output.subarray(kept, end)
      kept = output.copy(output, 0, Math.max(end - WINDOW_BYTES, 0), end)
    }
  }
  if (left > 0 || input.length > 0) throw malformed()
}

function malformed(): PayloadError {
  return new PayloadError('malformed compressed string')
}
