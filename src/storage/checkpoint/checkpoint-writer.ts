// The checkpoint thread: writes batches of rows to LMDB, in one transaction for each checkpoint, and deletes the rows
// of dropped objects. Between two transactions it returns free pages to the file system, and wipes them.
//
// An LMDB write transaction must stay on one thread, so this one sleeps on a shared counter and receives its batches
// synchronously. It skips the messages of an aborted transaction by their number.

import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { systemClock } from 'millrace-shared/clock'
import { sliceFromNow } from '../../base/task.js'
import { makeBusErrorFatal, readFaults, restorePages } from '../../native/bus-error.js'
import { trimHeapSome } from '../../runtime/heap-trim.js'
import { RunIndex } from '../deltas/run-index.js'
import { volumeOf } from '../disk/volume.js'
import { lmdb } from '../lmdb/binding.js'
import { Environment } from '../lmdb/environment.js'
import { unlessPageIsCorrupt } from '../lmdb/lmdb-errors.js'
import { PageReturner } from '../lmdb/page-returner.js'
import type { ReturnReply, ReturnRequest } from '../lmdb/page-returner.js'
import { PageWiper } from '../lmdb/page-wiper.js'
import type { WipeRequest } from '../lmdb/page-wiper.js'
import { reclaimSome } from '../lmdb/pending-deletions.js'
import type { Reclaimed } from '../lmdb/pending-deletions.js'
import { sealValue, VALUE_CRC_BYTES } from '../lmdb/row-checksum.js'
import { findStaleSeparators, renewSeparator } from '../lmdb/stale-separators.js'
import type { SeparatorRequest } from '../lmdb/stale-separators.js'
import { POSITION_KEY } from '../lmdb/store-position.js'
import { LMDB_PAGE_BYTES, Table } from '../row.js'
import { BATCH_BYTES, readBatch, unshared } from './write-batch.js'
import type { Batch } from './write-batch.js'
import { MAP_FULL, storeFailureText } from '../system-error.js'
import { PageWriter } from '../lmdb/page-writer.js'

export interface WriterData {
  readonly dir: string
  /** Brings BatchMessages; takes the memory of batches of the usual size back. */
  readonly batches: MessagePort
  /** [0] counts messages sent to `batches`; [1] batches that were written. */
  readonly counters: Int32Array
}

/** Work on the file between two transactions. */
export type FileRequest = ReturnRequest | WipeRequest | SeparatorRequest

export type WriterCommand =
  | { readonly kind: 'run'; readonly run: number }
  | { readonly kind: 'return'; readonly request: FileRequest | undefined }
  | { readonly kind: 'close' }

export interface BatchMessage {
  readonly run: number
  /** What to do after this batch: wait for another, commit, or give up. */
  readonly next: 'more' | 'commit' | 'abort'
  readonly batch: Batch | undefined
  /** With 'commit': the most rows of dropped objects to delete. */
  readonly reclaimRowsMax: number
}

/** The thread now waits for the device, until its next message. */
export interface SyncNotice {
  /** At most about so many are written. */
  readonly syncBytes: number
}

export interface WriterReply {
  readonly run: number
  /** Undefined when the transaction is committed and on the device. */
  readonly failure: string | undefined
  /** After this failure LMDB neither reads nor writes until the store is reopened. */
  readonly isFatal?: boolean
  readonly reclaimed: Reclaimed
}

/**
 * LMDB holds a transaction's changes in this thread's memory. Beyond this much it is returned after the commit, since
 * the allocator would keep it.
 */
const KEPT_BYTES = 32 * 1024 * 1024

const SLICE_US = 1_000_000

/** The time slice for returning pages. A checkpoint that begins during a step waits until the step ends. */
const RETURN_STEP_US = 20_000

const RECLAIM_ROWS_AHEAD = 500

/** Rows of these tables are reached only through other rows, so a row whose deletion was skipped is never read. */
const REFERENCED_TABLES: ReadonlySet<Table> = new Set([
  Table.Metadata,
  Table.Blocks,
  Table.Pages,
  Table.Records,
  Table.KeyLists,
  Table.Deltas,
])

const NOTHING: Reclaimed = { rows: 0, ids: 0 }

