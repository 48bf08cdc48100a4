// One numbered database: its keys by name, with their types, expiries and values. Keys are latin1 strings.
//
// The lookups differ in their side effects. Those of commands are as in Redis:
//
//                       removes an expired key   counts a hit or miss   updates the access time
//   findToRead()        yes                      yes                    yes
//   findToInspect()     yes                      yes                    no
//   findToWrite()       yes                      no                     yes
//   peek()              yes                      no                     no
//   findEvenExpired()   no, and returns it       no                     no
//
// info() is as findEvenExpired(), but does not open the key.
//
// Invariants: (1) a key is marked dirty before its entry changes; (2) an entry has a deadline exactly when the expiry
// heap holds it; (3) a removed entry is in no table and no heap, and its value was dropped or handed to the caller.

import { assert } from '../base/assert.js'
import { CorruptionError, ReplyError, replyErrors, unlessCorrupt } from '../base/errors.js'
import { PACKED_NAME_BYTES_MAX } from '../storage/packed/block-format.js'
import type { HashValue } from '../types/hash/hash-value.js'
import type { StreamValue } from '../types/stream/stream-api.js'
import type { KeyEntry } from './key-entry.js'
import { KeyInfo } from './key-info.js'
import { KeyExpirer } from './key-expirer.js'
import { NO_RECORD } from './key-records.js'
import { KeyScanner } from './key-scanner.js'
import type { KeptName } from './key-lookup.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import type { Keyspace } from './keyspace.js'
import type { Generation } from './generation.js'
import { compactFirstChunk } from '../types/stream/packed/sealed-entries.js'
import { isSparse } from '../types/stream/packed/sealing.js'
import { PackedStream } from '../types/stream/packed/packed-stream.js'
import { Stream } from '../types/stream/stream.js'
import type { DatabaseExtension } from './stream-keys.js'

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
  readonly scanner: KeyScanner
  readonly expirer: KeyExpirer
  readonly extension: DatabaseExtension | undefined
  readonly #keyspace: Keyspace
  /** Callers use it to work on the key directory without opening keys. */
  generation: Generation
  #toPack: string | undefined

  constructor(
    keyspace: Keyspace,
    readonly index: number,
    generation: Generation,
  ) {
    this.scanner = new KeyScanner(this, keyspace)
    this.expirer = new KeyExpirer(this, keyspace)
    this.#keyspace = keyspace
    this.generation = generation
    this.extension = keyspace.extension?.ofDatabase(this)
  }

  /** The number of keys, including expired ones that are not removed yet. */
  get size(): number {
    return this.generation.directory.size
  }

  /** The lookup for commands that read. No key expires during replay. */
  findToRead(key: string): KeyEntry | undefined {
    const entry = this.findToInspect(key)
    if (entry !== undefined && this.#keyspace.notesAccess) this.#keyspace.noteAccess(entry)
    return entry
  }

  /** For TTL, EXISTS and TYPE, which do not count as an access for eviction. */
  findToInspect(key: string): KeyEntry | undefined {
    const entry = this.peek(key)
    if (entry === undefined) {
      this.#keyspace.misses++
      if (this.#keyspace.hooks.onMissed !== undefined) this.#keyspace.lookups.missed(this, key)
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
    const entry = this.generation.keys.find(key)
    if (entry === undefined) return undefined
    entry.referenced = true
    if (entry.deadline === undefined && entry.fieldDeadline === undefined) return entry
    return this.expirer.survives(entry) ? entry : undefined
  }

  /** See KeyLookup.nameOf(). */
  nameOf(bytes: Buffer, from: number, length: number): string {
    return this.generation.keys.nameOf(bytes, from, length)
  }

  existingName(bytes: Buffer, from: number, length: number): string | undefined {
    return this.generation.keys.existingName(bytes, from, length)
  }

  /** See KeyLookup.expect(). */
  expect(name: KeptName): string {
    return this.generation.keys.expect(name)
  }

  /** Spares the next lookup of a key that the command has found before. Does nothing if the entry is outdated. */
  recall(entry: KeyEntry | undefined): void {
    if (entry !== undefined && this.holds(entry)) this.generation.keys.recall(entry)
  }

  /** See Keyspace.releaseCursors(). */
  releaseCursors(): void {
    this.#keyspace.releaseCursors()
  }

  findEvenExpired(key: string): KeyEntry | undefined {
    return this.generation.keys.find(key)
  }

  /** The value if it has this type; found as by findToRead(). @throws ReplyError WRONGTYPE */
  valueToRead<T extends KeyValue>(key: string, type: TypeName): T | undefined {
    return valueOf<T>(this.findToRead(key), type)
  }

  /** As valueToRead(), found as by findToWrite(). */
  valueToWrite<T extends KeyValue>(key: string, type: TypeName): T | undefined {
    return valueOf<T>(this.findToWrite(key), type)
  }

  /** Sets the key's value, and drops any old value and expiry. Not for changes inside a value. */
  put(key: string, value: KeyValue): KeyEntry {
    let entry = this.generation.keys.find(key)
    if (entry === undefined) {
      entry = this.generation.create(key, value)
      this.#keyspace.noteCreation(entry)
      this.#keyspace.hooks.onCreated?.(this, key)
    } else {
      assert(entry.openValue !== value, 'a value is put once')
      if (entry.type === 'stream') this.#removingStream(entry)
      this.generation.vacate(entry)
      this.generation.setDeadline(entry, 0)
      this.generation.setFieldDeadline(entry, 0)
      this.#dropValue(entry)
      this.generation.replaceValue(entry, value)
      this.#keyspace.noteReplacement(entry)
    }
    if (value.type === 'hash') this.expirer.noteFieldExpiry(entry, (value as HashValue).soonestExpiryMs)
    else if (value.type === 'stream') this.extension?.onAdded(entry)
    return entry
  }

  /** Returns the entry's value in the paged form. Earlier references to its packed form become invalid. */
  promote(entry: KeyEntry): KeyValue {
    const { value } = entry
    if (value.record === undefined) return value
    const paged = this.generation.rows.misses.blocking(() => {
      const copy = value.paged!()
      if (value instanceof PackedStream) this.extension?.onPromoting(entry.name, value)
      return copy
    })
    if (entry.isPacked) this.generation.reform(entry, paged)
    if (paged instanceof Stream) this.#noteReformed(entry, paged)
    return paged
  }

  /**
   * Packs a paged value if it is small, and compacts a sparse packed stream. False while the value is in use.
   * @throws PageMiss, CorruptionError
   */
  pack(key: string): boolean {
    const entry = this.generation.keys.find(key)
    if (entry?.isPacked === true && this.generation.ownsRows(entry.ref)) {
      const { value } = entry
      if (value instanceof PackedStream && isSparse(value.record)) compactFirstChunk(value)
    }
    if (entry === undefined || entry.isPacked || key.length > PACKED_NAME_BYTES_MAX) return true
    if (entry.loaded && entry.openValue?.object?.held !== false) return false
    const { value } = entry
    const packed = value.packed?.()
    if (packed === undefined) return true
    this.generation.reform(entry, packed)
    value.drop()
    if (packed instanceof PackedStream) this.#noteReformed(entry, entry.value as PackedStream)
    return true
  }

  #noteReformed({ name }: KeyEntry, stream: StreamValue): void {
    if (stream.isExtended) this.generation.rows.misses.blocking(() => this.extension?.onReformed(name, stream))
  }

  /** As pack(), for a value that is built by many commands: the call for the next such key packs this one. */
  packLater(key: string): void {
    const before = this.#toPack
    this.#toPack = key
    if (before !== undefined && before !== key) unlessCorrupt(() => this.pack(before), false)
  }

  /** Identifies its keys across SWAPDB; FLUSHDB gives it a new one. */
  get generationNumber(): number {
    return this.generation.number
  }

  /** Removes a key and drops its value. False when there was none. */
  remove(key: string): boolean {
    const entry = this.generation.keys.find(key)
    if (entry !== undefined) this.removeEntry(entry)
    return entry !== undefined
  }

  removeEntry(entry: KeyEntry): void {
    this.#unlink(entry)
    this.#dropValue(entry)
  }

  /** Reads what removing the key will need. @throws PageMiss, CorruptionError */
  preloadRemoval(entry: KeyEntry): void {
    if (entry.type === 'stream' && this.extension?.isTracked(entry) === true) void entry.value
    entry.preloadDrop()
  }

  /** Takes the value out without dropping it (RENAME, MOVE): the caller puts it elsewhere. */
  detach(key: string): Detached | undefined {
    const entry = this.generation.keys.find(key)
    if (entry === undefined) return undefined
    const taken = { value: entry.value, expireAtMs: entry.expireAtMs, stamp: entry.stamp }
    // What put() reads is read before the first change.
    if (entry.type === 'hash') void (taken.value as HashValue).soonestExpiryMs
    this.#unlink(entry, true)
    return taken
  }

  /** @param atMs Unix ms, or 0 for no expiry. With a time in the past, the next lookup removes the key. */
  setExpiry(entry: KeyEntry, atMs: number): void {
    assert(this.holds(entry), 'the entry is open and of this database')
    if (entry.type === 'stream') this.extension?.onExpiring(entry)
    this.generation.markDirty(entry)
    this.generation.setDeadline(entry, atMs)
  }

  /** Removes all keys; O(1) for the caller, objects are dropped in background slices. Returns how many there were. */
  flush(): number {
    const [{ number }, count] = [this.generation, this.size]
    if (count > 0) this.#keyspace.hooks.onRemovingAll?.(this)
    if (count > 0) this.generation = this.#keyspace.renewGeneration(this.index, this.generation)
    this.extension?.onFlushed(number, count)
    return count
  }

  /** Whether expiry, eviction and other background work may change the key. */
  mayChange(key: string): boolean {
    return this.#keyspace.scope?.mayChange(key) !== false
  }

  /** As findEvenExpired(), without opening the key. */
  info(key: string): KeyInfo | undefined {
    const generation = this.generation
    const ref = generation.directory.find(generation.keys.hashOf(key), key)
    return ref === NO_RECORD ? undefined : new KeyInfo(generation, ref)
  }

  /** Whether the entry is still an open one of this database. */
  holds(entry: KeyEntry): boolean {
    return entry.generation === this.generation && entry.isOpen
  }

  /**
   * See KeyEntry.quarantined. The lost changes may have created the key or removed its expiry. So a missing key is
   * created, as a stream because only that type may be empty, and the key does not expire. False if it was quarantined
   * already.
   */
  quarantine(key: string): boolean {
    const entry = this.findEvenExpired(key) ?? this.put(key, Stream.create(this.generation.rows))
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
    const { attempt } = this.generation.rows
    if (!(error instanceof CorruptionError) || !attempt.changes.hasUnjournaled) return
    this.fence(key, error)
    attempt.changes.journaled()
  }

  fence(key: string, error: CorruptionError): void {
    if (this.quarantine(key)) this.#keyspace.hooks.onFenced?.(this, key, error)
  }

  /**
   * Runs work that changes only this key, and that is journaled if it ends. Its caller may go on after an error.
   * See fenceIfTorn().
   */
  fenced<T>(key: string, work: () => T): T {
    const { attempt } = this.generation.rows
    const { hasUnjournaled } = attempt.changes
    attempt.changes.hasUnjournaled = false
    try {
      return work()
    } catch (error) {
      this.fenceIfTorn(error, key)
      throw error
    } finally {
      attempt.changes.hasUnjournaled = hasUnjournaled
    }
  }

  #quarantine(entry: KeyEntry, isStored: boolean): void {
    this.generation.quarantine(entry, isStored)
    this.#keyspace.hasQuarantined = true
  }

  get quarantinedCount(): number {
    return this.generation.quarantined?.size ?? 0
  }

  /** For Keyspace.load. @param quarantined names of the generation's keys that are stored as quarantined */
  reset(generation: Generation, quarantined: readonly string[]): void {
    this.generation = generation
    for (const key of quarantined)
      this.#quarantine(this.findEvenExpired(key) ?? this.put(key, Stream.create(generation.rows)), true)
  }

  #removingStream(entry: KeyEntry): void {
    this.extension?.onRemoving(entry)
    this.#keyspace.hooks.onRemovingStream?.(this, entry)
  }

  #unlink(entry: KeyEntry, keepsValue = false): void {
    if (entry.type === 'stream') this.#removingStream(entry)
    this.generation.vacate(entry, keepsValue)
    this.generation.remove(entry)
  }

  /** Drops the value of an entry that was removed or overwritten. A large value is freed in the background. */
  #dropValue(entry: KeyEntry): void {
    if (entry.dropEffort > DROP_EFFORT_MAX) this.#keyspace.freeLazily(entry.value)
    else entry.dropValue()
    if (entry.removed) entry.forgetValue()
  }
}

function valueOf<T extends KeyValue>(entry: KeyEntry | undefined, type: TypeName): T | undefined {
  if (entry === undefined) return undefined
  if (entry.type !== type) throw new ReplyError(replyErrors.wrongType)
  return entry.value as T
}
