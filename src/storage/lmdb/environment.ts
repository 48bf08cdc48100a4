// The LMDB environment: one named database for each table, with binary keys and a checksum after every value. The main
// thread opens it for reading, the checkpoint thread for writing, and the tools for reading beside a server. See
// docs/format/store.md.

import { join } from 'node:path'
import type { Database, RootDatabase, Transaction } from 'lmdb'
import { assert } from '../../base/assert.js'
import { FILE_MODE } from '../../base/durable-file.js'
import { CorruptionError, StoreError, UsageError } from '../../base/errors.js'
import { guardMapped, restorePages, unguardMapped } from '../../native/bus-error.js'
import { compressionOf } from '../../native/row-codec.js'
import { lmdb } from './binding.js'
import { BorrowedRows } from './borrowed-rows.js'
import { LMDB_PAGE_BYTES, Table } from '../row.js'
import type { BorrowedRow } from '../rows.js'
import { isCorruption, isDisabled, readError } from './lmdb-errors.js'
import { canGrowMap } from './map-size.js'
import { corruptStore } from './meta-pages.js'
import { META_PAGES } from './page-file.js'
import { Proof, proofOf, VALUE_CRC_BYTES } from './row-checksum.js'
import { commitStoreFiles, DATA_FILE, prepareStoreFiles, READERS_FILE, READERS_MAX } from './store-files.js'
import { decompressed } from './stored-page.js'
import type { StoredForm } from './stored-page.js'
import { rowName, TABLE_NAMES } from './table-name.js'

/** What the store's file holds, in whole pages of LMDB. */
export interface Space {
  /** Up to the last page ever used; the file is as long. */
  readonly fileBytes: number
  /** Pages that hold nothing: the next checkpoints use them again. Some may be holes. */
  readonly freeBytes: number
  /** Indexed by Table. */
  readonly tables: readonly { readonly rows: number; readonly bytes: number }[]
  /** Indexed by Table: branch and leaf pages, without those that hold large values. */
  readonly treeBytes: readonly number[]
}

interface TreeStats {
  readonly treeBranchPageCount: number
  readonly treeLeafPageCount: number
  readonly overflowPages: number
  readonly entryCount: number
}

interface RootStats extends TreeStats {
  readonly pageSize: number
  readonly mapSize: number
  readonly lastPageNumber: number
  readonly free: TreeStats
}

const NOTHING = Buffer.alloc(0)
/** No row has it. */
const PROBE_KEY = Buffer.of(255)
/** What readerList() prints when LMDB has opened the store without its reader table. */
const NO_READER_TABLE = '(no reader locks)'

export type ReadTransaction = Transaction

/** As lmdb has it; its types leave out the options of getBinary. */
type TableOf = Database<Buffer, Buffer> & {
  getBinary(key: Buffer, options: { readonly transaction: ReadTransaction } | undefined): Buffer | undefined
}

/** Stands in for a table that a store of an earlier format lacks, where it cannot be created. */
const ABSENT_TABLE = {
  getBinary: () => undefined,
  getBinaryFast: () => undefined,
  getRange: () => [],
  getKeys: () => [],
  getStats: (): TreeStats => ({ treeBranchPageCount: 0, treeLeafPageCount: 0, overflowPages: 0, entryCount: 0 }),
} as unknown as TableOf

/** Each holds for the whole process. */
export interface Tuning {
  /** Commits are not synced, so a power cut can corrupt the store. */
  readonly noSync?: boolean | undefined
  /** A page fault reads only its own page. */
  readonly noReadAhead?: boolean
}

export type Tables = readonly TableOf[]

export class Environment {
  readonly root: RootDatabase<Buffer, Buffer>
  /** Indexed by Table. */
  readonly tables: Tables
  /** The size that the file must not exceed because a larger map would not fit the address space, or Infinity. */
  readonly fileBytesMax: number
  /** LMDB_PAGE_BYTES, unless the store was created with the page size of its system. */
  readonly pageBytes: number
  readonly dir: string
  /** Of data.mdb. */
  readonly path: string
  /** Told of each corrupt row that a read or scan() meets, because background work catches such errors and goes on. */
  onCorruption: ((what: string) => void) | undefined
  readonly #borrowed: BorrowedRows[] = []
  /** The last commit at opening. Set only if this reader cannot write the reader table, so no server can see it. */
  #unprotectedCommit: number | undefined
  #guarded = false
  #lastSpace: Space | undefined

