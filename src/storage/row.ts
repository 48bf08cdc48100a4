// A Row is the object in memory that stands for one key and value in LMDB, and encodes it. Everything above the store
// becomes durable as rows: pages, index blocks, metadata records, directory entries, groups and consumers.
//
// A checkpoint is consistent only if: (1) markDirty(row) precedes each command's first change to the row; (2)
// encodeRow() depends on the row's state alone, and returns bytes that never change; (3) a removed row is marked dirty
// and then sets `removed`, so that its key is deleted. The rows of a dropped object need no marking: snapshots skip
// them.

import { assert } from '../base/assert.js'
import type { Compression } from '../native/row-codec.js'

export const enum Table {
  /** Format version, checkpoint position, counters, database map. */
  Server = 0,
  /** One row per key that is not packed. */
  Directory = 1,
  /** One row per object: the metadata record of a paged value. Key: object id. */
  Metadata = 2,
  /** Index blocks. Key: tree id, block number. */
  Blocks = 3,
  /** Pages. Key: tree id, page number. */
  Pages = 4,
  /** Rows that belong to an object but are no page: groups, consumers. Key: object id, then anything. */
  Parts = 5,
  /** Objects and trees that were dropped and whose rows are still to be deleted. Key: id. */
  PendingDeletions = 6,
  /** Shared blocks of packed records. Key: block number. Each record has its own checksum. */
  Records = 7,
  /** The keys of each shared block. Key: block number. */
  KeyLists = 8,
  /** Which records of the shared blocks are live. Key: copy, group number. */
  Live = 9,
  /** Where the runs of each delta lie in the shared blocks. Key: tree id, page number. */
  Deltas = 10,
}
export const TABLE_COUNT = 11
/** Of a new store's file; a transaction copies each one that it changes. */
export const LMDB_PAGE_BYTES = 4096
/** Precedes a value that takes whole pages. It is 16 in upstream LMDB; lmdb's fork adds a transaction id. */
export const LMDB_OVERFLOW_HEADER_BYTES = 24
/** A value of the table of pages up to this length lies in its leaf, which two such rows fill. */
export const INLINE_VALUE_BYTES_MAX = 2000

/** What a value takes in the file: one that does not fit a leaf gets whole pages. */
export function occupiedBytes(bytes: number, pageBytes = LMDB_PAGE_BYTES): number {
  if (bytes <= (INLINE_VALUE_BYTES_MAX * pageBytes) / LMDB_PAGE_BYTES) return bytes
  return Math.ceil((bytes + LMDB_OVERFLOW_HEADER_BYTES) / pageBytes) * pageBytes
}

/** In place of an epoch: the row was made in this process and has not been encoded yet. */
export const NEVER_STORED = -1

const UNLOADED = -1

/** What is loaded and dropped as a whole: a value with all its trees and child records. */
export class StoreObject {
  /** Epoch in which the object was dropped; 0 while it lives. */
  droppedEpoch = 0
  /** Made in this process, and nothing of it or of its parts has left memory: there is nothing to preload. */
  isResident = false
  /** Its rows and those of its children that no committed checkpoint holds yet. */
  #dirtyRows = 0
  /** UNLOADED once it has left memory. */
  #pins = 0
  #partPins = 0
  #parent: StoreObject | undefined

  /** @param parent the object that it is loaded and unloaded with, such as a group's stream */
  constructor(
    /** Unique for ever within a data directory, below 2^48. Trees of the object take ids from the same counter. */
    readonly id: number,
    parent?: StoreObject,
  ) {
    this.#parent = parent
  }

  /** The store holds all of it, and nothing relies on this copy. */
  get unloadable(): boolean {
    return this.#dirtyRows === 0 && this.#pins === 0 && this.droppedEpoch === 0
  }

  /** It is pinned, so it must stay loaded between commands. */
  get held(): boolean {
    return this.#pins > 0
  }

  get unloaded(): boolean {
    return this.#pins === UNLOADED
  }

  /** Whether its parts must stay loaded. */
  get pinned(): boolean {
    return this.#partPins > 0 || this.#parent?.pinned === true
  }

  /**
   * Keeps a value loaded until unpin() with the same argument.
   * @param parts keeps its groups, consumers and producers too, for whoever refers to them between commands
   */
  pin(parts = true): void {
    assert(!this.unloaded, 'an unloaded value is not pinned')
    this.#pins++
    if (parts) this.#partPins++
  }

