// Appends the runs and chunks of a checkpoint to shared blocks, and tells the block table which of them have died.
// Why: docs/internals/storage.md#deltas.
//
// Invariant: a list of dead runs is deleted by the checkpoint that stores their deaths in the block table. So a crash
// loses no death, and a failed checkpoint has none to undo.

import { assert } from '../../base/assert.js'
import { CorruptionError, StoreError, unlessCorrupt } from '../../base/errors.js'
import type { Environment } from '../lmdb/environment.js'
import { BlockBuilder, bytesFilling, ListedKey, NO_ROOM } from '../packed/block-builder.js'
import { blockKey, indexIn, STORED_RECORD, weightOf } from '../packed/block-format.js'
import type { BlockTable, PutRow } from '../packed/block-table.js'
import { CODE_BYTES } from '../../native/huffman.js'
import { Table } from '../row.js'
import { RUN_EDIT } from './run-index.js'
import { DEAD_RUNS_PREFIX, RUN, RUN_KEY_BYTES, runsOf } from './run-list.js'
import type { RunImage } from './run-row.js'
import { isChunkKey } from './stored-chunk.js'

/** A cold page reads a block for each of its runs. */
const BLOCK_BYTES = bytesFilling(1)
/** A longer run is stored as several. */
const RUN_BYTES_MAX = BLOCK_BYTES - CODE_BYTES - STORED_RECORD.BODY
const DEAD_LISTS_PER_STEP = 4

type Source = Pick<RunImage, 'bytes' | 'from' | 'to' | 'offset' | 'old'>

export class DeltaBlocks {
  /** The longest block that has several chunks. */
  chunkBlockBytes = BLOCK_BYTES
  /** The memory of the runs that were made in this epoch. */
  dirtyBytes = 0
  #snapshotBytes = 0
  readonly #table: BlockTable
  readonly #store: Pick<Environment, 'keys' | 'read'>
  readonly #cache: { heldBytes: number }
  #runBuilder: BlockBuilder | undefined
  #chunkBuilder: BlockBuilder | undefined
  readonly #key = new ListedKey()
  readonly #edit = Buffer.alloc(RUN_EDIT.BYTES)
  /** Of the running checkpoint. */
  #blocks: number[] = []
  /** Keys of the lists of dead runs that the block table has been told of, ascending. */
  #applied: Buffer[] = []

  constructor(table: BlockTable, store: Pick<Environment, 'keys' | 'read'>, cache: { heldBytes: number }) {
    this.#table = table
    this.#store = store
    this.#cache = cache
  }

  get hasChanges(): boolean {
    return this.#applied.length > 0
  }

  /** Counts memory of runs until their checkpoint is committed. */
  hold(bytes: number): void {
    this.dirtyBytes += bytes
    this.#cache.heldBytes += bytes
  }

