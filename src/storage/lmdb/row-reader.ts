// The server's reads of single rows. A row comes from a fetch that has completed, or from the kernel's cache, or else
// from the device: on a reader thread if the caller can wait elsewhere. See docs/internals/cold-reads.md.
//
// Invariants: (1) a snapshot stays open while a thread reads from it; (2) fetched bytes are given out once, and only
// for the very tree that they were read from.

import { allocationFailure, isAllocationFailure } from '../../base/allocation.js'
import type { Clock } from '../../base/clock.js'
import { CorruptionError, StoreError } from '../../base/errors.js'
import { ROW_TABLE_SHIFT, RowFlag, RowStatus } from '../../native/row-file.js'
import type { RowFile, RowQuery, Tree } from '../../native/row-file.js'
import { nameOf } from '../cache/page-misses.js'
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

/** The slowest source that a read may use. Where that does not have the row, a fetch is begun instead. */
export const enum Source {
  Fetched,
  Kernel,
  Device,
}

/** What read() gives for a row that has to be fetched first. */
export const NOT_CACHED = Symbol('not cached')

/** 'pooled' bytes may be part of a larger buffer, and 'borrowed' ones may change with the next read. */
export type Ownership = 'own' | 'pooled' | 'borrowed'

export interface ReaderParts {
  readonly environment: Environment
  readonly file: RowFile
  readonly cache: FetchBudget
  readonly clock: Clock
  /** Told of each corrupt row, because background work catches such errors and goes on. */
  readonly onCorruption: ((what: string) => void) | undefined
}

/** For a row of unknown length. Any value that lies in its leaf fits. */
const USUAL_BYTES = 2560
const SCRATCH_BYTES = 64 * 1024
/** An open snapshot keeps the writer from reusing pages, which a full disk needs at once. */
const SNAPSHOT_MS = 1
const READ_AHEAD_MAX = 4096
const NO_BYTES = Buffer.alloc(0)

