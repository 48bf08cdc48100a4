// The open keys of all databases. Those with rows of their own stay open until memory is short, and are closed by
// CLOCK; one that cannot be closed is parked until that may have changed, so that repeated calls do not revisit it.
// Packed keys are open for a few commands only, so that their entries and cursors die young.
//
// An entry's openIndex, which its directory record repeats, is its position among the former, or the complement of its
// position among the latter.

import type { Clock } from 'millrace-shared/clock'
import { LongList } from '../base/long-list.js'
import type { Rows } from '../storage/rows.js'
import { entryBytes } from './key-entry.js'
import type { KeyEntry } from './key-entry.js'
import { Field } from './key-records.js'

const VISITS_MAX = 4096
/** Nothing reports the end of a pin, so parked keys are also retried after this time. */
const RETRY_US = 1_000_000
/** Packed keys that may be open before the next command closes them all. */
const PACKED_MAX = 128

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
  readonly #packed: KeyEntry[] = []
  readonly #rows: CheckpointedRows
  readonly #clock: Clock

  constructor(rows: CheckpointedRows, clock: Clock) {
    this.#rows = rows
    this.#clock = clock
  }

  get size(): number {
    return this.#entries.length + this.#packed.length
  }

  get hasManyPacked(): boolean {
    return this.#packed.length > PACKED_MAX
  }

  at(openIndex: number): KeyEntry {
    return openIndex < 0 ? this.#packed[~openIndex] : this.#entries.at(openIndex)!
  }

  /** Remove and add an entry again when it gets a row or loses it. */
  add(entry: KeyEntry): void {
    if (entry.isPacked && !entry.quarantined) return setIndex(entry, ~(this.#packed.push(entry) - 1))
    setIndex(entry, this.#entries.push(entry))
    this.#rows.cache.heldBytes += entryBytes(entry.name.length)
  }

  remove(entry: KeyEntry): void {
    if (entry.openIndex < 0) {
      const last = this.#packed.pop()!
      if (last !== entry) setIndex((this.#packed[~entry.openIndex] = last), entry.openIndex)
      return
    }
    if (entry.openIndex < this.#parked) this.#swap(entry, --this.#parked)
    this.#swap(entry, this.#entries.length - 1)
    this.#entries.pop()
    this.#rows.cache.heldBytes -= entryBytes(entry.name.length)
  }

  /** Afterwards no cursor is open. */
  closePacked(): void {
    for (let index = this.#packed.length - 1; index >= 0; index--) {
      const entry = this.#packed[index]
      entry.generation.close(entry)
    }
  }

  /** Of the keys with rows of their own. See Keyspace.unloadSome(). */
  closeSome(bytes: number): number {
    this.#unparkIfDue()
    const entries = this.#entries
    const before = this.#residentBytes
    for (let visits = 0; visits < VISITS_MAX && this.#parked < entries.length; visits++) {
      if (this.#hand < this.#parked || this.#hand >= entries.length) this.#hand = this.#parked
      const entry = entries.at(this.#hand++)!
      if (entry.referenced) entry.referenced = false
      else if (!entry.generation.close(entry)) this.#swap(entry, this.#parked++)
      else if (before - this.#residentBytes >= bytes) break
    }
    const freed = Math.max(before - this.#residentBytes, this.#parked < entries.length ? 1 : 0)
    if (freed === 0 && this.#cleanedCheckpoints === undefined) this.#parked = 0
    return freed
  }

  closeAll(): void {
    this.closePacked()
    this.#parked = 0
    for (let index = this.#entries.length - 1; index >= 0; index--) {
      const entry = this.#entries.at(index)!
      entry.generation.close(entry)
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
    this.#entries.set(entry.openIndex, other)
    setIndex(other, entry.openIndex)
    this.#entries.set(index, entry)
    setIndex(entry, index)
  }
}

function setIndex(entry: KeyEntry, openIndex: number): void {
  entry.openIndex = openIndex
  entry.generation.directory.records.set(entry.ref, Field.Stamp, openIndex)
}
