// All keys of one database, off the JavaScript heap: their records, a chained hash index and the two expiry heaps.
//
// The index uses linear hashing: buckets split and merge one at a time, so it never pauses or doubles. A bucket holds
// the hashes that share their low bits, which is one contiguous range in bit-reversed order. SCAN walks that order,
// which no split, merge or move of a record changes.

import { CellArray } from './cell-array.js'
import { CHUNK_BYTES } from './directory-memory.js'
import type { DirectoryMemory } from './directory-memory.js'
import { ExpiryHeap } from './expiry.js'
import { HashSlotIndex, LINK_BYTES } from './hash-slot-index.js'
import { Field, KeyRecords, NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'

/** Upper bound per key, without its name: header 32, padding 3, buckets 5, and 12 for each kind of deadline. */
export const KEY_BYTES_MAX = 64

const BUCKET_BYTES = 4
const CHUNK_MASK = CHUNK_BYTES / BUCKET_BYTES - 1
const CHUNK_BITS = 32 - Math.clz32(CHUNK_MASK)
const BUCKETS_MIN = 4
const HASH_SPACE = 2 ** 32
/** Buckets a SCAN visits per key it was asked for, as in Redis. */
const SCAN_BUCKETS_PER_KEY = 10
const SPLITS_AT_ONCE = 32
const ahead = new Int32Array(SPLITS_AT_ONCE)

export class KeyDirectory {
  readonly records: KeyRecords
  readonly expiries: ExpiryHeap
  /** For hashes with expiring fields: no field expires before this deadline. */
  readonly fieldExpiries: ExpiryHeap
  /** In cluster mode only. Adds LINK_BYTES to each key. */
  readonly hashSlots: HashSlotIndex | undefined
  readonly #buckets: CellArray
  /** Of the level that is being filled: there are at most #mask + 1 buckets. */
  #mask = 0

  constructor(memory: DirectoryMemory, indexesHashSlots = false) {
    this.records = new KeyRecords(memory, indexesHashSlots ? LINK_BYTES : 0)
    this.hashSlots = indexesHashSlots ? new HashSlotIndex(memory, this.records) : undefined
    this.expiries = new ExpiryHeap(memory, this.records, Field.KeyExpiry)
    this.fieldExpiries = new ExpiryHeap(memory, this.records, Field.FieldExpiry)
    this.#buckets = new CellArray(memory, BUCKET_BYTES)
  }

  get size(): number {
    return this.records.size
  }

  find(hash: number, name: string): RecordRef {
    const { records } = this
    if (records.size === 0) return NO_RECORD
    let ref = this.#head(this.#bucketOf(hash))
    while (ref !== NO_RECORD && !(records.get(ref, Field.Hash) === hash && records.hasName(ref, name))) {
      ref = records.get(ref, Field.Next)
    }
    return ref
  }

  /** As find(), with the name in bytes[from, from + length). */
  findBytes(hash: number, bytes: Buffer, from: number, length: number): RecordRef {
    const { records } = this
    if (records.size === 0) return NO_RECORD
    let ref = this.#head(this.#bucketOf(hash))
    while (
      ref !== NO_RECORD &&
      !(records.get(ref, Field.Hash) === hash && records.hasNameBytes(ref, bytes, from, length))
    ) {
      ref = records.get(ref, Field.Next)
    }
    return ref
  }

  /** The name must be absent. */
  insert(hash: number, name: string): RecordRef {
    if (this.size >= this.#buckets.length) this.#splitSome()
    const ref = this.records.add(hash, name)
    this.#link(ref)
    this.hashSlots?.add(ref)
    return ref
  }

  /** Ends a bulk load of an empty directory through `records`: builds the index at its final size, in short steps. */
  *indexing(): Generator<void, void, undefined> {
    while (this.#buckets.length < this.size) yield this.#addBuckets(this.size - this.#buckets.length)
    for (const { first, count } of this.records.runs()) yield this.#linkRun(first, count)
  }

  /** Returns the former reference of the record that has moved to `ref`, or NO_RECORD; all others stay valid. */
  remove(ref: RecordRef): RecordRef {
    const { records } = this
    this.expiries.set(ref, 0)
    this.fieldExpiries.set(ref, 0)
    this.#redirect(records.get(ref, Field.Hash), ref, records.get(ref, Field.Next))
    this.hashSlots?.remove(ref)
    const moved = records.remove(ref)
    if (moved !== NO_RECORD) {
      this.#redirect(records.get(ref, Field.Hash), moved, ref)
      this.expiries.relocated(ref)
      this.fieldExpiries.relocated(ref)
      this.hashSlots?.relocated(moved, ref)
    }
    while (this.#buckets.length > BUCKETS_MIN + records.size + (records.size >>> 2)) this.#merge()
    return moved
  }

  /**
   * Adds about `count` records from `cursor` on to `out`, and returns the next cursor, 0 at the end. A key that stays
   * is returned by exactly one call of a full scan.
   */
  scan(cursor: number, count: number, out: RecordRef[]): number {
    const { records } = this
    if (records.size === 0) return 0
    const enough = out.length + count
    let position = cursor
    for (let left = count * SCAN_BUCKETS_PER_KEY; position < HASH_SPACE && left > 0; left--) {
      const bucket = this.#bucketOf(reverseBits(position))
      let ref = this.#head(bucket)
      if (ref !== NO_RECORD && out.length >= enough) break
      for (; ref !== NO_RECORD; ref = records.get(ref, Field.Next)) {
        if (reverseBits(records.get(ref, Field.Hash)) >= position) out.push(ref)
      }
      const span = HASH_SPACE / this.#levelSize(bucket)
      position = (Math.floor(position / span) + 1) * span
    }
    return position < HASH_SPACE ? position : 0
  }

  /** Frees all memory. The object must not be used afterwards. */
  dispose(): void {
    this.records.dispose()
    this.expiries.dispose()
    this.fieldExpiries.dispose()
    this.hashSlots?.dispose()
    this.#buckets.clear()
  }

  #bucketOf(hash: number): number {
    const bucket = hash & this.#mask
    return bucket < this.#buckets.length ? bucket : hash & (this.#mask >>> 1)
  }

  /** The number of buckets at the level of `bucket`: the coarser level until it has split. */
  #levelSize(bucket: number): number {
    const half = (this.#mask + 1) >>> 1
    return bucket >= half || bucket + half < this.#buckets.length ? this.#mask + 1 : half
  }

  #head(bucket: number): RecordRef {
    return this.#buckets.chunks[bucket >>> CHUNK_BITS].getInt32((bucket & CHUNK_MASK) * BUCKET_BYTES, true)
  }

  #setHead(bucket: number, ref: RecordRef): void {
    this.#buckets.chunks[bucket >>> CHUNK_BITS].setInt32((bucket & CHUNK_MASK) * BUCKET_BYTES, ref, true)
  }

  #link(ref: RecordRef): void {
    const bucket = this.#bucketOf(this.records.get(ref, Field.Hash))
    this.records.set(ref, Field.Next, this.#head(bucket))
    this.#setHead(bucket, ref)
  }

  /** As #link() for each record. The buckets have a loop of their own, short enough for its cache misses to overlap. */
  #linkRun(first: RecordRef, count: number): void {
    const links = new Int32Array(count)
    this.records.readRun(first, Field.Hash, links)
    const { chunks, length } = this.#buckets
    const mask = this.#mask
    for (let i = 0; i < count; i++) {
      // #bucketOf() without its unpredictable branch.
      const bucket = links[i] & (mask >>> ((length - 1 - (links[i] & mask)) >>> 31))
      const chunk = chunks[bucket >>> CHUNK_BITS]
      const at = (bucket & CHUNK_MASK) * BUCKET_BYTES
      links[i] = chunk.getInt32(at, true)
      chunk.setInt32(at, first + i, true)
    }
    this.records.writeRun(first, Field.Next, links)
    if (this.hashSlots !== undefined) for (let i = 0; i < count; i++) this.hashSlots.add(first + i)
  }

  #linkChain(head: RecordRef): void {
    for (let ref = head; ref !== NO_RECORD;) {
      const next = this.records.get(ref, Field.Next)
      this.#link(ref)
      ref = next
    }
  }

  /** Points the link to `from` at `to`, without reading either record. */
  #redirect(hash: number, from: RecordRef, to: RecordRef): void {
    const { records } = this
    const bucket = this.#bucketOf(hash)
    let ref = this.#head(bucket)
    if (ref === from) return this.#setHead(bucket, to)
    while (records.get(ref, Field.Next) !== from) ref = records.get(ref, Field.Next)
    records.set(ref, Field.Next, to)
  }

  /** Adds at most a chunk of them. */
  #addBuckets(wanted: number): void {
    for (let i = 0; i < wanted && i <= CHUNK_MASK; i++) this.#addBucket()
  }

  #addBucket(): number {
    const added = this.#buckets.push()
    if (added > this.#mask) this.#mask = this.#mask * 2 + 1
    this.#setHead(added, NO_RECORD)
    return added
  }

  /** Several at once, so that their first records are waited for together. */
  #splitSome(): void {
    const next = this.#buckets.length & (this.#mask >>> 1)
    const count = Math.min(SPLITS_AT_ONCE, this.size >>> 6)
    for (let i = 0; i < count; i++) ahead[i] = this.#head(this.#bucketOf(next + i))
    for (let depth = 0; depth < 2; depth++) {
      for (let i = 0; i < count; i++) if (ahead[i] !== NO_RECORD) ahead[i] = this.records.get(ahead[i], Field.Next)
    }
    for (let i = 0; i < Math.max(count, 1); i++) this.#split()
  }

  #split(): void {
    const bucket = this.#addBucket() & (this.#mask >>> 1)
    const head = this.#head(bucket)
    this.#setHead(bucket, NO_RECORD)
    this.#linkChain(head)
  }

  #merge(): void {
    const head = this.#head(this.#buckets.length - 1)
    this.#buckets.pop()
    if (this.#buckets.length === (this.#mask + 1) >>> 1) this.#mask >>>= 1
    this.#linkChain(head)
  }
}

/** The 32 bits of `value` in reverse, unsigned. */
function reverseBits(value: number): number {
  let v = value
  v = ((v >>> 1) & 0x55555555) | ((v & 0x55555555) << 1)
  v = ((v >>> 2) & 0x33333333) | ((v & 0x33333333) << 2)
  v = ((v >>> 4) & 0x0f0f0f0f) | ((v & 0x0f0f0f0f) << 4)
  v = ((v >>> 8) & 0x00ff00ff) | ((v & 0x00ff00ff) << 8)
  return ((v >>> 16) | (v << 16)) >>> 0
}
