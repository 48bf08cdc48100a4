// The keys of a scheduler's trees. Their parts are latin1 strings, which cost less than buffers and can key a Map.

import { putId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'

/** The numbers of the trees besides those of Queue. Layout: docs/format/delivery.md. */
export const TREE = {
  HOLDS: 3,
  ROUTES: 4,
  LANES: 5,
  PAYLOADS: 6,
  UNREAD: 8,
  SUB_QUEUES: 9,
  TENANTS: 10,
  READY: 11,
  REFILLS: 12,
  WEIGHTS: 13,
  LIMITS: 14,
  PURGES: 15,
  MARKS: 16,
  SKIPS: 17,
  STARTS: 18,
} as const
export const NUMBER_BYTES = 6

const byLength: Buffer[] = []

/** Valid until the next call: trees copy what they keep. */
export function keyOf(prefix: string, id?: StreamId): Buffer {
  const length = prefix.length + (id === undefined ? 0 : STREAM_ID_BYTES)
  const key = (byLength[length] ??= Buffer.allocUnsafeSlow(length))
  for (let i = 0; i < prefix.length; i++) key[i] = prefix.charCodeAt(i)
  if (id !== undefined) putId(key, prefix.length, id)
  return key
}

/** Six bytes, big-endian. */
export function numberKey(value: number): string {
  const high = Math.floor(value / 2 ** 32)
  const low = value >>> 0
  return String.fromCharCode(high >>> 8, high & 255, low >>> 24, (low >>> 16) & 255, (low >>> 8) & 255, low & 255)
}
