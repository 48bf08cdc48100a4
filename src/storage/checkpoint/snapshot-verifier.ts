// Verifying mode: encodes every dirty row at the snapshot point and compares it with what the checkpoint writes later.
// A difference means that the row changed, or released its state, before it was marked dirty.

import { assert } from '../../base/assert.js'
import { crc32c } from '../../native/crc32c.js'
import { BorrowedImage } from '../row.js'
import type { Row, RowImage } from '../row.js'

export function verifiesCheckpoints(): boolean {
  return process.env.MILLRACE_VERIFY_CHECKPOINTS === '1'
}

export class SnapshotVerifier {
  /** Checksums rather than copies, so that the mode does not double the dirty memory. */
  readonly #expected: Uint32Array

  constructor(rowCount: number) {
    this.#expected = new Uint32Array(rowCount)
  }

  record(index: number, row: Row): void {
    this.#expected[index] = checksum(row, row.removed ? undefined : row.imageRow())
  }

  /** @param image undefined for a deletion */
  verify(index: number, row: Row, image: RowImage | undefined): void {
    if (checksum(row, image) === this.#expected[index]) return
    const name = `${row.constructor.name} ${row.rowKey().toString('hex')}`
    assert(false, `${name} changed after the checkpoint's snapshot point without being marked dirty first`)
  }
}

function checksum(row: Row, image: RowImage | undefined): number {
  const key = row.rowKey()
  const value = image instanceof BorrowedImage ? image.whole() : image
  return (crc32c(key, 0, key.length) ^ (value === undefined ? -1 : crc32c(value, 0, value.length))) >>> 0
}
