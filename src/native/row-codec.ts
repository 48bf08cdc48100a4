// Compresses and decompresses the rows of the table of pages. See native/src/storage/row_codec.h.

import { addon } from './addon.js'

export type Compression = 'lz4' | 'zstd'

export interface RowCodecAddon {
  /** The stored length, or 0 if `target` or the memory is too small. */
  compressRow(row: Buffer, isZstd: 0 | 1, target: Buffer): number
  /** The length of the decoded row, or a negative RowStatus. `target` holds the row only if the row fits. */
  decompressRow(stored: Buffer, dictionary: Buffer, target: Buffer): number
}

/** A row that begins with this byte or a higher one is compressed. */
const COMPRESSED_MARK = 250
const ZSTD_MARK = 253

/** The codec that the first byte of a stored row names. Undefined for a plain row. */
export function compressionOf(stored: Buffer): Compression | undefined {
  return stored[0] === ZSTD_MARK ? 'zstd' : stored[0] >= COMPRESSED_MARK ? 'lz4' : undefined
}

/** No row of this length takes more when it is compressed. */
export function compressedBytesMax(bytes: number): number {
  return bytes + (bytes >>> 7) + 128
}

/** As RowCodecAddon.compressRow(). */
export function compressRow(row: Buffer, compression: Compression, target: Buffer): number {
  return addon.compressRow(row, compression === 'zstd' ? 1 : 0, target)
}
