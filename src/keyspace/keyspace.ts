// The key directory: every key of every database, in memory, with its type, its expiry and where its value is. A packed
// key is stored in the key list of its block, and any other as a row of Table.Directory.

import type { Clock } from 'millrace-shared/clock'
import { hashSlot } from 'millrace-shared/hash-slot'
import { assert } from '../base/assert.js'
import type { CorruptionError } from '../base/errors.js'
import type { Rows } from '../storage/rows.js'
import { stampOf } from './access.js'
import type { Frequencies, Stamped } from './access.js'
import type { BackgroundReads } from './background-reads.js'
import { BlockCleaner } from './block-cleaner.js'
import { DrainedStreams } from './drained-streams.js'
import { DatabaseMap } from './database-map.js'
import { Database } from './database.js'
import type { DirectoryMemory } from './directory-memory.js'
import { DirectoryLoader } from './directory-loader.js'
import type { KeyEntry } from './key-entry.js'
import type { KeyScope } from './key-scope.js'
import type { KeyValue } from '../types/key-value.js'
import { LazyFree } from './lazy-free.js'
import { Libraries } from './libraries.js'
import { LookupLog } from './lookup-log.js'
import { Generation, GenerationContext } from './generation.js'
import { RunningCopies } from './running-copies.js'
import type { KeyspaceExtension } from './stream-keys.js'
import { ProducerExpiry } from './producer-expiry.js'

export { PACKED_NAME_BYTES_MAX } from '../storage/packed/block-format.js'
export { Database } from './database.js'
export { KeyEntry } from './key-entry.js'
export type { KeyInfo } from './key-info.js'

/** No heap holds more databases: a higher number comes from a corrupt key. */
const PLAUSIBLE_DATABASES = 1 << 24

export interface KeyspaceHooks {
  /** Makes room to journal the expiry of a key, or of its fields. On false they stay alive, as they would at replay. */
  reserveExpiry?(key: string, fields?: readonly string[]): boolean
  /** A key was found expired and has been removed: journal a DEL, notify 'expired', count it. */
  onExpired(db: Database, key: string): void
  /**
   * Fields of a hash were found expired and have been removed, with the key when they were its last: journal an HDEL,
   * notify 'hexpired', count them.
   */
  onFieldsExpired?(db: Database, key: string, fields: readonly string[], emptied: boolean): void
  /** A write has failed in the middle, and its key was quarantined. */
  onFenced?(db: Database, key: string, error: CorruptionError): void
  /** The key is about to lose its stream, or the stream what tells of its removed entries. */
  onRemovingStream?(db: Database, entry: KeyEntry): void
  /** The database is about to lose all its keys, by a flush or a swap. */
  onRemovingAll?(db: Database): void
  /** Other commands must wait for a copy from now on, or need not any more. See RunningCopies. */
  onHoldsChanged?(): void
  /** A key appeared; for the 'new' notification. */
  onCreated?(db: Database, key: string): void
  /** A command that reads has met no key; for the 'keymiss' notification. */
  onMissed?(db: Database, key: string): void
}

export interface KeyspaceOptions {
  readonly rows: Rows
  readonly databases: number
  readonly clock: Clock
  readonly indexesHashSlots?: boolean
  /** Is called once the keyspace has its `rows`. */
  readonly extend?: (keyspace: Keyspace) => KeyspaceExtension
}

export class Keyspace {
  hooks: KeyspaceHooks = { onExpired: () => undefined }
  readonly producerExpiry = new ProducerExpiry(this)
  /** The frozen clock of the running command; the executor sets it. */
  nowMs: number
  /** True during CLIENT PAUSE: what has expired is not seen, but not removed either. */
  expiryHeld = false
  /** True at replay: nothing expires by itself. */
  replaying = false
  /** Set in cluster mode. */
  scope: KeyScope | undefined = undefined
  /** False until a key is quarantined. Until then, no command's keys need checking. */
  hasQuarantined = false
  readonly databases: readonly Database[]
  /** False while a lookup must not update access times (CLIENT NO-TOUCH). */
  notesAccess = true
  /** Set under the LFU policies, which count accesses instead of timing them. */
  frequencies: Frequencies | undefined = undefined
  /** Lookups of commands that read, for INFO. */
  hits = 0
  misses = 0
  readonly lookups: LookupLog