export class RowReader {
  readonly stats = new ColdReadStats()
  readonly #parts: ReaderParts
  readonly #file: RowFile
  readonly #fetched: FetchedRows
  readonly #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES)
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
    return this.#fetched.hasRoom(this.#fetched.bytes)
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
      let fetch = this.#fetched.size === 0 ? undefined : this.#fetched.get(nameIn(tree, row))
      if (fetch !== undefined && source !== Source.Device && hasFailed(fetch)) {
        // This reader did not wait for it, and the device may have recovered since.
        this.#fetched.remove(fetch)
        fetch = undefined
      }
      if (fetch?.result !== undefined) {
        this.#fetched.remove(fetch)
        if (ownership === 'borrowed') this.#fetched.lend(fetch)
        if (fetch.result <= fetch.target.length) return this.#valueOf(row, fetch.result, fetch.target, ownership)
        return this.#readNow({ ...row, bytes: fetch.result }, tree, Source.Device, ownership, snapshot)
      }
      if (source === Source.Fetched || (fetch !== undefined && source === Source.Kernel)) return NOT_CACHED
      return this.#readNow(row, tree, source, ownership, snapshot)
    } catch (error) {
      throw this.reported(error)
    }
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
      const fetch = this.#fetched.get(nameIn(tree, row)) ?? this.#submit(row, queryOf(row, tree), of)
      if (fetch.result !== undefined) return
      left++
      fetch.waiters.push(arrived)
    })
    arrived()
  }

  /** Brings rows into the kernel's cache, for later commands. A row without a key stands for its whole table. */
  readAhead(rows: readonly RowRef[]): void {
    if (this.#readingAhead >= READ_AHEAD_MAX) return
    this.#eachTree(rows, undefined, ({ key }, tree, snapshot) => {
      this.#readingAhead++
      this.#use(snapshot)
      this.#file.readAhead(tree, key.length === 0 ? undefined : key, () => {
        this.#readingAhead--
        this.#endUse(snapshot)
      })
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
    this.#expiry = setTimeout(() => this.#end(), SNAPSHOT_MS).unref()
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
      if (!(error instanceof CorruptionError || error instanceof StoreError || isAllocationFailure(error))) throw error
    }
  }

  #readNow(
    row: RowRef,
    tree: Tree,
    source: Source,
    ownership: Ownership,
    snapshot: ReadSnapshot,
  ): Buffer | undefined | typeof NOT_CACHED {
    const query = queryOf(row, tree)
    let target = this.#targetFor(row, ownership)
    for (;;) {
      let result = this.#file.read(query, target, false)
      if (result !== RowStatus.NotCached) this.stats.cached++
      else if (source === Source.Device) result = this.#readBlocking(query, target)
      else {
        this.#submit(row, query, snapshot, target.buffer === this.#scratch.buffer ? undefined : target)
        return NOT_CACHED
      }
      if (result <= target.length) return this.#valueOf(row, result, target, ownership)
      target = Buffer.allocUnsafeSlow(result)
    }
  }

  #targetFor(row: RowRef, ownership: Ownership): Buffer {
    if (row.bytes === undefined) return this.#scratch
    const bytes = storedBytesOf(row)
    if (ownership === 'own' || bytes > SCRATCH_BYTES) return Buffer.allocUnsafeSlow(bytes)
    return this.#scratch.subarray(0, bytes)
  }

  #readBlocking(query: RowQuery, target: Buffer): number {
    const { clock } = this.#parts
    const startUs = clock.monotonicUs()
    const result = this.#file.read(query, target, true)
    this.stats.blocking++
    this.stats.record(result, clock.monotonicUs() - startUs)
    return result
  }

  /** Without room for its bytes, the row is only brought into the kernel's cache. */
  #submit(row: RowRef, query: RowQuery, snapshot: ReadSnapshot, buffer?: Buffer): Fetch {
    const bytes = buffer?.length ?? storedBytesOf(row)
    const isKept = this.#fetched.hasRoom(bytes)
    const target = isKept ? (buffer ?? this.#fetched.allocate(bytes, row.from !== undefined)) : NO_BYTES
    const fetch = this.#fetched.add(nameIn(query.tree, row), target)
    this.#use(snapshot)
    this.stats.inFlight++
    this.#file.submit(isKept ? query : { ...query, flags: 0 }, target, (result, us) => {
      this.#endUse(snapshot)
      this.stats.inFlight--
      this.stats.fetched++
      this.stats.record(result, us)
      fetch.result = result
      if (!isKept) this.#fetched.remove(fetch)
      for (const waiter of fetch.waiters.splice(0)) waiter()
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

  #valueOf({ table, key, from }: RowRef, result: number, target: Buffer, ownership: Ownership): Buffer | undefined {
    if (result === RowStatus.Missing) return undefined
    if (result < 0) throw failureOf(result, table, key)
    const length = from === undefined ? result - VALUE_CRC_BYTES : result
    if (length < 0) throw unsound(table, key)
    const isExact = result === target.length && target.buffer !== this.#scratch.buffer
    if (isExact || ownership === 'borrowed') return length === target.length ? target : target.subarray(0, length)
    const copy = ownership === 'own' ? Buffer.allocUnsafeSlow(length) : Buffer.allocUnsafe(length)
    target.copy(copy, 0, 0, length)
    return copy
  }
}

function nameIn({ transaction, root }: Tree, row: RowRef): string {
  return `${transaction}:${root}:${nameOf(row)}`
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

function failureOf(status: number, table: Table, key: Buffer): Error {
  if (status === RowStatus.NoMemory) return allocationFailure()
  if (status === RowStatus.Unreadable) return unreadable(table, key)
  if (status === RowStatus.BadChecksum) return unsound(table, key)
  return new CorruptionError(`The ${rowName(table, key)} cannot be read: a page of its table is damaged.`)
}
