// The CRC-64 at the end of Redis' dumps and RDB files.

import { updateCrc64 } from '../native/rdb.js'

export const CRC64_BYTES = 8

/** Writes the sum of bytes[0, end) to bytes[at, at + 8), little-endian as in a dump. */
export function putCrc64(bytes: Buffer, end: number, at: number): void {
  bytes.set(crc64(bytes, end), at)
}

/** Redis writes zeros where it computes no checksum. */
export function isAbsentCrc64(sum: Buffer): boolean {
  return sum.every(byte => byte === 0)
}

/** Whether bytes[at, at + 8) are the sum of bytes[0, end). */
export function hasCrc64(bytes: Buffer, end: number, at: number): boolean {
  return crc64(bytes, end).equals(bytes.subarray(at, at + CRC64_BYTES))
}

function crc64(bytes: Buffer, end: number): Buffer {
  const sum = Buffer.allocUnsafe(CRC64_BYTES).fill(0)
  updateCrc64(bytes.subarray(0, end), sum)
  return sum
}
