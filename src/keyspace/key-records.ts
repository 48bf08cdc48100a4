// The off-heap records of one database's keys: a fixed header, then the name. Records of equal size share a dense
// array, and the last one fills the gap that a removal leaves, so there is no fragmentation and no compaction pass.

import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
import { sameBytes } from '../base/copy-bytes.js'
import type { ListedKey } from '../storage/packed/block-builder.js'
import type { Cell } from '../storage/packed/cell-arena.js'
import type { StoredPlace } from '../storage/packed/packed-store.js'
import { CellArray } from './cell-array.js'
import type { DirectoryMemory } from './directory-memory.js'

/** Addresses a record by chunk id and cell. Valid only until the next removal of any record. */
export type RecordRef = number
export const NO_RECORD: RecordRef = 0

/** Offsets of the header's 32-bit fields. */
export const enum Field {
  Hash = 0,
  /** The next record in the hash bucket. */
  Next = 4,
  /** See access.ts. While the key is open its entry has the stamp, and this says where the entry is. */
  Stamp = 8,
  /** Positions in the two expiry heaps, or NOT_IN_HEAP. */
  KeyExpiry = 12,
  FieldExpiry = 16,
  /** Of a packed key: its cell while it is resident, else its block. */
  Address = 20,
  /** Of a packed key that is not resident: see placeOf(). HAS_CHUNKS may be added. */
  Place = 28,
}

/** Bits beside the type code. */
export const enum Mark {
  /** Its value is a packed record, and it has no object. */
  Packed = 32,
  /** That record is in the arena. */
  Resident = 64,
  /** It has a KeyEntry. */
  Open = 128,
}

export const NOT_IN_HEAP = -1
/** An item of an expiry heap: a double (Unix ms) and a reference. */
export const DEADLINE_BYTES = 12

const HAS_CHUNKS = 1 << 29
const OBJECT_LOW = 20
/** Or the length of a packed record that is not resident. */
const OBJECT_HIGH = 24
/** The type code, above it the reload hint, and then the marks. */
const TYPE = 26
const TYPE_BITS = 3
const TYPE_MASK = (1 << TYPE_BITS) - 1
const HINT_MASK = 3 << TYPE_BITS
/** The number of bytes after the name, including the trailer. */
const PADDING = 27
const NAME = 32

/** A chunk holds at most 2^CELL_BITS records of the smallest size. */
export const CELL_BITS = 11
export const CELL_MASK = (1 << CELL_BITS) - 1
/** Up to this length a loop is faster than a call into Node. */
const SHORT_BYTES = 96

interface SizeClass {
  readonly cells: CellArray
  /** Parallel to `cells.chunks`. */
  readonly chunkIds: number[]
}

interface Chunk {
  readonly view: DataView
  readonly bytes: Buffer
  readonly recordBytes: number
  readonly sizeClass: SizeClass
}

export class KeyRecords {
  size = 0
  readonly #memory: DirectoryMemory
  /** By record size. */
  readonly #classes = new Map<number, SizeClass>()
  /** By id. Id 0 is unused, so that no reference equals NO_RECORD. */
  readonly #chunks: (Chunk | undefined)[] = [undefined]
  readonly #freeIds: number[] = []
  /** The record added last, unless one was removed since. The next one often fits right after it. */
  #newest = NO_RECORD
  readonly #trailerBytes: number

  /** @param trailerBytes room for further 32-bit fields at the end of each record */
  constructor(memory: DirectoryMemory, trailerBytes = 0) {
    this.#memory = memory
    this.#trailerBytes = trailerBytes
  }

  get(ref: RecordRef, field: Field): number {
    const chunk = this.#chunkOf(ref)
    return chunk.view.getInt32(offsetOf(chunk, ref) + field, true)
  }

  set(ref: RecordRef, field: Field, value: number): void {
    const chunk = this.#chunkOf(ref)
    chunk.view.setInt32(offsetOf(chunk, ref) + field, value, true)
  }

