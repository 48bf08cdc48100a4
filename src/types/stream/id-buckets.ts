// The idempotent IDs of a producer that has many: a table under linear hashing, with a row for each bucket. An add
// reads and writes one bucket, and two more when the table grows, whatever the size of the window. IDs are numbered in
// the order of their adds. One that has left the window stays in its bucket until that is next written.
//
// Invariants: (1) every bucket has a row, even an empty one; (2) the IDs of a bucket ascend by number and time; (3) a
// bucket changes only while its producer is dirty.
//
// Row in Table.Parts, key: stream's object id, 'w', producer's number in 4 bytes, index in 2 bytes. Value: version 1,
// then entries (known-ids.ts). Frozen, see docs/format/stream.md.

import { CorruptionError } from '../../base/errors.js'
import type { StreamId } from '../../base/stream-id.js'
import { isUnloaded, markUnloaded, Row, Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Evictable, Rows } from '../../storage/rows.js'
import { getCount, putCount } from './count.js'
import type { IdempotentEntry } from './idempotence-window.js'
import { KnownIds, NUMBERED_ENTRY } from './known-ids.js'
import { bucketKey } from './part-key.js'
import { checkVersion } from './row-sections.js'

export const BUCKET_VERSION = 1
export const BUCKET = { VERSION: 0, ENTRIES: 1 } as const
/** What the producer's row has of the table. */
export const BUCKET_TABLE = { BUCKETS: 0, FIRST: 2, NEXT: 10, KEPT_FROM_MS: 18, LAST_MS: 26, BYTES: 34 } as const
/** The table grows when a bucket has more IDs than the first, as long as the mean can be above the second. */
const SPLIT_ENTRIES = 48
const MEAN_ENTRIES = 40
/** What a bucket takes in memory beside its entries, about. */
const BUCKET_BYTES = 400

interface BucketOwner extends Row {
  readonly rows: Rows
  readonly owner: StoreObject
  readonly number: number
}

class Bucket extends Row implements Evictable {
  usedTick = 0
  cacheSlot = -1
  cachedBytes: number

  constructor(
    readonly producer: BucketOwner,
    private readonly siblings: (Bucket | undefined)[],
    readonly index: number,
    public ids: KnownIds,
  ) {
    super()
    this.cachedBytes = BUCKET_BYTES + ids.memoryBytes
  }

  get table(): Table {
    return Table.Parts
  }

  get owner(): StoreObject {
    return this.producer.owner
  }

  rowKey(): Buffer {
    return bucketKey(this.owner, this.producer.number, this.index)
  }

  encodeRow(): Buffer {
    return Buffer.concat([Buffer.of(BUCKET_VERSION), this.ids.stored])
  }

  rowBytes(): number {
    return this.cachedBytes
  }

  /** Call after each change of `ids`. */
  recount(): void {
    const bytes = BUCKET_BYTES + this.ids.memoryBytes
    this.producer.rows.cache.resized(this, bytes - this.cachedBytes)
    this.cachedBytes = bytes
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0) return false
    markUnloaded(this)
    this.siblings[this.index] = undefined
    return true
  }
}

const emptyBucket = (): KnownIds => new KnownIds(NUMBERED_ENTRY.BYTES)

export class IdBuckets {
  /** When the youngest ID was added, Unix ms. */
  lastMs = 0
  readonly #producer: BucketOwner
  /** One element for each bucket; undefined while it is not in memory. */
  readonly #buckets: (Bucket | undefined)[] = []
  /** The window has the numbers in [first, next), as far as they were added at `keptFromMs` or later. */
  #first = 0
  #next = 0
  #keptFromMs = 0

  private constructor(producer: BucketOwner) {
    this.#producer = producer
  }

