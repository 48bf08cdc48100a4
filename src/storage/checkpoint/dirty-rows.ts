// The list of dirty rows, and the snapshot that a checkpoint takes of it. An epoch is the time between two snapshots.
//
// A snapshot takes over the epoch's list in O(1). A row that is about to change again before the checkpoint has encoded
// it is encoded at that moment (copy on write). It keeps its place in the list, because two rows may share a key, such
// as a removed group and its successor, and the later one must win.
//
// Pages are encoded last, tree by tree, so that a reader of a range finds them side by side in the file.

import { assert } from '../../base/assert.js'
import { LongList } from '../../base/long-list.js'
import { isDropped, BorrowedImage, markClean, markDirty, NEVER_STORED } from '../row.js'
import type { Row, RowImage } from '../row.js'
import { rowChecksum, verifiesCheckpoints } from './snapshot-verifier.js'

/** How many of the newest rows withdraw() searches. */
const WITHDRAWN_SCAN_MAX = 16

/**
 * A capturedEpoch from here downwards is the index of the row's image. A Map would grow in pauses of 10 ms.
 */
const FIRST_IMAGE = NEVER_STORED - 1

/** Images up to here are kept side by side in chunks. */
const SHORT_BYTES_MAX = 1024
const CHUNK_BYTES = 64 * 1024
const NO_CHUNK = Buffer.alloc(0)

export class DirtyRows {
  /**
   * The epoch that changes belong to now. Rows of the running snapshot, if any, have the one before or an older one.
   */
  epoch = 1
  /** Bytes of the rows that became dirty in this epoch, roughly. */
  bytes = 0
  /** Bytes of the stream entries that were removed in this epoch. */
  removedBytes = 0
  /** Those of them that were on dirty pages, and that the next checkpoint no longer has to write. */
  discardedBytes = 0
  /** The bytes removed from paged values of any type in this epoch. Infinity after a drop, whose size is unknown. */
  freedBytes = 0
  /** See Rows.beforeSnapshot. */
  readonly preparations: (() => void)[] = []
  #list = new LongList<Row>()
  /** The snapshot whose rows are not all encoded yet. */
  #encoding: CheckpointSnapshot | undefined

  get count(): number {
    return this.#list.length
  }

  at(index: number): Row | undefined {
    return this.#list.at(index)
  }

  /** As Rows.snapshotPending. */
  get snapshotPending(): boolean {
    return this.#encoding !== undefined
  }

