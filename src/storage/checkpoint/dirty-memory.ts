// Estimates the memory that the changes since the last snapshot point need: on the main thread until they are clean,
// and in the LMDB transaction that writes them.

import type { PackedStore } from '../packed/packed-store.js'
import { Table, TABLE_COUNT } from '../row.js'
import type { Row } from '../row.js'
import type { DirtyRows } from './dirty-rows.js'
import type { ObjectIds } from './object-ids.js'

export interface DirtyLimits {
  /** Memory that changes may keep from being unloaded, those in the running checkpoint included. */
  readonly pinnedBytes: number
  /** LMDB's dirty pages in one transaction. */
  readonly transactionBytes: number
  /** Of those, the pages outside large values. LMDB keeps them for reuse until it is closed. */
  readonly retainedBytes?: number
  /** In place of the cache's size, for the trigger that keeps changes within the cache. */
  readonly cacheTriggerBytes?: number
}

interface TransactionBytes {
  readonly all: number
  readonly retained: number
}

/** The objects around a dirty record or a deletion marker. */
const RECORD_OVERHEAD_BYTES = 400
/** What small records may leave empty in their pages, per byte. */
const PAGE_SLACK = 0.6
/** Of the pinned memory, for one checkpoint. The rest is for the writes that arrive while it runs. */
export const CHECKPOINT_SHARE = 0.7

export class DirtyMemory {
  limits: DirtyLimits = { pinnedBytes: Infinity, transactionBytes: Infinity }
  readonly #dirty: DirtyRows
  readonly #ids: ObjectIds
  readonly #pageBytes: number
  readonly #packed: Pick<PackedStore, 'dirtyBytes' | 'dirtyStoredBytes'>
  /** By table: records that may each lie in a different LMDB page. */
  readonly #scattered = new Float64Array(TABLE_COUNT)
  #classified = 0
  /** Counted as dirty, but freed already and not written. */
  #deletedPageBytes = 0
  #snapshotDeletedBytes = 0
  /** Values that take or share whole pages, which LMDB does not keep for reuse. */
  readonly #large = { count: 0, bytes: 0 }
  #snapshotPinnedBytes = 0
  #pinnedBytes = 0

  /** @param pageBytes of the store's file */
  constructor(dirty: DirtyRows, ids: ObjectIds, pageBytes: number, packed = { dirtyBytes: 0, dirtyStoredBytes: 0 }) {
    this.#packed = packed
    this.#pageBytes = pageBytes
    this.#dirty = dirty
    this.#ids = ids
  }

  /** Call when the list of dirty records was replaced. */
  reset(): void {
    this.#scattered.fill(0)
    this.#snapshotDeletedBytes = this.#deletedPageBytes
    this.#classified = this.#deletedPageBytes = 0
    this.#large.count = this.#large.bytes = 0
    this.#snapshotPinnedBytes = this.#pinnedBytes
  }

  /**
   * The bytes of dirty records that a checkpoint has to write, without the pages that it only deletes.
   * @param snapshotBytes of the running checkpoint's records, which are included
   */
  unwrittenBytes(snapshotBytes: number): number {
    return this.#recordBytes(0) + this.#packed.dirtyBytes + Math.max(snapshotBytes - this.#snapshotDeletedBytes, 0)
  }

  /**
   * @param journaledBytes stands for the growth of records, which are sized when they become dirty
   * @param isRunning the records of the last snapshot are not clean yet
   */
  pinnedRatio(journaledBytes: number, isRunning = false): number {
    this.#pinnedBytes = this.#epochBytes(journaledBytes)
    const limit = this.limits.pinnedBytes
    const taken = isRunning ? Math.min(this.#snapshotPinnedBytes / limit, CHECKPOINT_SHARE) : 0
    return this.#pinnedBytes / (limit * Math.min(1 - taken, CHECKPOINT_SHARE))
  }

  /** What all changes keep loaded. `snapshotBytes` is as for unwrittenBytes(). */
  keptBytes(journaledBytes: number, snapshotBytes: number): number {
    const running = snapshotBytes === 0 ? 0 : Math.max(snapshotBytes, this.#snapshotPinnedBytes)
    return this.#epochBytes(journaledBytes) + running
  }

  #epochBytes(journaledBytes: number): number {
    const overhead = (this.#dirty.count + this.#ids.queuedCount) * RECORD_OVERHEAD_BYTES
    return this.#recordBytes(journaledBytes) + overhead + this.#packed.dirtyBytes
  }

  /**
   * @param treeBytes by table: a transaction copies each of those pages once at most
   * @param loadedBytes all data in memory, of which the changes are a part
   */
  transactionRatio(journaledBytes: number, treeBytes: readonly number[], loadedBytes = Infinity): number {
    const { all, retained } = this.transactionBytes(journaledBytes, treeBytes, loadedBytes)
    const { transactionBytes, retainedBytes = Infinity } = this.limits
    return Math.max(all / transactionBytes, retained / retainedBytes)
  }

  /** The sizes that transactionRatio() compares with their limits. */
  transactionBytes(journaledBytes: number, treeBytes: readonly number[], loadedBytes: number): TransactionBytes {
    const records = Math.min(this.#recordBytes(journaledBytes), loadedBytes)
    let copied = 0
    for (let i = 0; i < TABLE_COUNT; i++) copied += Math.min(this.#scattered[i] * this.#pageBytes, treeBytes[i])
    const slack = Math.min(journaledBytes, records) * PAGE_SLACK
    const smallCount = this.#dirty.count - this.#large.count
    const small = Math.min(Math.max(records - this.#large.bytes, 0) + slack, smallCount * this.#pageBytes)
    return { all: copied + Math.max(records, small) + this.#packed.dirtyStoredBytes, retained: copied + small }
  }

  #recordBytes(journaledBytes: number): number {
    this.classify()
    return Math.max(this.#dirty.bytes - this.#deletedPageBytes, 0) + journaledBytes
  }

  /** Takes account of the records that have become dirty. Call before a snapshot takes them away. */
  classify(): void {
    const { count } = this.#dirty
    for (let i = this.#classified; i < count; i++) {
      const row = this.#dirty.at(i)!
      const { owner, table } = row
      if (table === Table.Pages || table === Table.Deltas) this.#classifyPage(row)
      // Keys begin with the id, so the records of new objects are appended to their tables.
      if (owner === undefined || !this.#ids.isNew(owner.id)) this.#scattered[table]++
    }
    this.#classified = count
  }

  #classifyPage(row: Row): void {
    const bytes = row.rowBytes()
    if (row.removed) this.#deletedPageBytes += bytes
    if (row.table === Table.Pages && bytes < this.#pageBytes) return
    this.#large.count++
    if (!row.removed) this.#large.bytes += bytes
  }
}