  /**
   * @param directory must exist
   * @param use 'read' makes nothing: then there must be a store already, made by us; 'write' joins the
   * environment that this process has open
   * @param mapBytes of address space at first
   * @throws UsageError, CorruptionError, or the system's error
   */
  constructor(dir: string, use: 'read' | 'write' | 'both' = 'both', mapBytes?: number, tuning: Tuning = {}) {
    this.dir = dir
    this.path = join(dir, DATA_FILE)
    const { open } = lmdb()
    if (use !== 'write') {
      const fitting = prepareStoreFiles(dir, use === 'both')
      mapBytes ??= fitting
    }
    const untyped = { permissionsMode: FILE_MODE, ...tuning }
    // No overlapping sync: a checkpoint is committed when it is on the device, and not before.
    this.root = open<Buffer, Buffer>({
      path: dir,
      noSubdir: false,
      mapSize: mapBytes ?? 0,
      pageSize: LMDB_PAGE_BYTES,
      ...untyped,
      maxDbs: TABLE_NAMES.length + 1,
      maxReaders: READERS_MAX,
      readOnly: use === 'read',
      overlappingSync: false,
      encoding: 'binary',
      keyEncoding: 'binary',
    })
    try {
      if (use === 'read' && this.root.readerList().includes(NO_READER_TABLE)) this.#unprotectedCommit = this.lastCommit
      this.tables = this.#openTables()
      if (use === 'both') commitStoreFiles(dir)
    } catch (error) {
      void this.root.close()
      throw error
    }
    const { mapSize, pageSize } = this.root.getStats() as RootStats
    this.fileBytesMax = canGrowMap(this.path, mapSize) ? Infinity : mapSize
    this.pageBytes = pageSize
    // An open read transaction would keep the writer from reusing pages.
    this.refresh()
  }

