// The server's reads of single rows. A row comes from a fetch that has completed, or from the kernel's cache, or else
// from the device: on a reader thread if the caller can wait elsewhere. See docs/internals/execution.md#cold-reads.
//
// Invariants: (1) a snapshot stays open while a thread reads from it; (2) fetched bytes are given out once, and only
// for the very tree that they were read from; (3) every read goes into a pooled buffer, which has one holder at a time.

import type { Clock } from 'millrace-shared/clock'
import { allocationFailure, isAllocationFailure } from '../../base/allocation.js'
import { Holder, POOLED_BYTES_MAX, PooledBuffer } from '../../base/buffer-pool.js'
import { CorruptionError, StoreError } from '../../base/errors.js'
import { ROW_TABLE_SHIFT, RowFlag, RowStatus } from '../../native/row-file.js'
import type { RowFile, RowQuery, Tree, WindowQuery } from '../../native/row-file.js'
import type { RowRef } from '../cache/page-misses.js'
import { Table } from '../row.js'
import { ColdReadStats } from './cold-read-stats.js'
import { unreadable, unsound } from './environment.js'
import type { Environment } from './environment.js'
import { FetchedRows } from './fetched-rows.js'
import type { Fetch, FetchBudget } from './fetched-rows.js'
import { ReadSnapshot } from './read-snapshot.js'
import { VALUE_CRC_BYTES } from './row-checksum.js'
import { rowName } from './table-name.js'
import type { Window } from '../cache/window.js'

/** The slowest source that a read may use. Where that does not have the row, a fetch is begun instead. */
export const enum Source {
  Fetched,
  Kernel,
  Device,
}

/** What read() gives for a row that has to be fetched first. */
export const NOT_CACHED = Symbol('not cached')

/** See Rows.read(). */
export type Ownership = 'own' | 'pooled' | 'borrowed'

export interface ReaderParts {
  readonly environment: Environment
  readonly file: RowFile
  readonly cache: FetchBudget
  readonly clock: Clock
  /** Whether the writer may need the pages that an open snapshot keeps from being reused. */
  needsFreePages(): boolean
  /** Told of each corrupt row, because background work catches such errors and goes on. */
  readonly onCorruption: ((what: string) => void) | undefined
}

/** For a row of unknown length. Any value that lies in its leaf fits. */
const USUAL_BYTES = 4096
const SNAPSHOT_MS = 20
const SHORT_SNAPSHOT_MS = 1
const PREFETCH_SHARE = 1 / 2
const READ_AHEAD_MAX = 4096
const NO_BYTES = Buffer.alloc(0)

export class RowReader {
  readonly stats = new ColdReadStats()
  readonly #parts: ReaderParts
  readonly #file: RowFile
  readonly #fetched: FetchedRows
  /** The buffer behind the result of the last 'borrowed' read. */
  #borrowed: PooledBuffer | undefined
  #current: ReadSnapshot | undefined
  #expiry: NodeJS.Timeout | undefined
  /** The snapshots that threads are reading, with the number of reads. */
  readonly #inUse = new Map<ReadSnapshot, number>()
  #readingAhead = 0
  #closed = false

  constructor(parts: ReaderParts) {
    this.#parts = parts
    this.#file = parts.file
    this.#fetched = new FetchedRows(parts.cache)
  }

  /** Has at least the last checkpoint that refresh() was told of. Valid for this turn, unless it is retained. */
  get snapshot(): ReadSnapshot {
    return this.#current ?? this.#begin()
  }

  get bufferBytes(): number {
    return this.#fetched.bytes
  }

  /** False while fetches that nobody needs yet would take the room of those that somebody does. */
  get mayPrefetch(): boolean {
    return this.#fetched.hasRoom(0, PREFETCH_SHARE)
  }