  getTrailer(ref: RecordRef, offset: number): number {
    const chunk = this.#chunkOf(ref)
    return chunk.view.getInt32(offsetOf(chunk, ref) + chunk.recordBytes - this.#trailerBytes + offset, true)
  }

  setTrailer(ref: RecordRef, offset: number, value: number): void {
    const chunk = this.#chunkOf(ref)
    chunk.view.setInt32(offsetOf(chunk, ref) + chunk.recordBytes - this.#trailerBytes + offset, value, true)
  }

  typeCode(ref: RecordRef): number {
    const chunk = this.#chunkOf(ref)
    return chunk.view.getUint8(offsetOf(chunk, ref) + TYPE) & TYPE_MASK
  }

  /** See KeyValue.reloadHint. */
  reloadHint(ref: RecordRef): number {
    const chunk = this.#chunkOf(ref)
    return (chunk.view.getUint8(offsetOf(chunk, ref) + TYPE) & HINT_MASK) >>> TYPE_BITS
  }

  setReloadHint(ref: RecordRef, hint: number): void {
    this.#setBits(ref, HINT_MASK, hint << TYPE_BITS)
  }

  has(ref: RecordRef, mark: Mark): boolean {
    const chunk = this.#chunkOf(ref)
    return (chunk.view.getUint8(offsetOf(chunk, ref) + TYPE) & mark) !== 0
  }

  setOpen(ref: RecordRef, isOpen: boolean): void {
    this.#setBits(ref, Mark.Open, isOpen ? Mark.Open : 0)
  }

  /** Makes it a key whose record is in the arena. */
  setCell(ref: RecordRef, typeCode: number, cell: Cell): void {
    this.#setBits(ref, TYPE_MASK | Mark.Packed | Mark.Resident, typeCode | Mark.Packed | Mark.Resident)
    this.set(ref, Field.Address, cell)
  }

  /** Makes it a key whose record is in a block only. */
  setStored(ref: RecordRef, typeCode: number, block: number, place: number, length: number): void {
    this.#setBits(ref, TYPE_MASK | Mark.Packed | Mark.Resident, typeCode | Mark.Packed)
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref)
    chunk.view.setInt32(at + Field.Address, block, true)
    chunk.view.setInt32(at + Field.Place, place, true)
    chunk.view.setUint16(at + OBJECT_HIGH, length, true)
  }

  /** Call after setStored(), for a stream whose record lists chunks. */
  setStoredChunks(ref: RecordRef): void {
    this.set(ref, Field.Place, this.get(ref, Field.Place) | HAS_CHUNKS)
  }

  hasStoredChunks(ref: RecordRef): boolean {
    return (this.get(ref, Field.Place) & HAS_CHUNKS) !== 0
  }

  /** What setStored() was given. */
  stored(ref: RecordRef): StoredPlace {
    const chunk = this.#chunkOf(ref)
    const { view } = chunk
    const at = offsetOf(chunk, ref)
    return {
      block: view.getInt32(at + Field.Address, true),
      place: view.getInt32(at + Field.Place, true) & ~HAS_CHUNKS,
      length: view.getUint16(at + OBJECT_HIGH, true),
    }
  }

  /** 0 for a packed key. */
  objectId(ref: RecordRef): number {
    if (this.has(ref, Mark.Packed)) return 0
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref)
    const low = chunk.view.getUint32(at + OBJECT_LOW, true)
    const high = chunk.view.getUint16(at + OBJECT_HIGH, true)
    return high === 0 ? low : high * 2 ** 32 + low
  }

