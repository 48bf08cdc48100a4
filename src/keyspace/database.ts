// One numbered database: its keys by name, with their types, expiries and values. Keys are latin1 strings.
//
// Lookups differ in their side effects:
//
//                     removes an expired key   counts a hit or miss   updates the access time
//   find()            yes                      yes                    yes
//   findUntouched()   yes                      yes                    no
//   findToWrite()     yes                      no                     yes
//   peek()            yes                      no                     no
//   held(), info()    no, and returns it       no                     no
//
// Invariants: (1) a key is marked dirty before its entry changes; (2) an entry has a deadline exactly when the expiry
// heap holds it; (3) a removed entry is in no table and no heap, and its value was dropped or handed to the caller.

import { assert } from '../base/assert.js'
import { CorruptionError, ReplyError, replyErrors, unlessCorrupt } from '../base/errors.js'
import { SLOT_COUNT } from '../base/hash-slot.js'
import { PACKED_NAME_BYTES_MAX } from '../storage/packed/block-format.js'
import type { HashValue } from '../types/hash/hash-value.js'
import { FETCHED_KEYS_MAX } from './background-reads.js'
import type { BackgroundReads } from './background-reads.js'
import type { ExpiryHeap } from './expiry.js'
import type { KeyEntry } from './key-entry.js'
import { KeyInfo } from './key-info.js'
import { Mark, NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'
import { DueSearch } from './key-scope.js'
import type { KeptName } from './key-lookup.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import type { Keyspace } from './keyspace.js'
import type { Generation } from './generation.js'
import { isTracked, noteArrival, noteDeparture, noteKeyChange, notePacked, notePromotion } from './prefix-keys.js'
import type { TimerIndex } from '../types/stream/policy/timer-index.js'
import type { PrefixRegistry } from '../types/stream/prefix/prefix-registry.js'
import type { PrefixSpace } from '../types/stream/prefix/prefix-space.js'
import { PackedStream } from '../types/stream/packed/packed-stream.js'
import { Stream } from '../types/stream/stream.js'

/** Expired keys that RANDOMKEY meets and removes before it gives up, so that one call stays short. */
const RANDOM_TRIES_MAX = 100

/** A value with more stored objects than this is freed in the background. */
const DROP_EFFORT_MAX = 200

/** A value that is moving to another key, with the expiry and access time that it keeps. */
export interface Detached {
  readonly value: KeyValue
  readonly expireAtMs: number
  /** See access.ts. */
  readonly stamp: number
}

export class Database {
  readonly #keyspace: Keyspace
  #generation: Generation
  #toPack: string | undefined
  #dueKeys: DueSearch | undefined
  #dueFields: DueSearch | undefined

  constructor(
    keyspace: Keyspace,
    readonly index: number,
    generation: Generation,
  ) {
    this.#keyspace = keyspace
    this.#generation = generation
  }

  /** The number of keys, including expired ones that are not removed yet. */
  get size(): number {
    return this.#generation.directory.size
  }

  /** Undefined while it has no prefix definitions. */
  get prefixes(): PrefixSpace | undefined {
    const { spaces } = this.#keyspace.prefixes
    return spaces.size === 0 ? undefined : spaces.get(this.index)
  }

  get prefixRegistry(): PrefixRegistry {
    return this.#keyspace.prefixes
  }

  /** Whether any of its packed streams may have a policy of its own. */
  get hasOwnPolicies(): boolean {
    return this.#keyspace.prefixes.ownPolicies.isUsedIn(this.#generation.number)
  }

  get timers(): TimerIndex {
    return this.#keyspace.timers
  }

  /** Number of keys with an expiry. */
  get expiringCount(): number {
    return this.#generation.directory.expiries.size
  }

  /** Mean time to live of the keys with an expiry, in ms; estimated from a sample. */
  averageTtlMs(): number {
    return this.#generation.directory.expiries.meanTtlMs(this.#keyspace.nowMs)
  }

  /** The lookup for commands that read. No key expires during replay. */
  find(key: string): KeyEntry | undefined {
    const entry = this.findUntouched(key)
    if (entry !== undefined && this.#keyspace.notesAccess) this.#keyspace.noteAccess(entry)
    return entry
  }

  /** For TTL, EXISTS and TYPE, which do not count as an access for eviction. */
  findUntouched(key: string): KeyEntry | undefined {
    const entry = this.peek(key)
    if (entry === undefined) {
      this.#keyspace.misses++
      this.#keyspace.hooks.onMissed?.(this, key)
      return undefined
    }
    this.#keyspace.hits++
    return entry
  }

  /** For commands that write, because Redis counts only the lookups of commands that read. */
  findToWrite(key: string): KeyEntry | undefined {
    const entry = this.peek(key)
    if (entry !== undefined && this.#keyspace.notesAccess) this.#keyspace.noteAccess(entry)
    return entry
  }

  /** For the server's own lookups. */
  peek(key: string): KeyEntry | undefined {
    const entry = this.#generation.keys.find(key)
    if (entry === undefined) return undefined
    entry.referenced = true
    if (entry.deadline !== undefined && this.#isDue(entry.deadline)) {
      if (this.#keyspace.expiryHeld || this.#expire(entry)) return undefined
    }
    if (entry.fieldDeadline === undefined) return entry
    return this.#expireFields(entry, Infinity) ? entry : undefined
  }

  /** See KeyLookup.nameOf(). */
  nameOf(bytes: Buffer, from: number, length: number): string {
    return this.#generation.keys.nameOf(bytes, from, length)
  }

  existingName(bytes: Buffer, from: number, length: number): string | undefined {
    return this.#generation.keys.existingName(bytes, from, length)
  }

  /** See KeyLookup.expect(). */
  expect(name: KeptName): string {
    return this.#generation.keys.expect(name)
  }

  /** See Keyspace.releaseCursors(). */
  releaseCursors(): void {
    this.#keyspace.releaseCursors()
  }

  /** The key's entry, even if it has expired. */
  held(key: string): KeyEntry | undefined {
    return this.#generation.keys.find(key)
  }

  /** The value if it has this type; found as by find(). @throws ReplyError WRONGTYPE */
  typed<T extends KeyValue>(key: string, type: TypeName): T | undefined {
    return valueOf<T>(this.find(key), type)
  }

  /** As typed(), found as by findToWrite(). */
  typedToWrite<T extends KeyValue>(key: string, type: TypeName): T | undefined {
    return valueOf<T>(this.findToWrite(key), type)
  }

  /** Sets the key's value, and drops any old value and expiry. Not for changes inside a value. */
  put(key: string, value: KeyValue): KeyEntry {
    let entry = this.#generation.keys.find(key)
    if (entry === undefined) {
      entry = this.#generation.create(key, value)
      this.#keyspace.noteCreation(entry)
      this.#keyspace.hooks.onCreated?.(this, key)
    } else {
      assert(entry.openValue !== value, 'a value is put once')
      if (entry.type === 'stream') noteDeparture(this, entry)
      this.#generation.vacate(entry)
      this.#generation.setDeadline(entry, 0)
      this.#generation.setFieldDeadline(entry, 0)
      this.#dropValue(entry)
      this.#generation.replaceValue(entry, value)
      this.#keyspace.noteReplacement(entry)
    }
    if (value.type === 'hash') this.noteFieldExpiry(entry, (value as HashValue).soonestExpiryMs)
    else if (value.type === 'stream') {
      if (entry.value instanceof Stream) this.indexStream(key, entry.value)
      noteArrival(this, entry, this.#keyspace.nowMs)
    }
    return entry
  }

  /** Returns the entry's value in the paged form. Earlier references to its packed form become invalid. */
  promote(entry: KeyEntry): KeyValue {
    const { value } = entry
    if (value.record === undefined) return value
    const paged = this.#generation.rows.misses.suspended(() => {
      const copy = value.paged!()
      if (value instanceof PackedStream) notePromotion(this, entry.name, value)
      return copy
    })
    if (entry.isPacked) this.#generation.reform(entry, paged)
    if (paged instanceof Stream) this.#generation.rows.misses.suspended(() => this.indexStream(entry.name, paged))
    return paged
  }

  /** Packs a paged value if it is small. False while it is in use. @throws PageMiss, CorruptionError */
  pack(key: string): boolean {
    const entry = this.#generation.keys.find(key)
    if (entry === undefined || entry.isPacked || key.length > PACKED_NAME_BYTES_MAX) return true
    if (entry.loaded && entry.openValue?.object?.held !== false) return false
    const { value } = entry
    const packed = value.packed?.()
    if (packed === undefined) return true
    this.#generation.reform(entry, packed)
    value.drop()
    if (packed instanceof PackedStream && packed.isMember) {
      this.#generation.rows.misses.suspended(() => notePacked(this, entry, this.#keyspace.nowMs))
    }
    return true
  }

  /** As pack(), for a value that is built by many commands: the call for the next such key packs this one. */
  packLater(key: string): void {
    const before = this.#toPack
    this.#toPack = key
    if (before !== undefined && before !== key) unlessCorrupt(() => this.pack(before), false)
  }

  /** Tells the timer index where a stream with a policy is. */
  indexStream(key: string, stream: Stream): void {
    if (stream.policy === undefined) return
    const { timers } = this.#keyspace
    timers.setLocation(stream.object.id, { generation: this.generationNumber, key })
    stream.policy.noteWrite()
    if (!timers.incomplete) return
    stream.policy.reindex()
    for (const group of unlessCorrupt(() => stream.groups(), [])) group.policy?.reindex()
  }

  /** See StreamDatabase. */
  noteSettled(key: string, isSettled: boolean): void {
    const entry = this.held(key)
    if (entry !== undefined) this.#generation.setSettled(entry, isSettled)
  }

  /** For callers that work on the key directory without opening keys. */
  get generation(): Generation {
    return this.#generation
  }

  /** Identifies its keys across SWAPDB; FLUSHDB gives it a new one. */
  get generationNumber(): number {
    return this.#generation.number
  }

  /** Removes a key and drops its value. False when there was none. */
  remove(key: string): boolean {
    const entry = this.#generation.keys.find(key)
    if (entry === undefined) return false
    this.#removeEntry(entry)
    this.#dropValue(entry)
    return true
  }

  /** Reads what removing the key will need. @throws PageMiss, CorruptionError */
  preloadRemoval(entry: KeyEntry): void {
    if (entry.type === 'stream' && isTracked(this, entry)) void entry.value
    entry.preloadDrop()
  }

  /** Takes the value out without dropping it (RENAME, MOVE): the caller puts it elsewhere. */
  detach(key: string): Detached | undefined {
    const entry = this.#generation.keys.find(key)
    if (entry === undefined) return undefined
    const taken = { value: entry.value, expireAtMs: entry.expireAtMs, stamp: entry.stamp }
    // What put() reads is read before the first change.
    if (entry.type === 'hash') void (taken.value as HashValue).soonestExpiryMs
    this.#removeEntry(entry, true)
    return taken
  }

  /** @param atMs Unix ms, or 0 for no expiry. With a time in the past, the next lookup removes the key. */
  setExpiry(entry: KeyEntry, atMs: number): void {
    assert(this.holds(entry), 'the entry is open and of this database')
    if (entry.type === 'stream' && !entry.isPacked && this.#keyspace.timers.streamCount > 0) noteStreamWrite(entry)
    this.#generation.markDirty(entry)
    this.#generation.setDeadline(entry, atMs)
    if (entry.type === 'stream') noteKeyChange(this, entry)
  }

  /** Notes that a field of the entry's hash expires at `atMs`, in case it is the earliest. 0 is ignored. */
  noteFieldExpiry(entry: KeyEntry, atMs: number): void {
    const known = entry.fieldDeadline
    if (atMs !== 0 && (known === undefined || atMs < known)) this.#setFieldDeadline(entry, atMs)
  }

  /** Removes all keys; O(1) for the caller, objects are dropped in background slices. Returns how many there were. */
  flush(): number {
    const count = this.#generation.directory.size
    this.prefixRegistry.ownPolicies.count(this.#generation.number, -Infinity)
    if (count > 0) this.#generation = this.#keyspace.renewGeneration(this.index, this.#generation)
    if (count > 0) this.prefixes?.flush()
    this.prefixRegistry.dropUnused()
    return count
  }

  /**
   * Every live key, in no order. The database must not change meanwhile. A value that the caller loads is valid until
   * the next step, which unloads it again.
   */
  *keys(): Iterable<KeyInfo> {
    for (const { first, count } of this.#generation.directory.records.runs()) {
      for (let i = 0; i < count; i++) {
        const key = new KeyInfo(this.#generation, first + i)
        if (this.#hasExpired(key) || this.#keyspace.hides(key.name)) continue
        yield key
        key.release()
      }
    }
  }

  /** In cluster mode only. Includes expired keys that are not removed yet. */
  countInHashSlot(hashSlot: number): number {
    return this.#generation.directory.hashSlots?.count(hashSlot) ?? 0
  }

  /**
   * The keys that countInHashSlot() counts at the first step, less those removed before their turn. The database may
   * change between steps. Call return() on an abandoned iteration.
   */
  *keysInHashSlot(hashSlot: number): Generator<KeyInfo, void, undefined> {
    const generation = this.#generation
    for (const ref of generation.directory.hashSlots?.records(hashSlot) ?? []) {
      if (generation !== this.#generation) return
      yield new KeyInfo(generation, ref)
    }
  }

  /** As scan(), but it changes nothing, and also returns expired keys. */
  scanAll(cursor: bigint, count: number): { cursor: bigint; entries: KeyInfo[] } {
    const refs: RecordRef[] = []
    // Like Redis, this accepts any number as a cursor, even one that it never returned.
    const next = this.#generation.directory.scan(Number(cursor & 0xffffffffn), count, refs)
    return { cursor: BigInt(next), entries: refs.map(ref => new KeyInfo(this.#generation, ref)) }
  }

  /**
   * Stateless SCAN: a cursor (unsigned 64-bit; 0 begins and ends) to the next cursor and some entries, `count` or a few
   * more. A key that is there from the first call to the last is given at least once. Expired keys met are removed.
   */
  scan(cursor: bigint, count: number): { cursor: bigint; entries: KeyInfo[] } {
    const found = this.scanAll(cursor, count)
    return { cursor: found.cursor, entries: found.entries.filter(key => this.#isVisible(key)) }
  }

  /** A live key, each with the same chance; `pick` gives [0, 1). */
  random(pick: () => number): KeyInfo | undefined {
    for (let tries = 0; tries < RANDOM_TRIES_MAX; tries++) {
      const key = this.sample(false, pick)
      if (key === undefined || this.#isVisible(key)) return key
    }
    return this.#anyOwned(pick)
  }

  /** For a cluster node whose keys are nearly all hidden. */
  #anyOwned(pick: () => number): KeyInfo | undefined {
    const { scope } = this.#keyspace
    if (scope === undefined) return undefined
    for (let i = 0, slot = Math.floor(pick() * SLOT_COUNT); i < SLOT_COUNT; i++, slot = (slot + 1) % SLOT_COUNT) {
      if (!scope.ownsSlot(slot) || this.countInHashSlot(slot) === 0) continue
      const [key] = this.keysInHashSlot(slot)
      if (!this.#hasExpired(key)) return key
    }
    return undefined
  }

  #isVisible(key: KeyInfo): boolean {
    return !this.#keyspace.hides(key.name) && !this.#expireIfDue(key)
  }

  /** Whether expiry, eviction and timers may change the key. */
  mayChange(key: string): boolean {
    return this.#keyspace.scope?.mayChange(key) !== false
  }

  /** A due key that may change, or NO_RECORD. The heap's earliest deadline is due. */
  #nextDue(heap: ExpiryHeap, search: DueSearch): RecordRef {
    if (this.#keyspace.scope === undefined) return heap.at(0)
    const accepts = (ref: RecordRef): boolean => this.mayChange(this.#generation.directory.records.name(ref))
    return accepts(heap.at(0)) ? heap.at(0) : search.next(heap, atMs => this.#isDue(atMs), accepts)
  }

  /** A random key for eviction, possibly an expired one. With `volatile`, only keys with an expiry are drawn. */
  sample(volatile: boolean, pick: () => number): KeyInfo | undefined {
    const { records, expiries } = this.#generation.directory
    const population = volatile ? expiries : records
    return this.#infoAt(population.at(Math.floor(pick() * population.size)))
  }

  /** The key that expires first, or has already. */
  soonestToExpire(): KeyInfo | undefined {
    return this.#infoAt(this.#generation.directory.expiries.at(0))
  }

  /** As held(), without opening the key. */
  info(key: string): KeyInfo | undefined {
    return this.#infoAt(this.#generation.directory.find(this.#generation.keys.hashOf(key), key))
  }

  #infoAt(ref: RecordRef): KeyInfo | undefined {
    return ref === NO_RECORD ? undefined : new KeyInfo(this.#generation, ref)
  }

  /** Whether the entry is still an open one of this database. */
  holds(entry: KeyEntry): boolean {
    return entry.generation === this.#generation && entry.isOpen
  }

  /**
   * Removes up to `max` expired keys; returns how many, and whether more are waiting. For the expire cycle.
   * @param reads with it, this stops at a key whose rows are being fetched
   */
  expireSome(max: number, reads?: BackgroundReads): { removed: number; more: boolean } {
    let removed = 0
    for (;;) {
      const { expiries } = this.#generation.directory
      if (!this.#isDue(expiries.soonestMs)) return { removed, more: false }
      if (removed === max) return { removed, more: true }
      const ref = this.#nextDue(expiries, (this.#dueKeys ??= new DueSearch()))
      if (ref === NO_RECORD) return { removed, more: false }
      const needsRows =
        !this.#generation.directory.records.has(ref, Mark.Packed) || this.prefixes !== undefined || this.hasOwnPolicies
      if (needsRows && !this.#isReady(reads, expiries, ref, entry => this.preloadRemoval(entry))) {
        return { removed, more: true }
      }
      if (!this.#expire(this.#generation.entryAt(ref))) return { removed, more: false }
      removed++
    }
  }

  /** See BackgroundReads. Other due keys near the top of the heap are fetched with `next`. */
  #isReady(
    reads: BackgroundReads | undefined,
    heap: ExpiryHeap,
    next: RecordRef,
    preload: (entry: KeyEntry) => void,
  ): boolean {
    // Loading a value would run its deferred replay.
    if (reads === undefined || this.#generation.deferred !== undefined) return true
    return reads.isReady(this.#generation.rows, Math.min(heap.size + 1, FETCHED_KEYS_MAX), step => {
      const ref = step === 0 ? next : heap.at(step - 1)
      if (heap.get(ref) <= this.#keyspace.nowMs) preload(this.#generation.entryAt(ref))
    })
  }

  /** Removes up to `max` expired hash fields, for the expire cycle. True when more may be waiting. */
  expireFieldsSome(max: number, reads?: BackgroundReads): boolean {
    const { fieldExpiries } = this.#generation.directory
    if (!this.#isFieldDue(fieldExpiries.soonestMs)) return false
    const ref = this.#nextDue(fieldExpiries, (this.#dueFields ??= new DueSearch()))
    if (ref === NO_RECORD) return false
    const readDue = ({ value }: KeyEntry): void =>
      value.readMembers?.((value as HashValue).dueFields(this.#keyspace.nowMs, max))
    if (!this.#isReady(reads, fieldExpiries, ref, readDue)) return true
    const entry = this.#generation.entryAt(ref)
    const done = unlessCorrupt(() => {
      this.#expireFields(entry, max)
      return true
    }, false)
    // No field of a corrupt hash expires until the next start. Commands on it are refused.
    if (!done) this.#generation.setFieldDeadline(entry, 0)
    return true
  }

  /** Hashes with fields that expire. */
  get expiringFieldsCount(): number {
    return this.#generation.directory.fieldExpiries.size
  }

  /** The earliest deadline of a key or a hash field; Infinity if there is none. */
  get soonestExpiryMs(): number {
    const { expiries, fieldExpiries } = this.#generation.directory
    return Math.min(expiries.soonestMs, fieldExpiries.soonestMs)
  }

  /**
   * See KeyEntry.quarantined. The lost changes may have created the key or removed its expiry. So a missing key is
   * created, as a stream because only that type may be empty, and the key does not expire. False if it was quarantined
   * already.
   */
  quarantine(key: string): boolean {
    const entry = this.held(key) ?? this.put(key, Stream.create(this.#generation.rows))
    // Loading the value runs its deferred replay, which may quarantine the key.
    if (!entry.quarantined) unlessCorrupt(() => entry.value, undefined)
    if (entry.quarantined) return false
    this.#quarantine(entry, false)
    return true
  }

  /**
   * After `error` has ended work on a key. If it has left a change that the journal lacks, the key is quarantined,
   * so that nothing serves that change or builds on it.
   */
  fenceIfTorn(error: unknown, key: string): void {
    const { misses } = this.#generation.rows
    if (!(error instanceof CorruptionError) || !misses.hasUnjournaled) return
    this.fence(key, error)
    misses.journaled()
  }

  fence(key: string, error: CorruptionError): void {
    if (this.quarantine(key)) this.#keyspace.hooks.onFenced?.(this, key, error)
  }

  /**
   * Runs work that changes only this key, and that is journaled if it ends. Its caller may go on after an error.
   * See fenceIfTorn().
   */
  fenced<T>(key: string, work: () => T): T {
    const { misses } = this.#generation.rows
    const { hasUnjournaled } = misses
    misses.hasUnjournaled = false
    try {
      return work()
    } catch (error) {
      this.fenceIfTorn(error, key)
      throw error
    } finally {
      misses.hasUnjournaled = hasUnjournaled
    }
  }

  #quarantine(entry: KeyEntry, isStored: boolean): void {
    this.#generation.quarantine(entry, isStored)
    this.#keyspace.hasQuarantined = true
  }

  get quarantinedCount(): number {
    return this.#generation.quarantined?.size ?? 0
  }

  /** For Keyspace.swap. */
  exchangeGenerations(other: Database): void {
    const generation = this.#generation
    this.#generation = other.#generation
    other.#generation = generation
  }

  /** For Keyspace.load. @param quarantined names of the generation's keys that are stored as quarantined */
  reset(generation: Generation, quarantined: readonly string[]): void {
    this.#generation = generation
    for (const key of quarantined)
      this.#quarantine(this.held(key) ?? this.put(key, Stream.create(generation.rows)), true)
  }

  #isDue(atMs: number): boolean {
    return this.#keyspace.nowMs > atMs && !this.#keyspace.replaying
  }

  #hasExpired({ expireAtMs }: KeyInfo): boolean {
    return expireAtMs !== 0 && this.#isDue(expireAtMs)
  }

  #expireIfDue(key: KeyInfo): boolean {
    return this.#hasExpired(key) && this.peek(key.name) === undefined
  }

  #isFieldDue(atMs: number): boolean {
    const { nowMs, replaying, expiryHeld } = this.#keyspace
    return nowMs >= atMs && !replaying && !expiryHeld
  }

  /** Removes up to `max` expired fields. False if that emptied the hash, and so removed the key. */
  #expireFields(entry: KeyEntry, max: number): boolean {
    const deadline = entry.fieldDeadline
    if (deadline === undefined || !this.#isFieldDue(deadline) || !this.mayChange(entry.name)) return true
    return this.fenced(entry.name, () => this.#removeDueFields(entry, max))
  }

  #removeDueFields(entry: KeyEntry, max: number): boolean {
    const hash = entry.value as HashValue
    const due = hash.dueFields(this.#keyspace.nowMs, max)
    if (this.#keyspace.hooks.reserveExpiry?.(entry.name, due) === false) return true
    hash.readMembers(due)
    for (const field of due) hash.remove(field)
    const emptied = hash.count === 0
    if (emptied) {
      this.#removeEntry(entry)
      this.#dropValue(entry)
    } else {
      this.#setFieldDeadline(entry, hash.soonestExpiryMs)
    }
    if (due.length > 0) this.#keyspace.hooks.onFieldsExpired?.(this, entry.name, due, emptied)
    return !emptied
  }

  /** Sets when the hash is next checked for expired fields; 0 for never. */
  #setFieldDeadline(entry: KeyEntry, atMs: number): void {
    if (entry.fieldDeadline === atMs) return
    this.#generation.markDirty(entry)
    this.#generation.setFieldDeadline(entry, atMs)
  }

  /** False when the key has to stay for now. */
  #expire(entry: KeyEntry): boolean {
    if (!this.mayChange(entry.name) || this.#keyspace.hooks.reserveExpiry?.(entry.name) === false) return false
    this.fenced(entry.name, () => {
      this.#removeEntry(entry)
      this.#dropValue(entry)
    })
    this.#keyspace.hooks.onExpired(this, entry.name)
    return true
  }

  #removeEntry(entry: KeyEntry, keepsValue = false): void {
    if (entry.type === 'stream') noteDeparture(this, entry)
    this.#generation.vacate(entry, keepsValue)
    this.#generation.remove(entry)
  }

  /** Drops the value of an entry that was removed or overwritten. A large value is freed in the background. */
  #dropValue(entry: KeyEntry): void {
    if (entry.dropEffort > DROP_EFFORT_MAX) this.#keyspace.freeLazily(entry.value)
    else entry.dropValue()
    if (entry.removed) entry.forgetValue()
  }
}

/** For FSYNC ALWAYS, of a change to the key that leaves the stream itself alone. */
function noteStreamWrite(entry: KeyEntry): void {
  unlessCorrupt(() => (entry.value as Stream).policy?.noteWrite(), undefined)
}

function valueOf<T extends KeyValue>(entry: KeyEntry | undefined, type: TypeName): T | undefined {
  if (entry === undefined) return undefined
  if (entry.type !== type) throw new ReplyError(replyErrors.wrongType)
  return entry.value as T
}