  /** Undefined when there is no such row. @throws CorruptionError, StoreError */
  read(
    row: RowRef,
    source: Source,
    ownership: Ownership,
    snapshot = this.snapshot,
  ): Buffer | undefined | typeof NOT_CACHED {
    try {
      const tree = snapshot.tree(row.table)
      if (tree === null) return undefined
      // Only a blocking read accepts a failed fetch. Other reads try again, because the device may have recovered.
      const fetch = source === Source.Device ? this.#fetched.find(tree, row) : this.#usableFetch(tree, row)
      if (fetch?.result !== undefined) {
        this.#fetched.remove(fetch)
        if (fetch.result <= fetch.buffer!.bytes.length)
          return this.#valueOf(row, fetch.result, fetch.buffer!, ownership)
        fetch.buffer!.release(Holder.Fetch)
        const { result, buffer } = this.#readNow({ ...row, bytes: fetch.result }, tree, true)
        return this.#valueOf(row, result, buffer, ownership)
      }
      if (source === Source.Fetched || (fetch !== undefined && source === Source.Kernel)) return NOT_CACHED
      const { result, buffer } = this.#readNow(row, tree, source === Source.Device)
      if (result !== RowStatus.NotCached) return this.#valueOf(row, result, buffer, ownership)
      this.#submit(row, tree, snapshot, buffer)
      return NOT_CACHED
    } catch (error) {
      throw this.reported(error)
    }
  }

  /**
   * Whether read() has the row now. Errors are left to read().
   * @param mayRead whether to try the kernel's cache, and to begin a fetch if the row is not cached
   */
  request(row: RowRef, mayRead: boolean): boolean {
    try {
      const { snapshot } = this
      const tree = snapshot.tree(row.table)
      if (tree === null) return true
      const fetch = this.#usableFetch(tree, row)
      if (fetch !== undefined) return fetch.result !== undefined
      if (!mayRead) return false
      const { result, buffer } = this.#readNow(row, tree, false)
      if (result === RowStatus.NotCached) {
        this.#submit(row, tree, snapshot, buffer)
        return false
      }
      if (result < 0 || !this.#fetched.hasRoom(result)) buffer.release(Holder.Fetch)
      else this.#fetched.complete(this.#fetched.add(tree, row, buffer.pass(Holder.Fetch, Holder.Thread)), result)
      return true
    } catch (error) {
      if (isReadError(error)) return true
      throw error
    }
  }

  /** Returns the value of a fetched row without consuming the fetch. Valid until the next call on this reader. */
  peek(row: RowRef, snapshot = this.snapshot): Buffer | undefined {
    const tree = snapshot.tree(row.table)
    const { result = -1, buffer } = (tree === null ? undefined : this.#fetched.find(tree, row)) ?? {}
    if (result < VALUE_CRC_BYTES || result > buffer!.bytes.length) return undefined
    return buffer!.bytes.subarray(0, result - VALUE_CRC_BYTES)
  }

  /** Reports a corrupt row, and returns the error. */
  reported(error: unknown): unknown {
    if (!(error instanceof CorruptionError)) return error
    // LMDB may answer nothing more in a transaction that has met a corrupt page.
    this.#end()
    this.#parts.onCorruption?.(error.message)
    return error
  }

  /** Calls `done` when read() has the rows, possibly at once. A read that fails is reported by read(). */
  fetch(rows: readonly RowRef[], done: () => void, snapshot?: ReadSnapshot): void {
    let left = 1
    const arrived = (): void => void (--left === 0 && done())
    this.#eachTree(rows, snapshot, (row, tree, of) => {
      const fetch = this.#fetched.find(tree, row) ?? this.#submit(row, tree, of)
      if (fetch.result !== undefined) return
      left++
      if (fetch.waiters === undefined) fetch.waiters = [arrived]
      else fetch.waiters.push(arrived)
    })
    arrived()
  }