class Writer {
  readonly #environment: Environment
  readonly #pages: PageWriter
  readonly #returner: PageReturner
  readonly #wiper: PageWiper
  readonly #data: WriterData
  /** Of the rows of the run. */
  #bytesWritten = 0
  #rowsWritten = 0
  /** Bytes that the run may write before LMDB would have to enlarge a map that cannot grow. */
  #bytesMax = Infinity
  /** Ids reclaimed ahead of a run; the next successful run reports them. */
  #unreportedIds = 0
  #fatalFailure: string | undefined
  readonly #own = Buffer.from(new ArrayBuffer(BATCH_BYTES))

  constructor(data: WriterData) {
    this.#data = data
    this.#environment = new Environment(data.dir, 'write')
    this.#pages = new PageWriter(this.#environment)
    this.#returner = new PageReturner(this.#environment)
    this.#wiper = new PageWiper(this.#environment)
    makeBusErrorFatal()
  }

  run(run: number): WriterReply {
    if (this.#fatalFailure !== undefined) return { run, failure: this.#fatalFailure, isFatal: true, reclaimed: NOTHING }
    let reclaimed = NOTHING
    let aborted = false
    this.#bytesWritten = this.#rowsWritten = 0
    restorePages()
    const faults = readFaults()
    try {
      // A killed tool leaves its read transaction behind, which keeps every page freed since from being reused.
      this.#environment.root.readerCheck()
      this.#prepareSpace()
      this.#returner.beforeWrite(this.#wiper.isActive)
      this.#environment.root.transactionSync(() => {
        const last = this.#drain(run)
        aborted = last.next === 'abort'
        if (aborted) return lmdb().ABORT
        reclaimed = reclaimSome(this.#environment, last.reclaimRowsMax)
        // A page of the file was unreadable meanwhile, and this transaction may have used it too.
        if (readFaults() !== faults) throw new Error('the device does not give all of the file store/data.mdb')
        announceSync(this.#bytesWritten + (this.#rowsWritten + reclaimed.rows) * LMDB_PAGE_BYTES)
        return undefined
      })
    } catch (error) {
      const failure = storeFailureText(error, this.#data.dir)
      const isFatal = this.#environment.isDisabled()
      if (isFatal) this.#fatalFailure = failure
      return { run, failure, isFatal, reclaimed: NOTHING }
    }
    if (aborted) return { run, failure: 'given up', reclaimed: NOTHING }
    const ids = reclaimed.ids + this.#unreportedIds
    this.#unreportedIds = 0
    return { run, failure: undefined, reclaimed: { rows: reclaimed.rows, ids } }
  }

  /** Runs one step of returning free pages. An undefined request ends the pass. */
  returnSome(request: FileRequest | undefined): ReturnReply {
    if (request !== undefined && 'wipe' in request) return this.#wipeSome(request)
    if (request !== undefined && 'separatorsFrom' in request) return this.#findSeparators(request)
    if (request !== undefined && this.#fatalFailure === undefined) {
      announceSync(0)
      return this.#returner.step(request, sliceFromNow(systemClock, RETURN_STEP_US))
    }
    this.#returner.stop()
    return { isDone: true, returnedBytes: 0 }
  }

  #wipeSome(request: WipeRequest): ReturnReply {
    try {
      if (this.#fatalFailure !== undefined) throw new Error(this.#fatalFailure)
      announceSync(0)
      const wiped = this.#wiper.step(request, sliceFromNow(systemClock, RETURN_STEP_US))
      return { isDone: wiped === undefined, returnedBytes: 0, wiped: wiped ?? { fraction: 1 } }
    } catch (error) {
      this.#wiper.stop()
      return { isDone: true, returnedBytes: 0, failure: (error as Error).message }
    }
  }

  #findSeparators({ separatorsFrom }: SeparatorRequest): ReturnReply {
    try {
      if (this.#fatalFailure !== undefined) throw new Error(this.#fatalFailure)
      announceSync(0)
      const stale = findStaleSeparators(this.#environment, separatorsFrom, sliceFromNow(systemClock, RETURN_STEP_US))
      return { isDone: true, returnedBytes: 0, stale }
    } catch (error) {
      return { isDone: true, returnedBytes: 0, failure: (error as Error).message }
    }
  }

  #prepareSpace(): void {
    const environment = this.#environment
    const { fileBytes, freeBytes } = environment.space()
    environment.refresh()
    const mapRoom = environment.fileBytesMax - fileBytes
    // A row can take twice its size in pages.
    this.#bytesMax = (mapRoom + freeBytes) / 2
    if (freeBytes > Math.min(mapRoom, volumeOf(this.#data.dir).freeBytes)) this.#freePages()
  }

  /**
   * LMDB reuses a page only two commits after freeing it, so a checkpoint that needs those pages would fail for ever.
   * A small commit that changes no live data releases them.
   */
  #freePages(): void {
    const environment = this.#environment
    const meta = environment.tables[Table.Server]
    const faults = readFaults()
    try {
      this.#returner.beforeWrite(this.#wiper.isActive)
      this.#unreportedIds += environment.root.transactionSync(() => {
        const position = meta.getBinary(POSITION_KEY)
        if (position !== undefined) meta.putSync(POSITION_KEY, position)
        const { ids } = reclaimSome(environment, RECLAIM_ROWS_AHEAD)
        if (readFaults() !== faults) throw new Error('read fault')
        return ids
      })
    } catch (error) {
      // Otherwise the run that follows meets the same failure and reports it.
      if (environment.isDisabled()) throw error
    }
  }

  /** Writes batches until one says that it is the last. */
  #drain(run: number): BatchMessage {
    const runs = new RunIndex(this.#environment)
    for (;;) {
      const message = this.#next()
      if (message.run !== run) continue
      if (message.batch !== undefined) this.#write(message.batch, runs)
      if (message.next === 'more') continue
      runs.finish()
      return message
    }
  }

  #next(): BatchMessage {
    const { batches, counters } = this.#data
    for (;;) {
      const sent = Atomics.load(counters, 0)
      const received = receiveMessageOnPort(batches) as { message: BatchMessage } | undefined
      if (received !== undefined) return received.message
      Atomics.wait(counters, 0, sent)
    }
  }

  /** Between two runs. */
  giveMemoryBack(): void {
    const bytes = this.#bytesWritten - KEPT_BYTES
    while (bytes > 0 && trimHeapSome(bytes, SLICE_US));
  }

  #write(batch: Batch, runs: RunIndex): void {
    this.#bytesWritten += batch.used
    if (this.#bytesWritten > this.#bytesMax) throw new Error(MAP_FULL)
    const { tables } = this.#environment
    readBatch(unshared(batch, this.#own), (table, key, value, compression) => {
      this.#rowsWritten++
      if (value === undefined) return this.#remove(table, key, runs)
      if (table === Table.Deltas) return runs.write(key, value)
      if (table === Table.Directory && value.length === VALUE_CRC_BYTES) return renewSeparator(this.#environment, key)
      sealValue(table, key, value)
      if (table === Table.Pages) this.#pages.put(key, value, compression)
      else tables[table].putSync(key, value)
    })
    if (batch.bytes.byteLength === BATCH_BYTES) this.#data.batches.postMessage(batch.bytes)
    Atomics.add(this.#data.counters, 1, 1)
  }

  #remove(table: Table, key: Buffer, runs: RunIndex): void {
    const rows = this.#environment.tables[table]
    if (!REFERENCED_TABLES.has(table)) rows.removeSync(key)
    else unlessPageIsCorrupt(() => (table === Table.Deltas ? runs.write(key, undefined) : rows.removeSync(key)))
  }

  close(): Promise<void> {
    this.#returner.stop()
    this.#wiper.stop()
    return this.#environment.close()
  }
}

function announceSync(syncBytes: number): void {
  parentPort?.postMessage({ syncBytes } satisfies SyncNotice)
}

const writer = new Writer(workerData as WriterData)
parentPort?.on('message', (command: WriterCommand) => {
  if (command.kind === 'run') {
    parentPort?.postMessage(writer.run(command.run))
    writer.giveMemoryBack()
  } else if (command.kind === 'return') parentPort?.postMessage(writer.returnSome(command.request))
  else void writer.close().then(() => process.exit(0))
})