  takeSnapshot(): void {
    assert(this.#snapshotBytes === 0 && this.#blocks.length === 0, 'the previous checkpoint has ended')
    this.#snapshotBytes = this.dirtyBytes
    this.dirtyBytes = 0
  }

  /** Hands the edit of its page's list to `put`, and any block that becomes full. */
  add(key: Buffer, run: RunImage, put: PutRow): void {
    if (isChunkKey(key)) {
      this.addChunk(key, run, put)
      return
    }
    const builder = (this.#runBuilder ??= new BlockBuilder(false))
    for (let at = run.from; at < run.to; at += RUN_BYTES_MAX) {
      this.#addRecord(builder, key, run, at, Math.min(run.to, at + RUN_BYTES_MAX), put)
    }
  }

  /** Returns the chunk's stored size. Chunks are compressed and outlive most runs, so they have blocks of their own. */
  addChunk(key: Buffer, chunk: Source, put: PutRow): number {
    const builder = (this.#chunkBuilder ??= new BlockBuilder())
    this.#addRecord(builder, key, chunk, chunk.from, chunk.to, put)
    return builder.storedBytes
  }

  #addRecord(builder: BlockBuilder, key: Buffer, run: Source, from: number, to: number, put: PutRow): void {
    const bytesMax = builder === this.#chunkBuilder ? this.chunkBlockBytes : BLOCK_BYTES
    const listed = this.#key
    listed.bytes = key
    listed.nameBytes = key.length
    let place = builder.block === 0 ? NO_ROOM : builder.add(listed, run.bytes, from, to - from, bytesMax)
    if (place === NO_ROOM) {
      this.#endBlock(builder, put)
      builder.begin(this.#table.allocate(), this.#table.nextSerial())
      this.#blocks.push(builder.block)
      place = builder.add(listed, run.bytes, from, to - from, bytesMax)
    }
    const edit = this.#edit
    edit.writeInt32BE(builder.block, RUN.BLOCK)
    edit.writeInt32BE(builder.serial, RUN.SERIAL)
    edit.writeInt32BE(place, RUN.PLACE)
    edit.writeUInt16BE(builder.storedBytes, RUN.STORED_BYTES)
    edit.writeInt32BE(run.offset + from - run.from, RUN_EDIT.OFFSET)
    edit.writeInt32BE(run.old?.serial ?? 0, RUN_EDIT.OLD_SERIAL)
    edit.writeInt32BE(run.old?.place ?? 0, RUN_EDIT.OLD_PLACE)
    put(Table.Deltas, key, edit)
  }

  /** After the last add() of a checkpoint, and before the block table is encoded. */
  *finishing(put: PutRow): Generator<void, void, undefined> {
    for (const builder of this.#builders) this.#endBlock(builder, put)
    for (const key of this.#applied) yield put(Table.Deltas, key, undefined)
  }

  committed(): void {
    assert(
      this.#builders.every(({ block }) => block === 0),
      'a checkpoint ends its last block of runs before it commits',
    )
    this.#cache.heldBytes -= this.#snapshotBytes
    this.#snapshotBytes = 0
    this.#blocks = []
    this.#applied = []
  }

  /** The checkpoint has failed: its blocks do not exist. */
  giveBack(): void {
    for (const builder of this.#builders) builder.block = 0
    for (const block of this.#blocks.splice(0)) this.#table.remove(block)
    this.dirtyBytes += this.#snapshotBytes
    this.#snapshotBytes = 0
  }

  /** Tells the block table of some more dead runs, between checkpoints. True while there are more. */
  applyDeaths(): boolean {
    assert(this.#blocks.length === 0, 'runs die in the block table only between checkpoints')
    try {
      const keys = this.#nextDeadLists()
      for (const key of keys) {
        // The runs of a corrupt list stay until the cleaner moves them.
        unlessCorrupt(() => this.#apply(this.#store.read(Table.Deltas, key)), undefined)
        this.#applied.push(key)
      }
      return keys.length === DEAD_LISTS_PER_STEP
    } catch (error) {
      // The lists stay for the next call.
      if (error instanceof CorruptionError || error instanceof StoreError) return false
      throw error
    }
  }

  #nextDeadLists(): Buffer[] {
    const last = this.#applied.at(-1)
    const keys: Buffer[] = []
    for (const key of this.#store.keys(Table.Deltas, DEAD_RUNS_PREFIX, last)) {
      if (last?.equals(key) !== true && keys.push(key) === DEAD_LISTS_PER_STEP) break
    }
    return keys
  }

  #apply(list: Buffer | undefined): void {
    const table = this.#table
    for (const { block, serial, place, storedBytes } of list === undefined ? [] : runsOf(list)) {
      if (!table.holdsRun(block, serial, indexIn(place))) continue
      table.markDead(block, indexIn(place), weightOf(storedBytes, RUN_KEY_BYTES))
    }
  }

  get #builders(): BlockBuilder[] {
    return [this.#runBuilder, this.#chunkBuilder].filter(builder => builder !== undefined)
  }

  #endBlock(builder: BlockBuilder, put: PutRow): void {
    if (builder.block === 0) return
    const { block } = builder
    this.#table.add(block, builder.serial, builder.count, builder.weight, 0, true)
    const { records, list } = builder.end()
    put(Table.Records, blockKey(block), records)
    put(Table.KeyLists, blockKey(block), list)
  }
}