  /** Brings rows into the kernel's cache, for later commands. A row without a key stands for its whole table. */
  readAhead(rows: readonly RowRef[]): void {
    if (this.#readingAhead >= READ_AHEAD_MAX) return
    this.#eachTree(rows, undefined, (row, tree, snapshot) => {
      this.#readingAhead++
      this.#use(snapshot)
      this.#file.readAhead(queryOf(row, tree), row.bytes ?? 0, () => {
        this.#readingAhead--
        this.#endUse(snapshot)
      })
    })
  }

  /** As RowFile.readWindow(). @throws CorruptionError, StoreError */
  readWindow(window: Window, target: Buffer, mayWait: boolean): number {
    const query = windowQueryOf(window, window.snapshot ?? this.snapshot)
    const cached = this.#file.readWindow(query, target, false)
    if (cached !== RowStatus.NotCached) this.stats.cached++
    if (cached !== RowStatus.NotCached || !mayWait) return cached
    const startUs = this.#parts.clock.monotonicUs()
    const intact = this.#file.readWindow(query, target, true)
    this.stats.blocking++
    this.stats.record(window.bodyBytes, this.#parts.clock.monotonicUs() - startUs)
    return intact
  }

  /** As RowFile.submitWindow(). @throws CorruptionError, StoreError */
  submitWindow(window: Window, target: Buffer, done: (intact: number) => void): void {
    const snapshot = window.snapshot ?? this.snapshot
    const query = windowQueryOf(window, snapshot)
    this.#use(snapshot)
    this.stats.inFlight++
    this.#file.submitWindow(query, target, (intact, us) => {
      this.#endUse(snapshot)
      this.stats.inFlight--
      this.stats.fetched++
      this.stats.record(window.bodyBytes, us)
      done(intact)
    })
  }

  /** A checkpoint was committed. */
  refresh(): void {
    this.#end()
    this.#fetched.clear()
  }

  close(): void {
    this.#closed = true
    this.#file.close()
    for (const snapshot of this.#inUse.keys()) snapshot.release()
    this.#inUse.clear()
    this.#end()
    this.#fetched.close()
  }

  #begin(): ReadSnapshot {
    if (this.#closed) throw new StoreError('The store is closed.')
    const snapshot = new ReadSnapshot(this.#parts.environment)
    this.#expiry = setTimeout(() => this.#end(), this.#parts.needsFreePages() ? SHORT_SNAPSHOT_MS : SNAPSHOT_MS).unref()
    return (this.#current = snapshot)
  }

  #end(): void {
    clearTimeout(this.#expiry)
    this.#current?.release()
    this.#current = undefined
  }

  #eachTree(
    rows: readonly RowRef[],
    given: ReadSnapshot | undefined,
    visit: (row: RowRef, tree: Tree, snapshot: ReadSnapshot) => void,
  ): void {
    try {
      for (const row of this.#closed ? [] : rows) {
        const snapshot = given ?? this.snapshot
        const tree = snapshot.tree(row.table)
        if (tree !== null) visit(row, tree, snapshot)
      }
    } catch (error) {
      // Whoever needs the row meets the same error when it reads.
      if (!isReadError(error)) throw error
    }
  }

  #usableFetch(tree: Tree, row: RowRef): Fetch | undefined {
    const fetch = this.#fetched.find(tree, row)
    if (fetch === undefined || !hasFailed(fetch)) return fetch
    this.#fetched.drop(fetch)
    return undefined
  }

  /** The caller holds the buffer as Holder.Fetch. */
  #readNow(row: RowRef, tree: Tree, mayWait: boolean): { result: number; buffer: PooledBuffer } {
    const query = queryOf(row, tree)
    for (let bytes = storedBytesOf(row); ;) {
      const buffer = PooledBuffer.take(bytes, Holder.Fetch)
      const target = buffer.bytes.subarray(0, bytes)
      let result = this.#file.read(query, target, false)
      if (result !== RowStatus.NotCached) this.stats.cached += Number(result <= bytes)
      else if (mayWait) result = this.#readBlocking(query, target)
      if (result <= bytes) return { result, buffer }
      buffer.release(Holder.Fetch)
      bytes = result
    }
  }

  #readBlocking(query: RowQuery, target: Buffer): number {
    const { clock } = this.#parts
    const startUs = clock.monotonicUs()
    const result = this.#file.read(query, target, true)
    this.stats.blocking++
    this.stats.record(result, clock.monotonicUs() - startUs)
    return result
  }

  /**
   * Without room for its bytes, the row is only brought into the kernel's cache.
   * @param tried the buffer of an attempt that found the row uncached
   */
  #submit(row: RowRef, tree: Tree, snapshot: ReadSnapshot, tried?: PooledBuffer): Fetch {
    const bytes = row.bytes === undefined ? (tried?.bytes.length ?? USUAL_BYTES) : storedBytesOf(row)
    tried?.release(Holder.Fetch)
    const buffer = this.#fetched.hasRoom(bytes) ? PooledBuffer.take(bytes, Holder.Thread) : undefined
    const fetch = this.#fetched.add(tree, row, buffer)
    const query = buffer === undefined ? { ...queryOf(row, tree), flags: 0 } : queryOf(row, tree)
    this.#use(snapshot)
    this.stats.inFlight++
    this.#file.submit(query, buffer?.bytes.subarray(0, bytes) ?? NO_BYTES, (result, us) => {
      this.#endUse(snapshot)
      this.stats.inFlight--
      this.stats.fetched++
      this.stats.record(result, us)
      // read() detects a truncated value by a length beyond the buffer, which can be longer than the target.
      this.#fetched.complete(fetch, result > bytes ? Math.max(result, (buffer?.bytes.length ?? 0) + 1) : result)
    })
    return fetch
  }

  #use(snapshot: ReadSnapshot): void {
    const reads = this.#inUse.get(snapshot) ?? 0
    this.#inUse.set(reads === 0 ? snapshot.retain() : snapshot, reads + 1)
  }

  #endUse(snapshot: ReadSnapshot): void {
    const reads = this.#inUse.get(snapshot)! - 1
    if (reads > 0) return void this.#inUse.set(snapshot, reads)
    this.#inUse.delete(snapshot)
    snapshot.release()
  }

  /** Returns the row's value, and passes on or releases the buffer as `ownership` requires. */
  #valueOf(row: RowRef, result: number, buffer: PooledBuffer, ownership: Ownership): Buffer | undefined {
    const length = row.from === undefined ? result - VALUE_CRC_BYTES : result
    if (length < 0) {
      buffer.release(Holder.Fetch)
      if (result === RowStatus.Missing) return undefined
      throw result < 0 ? failureOf(result, row.table, row.key) : unsound(row.table, row.key)
    }
    if (result > POOLED_BYTES_MAX) buffer.abandon(Holder.Fetch)
    else if (ownership === 'borrowed') {
      this.#borrowed?.release(Holder.Command)
      this.#borrowed = buffer.pass(Holder.Fetch, Holder.Command)
    } else {
      const copy = ownership === 'own' ? Buffer.allocUnsafeSlow(length) : Buffer.allocUnsafe(length)
      buffer.bytes.copy(copy, 0, 0, length)
      buffer.release(Holder.Fetch)
      return copy
    }
    return buffer.bytes.subarray(0, length)
  }
}

