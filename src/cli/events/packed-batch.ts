// A batch of entries as one argument for a script, in MessagePack. An argument for each word would cost the client
// more than all its other work. msgpackr does not serve, because Lua's cmsgpack refuses its type for bytes.

import { copyBytes, putLatin1 } from '../../base/copy-bytes.js'
import type { InputEntry } from './input-entries.js'

const [ARRAY, STRING] = [0xdd, 0xdb]
/** The type, and a length of 32 bits. */
const HEADER_BYTES = 5

/** An array that has for each entry an array of its ID and its fields. */
export function packBatch(batch: readonly InputEntry[]): Buffer {
  let bytesMax = HEADER_BYTES
  for (const { id, bytes, spans } of batch) bytesMax += HEADER_BYTES * (spans.length / 2 + 2) + id.length + bytes.length
  const packed = Buffer.allocUnsafe(bytesMax)
  const putHeader = (at: number, type: number, length: number): number => {
    packed[at] = type
    return packed.writeUInt32BE(length, at + 1)
  }
  let at = putHeader(0, ARRAY, batch.length)
  for (const { id, bytes, spans } of batch) {
    at = putLatin1(id, packed, putHeader(putHeader(at, ARRAY, spans.length / 2 + 1), STRING, id.length))
    for (let i = 0; i < spans.length; i += 2) {
      at = copyBytes(bytes, spans[i], spans[i + 1], packed, putHeader(at, STRING, spans[i + 1] - spans[i]))
    }
  }
  return packed.subarray(0, at)
}
