// An off-heap min-heap of deadlines, each with a reference to its key's record. It is 4-ary because every move of an
// item also writes to a record, which is a cache miss.
// Invariants: (1) no deadline is earlier than its parent's; (2) a record holds the position of its item.

import { CellArray } from './cell-array.js'
import { CHUNK_BYTES } from './directory-memory.js'
import type { DirectoryMemory } from './directory-memory.js'
import { DEADLINE_BYTES, NO_RECORD, NOT_IN_HEAP } from './key-records.js'
import type { Field, KeyRecords, RecordRef } from './key-records.js'

/** Deadlines looked at for the mean time to live: an estimate is enough, as in Redis. */
const MEAN_SAMPLES_MAX = 128
/** Offset of the reference in an item. */
const REF = 8
const ITEMS_PER_CHUNK = Math.floor(CHUNK_BYTES / DEADLINE_BYTES)

export class ExpiryHeap {
  readonly #memory: DirectoryMemory
  readonly #items: CellArray
  readonly #records: KeyRecords
  readonly #field: Field

  /** @param field where a record holds its position in this heap */
  constructor(memory: DirectoryMemory, records: KeyRecords, field: Field) {
    this.#items = new CellArray(memory, DEADLINE_BYTES)
    this.#memory = memory
    this.#records = records
    this.#field = field
  }

  get size(): number {
    return this.#items.length
  }

  /** The earliest deadline; Infinity if there is none. */
  get soonestMs(): number {
    return this.size === 0 ? Infinity : this.#timeAt(0)
  }

  /** Position 0 has the earliest deadline. NO_RECORD beyond the last. */
  at(position: number): RecordRef {
    if (position >= this.size) return NO_RECORD
    return this.#chunkOf(position).getInt32(offsetOf(position) + REF, true)
  }

  /** Unix ms, or 0 for none. */
  get(ref: RecordRef): number {
    const position = this.#records.get(ref, this.#field)
    return position === NOT_IN_HEAP ? 0 : this.#timeAt(position)
  }

  /** @param atMs 0 removes the deadline */
  set(ref: RecordRef, atMs: number): void {
    const position = this.#records.get(ref, this.#field)
    if (position === NOT_IN_HEAP) {
      if (atMs === 0) return
      this.#siftUp(this.#items.push(), ref, atMs)
      this.#memory.promisedBytes -= DEADLINE_BYTES
    } else if (atMs !== 0) {
      this.#sift(position, ref, atMs)
    } else {
      this.#records.set(ref, this.#field, NOT_IN_HEAP)
      const last = this.at(this.size - 1)
      const lastMs = this.#timeAt(this.size - 1)
      this.#items.pop()
      this.#memory.promisedBytes += DEADLINE_BYTES
      if (last !== ref) this.#sift(position, last, lastMs)
    }
  }

  /** A record has moved to `ref`. */
  relocated(ref: RecordRef): void {
    const position = this.#records.get(ref, this.#field)
    if (position !== NOT_IN_HEAP) this.#chunkOf(position).setInt32(offsetOf(position) + REF, ref, true)
  }

  /** Mean ms from `nowMs` to the deadlines, by a sample; past ones count as 0. 0 when there are none. */
  meanTtlMs(nowMs: number): number {
    const { size } = this
    if (size === 0) return 0
    const step = Math.ceil(size / MEAN_SAMPLES_MAX)
    let sum = 0
    for (let i = 0; i < size; i += step) sum += Math.max(0, this.#timeAt(i) - nowMs)
    return Math.round(sum / Math.ceil(size / step))
  }

  dispose(): void {
    this.#items.clear()
  }

  #sift(position: number, ref: RecordRef, atMs: number): void {
    if (position > 0 && this.#timeAt((position - 1) >>> 2) > atMs) this.#siftUp(position, ref, atMs)
    else this.#siftDown(position, ref, atMs)
  }

  #siftUp(from: number, ref: RecordRef, atMs: number): void {
    let position = from
    while (position > 0) {
      const parent = (position - 1) >>> 2
      const parentMs = this.#timeAt(parent)
      if (parentMs <= atMs) break
      this.#put(position, this.at(parent), parentMs)
      position = parent
    }
    this.#put(position, ref, atMs)
  }

  #siftDown(from: number, ref: RecordRef, atMs: number): void {
    for (let position = from; ;) {
      let earliest = position
      let earliestMs = atMs
      for (let child = position * 4 + 1, end = Math.min(child + 4, this.size); child < end; child++) {
        const childMs = this.#timeAt(child)
        if (childMs >= earliestMs) continue
        earliest = child
        earliestMs = childMs
      }
      if (earliest === position) return this.#put(position, ref, atMs)
      this.#put(position, this.at(earliest), earliestMs)
      position = earliest
    }
  }

  #put(position: number, ref: RecordRef, atMs: number): void {
    const chunk = this.#chunkOf(position)
    const at = offsetOf(position)
    chunk.setFloat64(at, atMs, true)
    chunk.setInt32(at + REF, ref, true)
    this.#records.set(ref, this.#field, position)
  }

  #timeAt(position: number): number {
    return this.#chunkOf(position).getFloat64(offsetOf(position), true)
  }

  #chunkOf(position: number): DataView {
    return this.#items.chunks[(position / ITEMS_PER_CHUNK) | 0]
  }
}

function offsetOf(position: number): number {
  return (position % ITEMS_PER_CHUNK) * DEADLINE_BYTES
}
