// What a stream remembers of one producer: the idempotent IDs it used lately and the entries they stand for. A Row of
// its own, so that a window that moved costs the rows of the producers that moved it.
// Invariants: (1) entries are in the order in which they were added, and so are their times; (2) a producer has a
// number that no other of the stream ever has, and a row only while it has entries.
//
// Row in Table.Parts, key: stream's object id, 'p', number in 4 bytes. Frozen, see docs/format/stream.md.
// offset  size  field
//      0     1  version: 1 while the row itself has the entries, 2 once they are in buckets
//      1     .  section: producer ID
//      .     .  section: entries (known-ids.ts), or the table of the buckets (id-buckets.ts)

import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import type { StreamId } from '../../base/stream-id.js'
import { markUnloaded, Row, Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { IdBuckets } from './id-buckets.js'
import type { IdempotentEntry } from './idempotence-window.js'
import { IDEMPOTENT_ENTRY, KnownIds, NUMBERED_ENTRY } from './known-ids.js'
import { bucketKey, PART, partKey, partNumberOf } from './part-key.js'
import { joinSections, splitSections, versionOf } from './row-sections.js'

const WITH_ENTRIES_VERSION = 1
export const PRODUCER_VERSION = 2
export const PRODUCER = { VERSION: 0, SECTIONS: 1 } as const
const SECTIONS_AT = { [WITH_ENTRIES_VERSION]: PRODUCER.SECTIONS, [PRODUCER_VERSION]: PRODUCER.SECTIONS }
/** An add moves more entries than these to buckets, for good. */
export const OWN_ENTRIES_MAX = 128
/** What a producer takes in memory beside its name and its entries, and for each bucket that is not loaded, about. */
const PRODUCER_BYTES = 600
const SLOT_BYTES = 8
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

/** Deletes the row of a producer or of one of its buckets, which need not be loaded. */
export class DeletedRow extends ProducerRow {
  override removed = true
  number = 0
  /** -1 for the producer's own row. */
  bucket = -1

  override rowKey(): Buffer {
    return this.bucket < 0 ? super.rowKey() : bucketKey(this.owner, this.number, this.bucket)
  }

  encodeRow(): never {
    assert(false, 'a removed row is not encoded')
  }

  rowBytes(): number {
    return ROW_BYTES
  }
}

export class Producer extends ProducerRow {
  #ids: KnownIds | IdBuckets = new KnownIds(IDEMPOTENT_ENTRY.BYTES)
  #heldBytes = 0

  constructor(
    readonly rows: Rows,
    object: StoreObject,
    readonly number: number,
    /** latin1. */
    readonly name: string,
  ) {
    super(object)
    this.#recount()
  }

  /** Accepts a row without entries, which a version 1 store may hold. @throws CorruptionError */
  static decode(rows: Rows, object: StoreObject, key: Buffer, value: Buffer): Producer {
    const what = `producer row ${key.toString('hex')}`
    const hasEntries = versionOf(value, SECTIONS_AT, what) === WITH_ENTRIES_VERSION
    const [name, ids] = splitSections(value, PRODUCER.SECTIONS, 2, what)
    if (hasEntries && ids.length % IDEMPOTENT_ENTRY.BYTES !== 0)
      throw new CorruptionError(`${what} ends within an entry`)
    if (!hasEntries) IdBuckets.check(ids, what)
    const producer = new Producer(rows, object, partNumberOf(key), name.toString('latin1'))
    producer.#ids = hasEntries ? new KnownIds(IDEMPOTENT_ENTRY.BYTES, ids) : IdBuckets.decode(producer, ids)
    producer.#recount()
    return producer
  }

  encodeRow(): Buffer {
    const ids = this.#ids
    const [version, section] =
      ids instanceof KnownIds ? [WITH_ENTRIES_VERSION, ids.stored] : [PRODUCER_VERSION, ids.encode()]
    return joinSections(Buffer.of(version), [Buffer.from(this.name, 'latin1'), section])
  }

  rowBytes(): number {
    const ids = this.#ids
    return ROW_BYTES + this.name.length + (ids instanceof KnownIds ? ids.count : 1) * IDEMPOTENT_ENTRY.BYTES
  }

  /** When its youngest entry was added, Unix ms. */
  get lastMs(): number {
    const ids = this.#ids
    if (ids instanceof IdBuckets) return ids.lastMs
    return ids.count === 0 ? 0 : ids.addedMsAt(ids.count - 1)
  }

  get bucketCount(): number {
    return this.#ids instanceof IdBuckets ? this.#ids.bucketCount : 0
  }

  /** Reads its buckets, with blocking reads, as do knownFrom() and contents(). */
  get size(): number {
    return this.knownFrom(0).count
  }

  /** Reads nothing. Exact without buckets. */
  get sizeAtMost(): number {
    return this.#ids instanceof IdBuckets ? this.#ids.sizeAtMost : this.#ids.count
  }

  /** Fetches its buckets. @throws PageMiss */
  preload(): void {
    if (this.#ids instanceof IdBuckets) this.#ids.preload()
  }

  /** The entry that `digest` stands for, unless it was added before `addedMsMin`. @throws PageMiss */
  find(digest: string, addedMsMin: number): StreamId | undefined {
    const ids = this.#ids
    if (ids instanceof IdBuckets) return ids.find(digest, addedMsMin)
    const index = ids.indexOf(digest)
    return index >= 0 && ids.addedMsAt(index) >= addedMsMin ? ids.idAt(index) : undefined
  }

  /** The entries that were added at `addedMsMin` or later, and when the oldest of them was; Infinity without any. */
  knownFrom(addedMsMin: number): { count: number; firstMs: number } {
    const known = { count: 0, firstMs: Infinity }
    const add = (ids: KnownIds, first: number): void => {
      known.count += ids.count - first
      if (first < ids.count) known.firstMs = Math.min(known.firstMs, ids.addedMsAt(first))
    }
    if (this.lastMs < addedMsMin) return known
    if (this.#ids instanceof IdBuckets) this.#ids.visit(addedMsMin, add)
    else add(this.#ids, this.#ids.firstFrom(addedMsMin))
    return known
  }

  /** Adds an entry, and lets go of those added before `addedMsMin` and of the oldest beyond `sizeMax`. */
  add(digest: string, id: StreamId, nowMs: number, addedMsMin: number, sizeMax: number): void {
    this.rows.markDirty(this)
    const ids = this.#ids
    // A clock that stepped back must not put what is young behind what is old.
    const entry = { digest, id, addedMs: Math.max(this.lastMs, nowMs) }
    if (ids instanceof IdBuckets) ids.add(entry, addedMsMin, sizeMax)
    else {
      const earlier = ids.indexOf(digest)
      if (earlier >= 0) ids.remove(earlier, 1)
      ids.remove(0, Math.max(ids.firstFrom(addedMsMin), ids.count + 1 - sizeMax))
      ids.push(entry)
      if (ids.count > OWN_ENTRIES_MAX) this.#ids = IdBuckets.of(this, ids)
    }
    this.#recount()
  }

  /** Replaces its entries. It is new, or an earlier copy of `source`. */
  copyFrom(source: Producer): void {
    this.rows.markDirty(this)
    const [ids, own] = [source.#ids, this.#ids instanceof IdBuckets ? this.#ids : undefined]
    assert(source.bucketCount >= this.bucketCount, 'a producer keeps its buckets')
    this.#ids = ids instanceof IdBuckets ? ids.copyTo(this, own) : new KnownIds(IDEMPOTENT_ENTRY.BYTES, ids.stored)
    this.#recount()
  }

  /** Its rows are to be deleted. */
  remove(): void {
    this.rows.markDirty(this)
    this.removed = true
    this.deleteBuckets(bucket =>
      this.rows.markDirty(Object.assign(new DeletedRow(this.owner), { number: this.number, bucket })),
    )
    this.release()
  }

  /** See IdBuckets.deleteAll(). */
  deleteBuckets(deleteRow: (index: number) => void): void {
    if (this.#ids instanceof IdBuckets) this.#ids.deleteAll(deleteRow)
  }

  /** Ends its memory accounting. The entries stay: a running checkpoint may still have to encode them. */
  release(): void {
    this.rows.cache.heldBytes -= this.#heldBytes
    this.#heldBytes = 0
    if (this.#ids instanceof IdBuckets) this.#ids.release()
  }

  /** False while any of it is dirty. */
  unload(): boolean {
    if (this.dirtyEpoch !== 0 || (this.#ids instanceof IdBuckets && !this.#ids.isClean)) return false
    markUnloaded(this)
    this.release()
    return true
  }

  /** With all of its buckets loaded. */
  memoryUsage(): number {
    const entryBytes = this.#ids instanceof IdBuckets ? NUMBERED_ENTRY.BYTES : IDEMPOTENT_ENTRY.BYTES
    return PRODUCER_BYTES + this.name.length + this.sizeAtMost * entryBytes
  }

  /** What clients can tell of it, oldest first. */
  contents(): IdempotentEntry[] {
    const own = this.#ids
    if (own instanceof KnownIds) return Array.from({ length: own.count }, (_, index) => own.entryAt(index))
    const numbered: [number: number, entry: IdempotentEntry][] = []
    own.visit(0, (ids, first) => {
      for (let index = first; index < ids.count; index++) numbered.push([ids.numberAt(index), ids.entryAt(index)])
    })
    return numbered.sort((a, b) => a[0] - b[0]).map(([, entry]) => entry)
  }

  /** The page cache counts the buckets. */
  #recount(): void {
    const ids = this.#ids
    const idBytes = ids instanceof KnownIds ? ids.memoryBytes : ids.bucketCount * SLOT_BYTES
    const bytes = PRODUCER_BYTES + this.name.length + idBytes
    this.rows.cache.heldBytes += bytes - this.#heldBytes
    this.#heldBytes = bytes
  }
}
