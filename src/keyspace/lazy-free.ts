// Slots whose database was flushed, and those made for a value that takes long to drop: their objects are dropped and
// their directory rows deleted in slices. The dead slots stand in the database map, so a crash only means that the next
// start queues them again. Nothing finds the keys of a dead slot any more, and no new key can have
// its number.

import { FETCHED_KEYS_MAX } from './background-reads.js'
import type { BackgroundReads } from './background-reads.js'
import { Mark } from './key-records.js'
import type { Slot } from './slot.js'

export class LazyFree {
  #slots: Slot[] = []
  #pending = 0
  readonly #onEmptied: (slot: Slot) => void

  /** @param onEmptied called when the last row of a slot was removed */
  constructor(onEmptied: (slot: Slot) => void) {
    this.#onEmptied = onEmptied
  }

  /** Keys still to be worked off. */
  get pending(): number {
    return this.#pending
  }

  add(slot: Slot): void {
    this.#slots.push(slot)
    this.#pending += slot.directory.size
  }

  /** Works off about `max` keys, or as many pieces of their values; true while there is more. */
  some(max: number, reads?: BackgroundReads): boolean {
    for (let left = max; left > 0 && this.#slots.length > 0;) {
      const [slot] = this.#slots
      if (slot.directory.size > 0 && reads !== undefined && !isReady(slot, reads)) return true
      if (slot.directory.size > 0) left -= this.#freeNext(slot, left)
      if (slot.directory.size > 0) continue
      this.#slots.shift()
      slot.dispose()
      this.#onEmptied(slot)
    }
    return this.#slots.length > 0
  }

  /** Frees one key, or `max` pieces of its value; the next call then finds the same key. Returns the pieces freed. */
  #freeNext(slot: Slot, max: number): number {
    const entry = slot.entryAt(slot.directory.records.tail())
    const pieces = entry.dropPieces
    if (pieces > max && entry.dropSome(max)) return max
    slot.vacate(entry)
    if (pieces <= max) entry.dropValue()
    slot.remove(entry)
    entry.forgetValue()
    this.#pending--
    return pieces
  }
}

/** Keys are freed from the last record backwards. */
function isReady(slot: Slot, reads: BackgroundReads): boolean {
  const { records } = slot.directory
  if (records.has(records.tail(), Mark.Packed) || slot.deferred !== undefined) return true
  return reads.isReady(slot.rows, FETCHED_KEYS_MAX, step => slot.entryAt(records.tail(step)).preloadDrop())
}