/** Whether a prefetch may ignore the error, because the command that needs the row will report the same error. */
export function isReadError(error: unknown): boolean {
  return error instanceof CorruptionError || error instanceof StoreError || isAllocationFailure(error)
}

function hasFailed({ result }: Fetch): boolean {
  return result !== undefined && result < 0 && result !== RowStatus.Missing
}

function storedBytesOf({ from, bytes }: RowRef): number {
  if (bytes === undefined) return USUAL_BYTES
  return from === undefined ? bytes + VALUE_CRC_BYTES : bytes
}

/** The records of a shared block are verified one by one, so that a bad byte costs one key. */
function queryOf({ table, key, from }: RowRef, tree: Tree): RowQuery {
  if (table === Table.Records) return { tree, key, flags: from === undefined ? 0 : RowFlag.Part, from: from ?? 0 }
  const flags = RowFlag.Checksummed | (table === Table.Pages ? RowFlag.Compressed : 0) | (table << ROW_TABLE_SHIFT)
  return { tree, key, flags, from: 0 }
}

function windowQueryOf({ treeId, pages, filter }: Window, snapshot: ReadSnapshot): WindowQuery {
  const treeOf = (table: Table, isNeeded: boolean): Tree | null => (isNeeded ? snapshot.tree(table) : null)
  const hasRows = pages.some(({ chunkId }) => chunkId === 0)
  const hasChunks = pages.some(({ chunkId }) => chunkId !== 0)
  const tables = [
    treeOf(Table.Pages, hasRows),
    treeOf(Table.Deltas, hasChunks),
    treeOf(Table.Records, hasChunks),
  ] as const
  return { tables, treeId, pages, filter: filter?.encoded }
}

function failureOf(status: number, table: Table, key: Buffer): Error {
  if (status === RowStatus.NoMemory) return allocationFailure()
  if (status === RowStatus.Unreadable) return unreadable(table, key)
  if (status === RowStatus.BadChecksum) return unsound(table, key)
  return new CorruptionError(`The ${rowName(table, key)} cannot be read: a page of its table is damaged.`)
}
