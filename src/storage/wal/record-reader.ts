// Walks journal records of the current version in place. Unlike readRecord() it allocates nothing for each, which
// matters on a replica.

import { viewOf } from '../../base/copy-bytes.js'
import { crc32c } from '../../native/crc32c.js'
import { RECORD } from '../../native/journal-write.js'
import { EFFECT } from './journal-record.js'

export class RecordReader {
  /** Where the next record begins. */
  at = 0
  /** Of the current record. */
  sequence = 0
  nowMs = 0
  /** Of the current effect, whose command is bytes[from, to). */
  database = 0
  from = 0
  to = 0
  readonly #view: DataView

  constructor(readonly bytes: Buffer) {
    this.#view = viewOf(bytes)
  }

  /** The length that the next record claims; 0 if its header is incomplete. */
  get nextBytes(): number {
    return this.bytes.length - this.at < RECORD.BODY ? 0 : this.#view.getInt32(this.at + RECORD.LENGTH, true)
  }

  /** False, without moving, unless the next record is complete and intact. */
  nextRecord(): boolean {
    const { at, bytes } = this
    const view = this.#view
    const end = at + this.nextBytes
    if (end <= at + RECORD.BODY || end > bytes.length) return false
    if (view.getUint32(at + RECORD.CRC, true) !== crc32c(bytes, at + RECORD.SEQUENCE, end)) return false
    let position = at + RECORD.BODY
    let effects = view.getUint32(at + RECORD.EFFECTS, true)
    for (; effects > 0 && position + EFFECT.BODY <= end; effects--) {
      position += EFFECT.BODY + view.getUint32(position + EFFECT.LENGTH, true)
    }
    if (effects > 0 || position !== end) return false
    this.sequence = this.#uint64(at + RECORD.SEQUENCE)
    this.nowMs = this.#uint64(at + RECORD.NOW_MS)
    this.to = at + RECORD.BODY
    this.at = end
    return true
  }

  /** False after the current record's last. */
  nextEffect(): boolean {
    const { to } = this
    if (to === this.at) return false
    this.database = this.#view.getUint32(to + EFFECT.DATABASE, true)
    this.from = to + EFFECT.BODY
    this.to = this.from + this.#view.getUint32(to + EFFECT.LENGTH, true)
    return true
  }

  #uint64(at: number): number {
    return this.#view.getUint32(at, true) + this.#view.getUint32(at + 4, true) * 2 ** 32
  }
}