  /** Where values are made: `HashValue.create(keyspace.rows)`. */
  readonly rows: Rows
  /** The function libraries, which belong to no database. */
  readonly libraries: Libraries
  readonly extension: KeyspaceExtension | undefined
  /** They are told of each value that RENAME, MOVE or COPY has given to a key. */
  readonly arrivalListeners = new Set<(entry: KeyEntry) => void>()
  readonly copies = new RunningCopies()
  readonly drained = new DrainedStreams()
  readonly directoryMemory: DirectoryMemory
  /** Undefined where nothing is packed. */
  readonly cleaner: BlockCleaner | undefined
  /** The last access stamp and its time, cached because making one takes a division. */
  #stamp = 0
  #stampedMs = NaN
  /** Databases beyond the configured number, written under a higher one. Kept and replayed, but not selectable. */
  readonly #hidden = new Map<number, Database>()
  readonly #map: DatabaseMap
  readonly #lazyFree: LazyFree
  readonly #context: GenerationContext
  readonly #indexesHashSlots: boolean

  constructor(options: KeyspaceOptions) {
    this.#indexesHashSlots = options.indexesHashSlots === true
    this.rows = options.rows
    this.lookups = new LookupLog(this, options.rows.misses)
    this.#context = new GenerationContext(options.rows, options.clock)
    this.directoryMemory = this.#context.memory
    this.cleaner = options.rows.packed && new BlockCleaner(this.#context, options.rows.packed)
    this.libraries = new Libraries(options.rows)
    this.extension = options.extend?.(this)
    this.nowMs = options.clock.nowMs()
    this.#map = new DatabaseMap(options.rows, options.databases)
    this.#lazyFree = new LazyFree(generation => this.#map.freedLazily(generation.number))
    this.databases = Array.from(
      { length: options.databases },
      (_, i) => new Database(this, i, new Generation(this.#map.generationOf(i), this.#context, this.#indexesHashSlots)),
    )
  }

  /** Off-heap bytes allocated for the directory. Not part of `cache.heldBytes`. */
  get directoryBytes(): number {
    return this.directoryMemory.allocatedBytes
  }

  /** Keys that have an entry on the heap. */
  get openKeys(): number {
    return this.#context.openKeys.size
  }

  /**
   * Unloads clean keys that were not used recently, until `bytes` are free or a bounded number were visited. Between
   * commands only. Returns the bytes freed from `cache.heldBytes + cache.bytesUsed`, but at least 1 while keys are left
   * to visit: 0 means that nothing can be unloaded now.
   */
  unloadSome(bytes: number): number {
    const { openKeys } = this.#context
    const { packed, cache } = this.rows
    if (packed === undefined || packed.cleanBytes === 0) return openKeys.closeSome(bytes)
    // The larger of the two gives way, so that neither crowds the other out.
    const freed = cache.heldBytes > 2 * packed.arena.usedBytes ? openKeys.closeSome(bytes) : 0
    return freed > 0 ? freed : this.unloadPacked(bytes)
  }

  /** As unloadSome(), of packed keys alone. */
  unloadPacked(bytes: number): number {
    this.#context.openKeys.closePacked()
    return this.rows.packed?.evictSome(bytes) ?? 0
  }

  /** Unloads every key that can be unloaded. Between commands only. */
  unloadAll(): void {
    this.#context.openKeys.closeAll()
    while ((this.rows.packed?.evictSome(Infinity) ?? 0) > 0);
  }

  /** Call before a command, also one of a transaction or script: no value that was looked up is used afterwards. */
  releaseCursors(): void {
    if (this.#context.openKeys.hasManyPacked) this.#context.openKeys.closePacked()
  }

  /** Gives some unused memory of the arena back; true while there is more. Between commands only. */
  compactSome(): boolean {
    const { packed } = this.rows
    if (packed?.arena.isFragmented !== true) return false
    this.#context.openKeys.closePacked()
    packed.compactSome()
    return packed.arena.isFragmented
  }

  /** Whether a command may name this database. Replay may name any: the journal does not depend on `databases`. */
  hasDatabase(index: number): boolean {
    return Number.isInteger(index) && index >= 0 && (index < this.databases.length || this.replaying)
  }

  /** The index must satisfy hasDatabase() (asserted). */
  database(index: number): Database {
    return this.databases[index] ?? this.#replayedDatabase(index)
  }

  /** The configured databases, then the hidden ones. */
  *allDatabases(): Generator<Database, void, undefined> {
    yield* this.databases
    yield* this.#hidden.values()
  }

  /** Undefined for a dead generation. */
  databaseOf(generation: number): Database | undefined {
    return this.allDatabases().find(db => db.generationNumber === generation)
  }

  #replayedDatabase(index: number): Database {
    assert(this.hasDatabase(index), 'the database exists')
    return this.#hidden.get(index) ?? this.#addHidden(index)
  }

  #addHidden(index: number): Database {
    const db = new Database(this, index, new Generation(this.#map.generationOf(index), this.#context))
    this.#hidden.set(index, db)
    return db
  }

  /** Whether the key belongs to another shard. */
  hides(key: string): boolean {
    return this.scope?.ownsSlot(hashSlot(key)) === false
  }

  noteAccess(entry: KeyEntry): void {
    if (this.frequencies === undefined && entry.stamp === this.#stampOfNow()) return
    this.lookups.accessing(entry)
    if (this.frequencies === undefined) entry.stamp = this.#stampOfNow()
    else this.frequencies.count(entry, this.nowMs)
  }

  #stampOfNow(): number {
    if (this.nowMs !== this.#stampedMs) this.#stamp = stampOf((this.#stampedMs = this.nowMs))
    return this.#stamp
  }

  noteCreation(entry: Stamped): void {
    if (this.frequencies === undefined) entry.stamp = this.#stampOfNow()
    else this.frequencies.begin(entry, this.nowMs)
  }

  /** Another value under the same key, which stays as frequent as it was. */
  noteReplacement(entry: KeyEntry): void {
    if (this.frequencies === undefined) entry.stamp = this.#stampOfNow()
  }

  /** SWAPDB. O(1). */
  swap(a: number, b: number): void {
    if (a === b) return
    const [first, second] = [this.database(a), this.database(b)]
    this.hooks.onRemovingAll?.(first)
    this.hooks.onRemovingAll?.(second)
    this.#map.swap(a, b)
    ;[first.generation, second.generation] = [second.generation, first.generation]
    this.extension?.onSwapped(a, b)
  }

  /**
   * Reads the directory from the store, a few keys in each step; a step gives the number of keys so far.
   * @throws CorruptionError when a row contradicts itself or names a type that this version does not know
   */
  *loading(): Generator<number, void, undefined> {
    this.#map.load(this.databases.length)
    this.libraries.load()
    this.extension?.load()
    const created = { stamp: 0 }
    this.noteCreation(created)
    const databaseOf = this.#map.reverseLookup()
    const dead = new Set(this.#map.deadGenerations)
    const generationOf = (number: number): Generation | undefined => {
      const index = databaseOf(number)
      if (index === undefined) return dead.has(number) ? new Generation(number, this.#context) : undefined
      if (index >= PLAUSIBLE_DATABASES) return undefined
      if (index >= this.databases.length) this.#addHidden(index)
      return new Generation(number, this.#context, this.#indexesHashSlots)
    }
    const loader = new DirectoryLoader(this.rows, generationOf, created.stamp)
    yield* loader.steps()
    const { generations } = this.#context
    for (const db of this.allDatabases()) {
      const number = this.#map.generationOf(db.index)
      const generation = generations.get(number) ?? new Generation(number, this.#context, this.#indexesHashSlots)
      db.reset(generation, loader.quarantined.get(number) ?? [])
    }
    for (const number of dead) {
      const generation = generations.get(number) ?? new Generation(number, this.#context)
      // The row that marks a packed key goes with it.
      for (const name of loader.quarantined.get(number) ?? []) {
        const entry = generation.keys.find(name)
        if (entry?.isPacked === true) generation.quarantine(entry, true)
      }
      this.#lazyFree.add(generation)
    }
  }

  /** Gives a flushed database a new generation. lazyFreeSome() frees the old one. */
  renewGeneration(index: number, old: Generation): Generation {
    const generation = new Generation(this.#map.renew(index), this.#context, this.#indexesHashSlots)
    this.#lazyFree.add(old)
    return generation
  }

  /** Frees a large value without a key in the background, in a dead generation of its own. */
  freeLazily(value: KeyValue): void {
    this.freeUnnamed(this.keepUnnamed(value))
  }

  /** Stores a value without a key in a dead generation of its own, which the next start would free. */
  keepUnnamed(value: KeyValue): Generation {
    const generation = new Generation(this.#map.grave(), this.#context)
    generation.create(String(value.object!.id), value)
    return generation
  }

  /** Changes no data yet. */
  freeUnnamed(generation: Generation): void {
    this.#lazyFree.add(generation)
  }

  /** Undoes keepUnnamed(), for a value that is about to get a key. */
  takeUnnamed(generation: Generation): void {
    const entry = generation.entryAt(generation.directory.records.tail())
    generation.vacate(entry, true)
    generation.remove(entry)
    entry.forgetValue()
    generation.dispose()
    this.#map.freedLazily(generation.number)
  }

  /** The keys of dead generations that are still to be freed. */
  get lazyFreePending(): number {
    return this.#lazyFree.pending
  }

  /** Returns a test of whether those that wait now are freed. */
  watchLazyFree(): () => boolean {
    return this.#lazyFree.watch()
  }

  /** Frees about `max` of them. True while there are more. */
  lazyFreeSome(max: number, reads?: BackgroundReads): boolean {
    return this.#lazyFree.some(max, reads)
  }
}
