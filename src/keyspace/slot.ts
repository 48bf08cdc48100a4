// A slot: the keys of one database under a number that stands in their directory rows. Databases point to slots, so
// SWAPDB exchanges two numbers, and FLUSHDB gives the database a fresh slot and leaves the old one to the lazy-free
// queue: rows of a dead slot can never be mistaken for those of a key made later.
//
// Every key has a record in the directory, and an open key also has a KeyEntry. The slot keeps the two in step: changes
// are written through, but access stamp and reload hint only on close. Callers mark the entry dirty first.

import { assert } from '../base/assert.js'
import type { Clock } from '../base/clock.js'
import type { Rows } from '../storage/rows.js'
import type { KeyValue } from '../types/key-value.js'
import { specOf, typeByCode } from '../types/types.js'
import { DirectoryMemory } from './directory-memory.js'
import { KeyDirectory } from './key-directory.js'
import { entryBytes, KeyEntry } from './key-entry.js'
import { Field, NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'
import { KeyTable } from './key-table.js'
import { OpenKeys } from './open-keys.js'

/** What the slots of a keyspace share. */
export class SlotContext {
  readonly memory: DirectoryMemory
  readonly openKeys: OpenKeys
  /** Stand-ins for slots that never had a key, so that an unused database costs two small objects. */
  readonly emptyTable = new KeyTable(() => undefined)
  readonly emptyDirectory: KeyDirectory

  constructor(
    readonly rows: Rows,
    clock: Clock,
  ) {
    this.memory = new DirectoryMemory(clock)
    this.openKeys = new OpenKeys(rows, clock)
    this.emptyDirectory = new KeyDirectory(this.memory)
  }
}

export class Slot {
  /** The open keys. Its find() opens a closed one. */
  keys: KeyTable
  directory: KeyDirectory
  quarantined: Set<KeyEntry> | undefined = undefined
  readonly rows: Rows
  readonly #context: SlotContext

  constructor(
    /** Unsigned 32-bit; never used twice in a data folder. */
    readonly number: number,
    context: SlotContext,
    readonly indexesHashSlots = false,
  ) {
    this.#context = context
    this.rows = context.rows
    this.keys = context.emptyTable
    this.directory = context.emptyDirectory
  }

  /** The directory, for adding records. */
  writableDirectory(): KeyDirectory {
    if (this.directory === this.#context.emptyDirectory) {
      this.directory = new KeyDirectory(this.#context.memory, this.indexesHashSlots)
      this.keys = new KeyTable((hash, name) => this.#open(hash, name))
    }
    return this.directory
  }

  /** The entry of a record, opened if necessary. */
  entryAt(ref: RecordRef): KeyEntry {
    return this.keys.find(this.directory.records.name(ref))!
  }

  /** Adds an absent key. */
  create(name: string, value: KeyValue): KeyEntry {
    const directory = this.writableDirectory()
    const spec = specOf(value)
    const hash = this.keys.hashOf(name)
    directory.records.setObject(directory.insert(hash, name), spec.code, value.object.id)
    return this.#register(new KeyEntry(this, name, hash, spec, value))
  }

  replaceValue(entry: KeyEntry, value: KeyValue): void {
    const spec = specOf(value)
    this.directory.records.setObject(this.#recordOf(entry), spec.code, value.object.id)
    entry.replace(spec, value)
  }

  /** @param atMs 0 for none */
  setDeadline(entry: KeyEntry, atMs: number): void {
    if (atMs === (entry.deadline ?? 0)) return
    this.directory.expiries.set(this.#recordOf(entry), atMs)
    entry.deadline = atMs || undefined
  }

  /** @param atMs 0 for none */
  setFieldDeadline(entry: KeyEntry, atMs: number): void {
    if (atMs === (entry.fieldDeadline ?? 0)) return
    this.directory.fieldExpiries.set(this.#recordOf(entry), atMs)
    entry.fieldDeadline = atMs || undefined
  }

  /** Removes the key. The entry keeps its value, which the caller drops or moves. */
  remove(entry: KeyEntry): void {
    this.directory.remove(this.#recordOf(entry))
    this.#unregister(entry)
    entry.deadline = entry.fieldDeadline = undefined
    entry.removed = true
  }

  /** Unloads the value and discards the entry. False while either is dirty, pinned or withheld. */
  close(entry: KeyEntry): boolean {
    if (entry.dirtyEpoch !== 0 || !entry.unloadValue()) return false
    const ref = this.#recordOf(entry)
    this.directory.records.set(ref, Field.Stamp, entry.stamp)
    this.directory.records.setReloadHint(ref, entry.reloadHint)
    this.#unregister(entry)
    return true
  }

  /** Frees what an emptied slot still holds. */
  dispose(): void {
    assert(this.directory.size === 0, 'only an empty slot is disposed')
    this.directory.dispose()
    this.directory = this.#context.emptyDirectory
    this.keys = this.#context.emptyTable
  }

  #open(hash: number, name: string): KeyEntry | undefined {
    const ref = this.directory.find(hash, name)
    if (ref === NO_RECORD) return undefined
    const { records, expiries, fieldExpiries } = this.directory
    const entry = new KeyEntry(this, name, hash, typeByCode(records.typeCode(ref))!, records.objectId(ref))
    entry.stamp = records.get(ref, Field.Stamp)
    entry.reloadHint = records.reloadHint(ref)
    entry.deadline = expiries.get(ref) || undefined
    entry.fieldDeadline = fieldExpiries.get(ref) || undefined
    return this.#register(entry)
  }

  #recordOf(entry: KeyEntry): RecordRef {
    assert(entry.isOpen, 'a closed or removed entry is not changed')
    return this.directory.find(entry.hash, entry.name)
  }

  #register(entry: KeyEntry): KeyEntry {
    this.keys.insert(entry)
    this.#context.openKeys.add(entry)
    this.rows.cache.heldBytes += entryBytes(entry.name.length)
    return entry
  }

  #unregister(entry: KeyEntry): void {
    this.keys.remove(entry)
    this.#context.openKeys.remove(entry)
    this.rows.cache.heldBytes -= entryBytes(entry.name.length)
  }
}
