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

/** As keyOf() of both parts. */
export function joinedKey(first: string, second: string): Buffer {
  const length = first.length + second.length
  const key = (byLength[length] ??= Buffer.allocUnsafeSlow(length))
  for (let i = 0; i < first.length; i++) key[i] = first.charCodeAt(i)
  for (let i = 0; i < second.length; i++) key[first.length + i] = second.charCodeAt(i)
  return key
}

/** The inverse of numberKey(), at the start of `key`. */
export function numberIn(key: string): number {
  return (key.charCodeAt(0) * 256 + key.charCodeAt(1)) * 2 ** 32 + wordIn(key, 2)
}

/** As idKey(), after one byte. */
export function sectionKey(section: number, { msHi: a, msLo: b, seqHi: c, seqLo: d }: StreamId): string {
  // prettier-ignore
  return String.fromCharCode(
    section,
    a >>> 24, (a >>> 16) & 255, (a >>> 8) & 255, a & 255, b >>> 24, (b >>> 16) & 255, (b >>> 8) & 255, b & 255,
    c >>> 24, (c >>> 16) & 255, (c >>> 8) & 255, c & 255, d >>> 24, (d >>> 16) & 255, (d >>> 8) & 255, d & 255,
  )
}

export function idIn(key: string, at: number): StreamId {
  return { msHi: wordIn(key, at), msLo: wordIn(key, at + 4), seqHi: wordIn(key, at + 8), seqLo: wordIn(key, at + 12) }
}

function wordIn(key: string, at: number): number {
  const high = (key.charCodeAt(at) << 8) | key.charCodeAt(at + 1)
  return ((high << 16) | (key.charCodeAt(at + 2) << 8) | key.charCodeAt(at + 3)) >>> 0
}
