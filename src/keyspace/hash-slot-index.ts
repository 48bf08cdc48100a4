// Lists the keys of each cluster slot. A slot's keys form a doubly linked list through the trailers of their directory
// records, newest first, so the index costs 8 bytes a key and no heap objects.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import type { DirectoryMemory } from './directory-memory.js'
import { NO_RECORD } from './key-records.js'
import type { KeyRecords, RecordRef } from './key-records.js'

/** Offsets in a record's trailer. */
const PREVIOUS = 0
const NEXT = 4
export const LINK_BYTES = 8

export class HashSlotIndex {
  readonly #memory: DirectoryMemory
  readonly #records: KeyRecords
  readonly #heads: Int32Array
  readonly #counts: Int32Array
  readonly #cursors = new Set<{ next: RecordRef }>()

  constructor(memory: DirectoryMemory, records: KeyRecords) {
    this.#memory = memory
    this.#records = records
    this.#heads = new Int32Array(memory.allocate(SLOT_COUNT * Int32Array.BYTES_PER_ELEMENT))
    this.#counts = new Int32Array(memory.allocate(SLOT_COUNT * Int32Array.BYTES_PER_ELEMENT))
  }

  count(slot: number): number {
    return this.#counts[slot]
  }

  /** Records may be added and removed between steps. Those added after the first step are not visited. */
  *records(slot: number): Generator<RecordRef, void, undefined> {
    const cursor = { next: this.#heads[slot] }
    this.#cursors.add(cursor)
    try {
      while (cursor.next !== NO_RECORD) {
        const ref = cursor.next
        cursor.next = this.#records.getTrailer(ref, NEXT)
        yield ref
      }
    } finally {
      this.#cursors.delete(cursor)
    }
  }

  add(ref: RecordRef): void {
    const slot = this.#records.hashSlot(ref)
    this.#join(slot, ref, this.#heads[slot])
    this.#join(slot, NO_RECORD, ref)
    this.#counts[slot]++
  }

  /** Call before the record is removed. */
  remove(ref: RecordRef): void {
    const slot = this.#records.hashSlot(ref)
    const next = this.#records.getTrailer(ref, NEXT)
    this.#join(slot, this.#records.getTrailer(ref, PREVIOUS), next)
    this.#counts[slot]--
    this.#moveCursors(ref, next)
  }

  /** The record that was at `from` has been copied to `to`. */
  relocated(from: RecordRef, to: RecordRef): void {
    const slot = this.#records.hashSlot(to)
    this.#join(slot, this.#records.getTrailer(to, PREVIOUS), to)
    this.#join(slot, to, this.#records.getTrailer(to, NEXT))
    this.#moveCursors(from, to)
  }

  dispose(): void {
    this.#memory.free(this.#heads.buffer)
    this.#memory.free(this.#counts.buffer)
  }

  #join(slot: number, previous: RecordRef, next: RecordRef): void {
    if (previous === NO_RECORD) this.#heads[slot] = next
    else this.#records.setTrailer(previous, NEXT, next)
    if (next !== NO_RECORD) this.#records.setTrailer(next, PREVIOUS, previous)
  }

  #moveCursors(from: RecordRef, to: RecordRef): void {
    if (this.#cursors.size === 0) return
    for (const cursor of this.#cursors) if (cursor.next === from) cursor.next = to
  }
}
