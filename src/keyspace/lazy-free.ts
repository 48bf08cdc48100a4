// Frees dead generations in slices: those of flushed databases, and those made for one large value. The database map
// stores which are dead, so after a crash the next start queues them again. No lookup finds their keys.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../base/assert.js'
import { FETCHED_KEYS_MAX } from './background-reads.js'
import type { BackgroundReads } from './background-reads.js'
import type { Generation } from './generation.js'

export class LazyFree {
  #generations: Generation[] = []
  /** Keys still to be freed. */
  readonly pending: number = 0
  readonly #onEmptied: (generation: Generation) => void

  /** @param onEmptied called when the last row of a generation was removed */
  constructor(onEmptied: (generation: Generation) => void) {
    this.#onEmptied = onEmptied
  }

  add(this: Mutable<LazyFree>, generation: Generation): void {
    this.#generations.push(generation)
    this.pending += generation.directory.size
  }

  /** See Keyspace.watchLazyFree(). */
  watch(): () => boolean {
    const last = this.#generations.at(-1)
    return () => last === undefined || this.#generations.lastIndexOf(last) < 0
  }

  /** Frees about `max` keys, or as many objects of their values. True while there are more. */
  some(max: number, reads?: BackgroundReads): boolean {
    for (let left = max; left > 0 && this.#generations.length > 0;) {
      const [generation] = this.#generations
      if (generation.directory.size > 0 && reads !== undefined && !isReady(generation, reads)) return true
      if (generation.directory.size > 0) left -= this.#freeNext(generation, left)
      if (generation.directory.size > 0) continue
      this.#generations.shift()
      generation.dispose()
      this.#onEmptied(generation)
    }
    return this.#generations.length > 0
  }

  /** Frees one key, or `max` objects of its value; the next call then finds the same key. Returns how many it freed. */
  #freeNext(this: Mutable<LazyFree>, generation: Generation, max: number): number {
    const entry = generation.entryAt(generation.directory.records.tail())
    const chunks = entry.dropEffort
    if (chunks > max) {
      const { value } = entry
      assert(value.dropSome !== undefined, 'a large value can be freed in steps')
      if (value.dropSome(max)) return max
    }
    generation.vacate(entry)
    if (chunks <= max) entry.dropValue()
    generation.remove(entry)
    entry.forgetValue()
    this.pending--
    return chunks
  }
}

/** Keys are freed from the last record backwards. */
function isReady(generation: Generation, reads: BackgroundReads): boolean {
  const { records } = generation.directory
  if (!generation.ownsRows(records.tail()) || generation.deferred !== undefined) return true
  return reads.isReady(generation.rows, FETCHED_KEYS_MAX, step => generation.entryAt(records.tail(step)).preloadDrop())
}
