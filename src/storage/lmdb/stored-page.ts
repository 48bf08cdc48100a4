// Decodes a row of the table of pages that was read through LMDB or from its file, and not by the server's own reader.

import { StoreError } from '../../base/errors.js'
import { addon } from '../../native/addon.js'
import { compressionOf } from '../../native/row-codec.js'
import type { Compression } from '../../native/row-codec.js'
import { RowStatus } from '../../native/row-file.js'
import { compressionDictionary } from './binding.js'

export interface StoredForm {
  /** Undefined for a plain row. */
  readonly compression: Compression | undefined
  readonly bytes: number
}

const NO_VALUE = Buffer.alloc(0)

let dictionary: Buffer | undefined

/**
 * The row with its checksum. Empty if it cannot be decoded, so that the checksum fails.
 * @throws StoreError without memory
 */
export function decompressed(stored: Buffer): Buffer {
  if (compressionOf(stored) === undefined) return stored
  dictionary ??= compressionDictionary()
  const length = addon.decompressRow(stored, dictionary, NO_VALUE)
  if (length <= 0) return NO_VALUE
  const value = Buffer.allocUnsafe(length)
  const result = addon.decompressRow(stored, dictionary, value)
  if (result === RowStatus.NoMemory) throw new StoreError('There is no memory to decompress a page.')
  return result === length ? value : NO_VALUE
}
