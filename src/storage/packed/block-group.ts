// Which records of 64 consecutive blocks are live, in its stored form. Frozen; see docs/format/packed.md.

import { assert } from '../../base/assert.js'
import { viewOf } from '../../base/copy-bytes.js'
import { CorruptionError } from '../../base/errors.js'

export const GROUP_BITS = 6
export const GROUP_BLOCKS = 1 << GROUP_BITS
const GROUP_MASK = GROUP_BLOCKS - 1

export const BLOCK_GROUP_VERSION = 1
/** Offsets in the entry of one block. A block that does not exist has no records. */
export const BLOCK_ENTRY = { SERIAL: 0, WEIGHT: 4, LIVE_WEIGHT: 8, RECORDS: 12, BITMAP: 14, BYTES: 16 } as const
/** In RECORDS: the block has runs of deltas, and no keys. */
export const RUNS_FLAG = 0x8000
const ENTRIES_AT = 1
const BITMAPS_AT = ENTRIES_AT + GROUP_BLOCKS * BLOCK_ENTRY.BYTES
const GROWTH_BYTES = 256

/** Methods take the number of a block that belongs to the group. */
export class BlockGroup {
  #bytes: Buffer = Buffer.alloc(BITMAPS_AT + GROWTH_BYTES)
  #view = viewOf(this.#bytes)
  #end = BITMAPS_AT

  constructor() {
    this.#bytes[0] = BLOCK_GROUP_VERSION
  }

  /** @throws CorruptionError */
  static decode(row: Buffer, number: number): BlockGroup {
    const group = new BlockGroup()
    const malformed = new CorruptionError(`The live records of block group ${number} are malformed.`)
    if (row[0] !== BLOCK_GROUP_VERSION || (row.length > ENTRIES_AT && row.length < BITMAPS_AT)) throw malformed
    if (row.length === ENTRIES_AT) return group
    group.#adopt(row, row.length)
    group.#end = row.length
    for (let block = 0; block < GROUP_BLOCKS; block++) {
      if (group.#bitmapAt(block) + bitmapBytes(group.recordsOf(block)) > row.length) throw malformed
    }
    return group
  }

  /** Without blocks it is only the version. Valid until the next change. */
  encode(): Buffer {
    return this.#bytes.subarray(0, this.#end === BITMAPS_AT ? ENTRIES_AT : this.#end)
  }

  recordsOf(block: number): number {
    return this.#view.getUint16(entryAt(block) + BLOCK_ENTRY.RECORDS) & ~RUNS_FLAG
  }

  hasRuns(block: number): boolean {
    return this.#view.getUint16(entryAt(block) + BLOCK_ENTRY.RECORDS) >= RUNS_FLAG
  }

  serialOf(block: number): number {
    return this.#view.getInt32(entryAt(block) + BLOCK_ENTRY.SERIAL)
  }

  weightOf(block: number): number {
    return this.#view.getInt32(entryAt(block) + BLOCK_ENTRY.WEIGHT)
  }

  liveWeightOf(block: number): number {
    return this.#view.getInt32(entryAt(block) + BLOCK_ENTRY.LIVE_WEIGHT)
  }

  isLive(block: number, index: number): boolean {
    if (index >= this.recordsOf(block)) return false
    return (this.#bytes[this.#bitmapAt(block) + (index >>> 3)] & (1 << (index & 7))) !== 0
  }

  liveRecordsOf(block: number): number {
    let live = 0
    for (let index = this.recordsOf(block) - 1; index >= 0; index--) if (this.isLive(block, index)) live++
    return live
  }

  hasDead(block: number): boolean {
    return this.liveRecordsOf(block) < this.recordsOf(block)
  }

  /** A block whose records are all live. */
  add(block: number, serial: number, records: number, weight: number, padding: number, hasRuns: boolean): void {
    assert(this.recordsOf(block) === 0 && records > 0, 'a block is added once, with records')
    const at = this.#end
    const end = at + bitmapBytes(records)
    if (end > this.#bytes.length) this.#adopt(this.#bytes, end + GROWTH_BYTES)
    this.#bytes.fill(0xff, at, end)
    this.#end = end
    const entry = entryAt(block)
    this.#view.setInt32(entry + BLOCK_ENTRY.SERIAL, serial)
    this.#view.setInt32(entry + BLOCK_ENTRY.WEIGHT, weight + padding)
    this.#view.setInt32(entry + BLOCK_ENTRY.LIVE_WEIGHT, weight)
    this.#view.setUint16(entry + BLOCK_ENTRY.RECORDS, hasRuns ? records | RUNS_FLAG : records)
    this.#view.setUint16(entry + BLOCK_ENTRY.BITMAP, at)
  }

  /** Returns the weight that stays live. */
  markDead(block: number, index: number, weight: number): number {
    const left = this.liveWeightOf(block) - weight
    assert(this.isLive(block, index) && left >= 0, 'a record dies once')
    this.#bytes[this.#bitmapAt(block) + (index >>> 3)] &= ~(1 << (index & 7))
    this.#view.setInt32(entryAt(block) + BLOCK_ENTRY.LIVE_WEIGHT, left)
    return left
  }

  remove(block: number): void {
    const at = this.#bitmapAt(block)
    const length = bitmapBytes(this.recordsOf(block))
    this.#bytes.copyWithin(at, at + length, this.#end)
    this.#end -= length
    this.#bytes.fill(0, entryAt(block), entryAt(block) + BLOCK_ENTRY.BYTES)
    for (let other = 0; other < GROUP_BLOCKS; other++) {
      const otherAt = this.#bitmapAt(other)
      if (otherAt > at) this.#view.setUint16(entryAt(other) + BLOCK_ENTRY.BITMAP, otherAt - length)
    }
  }

  #bitmapAt(block: number): number {
    return this.#view.getUint16(entryAt(block) + BLOCK_ENTRY.BITMAP)
  }

  #adopt(source: Buffer, capacity: number): void {
    this.#bytes = Buffer.alloc(capacity)
    source.copy(this.#bytes)
    this.#view = viewOf(this.#bytes)
  }
}

function entryAt(block: number): number {
  return ENTRIES_AT + (block & GROUP_MASK) * BLOCK_ENTRY.BYTES
}

function bitmapBytes(records: number): number {
  return (records + 7) >>> 3
}
