// Keeps packed records: in the arena while they are dirty or in use, and in shared blocks from their checkpoint on. The
// key directory points to one or the other. Why: docs/internals/storage.md#packed-records.
//
// Invariants: (1) a dirty record is in the arena, and in the dirty list of its epoch; (2) a record's stored copy dies
// in the epoch of its first change, so one checkpoint stores both facts; (3) cells move or are evicted only while no
// cursor is open.

import { assert } from '../../base/assert.js'
import { copyIntoView } from '../../base/copy-bytes.js'
import type { Attempt } from '../cache/attempt.js'
import { verifiesCheckpoints } from '../checkpoint/snapshot-verifier.js'
import { DeltaBlocks } from '../deltas/delta-blocks.js'
import type { StoredRun } from '../deltas/run-list.js'
import type { Environment } from '../lmdb/environment.js'
import { BlockBuilder, bytesFilling } from './block-builder.js'
import type { ListedKey } from './block-builder.js'
import { indexIn, PACKED_NAME_BYTES_MAX, weightOf } from './block-format.js'
import { BlockTable } from './block-table.js'
import { byteOf, CellArena, NO_CELL, wordOf } from './cell-arena.js'
import type { Cell } from './cell-arena.js'
import {
  CHUNK_CAPTURED,
  CHUNK_OWNER,
  Header,
  HEADER_BYTES,
  HEADER_WORDS,
  nameBytesIn,
  REFERENCED,
  setChunkId,
  sizesOf,
  storedBytesIn,
} from './cell-header.js'
import { ChunkCells } from './chunk-cells.js'
import { IntList } from './int-list.js'
import { PackedBound } from './packed-bound.js'
import { PackedSnapshot } from './packed-snapshot.js'
import { PackedRecord } from './packed-record.js'
import { RewriteCost } from './rewrite-cost.js'
import { RewriteCredit } from './rewrite-credit.js'

/** A directory whose keys have packed records. `key` is its own reference to one of them. */
export interface RecordOwner {
  moved(key: number, cell: Cell): void
  evicted(key: number, stored: StoredPlace): void
  describe(key: number, into: ListedKey): void
}

export interface StoredPlace {
  readonly block: number
  /** See placeOf(). */
  readonly place: number
  /** What it takes in the block. */
  readonly length: number
}

export interface PackedHost {
  /** Cells count as held bytes. */
  readonly cache: { heldBytes: number; readonly tick: number }
  readonly attempt: Attempt
  readonly environment: Environment
  /** As Rows.readRecord(). */
  readRecord(stored: StoredRun): Buffer
}

const BLOCK_PAGES = 8
const EVICTION_VISITS_MAX = 4096
const COMPACTION_STEP_BYTES = 256 * 1024
/** A record moves to a smaller cell when it fills less than this share of its own. */
const FILL_MIN = 0.4
const SHRUNK_BYTES_MIN = 512
/** The next records may not compress at all. */
const STORED_SHARE_MIN = 0.8

export class PackedStore {
  /** A value that grows beyond it gets rows of its own. */
  readonly bound = new PackedBound()
  readonly rewriteCost = new RewriteCost()
  readonly rewriteCredit = new RewriteCredit()
  /** Of either row of a block that has several records. */
  blockBytes = bytesFilling(BLOCK_PAGES)
  /** Blocks of one page fit anywhere, but waste a sixth or so. */
  singlePages = false
  /** For a full disk: each block then fits where another was, and the cleaner sees the room that it leaves unused. */
  padsBlocks = false
  /** Of the cells that changed in this epoch, and of those in the running checkpoint. */
  dirtyBytes = 0
  snapshotBytes = 0
  /** Called while the table is exactly as a checkpoint has stored it. */
  onCommitted: (() => void) | undefined = undefined
  readonly arena = new CellArena()
  readonly table = new BlockTable()
  readonly builder = new BlockBuilder()
  /** The other user of the blocks. */
  readonly deltas: DeltaBlocks
  /** The other user of the arena. */
  readonly chunks: ChunkCells
  readonly #host: PackedHost
  readonly #owners: (RecordOwner | undefined)[] = []
  /** What the records of the last checkpoint took in blocks, as a share of their cells. */
  #storedShare = 1
  #epoch = 1
  /** Records whose epoch is this or less are clean. */
  #cleanEpoch = 0
  #dirty = new IntList()
  /** The running checkpoint's snapshot, kept after its commit until the records that it replaced are released. */
  #snapshot: PackedSnapshot | undefined
  #committedSnapshot: PackedSnapshot | undefined