  markDirty(row: Row): void {
    if (row.dirtyEpoch === this.epoch) return
    if (row.dirtyEpoch !== 0 && this.#encoding !== undefined) this.#encoding.capture(row)
    markDirty(row, this.epoch)
    this.bytes += row.rowBytes()
    this.#list.push(row)
  }

  /** As Rows.capture. */
  capture(row: Row): void {
    this.#encoding?.capture(row)
  }

  /** As Rows.markNew. */
  markNew(row: Row): void {
    row.capturedEpoch = NEVER_STORED
    this.markDirty(row)
  }

  /** As Rows.withdraw. */
  withdraw(row: Row): boolean {
    if (row.capturedEpoch !== NEVER_STORED || row.dirtyEpoch !== this.epoch) return false
    const list = this.#list
    const end = Math.max(list.length - WITHDRAWN_SCAN_MAX, 0)
    for (let i = list.length - 1; i >= end; i--) {
      if (list.at(i) !== row) continue
      list.remove(i)
      markClean(row)
      this.bytes = Math.max(this.bytes - row.rowBytes(), 0)
      return true
    }
    return false
  }

  /** Ends the epoch. The snapshot before must have been finished or given back. */
  takeSnapshot(): CheckpointSnapshot {
    for (const prepare of this.preparations) prepare()
    const snapshot = new CheckpointSnapshot(this.epoch, this.#list, this.bytes)
    this.epoch++
    this.#list = new LongList()
    this.bytes = this.removedBytes = this.discardedBytes = this.freedBytes = 0
    this.#encoding = snapshot
    return snapshot
  }

  /** Every row of the snapshot is encoded, so a change needs no copy any more. */
  encoded(): void {
    this.#encoding = undefined
  }

  /** Takes the rows of a snapshot back whose checkpoint failed, before those of this epoch. */
  giveBack(snapshot: CheckpointSnapshot): void {
    this.#encoding = undefined
    const list = new LongList<Row>()
    for (const row of snapshot.rows) {
      if (row.capturedEpoch <= FIRST_IMAGE) row.capturedEpoch = snapshot.epoch
      if (row.dirtyEpoch !== snapshot.epoch) continue
      if (snapshot.isObsolete(row)) {
        markClean(row)
        continue
      }
      row.dirtyEpoch = this.epoch
      list.push(row)
    }
    for (const row of this.#list) list.push(row)
    this.#list = list
    this.bytes += snapshot.bytes
  }
}

export class CheckpointSnapshot {
  /** Encodings of rows that changed again before their turn; undefined for a removed row. */
  readonly #captured = new LongList<RowImage | undefined>()
  /** By position in `rows`; only while checkpoints are verified. */
  readonly #expected: Uint32Array | undefined
  #chunk = NO_CHUNK
  #chunkUsed = 0
  #next = 0
  /** The indexes of the pages that were passed over, by tree. */
  readonly #pages = new Map<number, number[]>()
  #pagesLeft = 0
  readonly #pageOrder = inOrder(this.#pages)
  #nextClean = 0

  constructor(
    readonly epoch: number,
    readonly rows: LongList<Row>,
    readonly bytes: number,
  ) {
    if (!verifiesCheckpoints()) return
    this.#expected = Uint32Array.from(rows, row =>
      this.isObsolete(row) ? 0 : rowChecksum(row, row.removed ? undefined : row.imageRow()),
    )
  }

  get allEncoded(): boolean {
    return this.#next === this.rows.length && this.#pagesLeft === 0
  }

  /** The row's object had been dropped before the snapshot, so the row need not be written. */
  isObsolete(row: Row): boolean {
    const dropped = row.owner?.droppedEpoch ?? 0
    return dropped !== 0 && dropped <= this.epoch
  }

  /** Encodes a row of this snapshot now, because it is about to change. */
  capture(row: Row): void {
    const isTaken = row.capturedEpoch === this.epoch || row.capturedEpoch <= FIRST_IMAGE
    if (row.dirtyEpoch !== this.epoch || isTaken || this.isObsolete(row)) return
    row.capturedEpoch = FIRST_IMAGE - this.#captured.push(row.removed ? undefined : this.#kept(row.imageRow()))
  }

  #kept(image: RowImage): RowImage {
    if (image instanceof BorrowedImage || image.length > SHORT_BYTES_MAX) return image
    if (this.#chunkUsed + image.length > this.#chunk.length) {
      this.#chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES)
      this.#chunkUsed = 0
    }
    const from = this.#chunkUsed
    this.#chunk.set(image, from)
    this.#chunkUsed += image.length
    return new BorrowedImage(this.#chunk, from, this.#chunkUsed)
  }

  /** Takes one step, which hands at most one row and its value (undefined: to be deleted) to `put`. */
  encodeNext(put: (row: Row, value: RowImage | undefined) => void): void {
    assert(!this.allEncoded, 'there are rows left to encode')
    if (this.#next === this.rows.length) {
      this.#pagesLeft--
      return this.#encode(this.#pageOrder.next().value!, put)
    }
    const index = this.#next++
    const treeId = this.rows.at(index)!.pageOfTree
    if (treeId === undefined) return this.#encode(index, put)
    this.#pagesLeft++
    if (this.#pages.get(treeId)?.push(index) === undefined) this.#pages.set(treeId, [index])
  }

  #encode(index: number, put: (row: Row, value: RowImage | undefined) => void): void {
    const row = this.rows.at(index)!
    if (this.isObsolete(row)) return
    const place = FIRST_IMAGE - row.capturedEpoch
    row.capturedEpoch = this.epoch
    let image: RowImage | undefined
    if (place >= 0) {
      image = this.#captured.at(place)
      this.#captured.set(place, undefined)
    } else if (!row.removed) image = row.imageRow()
    if (this.#expected !== undefined && this.#expected[index] !== rowChecksum(row, image)) {
      const name = `${row.constructor.name} ${row.rowKey().toString('hex')}`
      assert(false, `${name} changed after the checkpoint's snapshot point without being marked dirty first`)
    }
    put(row, image)
  }

  /** After the commit: marks up to `max` rows clean unless they have changed again. True while there are more. */
  cleanSome(max: number): boolean {
    const end = Math.min(this.#nextClean + max, this.rows.length)
    for (; this.#nextClean < end; this.#nextClean++) {
      const row = this.rows.at(this.#nextClean)
      if (row?.dirtyEpoch !== this.epoch) continue
      markClean(row)
      if (!row.removed && !isDropped(row)) row.onClean()
    }
    return this.#nextClean < this.rows.length
  }
}

function* inOrder(lists: ReadonlyMap<number, number[]>): Generator<number, undefined> {
  for (const list of lists.values()) yield* list
}
