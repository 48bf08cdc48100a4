// Stream IDs as keys of ordered pages: what the codecs of wire pages and record pages have in common.

import { CorruptionError } from '../../base/errors.js'
import { compareIds, getId, putId, STREAM_ID_BYTES, type StreamId } from '../../base/stream-id.js'

const TWO_32 = 4294967296
const encoded = Buffer.alloc(STREAM_ID_BYTES)

export const streamIdKey = {
  compare: compareIds,
  /** The milliseconds: what a double cannot tell apart it rounds to the same number, and never past another. */
  prefix(id: StreamId): number {
    return id.msHi * TWO_32 + id.msLo
  },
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
  const { prefix } = streamIdKey
  const spanMs = prefix(next) - prefix(first)
  if (spanMs > 0) return (prefix(id) - prefix(first)) / spanMs
  return (sequenceOf(id) - sequenceOf(first)) / (sequenceOf(next) - sequenceOf(first)) || 0
}

function sequenceOf(id: StreamId): number {
  return id.seqHi * TWO_32 + id.seqLo
}