  constructor(host: PackedHost) {
    this.#host = host
    this.deltas = new DeltaBlocks(this.table, host.environment, host.cache)
    this.chunks = new ChunkCells(this, host.cache)
  }

  get hasChanges(): boolean {
    return this.dirtyBytes > 0 || (this.#snapshot === undefined && (this.table.hasChanges || this.deltas.hasChanges))
  }

  /** Includes some records that were deleted again. */
  get dirtyCount(): number {
    return this.#dirty.length
  }

  /** What the dirty records will probably take in blocks. */
  get dirtyStoredBytes(): number {
    return this.dirtyBytes * this.#storedShare
  }

  get cleanBytes(): number {
    return this.arena.usedBytes - this.dirtyBytes - this.snapshotBytes
  }

  get blockBytesMax(): number {
    return this.singlePages ? Math.min(this.blockBytes, bytesFilling(1)) : this.blockBytes
  }

  /** Returns the number by which other methods know it. */
  addOwner(owner: RecordOwner): number {
    const free = this.#owners.indexOf(undefined)
    const number = free < 0 ? this.#owners.length : free
    this.#owners[number] = owner
    return number
  }

  removeOwner(number: number): void {
    this.#owners[number] = undefined
  }

  /** The directory refers to the cell's key as `key` from now on. */
  setKey(cell: Cell, key: number): void {
    this.arena.chunkOf(cell).words[wordOf(cell) + Header.Key] = key
  }

  /** Moves a record that no key has into a dirty cell. */
  adopt(record: PackedRecord, owner: number, key: number, nameBytes: number): Cell {
    assert(record.cell === NO_CELL && !record.isClosed, 'a record belongs to one key')
    assert(nameBytes <= PACKED_NAME_BYTES_MAX, 'a key with a long name is not packed')
    const cell = this.#fill(owner, key, nameBytes, record.bytes, record.at, record.length)
    this.markDirty(cell)
    this.#point(record, cell)
    return cell
  }

  /** Reads a stored record into a clean cell. @throws PageMiss, CorruptionError */
  load(owner: number, key: number, nameBytes: number, stored: StoredPlace): Cell {
    const { block, place, length } = stored
    const serial = this.table.groupOf(block).serialOf(block)
    const record = this.#host.readRecord({ block, serial, place, storedBytes: length, isKey: true })
    return this.loadFrom(record, owner, key, nameBytes, stored)
  }

  /** As load(), of a record that was read and verified. */
  loadFrom(record: Buffer, owner: number, key: number, nameBytes: number, { block, place, length }: StoredPlace): Cell {
    const cell = this.#fill(owner, key, nameBytes, record, 0, record.length)
    const { words } = this.arena.chunkOf(cell)
    words[wordOf(cell) + Header.Block] = block
    words[wordOf(cell) + Header.Place] = place
    words[wordOf(cell) + Header.Sizes] = sizesOf(length, nameBytes)
    return cell
  }

  /** Copies a chunk of stream entries into a clean cell. */
  addChunk(id: number, bytes: Buffer, from: number, length: number): Cell {
    const cell = this.#fill(CHUNK_OWNER, 0, 0, bytes, from, length)
    const { words } = this.arena.chunkOf(cell)
    setChunkId(words, wordOf(cell), id)
    words[wordOf(cell) + Header.Block] = CHUNK_CAPTURED
    return cell
  }

  isClean(cell: Cell): boolean {
    return this.arena.chunkOf(cell).words[wordOf(cell) + Header.Epoch] <= this.#cleanEpoch
  }

  isOfThisEpoch(cell: Cell): boolean {
    return this.arena.chunkOf(cell).words[wordOf(cell) + Header.Epoch] === this.#epoch
  }

  /** Call before a collection changes. */
  noteChange({ cell, length }: PackedRecord): void {
    if (cell !== NO_CELL) this.rewriteCost.noteChange(length, this.bound.bytes, !this.isOfThisEpoch(cell))
  }

  lastStoredBytes(cell: Cell): number {
    return storedBytesIn(this.arena.chunkOf(cell).words[wordOf(cell) + Header.Sizes])
  }

  /** @param isReuse false right after load(), so that records which are read once are evicted first */
  open(cell: Cell, isReuse = true): PackedRecord {
    const record = new PackedRecord()
    this.#point(record, cell)
    if (isReuse) this.arena.chunkOf(cell).words[wordOf(cell) + Header.Sizes] |= REFERENCED
    return record
  }

  /** Block 0 while it is dirty. */
  storedPlaceOf(cell: Cell): StoredPlace {
    const { words } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    return {
      block: words[at + Header.Block],
      place: words[at + Header.Place],
      length: storedBytesIn(words[at + Header.Sizes]),
    }
  }

  /** Call before the record, or what the directory says about its key, changes. */
  markDirty(cell: Cell): void {
    this.#host.attempt.changing()
    const { words, size } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    if (words[at + Header.Epoch] === this.#epoch) return
    this.#supersede(cell)
    this.rewriteCredit.noteRewrite(storedBytesIn(words[at + Header.Sizes]))
    words[at + Header.Epoch] = this.#epoch
    words[at + Header.DirtyAt] = this.#dirty.push(cell)
    this.dirtyBytes += size.cellBytes
  }

  /** Sets the length, moving the record to a cell of another size if that fits better. */
  resize(record: PackedRecord, length: number): void {
    const { capacity } = record
    if (length > capacity || (length < capacity * FILL_MIN && capacity > SHRUNK_BYTES_MIN)) this.#move(record, length)
    record.length = length
    this.arena.chunkOf(record.cell).words[wordOf(record.cell) + Header.Length] = length
  }

  /** Moves a record that is dirty in this epoch to a cell with room for `capacity` bytes, which is more than it has. */
  reserve(record: PackedRecord, capacity: number): void {
    this.#move(record, capacity)
  }

  /** Deletes a record. The directory must still describe its key. */
  remove(cell: Cell): void {
    this.#host.attempt.changing()
    const { words, size } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    if (words[at + Header.Epoch] === this.#epoch) {
      const dirty = this.#dirty
      assert(dirty.at(words[at + Header.DirtyAt]) === cell, 'a dirty record is in the dirty list of its epoch')
      dirty.set(words[at + Header.DirtyAt], NO_CELL)
      while (dirty.length > 0 && dirty.at(dirty.length - 1) === NO_CELL) dirty.length--
      this.dirtyBytes -= size.cellBytes
    } else this.#supersede(cell)
    this.#free(cell)
  }

  /** Deletes a record that is not in the arena, without reading it. */
  removeStored({ block, place, length }: StoredPlace, nameBytes: number): void {
    this.#host.attempt.changing()
    this.#markDead(block, place, weightOf(length, nameBytes))
  }

  /** Frees a cell that has no cursor. False while it is dirty. */
  evict(cell: Cell): boolean {
    const { words } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    if (words[at + Header.Epoch] > this.#cleanEpoch) return false
    assert(words[at + Header.Block] !== 0, 'a clean record has a stored copy')
    if (words[at + Header.Owner] === CHUNK_OWNER) this.chunks.evicted(cell)
    else this.#owners[words[at + Header.Owner]]!.evicted(words[at + Header.Key], this.storedPlaceOf(cell))
    this.#free(cell)
    return true
  }

  /** Evicts by CLOCK. Returns the bytes freed, but at least 1 while clean records are left to visit. */
  evictSome(bytes: number): number {
    const { arena } = this
    const before = arena.usedBytes
    for (let visits = 0; visits < EVICTION_VISITS_MAX && this.cleanBytes > 0; visits++) {
      const cell = arena.next()
      const { words } = arena.chunkOf(cell)
      const at = wordOf(cell) + Header.Sizes
      if ((words[at] & REFERENCED) !== 0) words[at] &= ~REFERENCED
      else if (this.evict(cell) && before - arena.usedBytes >= bytes) break
    }
    return Math.max(before - arena.usedBytes, this.cleanBytes > 0 ? 1 : 0)
  }

  /** Gives the memory of some free cells back. */
  compactSome(): void {
    this.arena.compact(COMPACTION_STEP_BYTES, cell => this.#announce(cell))
  }

  describeKey(cell: Cell, key: ListedKey): void {
    const { words } = this.arena.chunkOf(cell)
    this.#owners[words[wordOf(cell) + Header.Owner]]!.describe(words[wordOf(cell) + Header.Key], key)
  }

  /** Ends the epoch. The snapshot before must have been settled. */
  takeSnapshot(): PackedSnapshot {
    assert(this.#snapshot === undefined && this.#committedSnapshot === undefined, 'one checkpoint runs at a time')
    if (verifiesCheckpoints()) this.#verifyDirtyList()
    this.#snapshot = new PackedSnapshot(this, this.#epoch++, this.#dirty)
    this.#dirty = new IntList()
    this.deltas.takeSnapshot()
    this.rewriteCost.endEpoch()
    this.rewriteCredit.endEpoch()
    this.snapshotBytes = this.dirtyBytes
    this.dirtyBytes = 0
    return this.#snapshot
  }

  /** Call when readers see the committed checkpoint, until it returns false. */
  settleSome(max: number): boolean {
    if (this.#snapshot !== undefined) {
      this.#storedShare = Math.max(this.#snapshot.weight / this.#snapshot.cellBytes || 1, STORED_SHARE_MIN)
      this.#committedSnapshot = this.#snapshot
      this.#cleanEpoch = this.#snapshot.epoch
      this.#snapshot = undefined
      this.snapshotBytes = 0
      this.table.committed()
      this.deltas.committed()
      this.onCommitted?.()
    }
    if (this.#committedSnapshot?.applyDeaths(max) === true) return true
    this.#committedSnapshot = undefined
    return this.deltas.applyDeaths()
  }

  /** The checkpoint has failed: its records are dirty again. */
  giveBack(): void {
    const snapshot = this.#snapshot
    assert(snapshot !== undefined, 'only a running checkpoint fails')
    this.#snapshot = undefined
    this.deltas.giveBack()
    snapshot.abort()
    snapshot.applyDeaths(Infinity)
    for (let i = 0; i < snapshot.cells.length; i++) {
      const cell = snapshot.cells.at(i)
      if (cell === NO_CELL) continue
      const { words } = this.arena.chunkOf(cell)
      const at = wordOf(cell)
      words[at + Header.Block] = 0
      words[at + Header.Epoch] = this.#epoch
      words[at + Header.DirtyAt] = this.#dirty.push(cell)
    }
    this.dirtyBytes += this.snapshotBytes
    this.snapshotBytes = 0
  }

  #verifyDirtyList(): void {
    let bytes = 0
    for (let i = 0; i < this.#dirty.length; i++) {
      const cell = this.#dirty.at(i)
      if (cell === NO_CELL) continue
      const { words, size } = this.arena.chunkOf(cell)
      const at = wordOf(cell)
      const isListed = words[at + Header.Epoch] === this.#epoch && words[at + Header.DirtyAt] === i
      assert(isListed && words[at + Header.Key] !== 0, 'the dirty list holds the live records of this epoch')
      assert(words[at + Header.Block] === 0, 'a changed record has no live stored copy')
      bytes += size.cellBytes
    }
    assert(bytes === this.dirtyBytes, 'the dirty list holds every dirty record')
  }

  /** The record's present bytes belong to an earlier epoch, and end with this one. */
  #supersede(cell: Cell): void {
    const { words, size } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    const snapshot = this.#snapshot
    if (snapshot !== undefined && words[at + Header.Epoch] === snapshot.epoch) {
      assert(snapshot.cells.at(words[at + Header.DirtyAt]) === cell, 'a dirty record is in the dirty list of its epoch')
      snapshot.capture(cell)
      snapshot.cells.set(words[at + Header.DirtyAt], NO_CELL)
      this.snapshotBytes -= size.cellBytes
    }
    const block = words[at + Header.Block]
    words[at + Header.Block] = 0
    if (block === 0 || block === CHUNK_CAPTURED) return
    const sizes = words[at + Header.Sizes]
    this.#markDead(block, words[at + Header.Place], weightOf(storedBytesIn(sizes), nameBytesIn(sizes)))
  }

  #markDead(block: number, place: number, weight: number): void {
    if (this.#snapshot === undefined) this.table.markDead(block, indexIn(place), weight)
    else this.#snapshot.deferDeath(block, indexIn(place), weight)
  }

  /** A clean cell that is stored nowhere. */
  #fill(owner: number, key: number, nameBytes: number, source: Buffer, from: number, length: number): Cell {
    const cell = this.#allocate(length)
    const { words, bytes, view } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    words[at + Header.Key] = key
    words[at + Header.Owner] = owner
    words[at + Header.Epoch] = words[at + Header.Block] = 0
    words[at + Header.Length] = length
    words[at + Header.Sizes] = sizesOf(0, nameBytes)
    copyIntoView(source, from, from + length, bytes, view, byteOf(cell) + HEADER_BYTES)
    return cell
  }

  /** Of a record that is dirty in this epoch. Keeps as many of its bytes as fit `length`. */
  #move(record: PackedRecord, length: number): void {
    const old = record.cell
    const source = this.arena.chunkOf(old)
    assert(source.words[wordOf(old) + Header.Epoch] === this.#epoch, 'a record is marked dirty before it is resized')
    const cell = this.#allocate(length)
    const target = this.arena.chunkOf(cell)
    for (let i = 0; i < HEADER_WORDS; i++) target.words[wordOf(cell) + i] = source.words[wordOf(old) + i]
    const end = record.at + Math.min(record.length, length)
    copyIntoView(source.bytes, record.at, end, target.bytes, target.view, byteOf(cell) + HEADER_BYTES)
    this.dirtyBytes += target.size.cellBytes - source.size.cellBytes
    this.#free(old)
    this.#announce(cell)
    this.#point(record, cell)
  }

  /** Updates whatever refers to a cell that has moved. */
  #announce(cell: Cell): void {
    const { words } = this.arena.chunkOf(cell)
    const at = wordOf(cell)
    const epoch = words[at + Header.Epoch]
    if (epoch === this.#epoch) this.#dirty.set(words[at + Header.DirtyAt], cell)
    else if (epoch === this.#snapshot?.epoch) this.#snapshot.cells.set(words[at + Header.DirtyAt], cell)
    if (words[at + Header.Owner] === CHUNK_OWNER) this.chunks.moved(cell)
    else this.#owners[words[at + Header.Owner]]!.moved(words[at + Header.Key], cell)
  }

  #point(record: PackedRecord, cell: Cell): void {
    const { bytes, view, words, size } = this.arena.chunkOf(cell)
    record.bytes = bytes
    record.view = view
    record.at = byteOf(cell) + HEADER_BYTES
    record.length = words[wordOf(cell) + Header.Length]
    record.capacity = size.cellBytes - HEADER_BYTES
    record.cell = cell
    record.store = this
  }

  #allocate(length: number): Cell {
    const before = this.arena.usedBytes
    const cell = this.arena.allocate(HEADER_BYTES + length)
    this.#host.cache.heldBytes += this.arena.usedBytes - before
    return cell
  }

  #free(cell: Cell): void {
    this.#host.cache.heldBytes -= this.arena.chunkOf(cell).size.cellBytes
    this.arena.free(cell)
  }
}