  unpin(parts = true): void {
    assert(this.#pins > 0, 'a pin is released once')
    this.#pins--
    if (parts) this.#partPins--
  }

  /** Marks it unloaded if it is unloadable. The caller then releases its memory. */
  tryUnload(): boolean {
    if (!this.unloadable) return false
    this.#pins = UNLOADED
    return true
  }

  noteEviction(): void {
    this.isResident = false
    this.#parent?.noteEviction()
  }

  countDirty(delta: number): void {
    assert(this.#pins !== UNLOADED, 'an unloaded value is not changed')
    this.#dirtyRows += delta
    this.#parent?.countDirty(delta)
  }

  moveTo(parent: StoreObject): void {
    this.#parent?.countDirty(-this.#dirtyRows)
    this.#parent = parent
    parent.countDirty(this.#dirtyRows)
  }
}

/**
 * A row's value that lies in bytes[from, to), behind what head() gives. A checkpoint may keep one for each of its rows:
 * a Buffer is twice as large, and a short one keeps a whole slab of Node's pool.
 */
export class BorrowedImage {
  constructor(
    readonly bytes: Buffer,
    readonly from: number,
    readonly to: number,
  ) {}

  get length(): number {
    return this.to - this.from
  }

  head(): Buffer | undefined {
    return undefined
  }

  body(): Buffer {
    return this.bytes.subarray(this.from, this.to)
  }

  /** A copy of all of it. */
  whole(): Buffer {
    const head = this.head()
    return head === undefined ? Buffer.from(this.body()) : Buffer.concat([head, this.body()])
  }
}

export type RowImage = Buffer | BorrowedImage

export abstract class Row {
  /** The epoch in which it was last marked dirty; 0 when clean. Owned by the store. */
  dirtyEpoch = 0
  /** Epoch whose snapshot this row was last encoded for, or NEVER_STORED. See dirty-rows.ts for lower values. */
  capturedEpoch = 0
  /** True once the row is to be deleted. */
  removed = false
  abstract readonly table: Table
  /** The object that this row is dropped with, if any. */
  abstract readonly owner: StoreObject | undefined
  /** For a page, the id of its tree. A checkpoint writes the pages of a tree together. */
  get pageOfTree(): number | undefined {
    return undefined
  }
  /** For a page, the codec that its owner asks for. */
  get compression(): Compression | undefined {
    return undefined
  }
  /** The id of the tree or object in which a view finds this row by `partNumber`; 0 if none does. */
  get partOf(): number {
    return 0
  }
  get partNumber(): number {
    return 0
  }
  /** LMDB key, at most 511 bytes. */
  abstract rowKey(): Buffer
  /** The row's value. Not called when `removed`. */
  abstract encodeRow(): Buffer
  /** As encodeRow(), for the checkpoint. A row with large immutable bytes returns them without a copy. */
  imageRow(): RowImage {
    return this.encodeRow()
  }
  /** Bytes this row holds in memory and that a checkpoint would write; for back-pressure. */
  abstract rowBytes(): number
  /** Called when the row's state has become durable and has not changed since, so that it may be evicted. */
  onClean(): void {}
}

/** Deletes the row with the key `keyOf(id, number)`, which has no object in memory. */
export class RemovedRow extends Row {
  override removed = true

  /** @param holder its owner may still change */
  constructor(
    readonly table: Table,
    readonly keyOf: (id: number, number: number) => Buffer,
    readonly id: number,
    readonly number: number,
    readonly holder?: { readonly owner: StoreObject },
  ) {
    super()
  }

  get owner(): StoreObject | undefined {
    return this.holder?.owner
  }

  rowKey(): Buffer {
    return this.keyOf(this.id, this.number)
  }

  encodeRow(): Buffer {
    return Buffer.alloc(0)
  }

  rowBytes(): number {
    return 0
  }
}

export function markDirty(row: Row, epoch: number): void {
  assert(row.dirtyEpoch !== UNLOADED, 'an unloaded row is not changed')
  if (row.dirtyEpoch === 0) row.owner?.countDirty(1)
  row.dirtyEpoch = epoch
}

/** Of a dirty row. */
export function markClean(row: Row): void {
  row.dirtyEpoch = 0
  row.owner?.countDirty(-1)
}

/** Of a clean row that leaves memory while its owner stays: marking it dirty afterwards fails an assertion. */
export function markUnloaded(row: Row): void {
  assert(row.dirtyEpoch === 0, 'only a clean row is unloaded')
  row.dirtyEpoch = UNLOADED
  row.owner?.noteEviction()
}

export function isUnloaded(row: Row): boolean {
  return row.dirtyEpoch === UNLOADED
}

/** Whether its object was dropped. */
export function isDropped(row: Row): boolean {
  return (row.owner?.droppedEpoch ?? 0) !== 0
}

/** Big-endian 6-byte id, so that byte order is numeric order. */
export function putU48(bytes: Uint8Array, at: number, value: number): void {
  const hi = Math.floor(value / 4294967296)
  bytes[at] = hi >>> 8
  bytes[at + 1] = hi
  bytes[at + 2] = value >>> 24
  bytes[at + 3] = value >>> 16
  bytes[at + 4] = value >>> 8
  bytes[at + 5] = value
}

export function getU48(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] << 8) | bytes[at + 1]) * 4294967296 +
    (((bytes[at + 2] << 24) | (bytes[at + 3] << 16) | (bytes[at + 4] << 8) | bytes[at + 5]) >>> 0)
  )
}

/** The key of a row of Metadata or PendingDeletions. */
export function idKey(id: number): Buffer {
  const key = Buffer.allocUnsafe(6)
  putU48(key, 0, id)
  return key
}

/** Key of a row of Pages or Blocks. */
export function numberedKey(id: number, number: number): Buffer {
  const key = Buffer.allocUnsafe(10)
  putU48(key, 0, id)
  key.writeUInt32BE(number, 6)
  return key
}
