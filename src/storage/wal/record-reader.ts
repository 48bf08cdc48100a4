// Decodes journal records in place. It allocates nothing for each, which matters on a replica.

import { viewOf } from '../../base/copy-bytes.js'
import { crc32c } from '../../native/crc32c.js'
import { RECORD } from '../../native/journal-write.js'
import { EFFECT } from './journal-record.js'
import type { Effect, JournalRecord } from './journal-record.js'
import { SEGMENT_VERSION } from './journal-segment.js'

/** Version 1 has a single byte for the database. */
const EFFECT_V1 = { DATABASE: 0, LENGTH: 1, BODY: 5 } as const

export class RecordReader {
  /** Of the current record. */
  sequence = 0
  nowMs = 0
  recordAt = 0
  /** Of the current effect, whose command is bytes[from, to). */
  database = 0
  from = 0
  to = 0
  readonly #view: DataView
  readonly #layout: typeof EFFECT | typeof EFFECT_V1

  constructor(
    readonly bytes: Buffer,
    /** Where the next record begins. */
    public at = 0,
    readonly version = SEGMENT_VERSION,
  ) {
    this.#view = viewOf(bytes)
    this.#layout = version === 1 ? EFFECT_V1 : EFFECT
  }

  /** The length that the next record claims; 0 if its header is incomplete. */
  get nextBytes(): number {
    return this.bytes.length - this.at < RECORD.BODY ? 0 : this.#view.getInt32(this.at + RECORD.LENGTH, true)
  }

  /** Moves to the next record if it is complete and intact. @param isVerified skips the checksum */
  nextRecord(isVerified = false): boolean {
    const { at, bytes } = this
    const view = this.#view
    const { LENGTH, BODY } = this.#layout
    const end = at + this.nextBytes
    if (end <= at + RECORD.BODY || end > bytes.length) return false
    if (!isVerified && view.getUint32(at + RECORD.CRC, true) !== crc32c(bytes, at + RECORD.SEQUENCE, end)) return false
    let position = at + RECORD.BODY
    let effects = view.getUint32(at + RECORD.EFFECTS, true)
    for (; effects > 0 && position + BODY <= end; effects--) position += BODY + view.getUint32(position + LENGTH, true)
    if (effects > 0 || position !== end) return false
    this.sequence = this.#uint64(at + RECORD.SEQUENCE)
    this.nowMs = this.#uint64(at + RECORD.NOW_MS)
    this.recordAt = at
    this.to = at + RECORD.BODY
    this.at = end
    return true
  }

  /** Moves to the current record's next effect, if it has one. */
  nextEffect(): boolean {
    const { to } = this
    if (to === this.at) return false
    const view = this.#view
    const { DATABASE, LENGTH, BODY } = this.#layout
    this.database = this.version === 1 ? view.getUint8(to + DATABASE) : view.getUint32(to + DATABASE, true)
    this.from = to + BODY
    this.to = this.from + view.getUint32(to + LENGTH, true)
    return true
  }

  /** Passes over `count` effects, or all that are left. Returns how many those were. */
  skipEffects(count: number): number {
    let skipped = 0
    while (skipped < count && this.nextEffect()) skipped++
    return skipped
  }

  /** The current record with its remaining effects, which are slices of `bytes`. */
  record(): JournalRecord {
    const effects: Effect[] = []
    while (this.nextEffect()) effects.push({ database: this.database, bytes: this.bytes.subarray(this.from, this.to) })
    return { version: this.version, sequence: this.sequence, nowMs: this.nowMs, effects }
  }

  #uint64(at: number): number {
    return this.#view.getUint32(at, true) + this.#view.getUint32(at + 4, true) * 2 ** 32
  }
}
