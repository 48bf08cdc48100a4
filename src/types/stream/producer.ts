// What a stream remembers of one producer: the idempotent IDs it used lately and the entries they stand for. A Row of
// its own, so that a window that moved costs the rows of the producers that moved it.
// Invariants: (1) entries are in the order in which they were added, and so are their times; (2) a producer has a
// number that no other of the stream ever has, and a row only while it has entries.
//
// Row in Table.Parts, key: stream's object id, 'p', number in 4 bytes. Version 1; frozen, see docs/format/stream.md.
// offset  size  field                          Entry, of 40 bytes: digest of the idempotent ID (16), ID of the stream's
//      0     1  version                        entry (16), when it was added, Unix ms (8). The first one is the oldest.
//      1     .  section: producer ID
//      .     .  section: entries

import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import { getId, putId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { markUnloaded, Row, Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { getCount, putCount } from './count.js'
import type { IdempotentEntry } from './idempotence-window.js'
import { PART, partKey, partNumberOf } from './part-key.js'
import { checkVersion, joinSections, splitSections } from './row-sections.js'

export const PRODUCER_VERSION = 1
export const PRODUCER = { VERSION: 0, SECTIONS: 1 } as const
/** Bytes of the digest that stands for an idempotent ID. */
export const DIGEST_BYTES = 16
export const IDEMPOTENT_ENTRY = { DIGEST: 0, ID: 16, ADDED_MS: 32, BYTES: 40 } as const
/** What a producer and an entry of its take in memory, about. */
const PRODUCER_BYTES = 400
const ENTRY_BYTES = 220
/** A row's key and framing, about. */
const ROW_BYTES = 16

abstract class ProducerRow extends Row {
  constructor(
    /** The stream's. */
    readonly owner: StoreObject,
  ) {
    super()
  }

  abstract readonly number: number

  get table(): Table {
    return Table.Parts
  }

  rowKey(): Buffer {
    return partKey(this.owner, PART.producer, this.number)
  }
}

/** Deletes the row of a producer that need not be loaded. */
export class DeletedProducer extends ProducerRow {
  override removed = true
  number = 0

  encodeRow(): never {
    assert(false, 'a removed row is not encoded')
  }

  rowBytes(): number {
    return ROW_BYTES
  }
}

export class Producer extends ProducerRow {
  /** By digest (latin1), the oldest first. */
  readonly #entries = new Map<string, Omit<IdempotentEntry, 'digest'>>()
  /** When its youngest entry was added, Unix ms. */
  lastMs = 0

  constructor(
    readonly rows: Rows,
    object: StoreObject,
    readonly number: number,
    /** latin1. */
    readonly name: string,
  ) {
    super(object)
    rows.cache.heldBytes += PRODUCER_BYTES + name.length
  }

  /** Accepts a row without entries, which a version 1 store may hold. @throws CorruptionError */
  static decode(rows: Rows, object: StoreObject, key: Buffer, value: Buffer): Producer {
    const what = `producer row ${key.toString('hex')}`
    checkVersion(value, PRODUCER.SECTIONS, PRODUCER_VERSION, what)
    const [name, entries] = splitSections(value, PRODUCER.SECTIONS, 2, what)
    if (entries.length % IDEMPOTENT_ENTRY.BYTES !== 0) throw new CorruptionError(`${what} ends within an entry`)
    const producer = new Producer(rows, object, partNumberOf(key), name.toString('latin1'))
    for (let at = 0; at < entries.length; at += IDEMPOTENT_ENTRY.BYTES) {
      const digest = entries.toString('latin1', at, at + DIGEST_BYTES)
      const id = getId(entries, at + IDEMPOTENT_ENTRY.ID)
      producer.#put(digest, id, Number(getCount(entries, at + IDEMPOTENT_ENTRY.ADDED_MS)))
    }
    return producer
  }

  encodeRow(): Buffer {
    const entries = Buffer.allocUnsafe(this.#entries.size * IDEMPOTENT_ENTRY.BYTES)
    let at = 0
    for (const [digest, { id, addedMs }] of this.#entries) {
      entries.latin1Write(digest, at)
      putId(entries, at + IDEMPOTENT_ENTRY.ID, id)
      putCount(entries, at + IDEMPOTENT_ENTRY.ADDED_MS, addedMs)
      at += IDEMPOTENT_ENTRY.BYTES
    }
    return joinSections(Buffer.from([PRODUCER_VERSION]), [Buffer.from(this.name, 'latin1'), entries])
  }

  rowBytes(): number {
    return ROW_BYTES + this.name.length + this.#entries.size * IDEMPOTENT_ENTRY.BYTES
  }

  get size(): number {
    return this.#entries.size
  }

  /** The entry that `digest` stands for, unless it was added before `addedMsMin`. */
  find(digest: string, addedMsMin: number): StreamId | undefined {
    const entry = this.#entries.get(digest)
    return entry !== undefined && entry.addedMs >= addedMsMin ? entry.id : undefined
  }

  /** Entries that were added at `addedMsMin` or later. Costs those that were not. */
  countFrom(addedMsMin: number): number {
    let old = 0
    for (const { addedMs } of this.#entries.values()) {
      if (addedMs >= addedMsMin) break
      old++
    }
    return this.#entries.size - old
  }

  /** When the oldest of those entries was added; Infinity if there is none. */
  firstMsFrom(addedMsMin: number): number {
    for (const { addedMs } of this.#entries.values()) if (addedMs >= addedMsMin) return addedMs
    return Infinity
  }

  /** Adds an entry, and lets go of those added before `addedMsMin` and of the oldest beyond `sizeMax`. */
  add(digest: string, id: StreamId, nowMs: number, addedMsMin: number, sizeMax: number): void {
    this.rows.markDirty(this)
    this.#delete(digest)
    for (const [old, { addedMs }] of this.#entries) {
      if (addedMs >= addedMsMin && this.#entries.size < sizeMax) break
      this.#delete(old)
    }
    this.#put(digest, id, nowMs)
  }

  /** Replaces its entries. */
  copyFrom(source: Producer): void {
    this.rows.markDirty(this)
    for (const digest of this.#entries.keys()) this.#delete(digest)
    this.lastMs = 0
    for (const [digest, { id, addedMs }] of source.#entries) this.#put(digest, id, addedMs)
  }

  /** Its row is to be deleted. */
  remove(): void {
    this.rows.markDirty(this)
    this.removed = true
    this.release()
    this.#entries.clear()
  }

  /** Ends its memory accounting. The entries stay: a running checkpoint may still have to encode them. */
  release(): void {
    this.rows.cache.heldBytes -= this.memoryUsage()
  }

  /** False while it is dirty. */
  unload(): boolean {
    if (this.dirtyEpoch !== 0) return false
    markUnloaded(this)
    this.release()
    return true
  }

  memoryUsage(): number {
    return PRODUCER_BYTES + this.name.length + this.#entries.size * ENTRY_BYTES
  }

  /** What clients can tell of it, oldest first. */
  *contents(): Generator<IdempotentEntry> {
    for (const [digest, { id, addedMs }] of this.#entries) yield { digest, id, addedMs }
  }

  #put(digest: string, id: StreamId, addedMs: number): void {
    // A clock that stepped back must not put what is young behind what is old.
    this.lastMs = Math.max(this.lastMs, addedMs)
    this.#entries.set(digest, { id, addedMs: this.lastMs })
    this.rows.cache.heldBytes += ENTRY_BYTES
  }

  #delete(digest: string): void {
    if (this.#entries.delete(digest)) this.rows.cache.heldBytes -= ENTRY_BYTES
  }
}