  setObject(ref: RecordRef, typeCode: number, objectId: number): void {
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref)
    chunk.view.setUint32(at + OBJECT_LOW, objectId >>> 0, true)
    chunk.view.setUint16(at + OBJECT_HIGH, Math.floor(objectId / 2 ** 32), true)
    this.#setBits(ref, ~Mark.Open, typeCode)
  }

  name(ref: RecordRef): string {
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref)
    return chunk.bytes.latin1Slice(at + NAME, at + chunk.recordBytes - chunk.bytes[at + PADDING])
  }

  nameBytes(ref: RecordRef): number {
    const chunk = this.#chunkOf(ref)
    return chunk.recordBytes - NAME - chunk.view.getUint8(offsetOf(chunk, ref) + PADDING)
  }

  /** Points `key` at the name, which stays where it is until the next record is added or removed. */
  borrowName(ref: RecordRef, key: ListedKey): void {
    const chunk = this.#chunkOf(ref)
    key.bytes = chunk.bytes
    key.nameAt = offsetOf(chunk, ref) + NAME
    key.nameBytes = this.nameBytes(ref)
  }

  hashSlot(ref: RecordRef): number {
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref)
    return hashSlotOfBytes(chunk.bytes, at + NAME, chunk.recordBytes - NAME - chunk.bytes[at + PADDING])
  }

  hasName(ref: RecordRef, name: string): boolean {
    const chunk = this.#chunkOf(ref)
    const { view } = chunk
    const at = offsetOf(chunk, ref)
    if (chunk.recordBytes - NAME - view.getUint8(at + PADDING) !== name.length) return false
    for (let i = 0; i < name.length; i++) if (view.getUint8(at + NAME + i) !== name.charCodeAt(i)) return false
    return true
  }

  /** As hasName(), with the name in source[from, from + length). */
  hasNameBytes(ref: RecordRef, source: Buffer, from: number, length: number): boolean {
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref)
    if (chunk.recordBytes - NAME - chunk.view.getUint8(at + PADDING) !== length) return false
    return sameBytes(source, from, from + length, chunk.view, at + NAME)
  }

  /** A record without deadlines. The caller sets its object, stamp and link. */
  add(hash: number, name: string): RecordRef {
    const ref = this.#allocate(hash, name.length)
    const chunk = this.#chunkOf(ref)
    const { bytes } = chunk
    const at = offsetOf(chunk, ref) + NAME
    if (name.length > SHORT_BYTES) bytes.latin1Write(name, at)
    else for (let i = 0; i < name.length; i++) bytes[at + i] = name.charCodeAt(i)
    return ref
  }

  /** As add(), with the name in source[from, from + length). */
  addBytes(hash: number, source: Buffer, from: number, length: number): RecordRef {
    const ref = this.#allocate(hash, length)
    const chunk = this.#chunkOf(ref)
    const { bytes } = chunk
    const at = offsetOf(chunk, ref) + NAME
    for (let i = 0; i < length; i++) bytes[at + i] = source[from + i]
    return ref
  }

  /** Returns the former reference of the record that is at `ref` now, or NO_RECORD if none moved. */
  remove(ref: RecordRef): RecordRef {
    const chunk = this.#chunkOf(ref)
    const { cells, chunkIds } = chunk.sizeClass
    const last = refAt(chunk.sizeClass, cells.length - 1)
    if (last !== ref) {
      const source = this.#chunkOf(last)
      const from = offsetOf(source, last)
      const to = offsetOf(chunk, ref)
      for (let i = 0; i < chunk.recordBytes; i += 4) {
        chunk.view.setInt32(to + i, source.view.getInt32(from + i, true), true)
      }
    }
    cells.pop()
    this.#newest = NO_RECORD
    this.size--
    this.#memory.promisedBytes -= 2 * DEADLINE_BYTES
    while (chunkIds.length > cells.chunks.length) {
      const id = chunkIds.pop()!
      this.#chunks[id] = undefined
      this.#freeIds.push(id)
    }
    if (chunkIds.length === 0) this.#classes.delete(chunk.recordBytes)
    return last === ref ? NO_RECORD : last
  }

  /** The record of this rank in storage order, or NO_RECORD. O(size classes). */
  at(rank: number): RecordRef {
    let index = rank
    for (const sizeClass of this.#classes.values()) {
      if (index < sizeClass.cells.length) return refAt(sizeClass, index)
      index -= sizeClass.cells.length
    }
    return NO_RECORD
  }

  /** A record whose removal moves no other, or NO_RECORD. @param back gives one of those that come next instead */
  tail(back = 0): RecordRef {
    for (const sizeClass of this.#classes.values()) {
      if (sizeClass.cells.length > 0) return refAt(sizeClass, Math.max(sizeClass.cells.length - 1 - back, 0))
    }
    return NO_RECORD
  }

  /** All records, as runs of consecutive references. None may be added or removed meanwhile. */
  *runs(): Generator<{ first: RecordRef; count: number }, void, undefined> {
    for (const sizeClass of this.#classes.values()) {
      const { length, cellsPerChunk } = sizeClass.cells
      for (let index = 0; index < length; index += cellsPerChunk) {
        yield { first: refAt(sizeClass, index), count: Math.min(cellsPerChunk, length - index) }
      }
    }
  }

  /** Reads one field of all records of a run. */
  readRun(first: RecordRef, field: Field, values: Int32Array): void {
    const { view, recordBytes } = this.#chunkOf(first)
    for (let i = 0; i < values.length; i++) values[i] = view.getInt32(i * recordBytes + field, true)
  }

  writeRun(first: RecordRef, field: Field, values: Int32Array): void {
    const { view, recordBytes } = this.#chunkOf(first)
    for (let i = 0; i < values.length; i++) view.setInt32(i * recordBytes + field, values[i], true)
  }

  /** Frees all memory. The object must not be used afterwards. */
  dispose(): void {
    for (const { cells } of this.#classes.values()) cells.clear()
  }

  #chunkOf(ref: RecordRef): Chunk {
    return this.#chunks[ref >>> CELL_BITS]!
  }

  #setBits(ref: RecordRef, mask: number, bits: number): void {
    const chunk = this.#chunkOf(ref)
    const at = offsetOf(chunk, ref) + TYPE
    chunk.view.setUint8(at, (chunk.view.getUint8(at) & ~mask) | bits)
  }

  #allocate(hash: number, nameBytes: number): RecordRef {
    const recordBytes = (NAME + nameBytes + this.#trailerBytes + 3) & ~3
    const ref = (this.#newest = this.#cellAfterNewest(recordBytes) || this.#appendCell(recordBytes))
    const { view } = this.#chunkOf(ref)
    const at = (ref & CELL_MASK) * recordBytes
    view.setInt32(at + Field.Hash, hash, true)
    view.setInt32(at + Field.KeyExpiry, NOT_IN_HEAP, true)
    view.setInt32(at + Field.FieldExpiry, NOT_IN_HEAP, true)
    view.setUint8(at + TYPE, 0)
    view.setUint8(at + PADDING, recordBytes - NAME - nameBytes)
    this.size++
    this.#memory.promisedBytes += 2 * DEADLINE_BYTES
    return ref
  }

  #cellAfterNewest(recordBytes: number): RecordRef {
    const chunk = this.#chunks[this.#newest >>> CELL_BITS]
    if (chunk?.recordBytes !== recordBytes) return NO_RECORD
    const { cells } = chunk.sizeClass
    if (cells.isFull || (this.#newest & CELL_MASK) + 1 === cells.cellsPerChunk) return NO_RECORD
    cells.push()
    return this.#newest + 1
  }

  #appendCell(recordBytes: number): RecordRef {
    const sizeClass = this.#classes.get(recordBytes) ?? this.#addClass(recordBytes)
    const { cells, chunkIds } = sizeClass
    const index = cells.push()
    const number = Math.floor(index / cells.cellsPerChunk)
    const view = cells.chunks[number]
    if (number === chunkIds.length) chunkIds.push(this.#freeIds.pop() ?? this.#chunks.push(undefined) - 1)
    const id = chunkIds[number]
    if (this.#chunks[id]?.view !== view) {
      this.#chunks[id] = { view, bytes: Buffer.from(view.buffer), recordBytes, sizeClass }
    }
    return (id << CELL_BITS) | (index - number * cells.cellsPerChunk)
  }

  #addClass(recordBytes: number): SizeClass {
    const sizeClass = { cells: new CellArray(this.#memory, recordBytes), chunkIds: [] }
    this.#classes.set(recordBytes, sizeClass)
    return sizeClass
  }
}

function offsetOf(chunk: Chunk, ref: RecordRef): number {
  return (ref & CELL_MASK) * chunk.recordBytes
}

function refAt({ cells, chunkIds }: SizeClass, index: number): RecordRef {
  return (chunkIds[Math.floor(index / cells.cellsPerChunk)] << CELL_BITS) | (index % cells.cellsPerChunk)
}
