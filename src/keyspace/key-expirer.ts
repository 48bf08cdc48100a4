// Removes the expired keys and hash fields of a database: one when it is looked up, and batches for the expire cycle.
// Nothing expires during replay, because the journal has each removal as an effect.

import { unlessCorrupt } from '../base/errors.js'
import type { HashValue } from '../types/hash/hash-value.js'
import { FETCHED_KEYS_MAX } from './background-reads.js'
import type { BackgroundReads } from './background-reads.js'
import type { Database } from './database.js'
import type { ExpiryHeap } from './expiry.js'
import type { KeyEntry } from './key-entry.js'
import { NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'
import { DueSearch } from './key-scope.js'
import type { Keyspace } from './keyspace.js'

const UNREADABLE_PAUSE_MS = 10_000

export class KeyExpirer {
  readonly #db: Database
  readonly #keyspace: Keyspace
  #dueKeys: DueSearch | undefined
  #dueFields: DueSearch | undefined
  /** Hashes that the cycle passes over for a while. They stay due, so a command still sees no expired field. */
  readonly #unreadable = new Set<string>()
  #unreadableSinceMs = 0

  constructor(db: Database, keyspace: Keyspace) {
    this.#db = db
    this.#keyspace = keyspace
  }

  /** Keys with an expiry. */
  get expiringCount(): number {
    return this.#db.generation.directory.expiries.size
  }

  /** Hashes with fields that expire. */
  get expiringFieldsCount(): number {
    return this.#db.generation.directory.fieldExpiries.size
  }

  /** The earliest deadline of a key or a hash field; Infinity if there is none. */
  get soonestExpiryMs(): number {
    const { expiries, fieldExpiries } = this.#db.generation.directory
    return Math.min(expiries.soonestMs, fieldExpiries.soonestMs)
  }

  /** Mean time to live of the keys with an expiry, in ms; estimated from a sample. */
  averageTtlMs(): number {
    return this.#db.generation.directory.expiries.meanTtlMs(this.#keyspace.nowMs)
  }

  /** Whether a key with this deadline has expired. */
  isDue(atMs: number): boolean {
    return this.#keyspace.nowMs > atMs && !this.#keyspace.replaying
  }

  /** Removes the key, or its fields, if they have expired. False if clients must no longer see the key. */
  survives(entry: KeyEntry): boolean {
    if (entry.deadline !== undefined && this.isDue(entry.deadline)) {
      if (this.#keyspace.expiryHeld || this.#expire(entry)) return false
    }
    return this.#expireFields(entry, Infinity)
  }

  /** Notes that a field of the entry's hash expires at `atMs`, in case it is the earliest. 0 is ignored. */
  noteFieldExpiry(entry: KeyEntry, atMs: number): void {
    const known = entry.fieldDeadline
    if (atMs !== 0 && (known === undefined || atMs < known)) this.#setFieldDeadline(entry, atMs)
  }

  /**
   * Removes up to `max` expired keys. Returns how many, and whether more are waiting.
   * @param reads with it, this stops at a key whose rows are being fetched
   */
  expireSome(max: number, reads?: BackgroundReads): { removed: number; more: boolean } {
    const db = this.#db
    for (let removed = 0; ; removed++) {
      const { expiries } = db.generation.directory
      if (!this.isDue(expiries.soonestMs)) return { removed, more: false }
      if (removed === max) return { removed, more: true }
      const ref = this.#nextDue(expiries, (this.#dueKeys ??= new DueSearch()))
      if (ref === NO_RECORD) return { removed, more: false }
      const needsRows = db.generation.ownsRows(ref) || db.extension?.mayTrack === true
      if (needsRows && !this.#isReady(reads, expiries, ref, entry => db.preloadRemoval(entry))) {
        return { removed, more: true }
      }
      if (!this.#expire(db.generation.entryAt(ref))) return { removed, more: false }
    }
  }

  /** Removes up to `max` expired fields of one hash. True when more may be waiting. */
  expireFieldsSome(max: number, reads?: BackgroundReads): boolean {
    const { generation } = this.#db
    const { fieldExpiries } = generation.directory
    if (!this.#isFieldDue(fieldExpiries.soonestMs)) return false
    const { nowMs } = this.#keyspace
    if (Math.abs(nowMs - this.#unreadableSinceMs) >= UNREADABLE_PAUSE_MS) this.#unreadable.clear()
    const ref = this.#nextDue(fieldExpiries, (this.#dueFields ??= new DueSearch()), this.#unreadable)
    if (ref === NO_RECORD) return false
    const readDue = ({ value }: KeyEntry): void => value.readMembers?.((value as HashValue).dueFields(nowMs, max))
    if (!this.#isReady(reads, fieldExpiries, ref, readDue)) return true
    const entry = generation.entryAt(ref)
    if (unlessCorrupt(() => (this.#expireFields(entry, max), true), false)) return true
    if (this.#unreadable.size === 0) this.#unreadableSinceMs = nowMs
    this.#unreadable.add(entry.name)
    return true
  }

  /** A field that is removed in another way leaves its deadline behind. Corrects the earliest; false if it is right. */
  correctFieldDeadline(reads: BackgroundReads): boolean {
    const { generation } = this.#db
    const { fieldExpiries } = generation.directory
    if (fieldExpiries.size === 0) return false
    const soonestMs = ({ value }: KeyEntry): number => (value as HashValue).soonestExpiryMs
    if (!this.#isReady(reads, fieldExpiries, fieldExpiries.at(0), soonestMs)) return true
    const entry = generation.entryAt(fieldExpiries.at(0))
    const atMs = soonestMs(entry)
    if (atMs === entry.fieldDeadline) return false
    this.#setFieldDeadline(entry, atMs)
    return true
  }

  /** A due key that may change, or NO_RECORD. The heap's earliest deadline is due. */
  #nextDue(heap: ExpiryHeap, search: DueSearch, skipped?: ReadonlySet<string>): RecordRef {
    if (this.#keyspace.scope === undefined && !skipped?.size) return heap.at(0)
    const accepts = (ref: RecordRef): boolean => {
      const name = this.#db.generation.directory.records.name(ref)
      return this.#db.mayChange(name) && skipped?.has(name) !== true
    }
    return accepts(heap.at(0)) ? heap.at(0) : search.next(heap, atMs => this.isDue(atMs), accepts)
  }

  /** See BackgroundReads. Other due keys near the top of the heap are fetched with `next`. */
  #isReady(
    reads: BackgroundReads | undefined,
    heap: ExpiryHeap,
    next: RecordRef,
    preload: (entry: KeyEntry) => void,
  ): boolean {
    const { generation } = this.#db
    // Loading a value would run its deferred replay.
    if (reads === undefined || generation.deferred !== undefined) return true
    return reads.isReady(generation.rows, Math.min(heap.size + 1, FETCHED_KEYS_MAX), step => {
      const ref = step === 0 ? next : heap.at(step - 1)
      if (heap.get(ref) <= this.#keyspace.nowMs) preload(generation.entryAt(ref))
    })
  }

  /** False when the key has to stay for now. */
  #expire(entry: KeyEntry): boolean {
    const db = this.#db
    if (!db.mayChange(entry.name) || this.#keyspace.hooks.reserveExpiry?.(entry.name) === false) return false
    db.fenced(entry.name, () => db.removeEntry(entry))
    this.#keyspace.hooks.onExpired(db, entry.name)
    return true
  }

  #isFieldDue(atMs: number): boolean {
    const { nowMs, replaying, expiryHeld } = this.#keyspace
    return nowMs >= atMs && !replaying && !expiryHeld
  }

  /** Removes up to `max` expired fields. False if that emptied the hash, and so removed the key. */
  #expireFields(entry: KeyEntry, max: number): boolean {
    const deadline = entry.fieldDeadline
    if (deadline === undefined || !this.#isFieldDue(deadline) || !this.#db.mayChange(entry.name)) return true
    return this.#db.fenced(entry.name, () => this.#removeDueFields(entry, max))
  }

  #removeDueFields(entry: KeyEntry, max: number): boolean {
    const { hooks, nowMs } = this.#keyspace
    const hash = entry.value as HashValue
    const due = hash.dueFields(nowMs, max)
    if (hooks.reserveExpiry?.(entry.name, due) === false) return true
    hash.readMembers(due)
    for (const field of due) hash.remove(field)
    const emptied = hash.count === 0
    if (emptied) this.#db.removeEntry(entry)
    else this.#setFieldDeadline(entry, hash.soonestExpiryMs)
    if (due.length > 0) hooks.onFieldsExpired?.(this.#db, entry.name, due, emptied)
    return !emptied
  }

  /** Sets when the hash is next checked for expired fields; 0 for never. */
  #setFieldDeadline(entry: KeyEntry, atMs: number): void {
    if (entry.fieldDeadline === atMs) return
    const { generation } = this.#db
    generation.markDirty(entry)
    generation.setFieldDeadline(entry, atMs)
  }
}
