// Rows in a Map: the store as unit tests of pages and types see it. Strict where the real store would quietly lose
// data: it refuses to read a row that is dirty in memory, and finds rows that were changed without touch(), and
// encoded bytes that their row changed afterwards.

import { assert } from '../../src/base/assert.js'
import { CommandBuffers } from '../../src/storage/cache/command-buffers.js'
import { PageArena } from '../../src/storage/cache/page-arena.js'
import { ClockCache } from '../../src/storage/cache/page-cache.js'
import { Attempt } from '../../src/storage/cache/attempt.js'
import { ColdAccess } from '../../src/storage/cache/cold-access.js'
import { PageMiss } from '../../src/storage/cache/page-misses.js'
import type { RowRef } from '../../src/storage/cache/page-misses.js'
import { RUN } from '../../src/storage/deltas/run-list.js'
import type { RunImage } from '../../src/storage/deltas/run-row.js'
import { BlockBuilder, ListedKey } from '../../src/storage/packed/block-builder.js'
import { blockKey, decodeRecord } from '../../src/storage/packed/block-format.js'
import { PackedStore } from '../../src/storage/packed/packed-store.js'
import type { PackedHost } from '../../src/storage/packed/packed-store.js'
import {
  idKey,
  isDropped,
  BorrowedImage,
  markClean,
  markDirty,
  NEVER_STORED,
  Table,
  TABLE_COUNT,
} from '../../src/storage/row.js'
import type { Row, StoreObject } from '../../src/storage/row.js'
import type { BorrowedRow, Rows, RowsView } from '../../src/storage/rows.js'
import { rowName } from '../../src/storage/lmdb/table-name.js'
import { MemoryTable } from './memory-table.js'
import { RowChanges } from '../../src/storage/row-changes.js'

/** Bytes that belong to no row. */
const STALE = Buffer.alloc(3, 0xdd)
const KEY_BYTES_MAX = 511
const ID_BYTES = idKey(0).length
const NO_DEAD_RUNS = { keys: () => [] } as unknown as PackedHost['environment']
const builder = new BlockBuilder(false)

/** For ColdAccess.arm(): no read misses, but long work still yields. */
export const ALL_FETCHED = { has: () => true }

/** What the fixtures of commands are made with now; see both-forms.ts. */
export const fixtureForm = { packedMaxBytes: 0 }

interface Kept {
  /** What a reload gives. */
  readonly bytes: Buffer
  /** The very Buffer encodeRow() handed out. */
  readonly given: Buffer
}

export class MemoryRows implements Rows {
  readonly #changes = new RowChanges()
  readonly cache: ClockCache
  readonly arena: PageArena
  readonly attempt = new Attempt()
  readonly misses = new ColdAccess(this.attempt)
  readonly buffers = new CommandBuffers()
  readonly packed: PackedStore | undefined
  epoch = 1
  takesDeltas = true
  #lastId = 0
  #lastBlock = 1 << 30
  #dirty = new Set<Row>()
  /** A row may not know its key yet when it is marked, so it is indexed at the next read. */
  readonly #unindexed: Row[] = []
  /** By table and key, and by table and id. They may hold rows that have since been withdrawn or dropped. */
  readonly #dirtyByKey = new Map<string, Row[]>()
  readonly #dirtyById = new Map<string, Row[]>()
  readonly #preparations: (() => void)[] = []
  readonly #tables: MemoryTable<Kept>[] = []
  /** The blocks of packed records, by number. Those of runs are numbered apart. */
  readonly #packedBlocks = new Map<number, Buffer>()
  /** Ids dropped and not yet flushed. */
  #droppedIds: { objectId: number; treeIds: readonly number[] }[] = []

