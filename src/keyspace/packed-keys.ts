// The packed keys of one generation: keeps its directory and the store of packed records pointing at each other.

import { assert } from '../base/assert.js'
import { verifiesCheckpoints } from '../storage/checkpoint/snapshot-verifier.js'
import type { ListedKey } from '../storage/packed/block-builder.js'
import { StoredWork } from '../storage/packed/block-format.js'
import { byteOf, wordOf } from '../storage/packed/cell-arena.js'
import type { Cell } from '../storage/packed/cell-arena.js'
import { Header, HEADER_BYTES } from '../storage/packed/cell-header.js'
import { PackedRecord } from '../storage/packed/packed-record.js'
import type { PackedStore, RecordOwner, StoredPlace } from '../storage/packed/packed-store.js'
import { chunkCount } from '../types/stream/packed/sealed-section.js'
import { workOf } from '../types/stream/packed/settled.js'
import { streamType } from '../types/stream/stream.js'
import type { KeyDirectory } from './key-directory.js'
import type { KeyEntry } from './key-entry.js'
import { Field, Mark } from './key-records.js'
import type { KeyRecords, RecordRef } from './key-records.js'

export class PackedKeys implements RecordOwner {
  readonly #store: PackedStore
  readonly #directory: KeyDirectory
  readonly #records: KeyRecords
  readonly #generation: number
  readonly #owner: number
  readonly #isVerifying = verifiesCheckpoints()
  readonly #peeked = new PackedRecord()

  constructor(store: PackedStore, directory: KeyDirectory, generation: number) {
    this.#store = store
    this.#directory = directory
    this.#records = directory.records
    this.#generation = generation
    this.#owner = store.addOwner(this)
  }

  /** Makes `record` that of the entry's key, which has none. */
  attach(entry: KeyEntry, record: PackedRecord): void {
    const cell = this.#store.adopt(record, this.#owner, entry.ref, entry.name.length)
    this.#records.setCell(entry.ref, entry.spec.code, cell)
    record.owner = entry
  }

  /** @throws PageMiss, CorruptionError */
  open(entry: KeyEntry): PackedRecord {
    const wasResident = this.#records.has(entry.ref, Mark.Resident)
    entry.isReadOnce = !wasResident && this.#isFirstRead(entry)
    const record = this.#store.open(this.#residentCell(entry.ref), wasResident)
    if (this.#isVerifying) record.watch()
    record.owner = entry
    return record
  }

  /** The bytes of a resident record, to read until the next call. It does not count as a use. */
  peek(ref: RecordRef): PackedRecord {
    const cell = this.#records.get(ref, Field.Address)
    const { bytes, view, words } = this.#store.arena.chunkOf(cell)
    const record = this.#peeked
    record.bytes = bytes
    record.view = view
    record.at = byteOf(cell) + HEADER_BYTES
    record.length = words[wordOf(cell) + Header.Length]
    return record
  }

  /** As peek(), of any record. @throws PageMiss, CorruptionError */
  load(ref: RecordRef): PackedRecord {
    this.#residentCell(ref)
    return this.peek(ref)
  }

  /** Whether the key is a stream with chunks. Reads nothing. */
  hasChunks(ref: RecordRef): boolean {
    const records = this.#records
    if (records.typeCode(ref) !== streamType.code) return false
    return records.has(ref, Mark.Resident) ? chunkCount(this.peek(ref)) > 0 : records.hasStoredChunks(ref)
  }

  /** @throws PageMiss, CorruptionError: the record is rewritten with its key */
  markDirty(ref: RecordRef): void {
    this.#store.markDirty(this.#residentCell(ref))
  }

  /** Deletes the key's record, without reading it. The directory must still have the key as it was. */
  discard(ref: RecordRef): void {
    const records = this.#records
    if (records.has(ref, Mark.Resident)) this.#store.remove(records.get(ref, Field.Address))
    else this.#store.removeStored(records.stored(ref), records.nameBytes(ref))
  }

  /** Of a key that is closed. Nothing happens while its record is dirty. */
  evict(ref: RecordRef): void {
    if (this.#records.has(ref, Mark.Resident)) this.#store.evict(this.#records.get(ref, Field.Address))
  }

  /** Block 0 while the record is dirty. */
  storedPlaceOf(ref: RecordRef): StoredPlace {
    const records = this.#records
    if (!records.has(ref, Mark.Resident)) return records.stored(ref)
    return this.#store.storedPlaceOf(records.get(ref, Field.Address))
  }

  /** Has the next checkpoint write the record anew. @param read gives the stored record, if needed */
  rewrite(ref: RecordRef, read: () => Buffer): void {
    const records = this.#records
    if (!records.has(ref, Mark.Resident)) {
      this.moved(ref, this.#store.loadFrom(read(), this.#owner, ref, records.nameBytes(ref), records.stored(ref)))
    }
    this.markDirty(ref)
  }

  /** A key's directory record has moved to `ref`. */
  relocated(ref: RecordRef): void {
    if (this.#records.has(ref, Mark.Resident)) this.#store.setKey(this.#records.get(ref, Field.Address), ref)
  }

  dispose(): void {
    this.#store.removeOwner(this.#owner)
  }

  moved(ref: RecordRef, cell: Cell): void {
    this.#records.setCell(ref, this.#records.typeCode(ref), cell)
  }

  evicted(ref: RecordRef, { block, place, length }: StoredPlace): void {
    assert(block !== 0, 'a clean record is stored')
    const hasChunks = this.hasChunks(ref)
    this.#records.setStored(ref, this.#records.typeCode(ref), block, place, length)
    if (hasChunks) this.#records.setStoredChunks(ref)
  }

  describe(ref: RecordRef, key: ListedKey): void {
    key.generation = this.#generation
    key.typeCode = this.#records.typeCode(ref)
    key.work = key.typeCode === streamType.code ? workOf(this.peek(ref)) : StoredWork.Unknown
    key.hasChunks = this.hasChunks(ref)
    key.expireAtMs = this.#directory.expiries.get(ref)
    key.fieldsExpireAtMs = this.#directory.fieldExpiries.get(ref)
    this.#records.borrowName(ref, key)
  }

  #isFirstRead({ ref, generation }: KeyEntry): boolean {
    const { buffers, attempt, cache } = generation.rows
    if (!buffers.isReadOnly) return false
    const { block, place, length } = this.#records.stored(ref)
    return !attempt.reads.recent.isRepeated(~block, place, length, cache.bytesMax)
  }

  #residentCell(ref: RecordRef): Cell {
    const records = this.#records
    if (!records.has(ref, Mark.Resident)) {
      this.moved(ref, this.#store.load(this.#owner, ref, records.nameBytes(ref), records.stored(ref)))
    }
    return records.get(ref, Field.Address)
  }
}
