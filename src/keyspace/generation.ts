// A generation: the keys of one database under a number that is stored with each of them. Databases point to
// generations, so SWAPDB exchanges two numbers, and FLUSHDB gives the database a fresh generation and leaves the old
// one to the lazy-free queue: keys of a dead generation can never be mistaken for those made later.
//
// Every key has a record in the directory, and an open key also has a KeyEntry. The generation keeps the two in step:
// changes are written through, but access stamp and reload hint only on close. A key is stored either as a packed
// record or as a row of the directory table, and the generation moves it between the two. Callers call markDirty()
// before they change a deadline.

import type { Clock } from 'millrace-shared/clock'
import { assert } from '../base/assert.js'
import { unlessCorrupt } from '../base/errors.js'
import { deleteChunks } from '../types/stream/packed/sealed-entries.js'
import type { RowRef } from '../storage/cache/page-misses.js'
import { PACKED_NAME_BYTES_MAX, recordRow, StoredWork } from '../storage/packed/block-format.js'
import type { Rows } from '../storage/rows.js'
import type { KeyValue } from '../types/key-value.js'
import { specOf, typeByCode } from '../types/types.js'
import type { DeferredKeys } from './deferred-keys.js'
import { DirectoryMemory } from './directory-memory.js'
import { KeyDirectory } from './key-directory.js'
import { KeyEntry, KeyRow, PACKED } from './key-entry.js'
import { hashBytes } from './key-hash.js'
import { KeyLookup } from './key-lookup.js'
import { Field, Mark, NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'
import { OpenKeys } from './open-keys.js'
import { PackedKeys } from './packed-keys.js'
import { StreamStatsTable } from './stream-stats-table.js'

/** What the generations of a keyspace share. */
export class GenerationContext {
  readonly memory: DirectoryMemory
  readonly openKeys: OpenKeys
  /** Stands in for generations that never had a key, so that an unused database costs a few small objects. */
  readonly emptyDirectory: KeyDirectory
  /** The generations that have had keys, by number, until they are disposed. */
  readonly generations = new Map<number, Generation>()

  constructor(
    readonly rows: Rows,
    clock: Clock,
  ) {
    this.memory = new DirectoryMemory(clock)
    this.openKeys = new OpenKeys(rows, clock)
    this.emptyDirectory = new KeyDirectory(this.memory)
  }
}

export class Generation {
  readonly keys = new KeyLookup(this)
  directory: KeyDirectory
  quarantined: Set<KeyEntry> | undefined = undefined
  /** Only during replay and shortly after. */
  deferred: DeferredKeys | undefined = undefined
  /** Only while somebody watches its streams. */
  statsTable: StreamStatsTable | undefined = undefined
  readonly rows: Rows
  readonly #context: GenerationContext
  #packed: PackedKeys | undefined = undefined

  constructor(
    /** Unsigned 32-bit; never used twice in a data directory. */
    readonly number: number,
    context: GenerationContext,
    readonly indexesHashSlots = false,
  ) {
    this.#context = context
    this.rows = context.rows
    this.directory = context.emptyDirectory
  }

  /** Only of a generation that has keys, in a store that packs. */
  get packed(): PackedKeys {
    return (this.#packed ??= new PackedKeys(this.rows.packed!, this.directory, this.number))
  }

  /** From now on, each stream is marked when it is created or used. */
  startStatsTable(): StreamStatsTable {
    return (this.statsTable ??= new StreamStatsTable(this.#context.memory))
  }

  /** Replay has yet to use it. */
  isDeferred(ref: RecordRef): boolean {
    return this.deferred?.chains.has(ref) === true
  }

  isStream(ref: RecordRef): boolean {
    return typeByCode(this.directory.records.typeCode(ref))!.name === 'stream'
  }

  /** Of a stream. That of a packed one holds until it is used: unloading its value clears the hint. */
  storedWork(ref: RecordRef): StoredWork {
    const entry = this.openEntry(ref)
    if (entry?.openValue !== undefined || entry?.quarantined === true) return StoredWork.Unknown
    return entry?.reloadHint ?? this.directory.records.reloadHint(ref)
  }

  /** For the row of a stream in pages. The caller must follow all changes of the stream while it says yes. */
  setSettled(entry: KeyEntry, isSettled: boolean): void {
    if (entry.isPacked || entry.isSettled === isSettled) return
    this.markDirty(entry)
    entry.reloadHint = isSettled ? StoredWork.Settled : StoredWork.Unknown
  }

  /** The directory, for adding records. */
  writableDirectory(): KeyDirectory {
    if (this.directory === this.#context.emptyDirectory) {
      this.directory = new KeyDirectory(this.#context.memory, this.indexesHashSlots)
      this.#context.generations.set(this.number, this)
    }
    return this.directory
  }

  /** The entry of a record; undefined while the key is closed. */
  openEntry(ref: RecordRef): KeyEntry | undefined {
    const { records } = this.directory
    return records.has(ref, Mark.Open) ? this.#context.openKeys.at(records.get(ref, Field.Stamp)) : undefined
  }

  /** The entry of a record, opened if necessary. */
  entryAt(ref: RecordRef): KeyEntry {
    const { records } = this.directory
    return this.openEntry(ref) ?? this.open(ref, records.name(ref), records.get(ref, Field.Hash))
  }

  open(ref: RecordRef, name: string, hash: number): KeyEntry {
    const { records, expiries, fieldExpiries } = this.directory
    const entry = new KeyEntry(this, name, hash, ref, typeByCode(records.typeCode(ref))!, records.objectId(ref))
    entry.stamp = records.get(ref, Field.Stamp)
    entry.reloadHint = records.reloadHint(ref)
    entry.deadline = expiries.get(ref) || undefined
    entry.fieldDeadline = fieldExpiries.get(ref) || undefined
    if (this.deferred?.chains.has(ref) === true) entry.defer(this.deferred.catchUp)
    return this.#register(entry)
  }

  /** False when the key named in bytes[from, from + length) is absent or all in memory. Opens nothing. */
  mayBeCold(bytes: Buffer, from: number, length: number): boolean {
    const ref = this.directory.findBytes(hashBytes(bytes, from, length), bytes, from, length)
    if (ref === NO_RECORD) return false
    if (this.deferred !== undefined) return true
    if (this.directory.records.has(ref, Mark.Resident)) return this.packed.hasChunks(ref)
    return this.openEntry(ref)?.openValue?.object?.isResident !== true
  }

  /** Whether the key's value owns anything outside a packed record, so that deleting it needs a read. */
  ownsRows(ref: RecordRef): boolean {
    return !this.directory.records.has(ref, Mark.Packed) || this.packed.hasChunks(ref)
  }

  /** The value of the key in the given bytes, if the value is already open. Does not open the key. */
  openValueAt(bytes: Buffer, from: number, length: number): KeyValue | undefined {
    const ref = this.directory.findBytes(hashBytes(bytes, from, length), bytes, from, length)
    return ref === NO_RECORD ? undefined : this.openEntry(ref)?.openValue
  }

  /** Where the record of such a key lies, if it is packed and not in memory. Opens nothing. */
  storedRecord(bytes: Buffer, from: number, length: number): RowRef | undefined {
    const { records } = this.directory
    const ref = this.directory.findBytes(hashBytes(bytes, from, length), bytes, from, length)
    if (ref === NO_RECORD || !records.has(ref, Mark.Packed) || records.has(ref, Mark.Resident)) return undefined
    const stored = records.stored(ref)
    return recordRow(stored.block, stored.place, stored.length)
  }

  /** Adds an absent key. */
  create(name: string, value: KeyValue): KeyEntry {
    const hash = this.keys.hashOf(name)
    const entry = new KeyEntry(this, name, hash, this.writableDirectory().insert(hash, name), specOf(value), PACKED)
    this.#store(entry, value)
    this.keys.recall(entry)
    return this.#register(entry)
  }

  /** Marks the key dirty. @throws PageMiss, CorruptionError when it is packed */
  markDirty(entry: KeyEntry): void {
    assert(entry.isOpen, 'a closed or removed entry is not changed')
    if (entry.isPacked) this.packed.markDirty(entry.ref)
    else this.#markRowDirty(entry)
  }

  /**
   * Ends the key's stored state, before remove() or replaceValue(). Rows of its value are the caller's to drop.
   * @param keepsValue a packed value that is loaded stays usable, without a key
   */
  vacate(entry: KeyEntry, keepsValue = false): void {
    if (!keepsValue && entry.isPacked && this.packed.hasChunks(entry.ref)) this.#deleteChunks(entry.ref)
    this.#vacate(entry, keepsValue)
  }

  /** The chunks of a corrupt record are unknown. They stay behind, and `millrace check` reports them. */
  #deleteChunks(ref: RecordRef): void {
    const record = this.rows.misses.blocking(() => unlessCorrupt(() => this.packed.load(ref).copy(), undefined))
    if (record !== undefined) deleteChunks(this.rows, record)
  }

  #vacate(entry: KeyEntry, keepsValue: boolean): void {
    assert(entry.isOpen, 'a closed or removed entry is not changed')
    this.deferred?.take(entry)
    if (!entry.isPacked || entry.quarantined) this.#deleteRow(entry)
    if (!entry.isPacked) return
    const record = entry.openValue?.record
    if (keepsValue) record?.detach(false)
    else record?.close()
    this.packed.discard(entry.ref)
  }

  /** After vacate(). */
  replaceValue(entry: KeyEntry, value: KeyValue): void {
    this.#context.openKeys.remove(entry)
    this.#store(entry, value)
    this.#context.openKeys.add(entry)
  }

  /** Gives the key the same value in its other form. The caller drops the rows of the former one. */
  reform(entry: KeyEntry, value: KeyValue): void {
    // Clients see no change, so the running command can still be retried.
    this.rows.misses.blocking(() => {
      this.#vacate(entry, false)
      this.replaceValue(entry, value)
    })
  }

  /** A packed value has got rows of its own, and keeps the bytes of its record. */
  promoted(entry: KeyEntry, value: KeyValue): void {
    this.packed.discard(entry.ref)
    this.replaceValue(entry, value)
  }

  /** @param isStored the store has it in quarantine already */
  quarantine(entry: KeyEntry, isStored: boolean): void {
    if (!isStored) this.#markRowDirty(entry)
    // The record of a packed key may be unreadable, and keeps its deadlines. Its row says that they are void.
    if (entry.isPacked && entry.openValue !== undefined) this.markDirty(entry)
    this.setDeadline(entry, 0)
    this.setFieldDeadline(entry, 0)
    this.#context.openKeys.remove(entry)
    entry.quarantine()
    this.#context.openKeys.add(entry)
  }

  /** @param atMs 0 for none */
  setDeadline(entry: KeyEntry, atMs: number): void {
    if (atMs === (entry.deadline ?? 0)) return
    this.directory.expiries.set(entry.ref, atMs)
    entry.deadline = atMs || undefined
  }

  /** @param atMs 0 for none */
  setFieldDeadline(entry: KeyEntry, atMs: number): void {
    if (atMs === (entry.fieldDeadline ?? 0)) return
    this.directory.fieldExpiries.set(entry.ref, atMs)
    entry.fieldDeadline = atMs || undefined
  }

  /** After vacate(). The entry keeps its value, which the caller drops or moves. */
  remove(entry: KeyEntry): void {
    const { ref } = entry
    this.#unregister(entry)
    const movedFrom = this.directory.remove(ref)
    this.statsTable?.removed(ref, movedFrom)
    if (movedFrom !== NO_RECORD) {
      this.deferred?.relocated(movedFrom, ref)
      const moved = this.openEntry(ref)
      if (moved !== undefined) moved.ref = ref
      this.#packed?.relocated(ref)
    }
    entry.deadline = entry.fieldDeadline = undefined
    entry.removed = true
  }

  /** Unloads the value and discards the entry. False while it has rows that are dirty or pinned, or is quarantined. */
  close(entry: KeyEntry): boolean {
    if ((entry.row !== undefined && entry.row.dirtyEpoch !== 0) || !this.#unload(entry)) return false
    this.#unregister(entry)
    const { records } = this.directory
    records.setOpen(entry.ref, false)
    records.set(entry.ref, Field.Stamp, entry.stamp)
    records.setReloadHint(entry.ref, entry.reloadHint)
    if (entry.isReadOnce) this.packed.evict(entry.ref)
    return true
  }

  /** Frees what an emptied generation still holds. */
  dispose(): void {
    assert(this.directory.size === 0, 'only an empty slot is disposed')
    if (this.directory === this.#context.emptyDirectory) return
    this.directory.dispose()
    this.directory = this.#context.emptyDirectory
    this.#packed?.dispose()
    this.#packed = undefined
    this.#context.generations.delete(this.number)
  }

  #unload(entry: KeyEntry): boolean {
    if (this.deferred?.chains.has(entry.ref) !== true) return entry.unloadValue()
    entry.release()
    const isUnloaded = entry.unloadValue()
    entry.defer(this.deferred.catchUp)
    return isUnloaded
  }

  #store(entry: KeyEntry, given: KeyValue): void {
    const value = given.record !== undefined && entry.name.length > PACKED_NAME_BYTES_MAX ? given.paged!() : given
    entry.replace(specOf(value), value)
    if (value.type === 'stream') this.statsTable?.used(entry.ref)
    else this.statsTable?.removed(entry.ref)
    if (value.record !== undefined) return this.packed.attach(entry, value.record)
    this.directory.records.setObject(entry.ref, entry.spec.code, entry.objectId)
    this.rows.markNew((entry.row = new KeyRow(entry)))
  }

  #markRowDirty(entry: KeyEntry): void {
    this.rows.markDirty((entry.row ??= new KeyRow(entry)))
  }

  /** A later row of the same name follows it in the dirty list, and wins. */
  #deleteRow(entry: KeyEntry): void {
    const row = entry.row ?? new KeyRow(entry)
    if (!this.rows.withdraw(row)) this.rows.markDirty(row)
    row.removed = true
    entry.row = undefined
  }

  #register(entry: KeyEntry): KeyEntry {
    this.directory.records.setOpen(entry.ref, true)
    this.#context.openKeys.add(entry)
    return entry
  }

  #unregister(entry: KeyEntry): void {
    this.keys.forget(entry)
    this.#context.openKeys.remove(entry)
    entry.isOpen = false
  }
}
