// Verifying mode: encodes every dirty row at the snapshot point and compares it with what the checkpoint writes later.
// A difference means that the row changed, or released its state, before it was marked dirty.

import { crc32c } from '../../native/crc32c.js'
import { BorrowedImage } from '../row.js'
import type { Row, RowImage } from '../row.js'

export function verifiesCheckpoints(): boolean {
  return process.env.MILLRACE_VERIFY_CHECKPOINTS === '1'
}

/** A checksum rather than a copy, so that the mode does not double the dirty memory. A deletion has no image. */
export function rowChecksum(row: Row, image: RowImage | undefined): number {
  const key = row.rowKey()
  const value = image instanceof BorrowedImage ? image.whole() : image
  return (crc32c(key, 0, key.length) ^ (value === undefined ? -1 : crc32c(value, 0, value.length))) >>> 0
}