  /** @param ids at least one */
  static of(producer: BucketOwner, ids: KnownIds): IdBuckets {
    const table = new IdBuckets(producer)
    const lists = Array.from({ length: Math.ceil(ids.count / MEAN_ENTRIES) }, emptyBucket)
    for (; table.#next < ids.count; table.#next++) {
      const entry = ids.entryAt(table.#next)
      lists[indexFor(entry.digest, lists.length)].push(entry, table.#next)
      table.lastMs = entry.addedMs
    }
    for (const [index, list] of lists.entries()) table.#write(index, list)
    return table
  }

  /** @throws CorruptionError unless decode() takes it */
  static check(section: Buffer, what: string): void {
    if (section.length === BUCKET_TABLE.BYTES && section.readUInt16BE(BUCKET_TABLE.BUCKETS) > 0) return
    throw new CorruptionError(`${what} names no buckets`)
  }

  static decode(producer: BucketOwner, section: Buffer): IdBuckets {
    const table = new IdBuckets(producer)
    table.#buckets.length = section.readUInt16BE(BUCKET_TABLE.BUCKETS)
    table.#first = Number(getCount(section, BUCKET_TABLE.FIRST))
    table.#next = Number(getCount(section, BUCKET_TABLE.NEXT))
    table.#keptFromMs = Number(getCount(section, BUCKET_TABLE.KEPT_FROM_MS))
    table.lastMs = Number(getCount(section, BUCKET_TABLE.LAST_MS))
    return table
  }

  encode(): Buffer {
    const section = Buffer.allocUnsafe(BUCKET_TABLE.BYTES)
    section.writeUInt16BE(this.bucketCount, BUCKET_TABLE.BUCKETS)
    putCount(section, BUCKET_TABLE.FIRST, this.#first)
    putCount(section, BUCKET_TABLE.NEXT, this.#next)
    putCount(section, BUCKET_TABLE.KEPT_FROM_MS, this.#keptFromMs)
    putCount(section, BUCKET_TABLE.LAST_MS, this.lastMs)
    return section
  }

  get bucketCount(): number {
    return this.#buckets.length
  }

  /** Reads nothing. */
  get sizeAtMost(): number {
    return this.#next - this.#first
  }

  /** Also reads what add() will need for this digest. @throws PageMiss, CorruptionError */
  find(digest: string, addedMsMin: number): StreamId | undefined {
    const ids = this.#read(indexFor(digest, this.bucketCount))
    const index = ids.indexOf(digest)
    if (index >= 0 && index >= this.#firstIn(ids, addedMsMin)) return ids.idAt(index)
    if (this.#mustGrow(ids.count + 1, this.sizeAtMost + 1)) this.#read(nextToSplit(this.bucketCount))
    return undefined
  }

  /** As Producer.add(). */
  add(entry: IdempotentEntry, addedMsMin: number, sizeMax: number): void {
    const index = indexFor(entry.digest, this.bucketCount)
    const ids = this.#read(index)
    this.#write(index, ids)
    this.#keptFromMs = Math.max(this.#keptFromMs, addedMsMin)
    this.#first = Math.max(this.#first, this.#next + 1 - sizeMax)
    this.lastMs = entry.addedMs
    const earlier = ids.indexOf(entry.digest)
    if (earlier >= 0) ids.remove(earlier, 1)
    ids.remove(0, this.#firstIn(ids, 0))
    ids.push(entry, this.#next++)
    this.#buckets[index]!.recount()
    if (this.#mustGrow(ids.count, this.sizeAtMost)) this.#split()
  }

  #mustGrow(bucketSize: number, size: number): boolean {
    return bucketSize > SPLIT_ENTRIES && this.bucketCount * MEAN_ENTRIES < size
  }

  #split(): void {
    const [from, to] = [nextToSplit(this.bucketCount), this.bucketCount]
    const [ids, kept, moved] = [this.#read(from), emptyBucket(), emptyBucket()]
    for (let index = this.#firstIn(ids, 0); index < ids.count; index++) {
      const entry = ids.entryAt(index)
      ;(indexFor(entry.digest, to + 1) === to ? moved : kept).push(entry, ids.numberAt(index))
    }
    this.#write(from, kept)
    this.#write(to, moved)
  }

  #firstIn(ids: KnownIds, addedMsMin: number): number {
    return ids.firstFrom(Math.max(addedMsMin, this.#keptFromMs), this.#first)
  }

  /** Has all buckets fetched, for visit(). @throws PageMiss */
  preload(): void {
    this.#producer.rows.misses.gather(this.bucketCount, index => void this.#read(index))
  }

  /** Shows each bucket with the index of its first ID in the window. Its reads block. @throws CorruptionError */
  visit(addedMsMin: number, visit: (ids: KnownIds, first: number) => void): void {
    this.#producer.rows.misses.blocking(() => {
      for (let index = 0; index < this.bucketCount; index++) {
        const ids = this.#read(index)
        visit(ids, this.#firstIn(ids, addedMsMin))
      }
    })
  }

  /** @param target an earlier copy of this table, if `producer` has one */
  copyTo(producer: BucketOwner, target = new IdBuckets(producer)): IdBuckets {
    for (let index = 0; index < this.bucketCount; index++) {
      target.#write(index, new KnownIds(NUMBERED_ENTRY.BYTES, this.#read(index).stored))
    }
    target.#first = this.#first
    target.#next = this.#next
    target.#keptFromMs = this.#keptFromMs
    target.lastMs = this.lastMs
    return target
  }

  /** Reads nothing. @param deleteRow deletes the row of a bucket that has not changed since the last snapshot point */
  deleteAll(deleteRow: (index: number) => void): void {
    for (const [index, bucket] of this.#buckets.entries()) {
      if (bucket !== undefined && bucket.dirtyEpoch === this.#producer.rows.epoch) bucket.removed = true
      else deleteRow(index)
    }
  }

  get isClean(): boolean {
    return this.#buckets.every(bucket => bucket === undefined || bucket.dirtyEpoch === 0)
  }

  /** Takes its buckets out of the cache. Their IDs stay, for a running checkpoint. */
  release(): void {
    for (const bucket of this.#buckets) if (bucket !== undefined) this.#producer.rows.cache.forget(bucket)
  }

  /** Marks the bucket dirty, and gives it these IDs. */
  #write(index: number, ids: KnownIds): void {
    const { rows } = this.#producer
    const bucket = (this.#buckets[index] ??= new Bucket(this.#producer, this.#buckets, index, ids))
    rows.markDirty(bucket)
    bucket.ids = ids
    bucket.recount()
    rows.cache.admit(bucket)
  }

  #read(index: number): KnownIds {
    const producer = this.#producer
    const { rows } = producer
    const loaded = this.#buckets[index]
    if (loaded !== undefined) {
      loaded.usedTick = rows.cache.tick
      return loaded.ids
    }
    const what = `bucket ${index} of producer ${producer.number} of stream ${producer.owner.id}`
    const value = rows.read(Table.Parts, bucketKey(producer.owner, producer.number, index), 'pooled')
    if (value === undefined) throw new CorruptionError(`${what} is missing`)
    checkVersion(value, BUCKET.ENTRIES, BUCKET_VERSION, what)
    const stored = value.subarray(BUCKET.ENTRIES)
    if (stored.length % NUMBERED_ENTRY.BYTES !== 0) throw new CorruptionError(`${what} ends within an entry`)
    const ids = new KnownIds(NUMBERED_ENTRY.BYTES, stored)
    // Nothing would release the buckets of these.
    if (rows.readOnly === true || isUnloaded(producer)) return ids
    rows.cache.admit((this.#buckets[index] = new Bucket(producer, this.#buckets, index, ids)))
    return ids
  }
}

/** The least power of two above `count` - 1. */
function rangeOf(count: number): number {
  return 2 ** (32 - Math.clz32(count - 1))
}

function indexFor(digest: string, count: number): number {
  const range = rangeOf(count)
  const index = ((digest.charCodeAt(0) << 8) | digest.charCodeAt(1)) & (range - 1)
  return index < count ? index : index - range / 2
}

/** The bucket that shares its IDs with a further one. */
function nextToSplit(count: number): number {
  return count - rangeOf(count + 1) / 2
}
