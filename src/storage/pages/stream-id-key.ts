// Stream IDs as keys of ordered pages: what the codecs of wire pages and record pages have in common.

import { CorruptionError } from '../../base/errors.js'
import { compareIds, getId, putId, STREAM_ID_BYTES, type StreamId } from '../../base/stream-id.js'

const TWO_32 = 4294967296
const encoded = Buffer.alloc(STREAM_ID_BYTES)

// As doubles: large ones are rounded, and never past another.
export const msOf = (id: StreamId): number => id.msHi * TWO_32 + id.msLo
export const seqOf = (id: StreamId): number => id.seqHi * TWO_32 + id.seqLo

export const streamIdKey = {
  compare: compareIds,
  prefix: msOf,
  keyBytes: STREAM_ID_BYTES,
  encodeKey(id: StreamId): Buffer {
    putId(encoded, 0, id)
    return encoded
  },
  decodeKey(bytes: Buffer): StreamId {
    if (bytes.length !== STREAM_ID_BYTES) throw new CorruptionError(`a key of ${bytes.length} bytes is no stream ID`)
    return getId(bytes, 0)
  },
  separator(_before: StreamId | undefined, id: StreamId): StreamId {
    return id
  },
} as const

/** Estimates the fraction of the IDs in [first, next) that lies below `id`, assuming evenly spread IDs. */
export function shareBelow(id: StreamId, first: StreamId, next: StreamId): number {
  const spanMs = msOf(next) - msOf(first)
  if (spanMs > 0) return (msOf(id) - msOf(first)) / spanMs
  return (seqOf(id) - seqOf(first)) / (seqOf(next) - seqOf(first)) || 0
}
