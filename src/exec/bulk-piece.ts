// One or more bulk strings as RESP bytes in a buffer that is used again: what XADD's journal form puts in place of '*'.

import { bulkBytesMax, putBulk } from '../base/bulk.js'
import { viewOf } from '../base/copy-bytes.js'
import { ID_BULK_BYTES_MAX, putIdBulk } from '../base/id-bulk.js'
import type { StreamId } from '../base/stream-id.js'

export class BulkPiece {
  bytes = Buffer.allocUnsafeSlow(256)
  length = 0
  #view = viewOf(this.bytes)

  clear(): void {
    this.length = 0
  }

  /** Strings are latin1; of an ID its text. */
  add(value: string | number | StreamId): void {
    if (typeof value === 'object') return this.addId(value)
    this.#reserve(bulkBytesMax(value))
    this.length = putBulk(this.bytes, this.length, value)
  }

  addId(id: StreamId): void {
    this.#reserve(ID_BULK_BYTES_MAX)
    this.length = putIdBulk(this.bytes, this.length, id, this.#view)
  }

  #reserve(bytes: number): void {
    const needed = this.length + bytes
    if (needed <= this.bytes.length) return
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, this.bytes.length * 2))
    this.bytes.copy(grown, 0, 0, this.length)
    this.bytes = grown
    this.#view = viewOf(grown)
  }
}
