// CRC-32C (Castagnoli) of bytes: the checksum of journal records and of every row in LMDB.

import { addon } from './addon.js'

/** Checksum of `bytes[from, to)`, an unsigned 32-bit number. The range must lie inside `bytes`. */
export type Crc32c = (bytes: Uint8Array, from: number, to: number) => number

const POLYNOMIAL = 0x82f63b78
/** Slicing by four: table k holds the effect of a byte that is followed by k others. */
const [T0, T1, T2, T3] = makeTables()

function makeTables(): Int32Array[] {
  const tables = [0, 1, 2, 3].map(() => new Int32Array(256))
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0)
    tables[0][byte] = crc
  }
  for (let slice = 1; slice < 4; slice++) {
    for (let byte = 0; byte < 256; byte++) {
      const before = tables[slice - 1][byte]
      tables[slice][byte] = (before >>> 8) ^ tables[0][before & 255]
    }
  }
  return tables
}

/** The same checksum in TypeScript: for a few bytes it is cheaper than a native call. */
export const jsCrc32c: Crc32c = (bytes, from, to) => {
  let crc = -1
  let at = from
  for (; to - at >= 4; at += 4) {
    crc ^= bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24)
    crc = T3[crc & 255] ^ T2[(crc >>> 8) & 255] ^ T1[(crc >>> 16) & 255] ^ T0[crc >>> 24]
  }
  for (; at < to; at++) crc = (crc >>> 8) ^ T0[(crc ^ bytes[at]) & 255]
  return ~crc >>> 0
}

export const crc32c: Crc32c = addon.crc32c
