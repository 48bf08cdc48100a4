// A cursor over the bytes of one small value, in its stored form. The bytes lie in a cell of the arena while a key has
// them, and otherwise in memory of their own. Offsets count from the record's first byte; `at` is where that lies in
// `bytes` and `view`, and all three may change with every splice().
//
// Invariants: (1) willChange() or splice() precedes every change; (2) a cursor over a cell is closed between commands,
// and is not used afterwards; (3) bytes of a cell are copied before they leave the command.

import { assert } from '../../base/assert.js'
import { copyBytes, copyIntoView, viewOf } from '../../base/copy-bytes.js'
import { crc32c } from '../../native/crc32c.js'
import { NO_CELL } from './cell-arena.js'
import { scratchFor, Slab } from './scratch.js'
import type { PackedStore } from './packed-store.js'

/** The key that a record in a cell belongs to. */
export interface RecordOwner {
  /** Its value has got rows of its own. The record moves to lasting memory. */
  promoted(): void
}

const NOTHING = Buffer.alloc(0)
const NO_VIEW = viewOf(NOTHING)
/** Up to here a loop beats copyWithin(). */
const LOOP_BYTES_MAX = 8

export class PackedRecord {
  bytes: Buffer = NOTHING
  view: DataView = NO_VIEW
  at = 0
  length = 0
  capacity = 0
  cell = NO_CELL
  store: PackedStore | undefined = undefined
  owner: RecordOwner | undefined = undefined
  /** It outlives commands, so it must not keep a shared slab alive. */
  #lasting = false
  #checksum: number | undefined = undefined

  /** A record of `length` arbitrary bytes. */
  static scratch(length: number): PackedRecord {
    const record = new PackedRecord()
    record.#moveTo(scratchFor(length), length)
    record.length = length
    return record
  }

  static copyOf(source: Buffer, from = 0, to = source.length): PackedRecord {
    const record = PackedRecord.scratch(to - from)
    copyIntoView(source, from, to, record.bytes, record.view, record.at)
    return record
  }

  get isClosed(): boolean {
    return this.bytes === NOTHING
  }

  /** What the last checkpoint that took this record wrote for it; 0 if none has. */
  get lastStoredBytes(): number {
    return this.store?.lastStoredBytes(this.cell) ?? 0
  }

  /**
   * For verifying mode: the bytes must stay as they are until willChange(). That call ends the watch, so later commands
   * that use the same cursor are not checked.
   */
  watch(): void {
    this.#checksum = crc32c(this.bytes, this.at, this.at + this.length)
  }

  /** Ends watch(), if it was called. */
  assertUnchanged(): void {
    if (this.#checksum === undefined) return
    const isSame = this.#checksum === crc32c(this.bytes, this.at, this.at + this.length)
    this.#checksum = undefined
    assert(isSame, 'willChange() precedes every change of a packed record')
  }

  willChange(): void {
    this.assertUnchanged()
    if (this.cell !== NO_CELL) this.store!.markDirty(this.cell)
    else assert(!this.isClosed, 'a closed cursor changes nothing')
  }

  /** Replaces `removed` bytes at `offset` with `inserted` arbitrary ones, and returns where those lie in `bytes`. */
  splice(offset: number, removed: number, inserted: number): number {
    const before = this.length
    assert(offset >= 0 && removed >= 0 && offset + removed <= before, 'a change lies within its record')
    this.willChange()
    if (inserted > removed) this.#resize(before + inserted - removed)
    if (inserted !== removed) this.#move(offset + removed, before, offset + inserted)
    if (inserted < removed) this.#resize(before + inserted - removed)
    return this.at + offset
  }

  /** A copy of [from, to) in memory of its own. */
  slice(from = 0, to = this.length): Buffer {
    assert(!this.isClosed && from >= 0 && to <= this.length, 'a read lies within its record')
    const copy = Buffer.allocUnsafe(to - from)
    copyBytes(this.bytes, this.at + from, this.at + to, copy, 0)
    return copy
  }

  copy(): PackedRecord {
    assert(!this.isClosed, 'a closed cursor is not read')
    return PackedRecord.copyOf(this.bytes, this.at, this.at + this.length)
  }

  /** Moves the bytes out of their cell, which the caller frees, or out of their slab. */
  detach(lasting: boolean): void {
    this.#lasting = lasting
    this.#reallocate(this.length)
    this.cell = NO_CELL
    this.store = this.owner = undefined
  }

  close(): void {
    this.#checksum = undefined
    this.bytes = NOTHING
    this.view = NO_VIEW
    this.cell = NO_CELL
    this.at = this.length = this.capacity = 0
    this.store = this.owner = undefined
  }

  #resize(length: number): void {
    if (this.cell !== NO_CELL) return this.store!.resize(this, length)
    if (length > this.capacity) this.#reallocate(length + (length >>> 1))
    this.length = length
  }

  #move(from: number, to: number, target: number): void {
    const { bytes, at } = this
    if (to - from > LOOP_BYTES_MAX) bytes.copyWithin(at + target, at + from, at + to)
    else if (target < from) for (let i = 0; i < to - from; i++) bytes[at + target + i] = bytes[at + from + i]
    else for (let i = to - from - 1; i >= 0; i--) bytes[at + target + i] = bytes[at + from + i]
  }

  #reallocate(capacity: number): void {
    const { bytes, at } = this
    this.#moveTo(this.#lasting ? new Slab(capacity) : scratchFor(capacity), capacity)
    copyIntoView(bytes, at, at + this.length, this.bytes, this.view, this.at)
  }

  #moveTo(slab: Slab, capacity: number): void {
    this.bytes = slab.bytes
    this.view = slab.view
    this.at = slab.take(capacity)
    this.capacity = capacity
  }
}
