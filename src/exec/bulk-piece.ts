// One or more bulk strings as RESP bytes in a buffer that is used again: what XADD's journal form puts in place of '*'.

import { putHeader, putLineEnd } from '../base/decimal.js'
import { ID_BULK_BYTES_MAX, putIdBulk } from '../base/id-bulk.js'
import type { StreamId } from '../base/stream-id.js'

export class BulkPiece {
  bytes = Buffer.allocUnsafeSlow(256)
  length = 0

  clear(): void {
    this.length = 0
  }

  /** Appends `value` as '$<length>\r\n<bytes>\r\n'. Strings are latin1. */
  add(value: Buffer | string | number): void {
    const body = typeof value === 'number' ? String(value) : value
    this.#reserve(body.length)
    this.length = putHeader(this.bytes, this.length, DOLLAR, body.length)
    if (typeof body === 'string') this.#text(body)
    else this.length += body.copy(this.bytes, this.length)
    this.length = putLineEnd(this.bytes, this.length)
  }

  /** As add(), of the ID's text. */
  addId(id: StreamId): void {
    this.#reserve(ID_BULK_BYTES_MAX)
    this.length = putIdBulk(this.bytes, this.length, id)
  }

  #text(text: string): void {
    if (text.length > LOOP_MAX) {
      this.length += this.bytes.latin1Write(text, this.length)
      return
    }
    for (let i = 0; i < text.length; i++) this.bytes[this.length++] = text.charCodeAt(i)
  }

  #reserve(bytes: number): void {
    const needed = this.length + bytes + OVERHEAD_MAX
    if (needed <= this.bytes.length) return
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, this.bytes.length * 2))
    this.bytes.copy(grown, 0, 0, this.length)
    this.bytes = grown
  }
}

const DOLLAR = 36
/** '$', digits of a length, two line ends. */
const OVERHEAD_MAX = 24
/** Below it a loop is faster than a call into the runtime. */
const LOOP_MAX = 48