  #openTables(): Tables {
    return TABLE_NAMES.map((name, table) => {
      const options = { encoding: 'binary', keyEncoding: 'binary' } as const
      const corrupt = (reason: string): CorruptionError =>
        corruptStore(this.path, `table ${name} cannot be opened (${reason})`)
      let opened: TableOf | undefined
      try {
        opened = this.root.openDB<Buffer, Buffer>(name, options) as TableOf | undefined
      } catch (error) {
        const { message } = error as Error
        if (isCorruption(error)) throw corrupt(message)
        throw new StoreError(`The store ${this.dir} cannot be opened: ${message}.`)
      }
      if (opened === undefined && table >= Table.Records) return ABSENT_TABLE
      if (opened === undefined) throw corrupt('it is missing')
      return opened
    })
  }

  /**
   * From now on an unreadable row is refused like a corrupt one. Until then, and on the writing thread, a read error
   * ends the process. Only for one environment in a process.
   */
  guard(): void {
    this.#guarded = guardMapped(this.path)
  }

  /** As Rows.read(), through the memory map. @throws CorruptionError, StoreError */
  read(table: Table, key: Buffer): Buffer | undefined {
    return this.readAsOf(undefined, table, key)
  }

  /** As read(); of an older state with a transaction. */
  readAsOf(transaction: ReadTransaction | undefined, table: Table, key: Buffer): Buffer | undefined {
    try {
      return this.#guarded ? this.#readGuarded(table, key, transaction) : this.#readOnce(table, key, transaction)
    } catch (error) {
      throw this.#reported(error)
    }
  }

  #reported(error: unknown): unknown {
    if (error instanceof CorruptionError) this.onCorruption?.(error.message)
    return error
  }

  #readGuarded(table: Table, key: Buffer, transaction?: ReadTransaction): Buffer | undefined {
    try {
      const value = this.#readOnce(table, key, transaction)
      if (value !== undefined || restorePages() === 0) return value
    } catch (error) {
      if (restorePages() === 0) throw error
    }
    // An earlier read of some page has failed, perhaps for another row, so the device is asked once more.
    this.refresh()
    try {
      return this.#readOnce(table, key, transaction)
    } catch (error) {
      if (restorePages() === 0) throw error
      this.refresh()
      throw unreadable(table, key)
    }
  }

  #readOnce(table: Table, key: Buffer, transaction?: ReadTransaction): Buffer | undefined {
    let value: Buffer | undefined
    try {
      value = this.tables[table].getBinary(key, transaction && { transaction })
    } catch (error) {
      throw this.#unreadable(table, key, error)
    }
    return value && checkedValue(table, key, value)
  }

  /** Of a row of the table of pages, which is not verified. @throws CorruptionError, StoreError */
  formOf(key: Buffer): StoredForm | undefined {
    try {
      const stored = this.tables[Table.Pages].getBinaryFast(key)
      return stored && { compression: compressionOf(stored), bytes: stored.length }
    } catch (error) {
      throw this.#unreadable(Table.Pages, key, error)
    }
  }

  #unreadable(table: Table, key: Buffer | undefined, error: unknown): unknown {
    // A transaction that has met a corrupt page refuses intact rows as well.
    if (isCorruption(error)) this.refresh()
    return readError(key === undefined ? `Table ${TABLE_NAMES[table]}` : `The ${rowName(table, key)}`, error)
  }

  /** Without a transaction the binding gives empty ranges and arbitrary counts; only a lookup reports the failure. */
  #checkTransaction(): void {
    try {
      this.tables[Table.Server].getBinaryFast(PROBE_KEY)
    } catch (error) {
      if (!isCorruption(error)) throw readError('The store', error)
      this.refresh()
    }
  }

  /** Whether the pages that lead to the place of a row are corrupt, so that the row cannot be written. */
  isBehindCorruptPage(table: Table, key: Buffer): boolean {
    try {
      this.tables[table].doesExist(key)
      return false
    } catch (error) {
      return isCorruption(error)
    }
  }

  /** Whether a failed write has ended all access until the store is reopened. No read transaction may be held. */
  isDisabled(): boolean {
    this.refresh()
    try {
      this.#checkTransaction()
      return false
    } catch (error) {
      return isDisabled(error)
    } finally {
      this.refresh()
    }
  }

  /** As Rows.scan(). @throws CorruptionError, StoreError */
  *scan(
    table: Table,
    prefix: Buffer,
    behind?: Buffer,
    transaction?: ReadTransaction,
  ): Iterable<{ key: Buffer; value: Buffer }> {
    const range = { start: behind ?? (prefix.length > 0 ? prefix : undefined), end: firstAfter(prefix) }
    try {
      if (transaction === undefined) this.#checkTransaction()
      const rows = this.tables[table].getRange(transaction ? { ...range, transaction } : range)
      for (const { key, value } of this.#follow(table, rows)) {
        if (behind !== undefined && key.equals(behind)) continue
        // lmdb copies keys, but a value may point into its memory.
        yield { key, value: this.#checkedNow(table, key, Buffer.from(value)) }
      }
    } catch (error) {
      throw this.#reported(error)
    }
  }

  *#follow<T>(table: Table, range: Iterable<T>): Iterable<T> {
    let cursor: Iterator<T> | undefined
    try {
      cursor = range[Symbol.iterator]()
      for (let step = cursor.next(); step.done !== true; step = cursor.next()) yield step.value
    } catch (error) {
      // A cursor that is left open keeps its transaction from being replaced.
      cursor?.return?.()
      throw this.#unreadable(table, undefined, error)
    } finally {
      cursor?.return?.()
    }
  }

  #checkedNow(table: Table, key: Buffer, value: Buffer): Buffer {
    try {
      return checkedValue(table, key, value)
    } catch (error) {
      // The next read asks the device again.
      if (this.#guarded) restorePages()
      throw error
    }
  }

  /** As Rows.scanBorrowed(). @throws CorruptionError */
  scanBorrowed(table: Table, prefix: Buffer): Iterable<BorrowedRow> {
    this.#checkTransaction()
    const rows = (this.#borrowed[table] ??= new BorrowedRows(this.root, table))
    const start = prefix.length > 0 ? prefix : undefined
    return rows.scan(start, firstAfter(prefix), {
      unsound: key => unsound(table, key),
      unreadable: error => this.#unreadable(table, undefined, error),
    })
  }

  /** As scan(), but goes on behind a row that is corrupt: it is given the reason in place of the value. */
  *scanAll(table: Table): Iterable<{ key: Buffer; value: Buffer | CorruptionError }> {
    for (const key of this.keys(table)) {
      let value: Buffer | CorruptionError | undefined
      try {
        value = this.read(table, key)
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error
        value = error
      }
      if (value !== undefined) yield { key, value }
    }
  }

  /**
   * All keys of a table that begin with `prefix`, in order; none below `from`.
   * @throws CorruptionError when LMDB cannot follow its own pages
   */
  *keys(table: Table, prefix: Buffer = NOTHING, from?: Buffer): Iterable<Buffer> {
    const range = prefix.length === 0 ? { start: from } : { start: from ?? prefix, end: firstAfter(prefix) }
    this.#checkTransaction()
    for (const key of this.#follow(table, this.tables[table].getKeys(range))) yield Buffer.from(key)
  }

  /** Keeps the present state readable until done(). */
  beginRead(): ReadTransaction {
    this.#checkTransaction()
    return this.root.useReadTransaction()
  }

  /** The number of the last transaction whose meta page is written. A new reader may still get the one before. */
  get lastCommit(): number {
    return (this.root as unknown as { env: { info(): { lastTxnId: number } } }).env.info().lastTxnId
  }

  /** The oldest commit that a reader of any process holds, or Infinity. Ends this thread's implicit transaction. */
  oldestReader(): number {
    this.refresh()
    this.root.readerCheck()
    // After a heading, each line has a process, a thread, and a commit or '-'.
    const lines = this.root.readerList().trim().split('\n').slice(1)
    const commits = lines.map(line => line.trim().split(/\s+/)[2]).filter(commit => commit !== '-')
    const oldest = commits.reduce((low, commit) => Math.min(low, Number(commit)), Infinity)
    assert(oldest >= 0, "LMDB's list of readers is understood")
    return oldest
  }

  /** LMDB's own record of a table, which says where its tree begins. @throws CorruptionError, StoreError */
  tableRecord(table: Table, transaction: ReadTransaction): Buffer | undefined {
    try {
      return (this.root as TableOf).getBinary(Buffer.from(`${TABLE_NAMES[table]}\0`), { transaction })
    } catch (error) {
      const refusal = this.#unreadable(table, undefined, error)
      if (!this.#guarded || restorePages() === 0) throw refusal
      throw new CorruptionError(`Table ${TABLE_NAMES[table]} cannot be read: the device gives no bytes for it.`)
    } finally {
      if (this.#guarded) restorePages()
    }
  }

  countOf(table: Table): number {
    this.#checkTransaction()
    return (this.tables[table].getStats() as { entryCount: number }).entryCount
  }

  /** O(1): from LMDB's own counts. The last known figures while the store cannot be read. */
  space(): Space {
    try {
      this.#checkTransaction()
    } catch (error) {
      if (this.#lastSpace === undefined) throw error
      return this.#lastSpace
    }
    return (this.#lastSpace = this.#measure())
  }

  #measure(): Space {
    const root = this.root.getStats() as RootStats
    const { pageSize } = root
    let used = META_PAGES + pagesOf(root) + pagesOf(root.free)
    const treeBytes: number[] = []
    const tables = this.tables.map(table => {
      const stats = table.getStats() as TreeStats
      treeBytes.push((pagesOf(stats) - stats.overflowPages) * pageSize)
      used += pagesOf(stats)
      return { rows: stats.entryCount, bytes: pagesOf(stats) * pageSize }
    })
    const fileBytes = (root.lastPageNumber + 1) * pageSize
    return { fileBytes, freeBytes: Math.max(fileBytes - used * pageSize, 0), tables, treeBytes }
  }

  /** Makes what was committed by another thread visible to read() and scan(). */
  refresh(): void {
    this.root.resetReadTxn()
  }

  /** Rejects with a UsageError if a server may have overwritten or returned pages while they were being read. */
  async close(): Promise<void> {
    if (this.#guarded) unguardMapped()
    this.#guarded = false
    // Without a registered reader, only the pages of the last two commits are safe from reuse.
    const isOvertaken = this.#unprotectedCommit !== undefined && this.lastCommit > this.#unprotectedCommit + 1
    this.#unprotectedCommit = undefined
    await this.root.close()
    if (!isOvertaken) return
    throw new UsageError(
      `A server changed ${this.dir} while it was being read, so the result cannot be trusted. ` +
        `Beside a running server, a tool needs write access to ${join(this.dir, READERS_FILE)}.`,
    )
  }
}

function pagesOf(stats: TreeStats): number {
  return stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages
}

function checkedValue(table: Table, key: Buffer, stored: Buffer): Buffer {
  const value = table === Table.Pages ? decompressed(stored) : stored
  const length = value.length - VALUE_CRC_BYTES
  // The records of a shared block are verified one by one, so that a bad byte costs one key.
  if (length < 0 || (table !== Table.Records && proofOf(table, key, value) === Proof.Nothing)) throw unsound(table, key)
  return value.subarray(0, length)
}

export function unreadable(table: Table, key: Buffer): CorruptionError {
  return new CorruptionError(`The ${rowName(table, key)} cannot be read: the device gives no bytes for it.`)
}

export function unsound(table: Table, key: Buffer): CorruptionError {
  return new CorruptionError(`The checksum of ${rowName(table, key)} does not hold: the store is damaged there.`)
}

/** The first key after all those that begin with `prefix`; undefined when there is none. */
export function firstAfter(prefix: Buffer): Buffer | undefined {
  const end = Buffer.from(prefix)
  for (let i = end.length - 1; i >= 0; i--) {
    if (end[i] === 255) continue
    end[i]++
    return end.subarray(0, i + 1)
  }
  return undefined
}
