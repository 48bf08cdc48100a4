// The open keys of all databases, and which of them to close next: the CLOCK approximation of least recently used.
// A key that cannot be closed is parked until that may have changed, so that repeated calls do not revisit it.

import type { Clock } from '../base/clock.js'
import { LongList } from '../base/long-list.js'
import type { Rows } from '../storage/rows.js'
import type { KeyEntry } from './key-entry.js'

const VISITS_MAX = 4096
/** Nothing reports the end of a pin, so parked keys are also retried after this time. */
const RETRY_US = 1_000_000

interface CheckpointedRows extends Rows {
  /** Changes when a checkpoint has marked its rows clean. Without it, parked keys are retried after each full pass. */
  readonly cleanedCheckpoints?: number
}

export class OpenKeys {
  /** The first #parked entries are parked; the hand circles over the rest. */
  readonly #entries = new LongList<KeyEntry>()
  #parked = 0
  #hand = 0
  #retryAtUs = 0
  #cleanedCheckpoints: number | undefined = undefined
  readonly #rows: CheckpointedRows
  readonly #clock: Clock

  constructor(rows: CheckpointedRows, clock: Clock) {
    this.#rows = rows
    this.#clock = clock
  }

  get size(): number {
    return this.#entries.length
  }

  add(entry: KeyEntry): void {
    entry.openIndex = this.#entries.push(entry)
  }

  remove(entry: KeyEntry): void {
    if (entry.openIndex < this.#parked) this.#swap(entry, --this.#parked)
    this.#swap(entry, this.size - 1)
    this.#entries.pop()
    entry.openIndex = -1
  }

  /** See Keyspace.unloadSome(). */
  closeSome(bytes: number): number {
    this.#unparkIfDue()
    const before = this.#residentBytes
    for (let visits = 0; visits < VISITS_MAX && this.#parked < this.size; visits++) {
      if (this.#hand < this.#parked || this.#hand >= this.size) this.#hand = this.#parked
      const entry = this.#entries.at(this.#hand++)!
      if (entry.referenced) entry.referenced = false
      else if (!entry.slot.close(entry)) this.#swap(entry, this.#parked++)
      else if (before - this.#residentBytes >= bytes) break
    }
    const freed = Math.max(before - this.#residentBytes, this.#parked < this.size ? 1 : 0)
    if (freed === 0 && this.#cleanedCheckpoints === undefined) this.#parked = 0
    return freed
  }

  closeAll(): void {
    this.#parked = 0
    for (let index = this.size - 1; index >= 0; index--) {
      const entry = this.#entries.at(index)!
      entry.slot.close(entry)
    }
  }

  get #residentBytes(): number {
    return this.#rows.cache.heldBytes + this.#rows.cache.bytesUsed
  }

  #unparkIfDue(): void {
    const nowUs = this.#clock.monotonicUs()
    if (this.#rows.cleanedCheckpoints === this.#cleanedCheckpoints && nowUs < this.#retryAtUs) return
    this.#cleanedCheckpoints = this.#rows.cleanedCheckpoints
    this.#retryAtUs = nowUs + RETRY_US
    this.#parked = 0
  }

  #swap(entry: KeyEntry, index: number): void {
    const other = this.#entries.at(index)!
    this.#entries.set((other.openIndex = entry.openIndex), other)
    this.#entries.set((entry.openIndex = index), entry)
  }
}
