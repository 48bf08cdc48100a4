// The packed records and chunks of one checkpoint. Each is copied into a block when its turn comes, or earlier if it is
// about to change again; their order does not matter.
//
// Invariant: from the snapshot point until the checkpoint's fate is known, the block table gains this snapshot's blocks
// and changes in no other way. Records that die meanwhile wait here.

import { assert } from '../../base/assert.js'
import { crc32c } from '../../native/crc32c.js'
import { verifiesCheckpoints } from '../checkpoint/snapshot-verifier.js'
import { chunkKey } from '../deltas/stored-chunk.js'
import { BorrowedImage, Table } from '../row.js'
import { ListedKey, NO_ROOM } from './block-builder.js'
import { blockKey } from './block-format.js'
import type { PutRow } from './block-table.js'
import { byteOf, NO_CELL, wordOf } from './cell-arena.js'
import type { Cell } from './cell-arena.js'
import { CHUNK_CAPTURED, CHUNK_OWNER, chunkIdIn, Header, HEADER_BYTES, REFERENCED, sizesOf } from './cell-header.js'
import { IntList } from './int-list.js'
import type { PackedStore } from './packed-store.js'

const CELLS_PER_STEP = 16
const key = new ListedKey()

export class PackedSnapshot {
  /** Of the records that it has captured: in their cells, and in blocks. */
  cellBytes = 0
  weight = 0
  readonly #parts: PackedStore
  /** Numbers of the blocks that it made. */
  readonly #blocks = new Set<number>()
  /** Rows that were made between two steps. */
  #waiting: Parameters<PutRow>[] = []
  /** Set during a step. */
  #put: PutRow | undefined
  /** Block, index and weight of each record that has died. */
  readonly #deaths = new IntList()
  #deathsApplied = 0
  /** By position in `cells`; only while checkpoints are verified. */
  readonly #expected: Uint32Array | undefined

  /** @param cells the dirty list of the epoch; NO_CELL where a record has changed again or is gone */
  constructor(
    parts: PackedStore,
    readonly epoch: number,
    readonly cells: IntList,
  ) {
    this.#parts = parts
    if (!verifiesCheckpoints()) return
    this.#expected = Uint32Array.from({ length: cells.length }, (_, i) => this.#checksum(cells.at(i)))
  }

  /** Hands all rows to `put`, a few in each step. The checkpoint's runs must have been added. */
  *encoding(put: PutRow): Generator<void, void, undefined> {
    for (let at = 0; at < this.cells.length; at += CELLS_PER_STEP) {
      this.#step(put, at)
      yield
    }
    this.#put = put
    this.#flushWaiting(put)
    this.#endBlock(this.#parts.padsBlocks)
    yield* this.#parts.deltas.finishing(put)
    yield* this.#parts.table.encoding(put)
  }

  /** Copies a record of this snapshot into a block, unless that is done. */
  capture(cell: Cell): void {
    const { arena, builder, table, blockBytesMax } = this.#parts
    const { words, bytes, size } = arena.chunkOf(cell)
    const at = wordOf(cell)
    if (words[at + Header.Block] !== 0) return
    assert(words[at + Header.Epoch] === this.epoch, 'a snapshot captures only the records of its epoch')
    if (this.#expected !== undefined) {
      const isSame = this.#expected[words[at + Header.DirtyAt]] === this.#checksum(cell)
      assert(isSame, "a packed key changed after the checkpoint's snapshot point without being marked dirty first")
    }
    const from = byteOf(cell) + HEADER_BYTES
    const length = words[at + Header.Length]
    this.cellBytes += size.cellBytes
    if (words[at + Header.Owner] === CHUNK_OWNER) {
      const chunk = { bytes, from, to: from + length, offset: 0 }
      this.weight += this.#parts.deltas.addChunk(chunkKey(chunkIdIn(words, at)), chunk, this.#emit)
      words[at + Header.Block] = CHUNK_CAPTURED
      return
    }
    this.#parts.describeKey(cell, key)
    let place = builder.block === 0 ? NO_ROOM : builder.add(key, bytes, from, length, blockBytesMax)
    if (place === NO_ROOM) {
      this.#endBlock()
      builder.begin(table.allocate(), table.nextSerial())
      this.#blocks.add(builder.block)
      place = builder.add(key, bytes, from, length, blockBytesMax)
    }
    words[at + Header.Block] = builder.block
    words[at + Header.Place] = place
    words[at + Header.Sizes] = sizesOf(builder.storedBytes, key.nameBytes) | (words[at + Header.Sizes] & REFERENCED)
  }

  deferDeath(block: number, index: number, weight: number): void {
    this.#deaths.push(block)
    this.#deaths.push(index)
    this.#deaths.push(weight)
  }

  /** After the commit or abort(): tells the table of up to `max` deaths. True while there are more. */
  applyDeaths(max: number): boolean {
    const deaths = this.#deaths
    const end = Math.min(this.#deathsApplied + 3 * max, deaths.length)
    for (let at = this.#deathsApplied; at < end; at += 3) {
      if (deaths.at(at) !== 0) this.#parts.table.markDead(deaths.at(at), deaths.at(at + 1), deaths.at(at + 2))
    }
    this.#deathsApplied = end
    return end < deaths.length
  }

  /** The checkpoint has failed: its blocks do not exist. */
  abort(): void {
    const { table, builder } = this.#parts
    builder.block = 0
    for (const block of this.#blocks) table.remove(block)
    const deaths = this.#deaths
    for (let at = 0; at < deaths.length; at += 3) if (this.#blocks.has(deaths.at(at))) deaths.set(at, 0)
  }

  #step(put: PutRow, from: number): void {
    const { cells } = this
    this.#flushWaiting(put)
    this.#put = put
    for (let i = from, end = Math.min(from + CELLS_PER_STEP, cells.length); i < end; i++) {
      const cell = cells.at(i)
      if (cell !== NO_CELL) this.capture(cell)
    }
    this.#put = undefined
  }

  #flushWaiting(put: PutRow): void {
    if (this.#waiting.length === 0) return
    for (const [table, rowKey, value] of this.#waiting) put(table, rowKey, value)
    this.#waiting = []
  }

  #endBlock(pads = false): void {
    const { builder, table } = this.#parts
    const { block } = builder
    if (block === 0) return
    this.weight += builder.weight
    table.add(block, builder.serial, builder.count, builder.weight, pads ? builder.pad(this.#parts.blockBytesMax) : 0)
    const { records, list } = builder.end()
    this.#emit(Table.Records, blockKey(block), records)
    this.#emit(Table.KeyLists, blockKey(block), list)
  }

  readonly #emit: PutRow = (table, rowKey, value) => {
    if (this.#put !== undefined) return this.#put(table, rowKey, value)
    this.#waiting.push([table, rowKey, value instanceof BorrowedImage ? value.whole() : Buffer.from(value!)])
  }

  #checksum(cell: Cell): number {
    if (cell === NO_CELL) return 0
    const { words, bytes } = this.#parts.arena.chunkOf(cell)
    const from = byteOf(cell) + HEADER_BYTES
    const ofBytes = crc32c(bytes, from, from + words[wordOf(cell) + Header.Length])
    if (words[wordOf(cell) + Header.Owner] === CHUNK_OWNER) return ofBytes >>> 0
    this.#parts.describeKey(cell, key)
    const ofKey = Math.imul(key.expireAtMs | 0, 31) ^ (key.fieldsExpireAtMs | 0) ^ key.typeCode
    return (ofBytes ^ ofKey) >>> 0
  }
}