  /** @param packedMaxBytes with 0, every value is paged */
  constructor(cacheBytesMax = 64 * 1024 * 1024, packedMaxBytes = 0) {
    this.cache = new ClockCache(cacheBytesMax)
    this.arena = new PageArena(this.cache)
    for (let i = 0; i < TABLE_COUNT; i++) this.#tables.push(new MemoryTable())
    if (packedMaxBytes === 0) return
    this.packed = new PackedStore({
      cache: this.cache,
      attempt: this.attempt,
      environment: NO_DEAD_RUNS,
      readRecord: ({ block, serial, place, storedBytes }) =>
        decodeRecord(this.#packedBlocks.get(block), serial, place, storedBytes)!,
    })
    this.packed.bound.bytes = packedMaxBytes
  }

  beforeSnapshot(prepare: () => void): void {
    this.#preparations.push(prepare)
  }

  newId(): number {
    return ++this.#lastId
  }

  markDirty(row: Row): void {
    this.misses.disarm()
    this.#changes.willChange(row)
    if (row.dirtyEpoch === this.epoch) return
    markDirty(row, this.epoch)
    this.#dirty.add(row)
    this.#unindexed.push(row)
  }

  markNew(row: Row): void {
    row.capturedEpoch = NEVER_STORED
    this.markDirty(row)
  }

  withdraw(row: Row): boolean {
    this.misses.disarm()
    if (row.capturedEpoch !== NEVER_STORED || row.dirtyEpoch !== this.epoch) return false
    this.#dirty.delete(row)
    markClean(row)
    return true
  }

  read(table: Table, key: Buffer): Buffer | undefined {
    const dirty = this.#dirtyRows(this.#dirtyByKey, table, key)[0]
    if (this.attempt.mayMiss({ table, key })) throw new PageMiss([{ table, key }])
    // A delta's stored runs are read while a later one is dirty.
    assert(dirty === undefined || table === Table.Deltas, `read of ${rowName(table, key)}, which is dirty in memory`)
    const kept = this.#tables[table].get(key.toString('latin1'))
    return kept === undefined ? undefined : Buffer.from(kept.bytes)
  }

  *scan(table: Table, prefix: Buffer, behind?: Buffer): Iterable<{ key: Buffer; value: Buffer }> {
    const start = prefix.toString('latin1')
    const after = behind?.toString('latin1')
    const wanted = (key: string): boolean => key.startsWith(start) && (after === undefined || key > after)
    const candidates =
      prefix.length < ID_BYTES
        ? [...this.#dirty].filter(row => row.table === table && !isDropped(row))
        : this.#dirtyRows(this.#dirtyById, table, prefix.subarray(0, ID_BYTES))
    const dirty = candidates.find(row => wanted(row.rowKey().toString('latin1')))
    assert(dirty === undefined, `scan over ${dirty ? rowName(table, dirty.rowKey()) : ''}, which is dirty in memory`)
    for (const key of this.#tables[table].keysWith(start).filter(wanted)) {
      const kept = this.#tables[table].get(key)
      if (kept === undefined) continue
      yield { key: Buffer.from(key, 'latin1'), value: Buffer.from(kept.bytes) }
    }
  }

  /** What is kept of a row longer than it is good for is found out. */
  *scanBorrowed(table: Table, prefix: Buffer): Iterable<BorrowedRow> {
    for (const row of this.scan(table, prefix)) {
      const key = Buffer.concat([STALE, row.key, STALE])
      const value = Buffer.concat([row.value, STALE])
      yield { key, keyFrom: STALE.length, keyTo: key.length - STALE.length, value, valueTo: row.value.length }
      key.fill(STALE)
      value.fill(STALE)
    }
  }

  request(row: RowRef): boolean {
    return !this.attempt.mayMiss(row)
  }

  fetch(): Promise<void> {
    return Promise.resolve()
  }

  view(id: number): RowsView {
    const { epoch } = this
    const changes = this.#changes.watch(id)
    let isOpen = true
    const tables = this.#tables.map(rows => new Map(rows))
    return {
      keptBytes: 0,
      isOutdated: true,
      changes,
      read(table, key) {
        const kept = tables[table].get(key.toString('latin1'))
        return kept && Buffer.from(kept.bytes)
      },
      fetch: () => Promise.resolve(),
      isUnchanged: row => row.dirtyEpoch === 0 && row.capturedEpoch <= epoch && !isDropped(row),
      close: () => {
        if (isOpen) changes.close()
        isOpen = false
      },
    }
  }

  drop(object: StoreObject, treeIds: readonly number[]): void {
    assert(object.droppedEpoch === 0, `object ${object.id} dropped twice`)
    object.droppedEpoch = this.epoch
    this.#changes.dropped([object.id, ...treeIds])
    this.#droppedIds.push({ objectId: object.id, treeIds: [...treeIds] })
  }

  // --- for tests

  /** Encodes what is dirty as a checkpoint would and marks it clean. Rows of dropped objects vanish at once. */
  flush(): void {
    for (const prepare of this.#preparations) prepare()
    const list = this.#dirty
    this.#dirty = new Set()
    this.#unindexed.length = 0
    this.#dirtyByKey.clear()
    this.#dirtyById.clear()
    this.epoch++
    for (const row of list) {
      row.capturedEpoch = this.epoch
      if (isDropped(row)) continue
      const key = row.rowKey()
      assert(key.length <= KEY_BYTES_MAX, `key of ${rowName(row.table, key)} has ${key.length} bytes`)
      if (row.removed) this.#tables[row.table].delete(key.toString('latin1'))
      else if (row.table === Table.Deltas) this.#keepRun(row.imageRow() as RunImage, key)
      else this.#keep(row, key)
    }
    if (this.packed !== undefined) this.#keepPacked(this.packed)
    for (const { objectId, treeIds } of this.#droppedIds.splice(0)) this.#deleteRowsOf(objectId, treeIds)
    this.cache.advance()
    for (const row of list) {
      markClean(row)
      if (!row.removed && !isDropped(row)) row.onClean()
    }
  }

  /** Flushes and then evicts every item of the cache that agrees to go. Returns how many went. */
  flushAndEvict(): number {
    this.flush()
    return this.cache.evictAll()
  }

  /**
   * Throws InvariantError when one of `rows` (clean ones; others are passed over) would now encode to other bytes than
   * it did at the last flush: it was changed without touch(), or its encoding depends on something else.
   */
  verifyClean(rows: Iterable<Row>): void {
    for (const row of rows) {
      if (row.dirtyEpoch !== 0 || row.removed || isDropped(row)) continue
      const key = row.rowKey()
      const kept = this.#tables[row.table].get(key.toString('latin1'))
      assert(kept !== undefined, `${rowName(row.table, key)} is clean but was never written`)
      assert(kept.given.equals(kept.bytes), `${rowName(row.table, key)} changed bytes it had handed out`)
      assert(row.encodeRow().equals(kept.bytes), `${rowName(row.table, key)} was changed without touch()`)
    }
  }

  /** Rows touched since the last flush. */
  get dirtyCount(): number {
    return this.#dirty.size
  }

  rowCount(table: Table): number {
    return this.#tables[table].size
  }

  #dirtyRows(index: Map<string, Row[]>, table: Table, key: Buffer): Row[] {
    for (const row of this.#unindexed.splice(0)) {
      if (!this.#dirty.has(row) || isDropped(row)) continue
      const rowKey = row.rowKey()
      addTo(this.#dirtyByKey, indexKey(row.table, rowKey), row)
      addTo(this.#dirtyById, indexKey(row.table, rowKey.subarray(0, ID_BYTES)), row)
    }
    return (index.get(indexKey(table, key)) ?? []).filter(row => this.#dirty.has(row) && !isDropped(row))
  }

  #keep(row: Row, key: Buffer): void {
    const given = row.encodeRow()
    const name = key.toString('latin1')
    const before = this.#tables[row.table].get(name)
    assert(
      before === undefined || before.given.equals(before.bytes),
      `${rowName(row.table, key)} changed bytes it had handed out`,
    )
    assert(given.equals(row.encodeRow()), `${rowName(row.table, key)} encodes to different bytes each time`)
    const image = row.imageRow()
    const whole = image instanceof BorrowedImage ? image.whole() : image
    assert(given.equals(whole), `${rowName(row.table, key)} has an image of other bytes than its encoding`)
    this.#tables[row.table].set(name, { given, bytes: Buffer.from(given) })
  }

  #keepPacked(packed: PackedStore): void {
    const steps = packed.takeSnapshot().encoding((table, key, value) => {
      if ((table !== Table.Records && table !== Table.Deltas) || value === undefined) return
      const whole = Buffer.from(value instanceof BorrowedImage ? value.whole() : value)
      const bytes = table === Table.Deltas ? whole.subarray(0, RUN.BYTES) : whole
      this.#tables[table].set(key.toString('latin1'), { given: bytes, bytes })
      if (table === Table.Records) this.#packedBlocks.set(key.readUInt32BE(), bytes)
    })
    while (steps.next().done !== true);
    while (packed.settleSome(Infinity));
  }

  /** In a block of its own, which is never reclaimed. */
  #keepRun(run: RunImage, key: Buffer): void {
    const block = ++this.#lastBlock
    const entry = Buffer.alloc(RUN.BYTES)
    builder.begin(block, block)
    entry.writeInt32BE(block, RUN.BLOCK)
    entry.writeInt32BE(block, RUN.SERIAL)
    entry.writeInt32BE(builder.add(new ListedKey(), run.bytes, run.from, run.length, Infinity), RUN.PLACE)
    entry.writeUInt16BE(builder.storedBytes, RUN.STORED_BYTES)
    const bytes = builder.end().records.whole()
    this.#tables[Table.Records].set(blockKey(block).toString('latin1'), { given: bytes, bytes })
    const before = this.#tables[Table.Deltas].get(key.toString('latin1'))?.bytes
    assert((before === undefined) === (run.offset === 0), 'a run follows those of its own delta')
    const list = Buffer.concat(before === undefined ? [entry] : [before, entry])
    this.#tables[Table.Deltas].set(key.toString('latin1'), { given: list, bytes: list })
  }

  #deleteRowsOf(objectId: number, treeIds: readonly number[]): void {
    this.#tables[Table.Metadata].delete(idKey(objectId).toString('latin1'))
    this.#deletePrefix(Table.Parts, objectId)
    for (const id of treeIds) {
      this.#deletePrefix(Table.Blocks, id)
      this.#deletePrefix(Table.Pages, id)
      this.#deletePrefix(Table.Deltas, id)
    }
  }

  #deletePrefix(table: Table, id: number): void {
    for (const key of this.#tables[table].keysWith(idKey(id).toString('latin1'))) this.#tables[table].delete(key)
  }
}

const indexKey = (table: Table, key: Buffer): string => `${table}:${key.toString('latin1')}`

function addTo(index: Map<string, Row[]>, key: string, row: Row): void {
  const rows = index.get(key)
  if (rows === undefined) index.set(key, [row])
  else rows.push(row)
}
