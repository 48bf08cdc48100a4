// The rows of a store that is being repaired: read from the corrupt data, written by transactions of its own. What is
// dropped is retired, as in a server, and reclaimed by the next one.
// Rows that a scan meets and cannot read are passed over: what can be read is what is saved.

import { assert } from '../../base/assert.js'
import { unlessCorrupt } from '../../base/errors.js'
import type { Compression } from '../../native/row-codec.js'
import type { Environment } from '../../storage/lmdb/environment.js'
import { CommandBuffers } from '../../storage/cache/command-buffers.js'
import { PageArena } from '../../storage/cache/page-arena.js'
import { ClockCache } from '../../storage/cache/page-cache.js'
import { RunIndex } from '../../storage/deltas/run-index.js'
import { PageWriter } from '../../storage/lmdb/page-writer.js'
import { DeletionKind } from '../../storage/lmdb/pending-deletions.js'
import { idKey, isDropped, Table } from '../../storage/row.js'
import type { Row, StoreObject } from '../../storage/row.js'
import { Attempt } from '../../storage/cache/attempt.js'
import { ColdAccess } from '../../storage/cache/cold-access.js'
import type { BorrowedRow, Rows, RowsView } from '../../storage/rows.js'
import { firstFreeId } from '../../storage/lmdb/first-free-id.js'
import { sealValue, VALUE_CRC_BYTES } from '../../storage/lmdb/row-checksum.js'
import { encodePosition, POSITION_KEY } from '../../storage/lmdb/store-position.js'
import type { StorePosition } from '../../storage/lmdb/store-position.js'

const CACHE_BYTES_MAX = 64 * 1024 * 1024
/** Changes in memory that are written before the next ones. */
const DIRTY_BYTES_MAX = 64 * 1024 * 1024

export class RepairRows implements Rows {
  readonly cache = new ClockCache(CACHE_BYTES_MAX)
  readonly arena = new PageArena(this.cache)
  readonly buffers = new CommandBuffers()
  readonly attempt = new Attempt()
  readonly misses = new ColdAccess(this.attempt)
  /** The StorePosition.effect that flush() writes. */
  effect: number | undefined = undefined
  readonly #environment: Environment
  readonly #position: StorePosition
  #nextId: number
  #epoch = 1
  #dirty: Row[] = []
  #dirtyBytes = 0
  /** Rows to be written as they are; undefined: to be deleted. */
  #raw: { table: Table; key: Buffer; value: Buffer | undefined }[] = []

  constructor(environment: Environment, position: StorePosition) {
    this.#environment = environment
    // It counts as a checkpoint: what it sets aside is named after the one before, and must not be written over.
    this.#position = { ...position, checkpoints: position.checkpoints + 1 }
    this.#nextId = firstFreeId(environment)
  }

  request(): boolean {
    return true
  }

  fetch(): Promise<void> {
    return Promise.resolve()
  }

  view(): RowsView {
    assert(false, 'what is repaired is not read for clients')
  }

  newId(): number {
    return this.#nextId++
  }

  markDirty(row: Row): void {
    if (row.dirtyEpoch === this.#epoch) return
    row.dirtyEpoch = this.#epoch
    this.#dirtyBytes += row.rowBytes()
    this.#dirty.push(row)
  }

  markNew(row: Row): void {
    this.markDirty(row)
  }

  withdraw(): boolean {
    return false
  }

  read(table: Table, key: Buffer): Buffer | undefined {
    return this.#environment.read(table, key)
  }

  scanBorrowed(): Iterable<BorrowedRow> {
    assert(false, 'what is repaired is read row by row')
  }

  *scan(table: Table, prefix: Buffer): Iterable<{ key: Buffer; value: Buffer }> {
    for (const key of this.#environment.keys(table, prefix)) {
      const value = unlessCorrupt(() => this.#environment.read(table, key), undefined)
      if (value !== undefined) yield { key, value }
    }
  }

  drop(object: StoreObject, treeIds: readonly number[]): void {
    assert(object.droppedEpoch === 0, `object ${object.id} dropped twice`)
    object.droppedEpoch = this.#epoch
    this.retire(object.id, DeletionKind.Object)
    for (const id of treeIds) this.retire(id, DeletionKind.Tree)
  }

  retire(id: number, kind: DeletionKind): void {
    this.put(Table.PendingDeletions, idKey(id), Buffer.of(kind))
  }

  put(table: Table, key: Buffer, value: Buffer | undefined): void {
    this.#raw.push({ table, key, value })
  }

  /** Writes the changes when they are many. Only between two changes of a value. */
  flushIfLarge(): void {
    if (this.#dirtyBytes >= DIRTY_BYTES_MAX) this.flush()
    this.cache.advance()
  }

  /** Writes all changes in one transaction. */
  flush(): void {
    const rows = this.#dirty
    const raw = this.#raw.splice(0)
    this.#dirty = []
    this.#dirtyBytes = 0
    this.#epoch++
    const tables = this.#environment.tables
    const runs = new RunIndex(this.#environment)
    const pages = new PageWriter(this.#environment)
    const put = (table: Table, key: Buffer, value: Buffer | undefined, compression?: Compression): void => {
      if (table === Table.Deltas) runs.write(key, value)
      else if (value === undefined) tables[table].removeSync(key)
      else if (table === Table.Pages) pages.put(key, sealed(table, key, value), compression)
      else tables[table].putSync(key, sealed(table, key, value))
    }
    this.#environment.root.transactionSync(() => {
      for (const row of rows) {
        if (!isDropped(row)) put(row.table, row.rowKey(), row.removed ? undefined : row.encodeRow(), row.compression)
      }
      for (const { table, key, value } of raw) put(table, key, value)
      runs.finish()
      // A repaired directory starts a new history.
      const { sequence, checkpoints } = this.#position
      put(
        Table.Server,
        POSITION_KEY,
        encodePosition({ sequence, effect: this.effect, checkpoints, nextId: this.#nextId }),
      )
    })
    this.#environment.refresh()
    this.cache.advance()
    for (const row of rows) {
      row.dirtyEpoch = 0
      if (!row.removed && !isDropped(row)) row.onClean()
    }
  }
}

function sealed(table: Table, key: Buffer, value: Buffer): Buffer {
  const bytes = Buffer.alloc(value.length + VALUE_CRC_BYTES)
  value.copy(bytes)
  sealValue(table, key, bytes)
  return bytes
}
