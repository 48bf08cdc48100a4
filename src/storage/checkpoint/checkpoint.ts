// Writes a consistent snapshot of all dirty rows to LMDB in one transaction, with the journal position that it
// represents, while commands go on. dirty-rows.ts takes the snapshot, and checkpoint-thread.ts writes it.
//
// One checkpoint runs at a time. A commit leads from Writing to Cleaning. After a failure the rows are dirty again, the
// journal is kept, and the checkpoint is retried later.

import type { Clock } from 'millrace-shared/clock'
import { assert } from '../../base/assert.js'
import type { Log } from '../../base/log.js'
import { Task } from '../../base/task.js'
import type { IsOver, SliceLimits } from '../../base/task.js'
import type { Compression } from '../../native/row-codec.js'
import type { CheckpointThread } from './checkpoint-thread.js'
import type { WriterReply } from './checkpoint-writer.js'
import type { CheckpointSnapshot, DirtyRows } from './dirty-rows.js'
import type { Reclaimed } from '../lmdb/pending-deletions.js'
import { RunImage } from '../deltas/run-row.js'
import type { DiskSpace } from '../disk/disk-space.js'
import type { PutRow } from '../packed/block-table.js'
import type { PackedStore } from '../packed/packed-store.js'
import { BatchBuilder } from './write-batch.js'
import type { Batch } from './write-batch.js'
import { LMDB_PAGE_BYTES, Table } from '../row.js'
import type { Row, RowImage } from '../row.js'

/** Short, so that clients keep most of the main thread. */
const SLICE_US = 400
/** A row that changes again before it is encoded is kept twice, so the encoder must keep up with the writers. */
const ENCODER: SliceLimits = { minUs: SLICE_US, catchUp: { share: 1 / 4, maxUs: 10_000 } }
/** What a slice may send to the checkpoint thread for each of its microseconds. */
const BYTES_PER_US = 625
/** Rows between two readings of the clock. */
const ROWS_PER_CHECK = 4
const CLEAN_ROWS_PER_CHECK = 250
const SETTLED_RECORDS_PER_CHECK = 1000
/** Rows of dropped objects that one checkpoint deletes. */
const RECLAIM_ROWS_PER_RUN = 2000
const RECLAIM_PAUSE_MS = 100
/** The pause after a transaction that reached RECLAIM_ROWS_PER_RUN. */
const RECLAIM_BUSY_PAUSE_MS = 10
const RETRY_MS = 5000

/** One row outside the dirty list: the position, and pending deletions. */
export interface ExtraRow {
  readonly table: Table
  readonly key: Buffer
  readonly value: Buffer
}

/** The names of the events in LATENCY. */
export type CheckpointWork = 'checkpoint-cut' | 'checkpoint-slice'

export interface CheckpointHost {
  /** The page size of the store's file. */
  readonly pageBytes?: number
  readonly packed?: PackedStore
  readonly disk?: DiskSpace
  /** True when a snapshot may be made now. */
  canSnapshot(): boolean
  /** False when a checkpoint would change nothing. */
  hasNews(): boolean
  /** How many ids have rows that are still to be deleted. */
  pendingDeletionIds(): number
  /** Returns the other rows that belong to the snapshot. Called once per checkpoint. */
  onSnapshot(): readonly ExtraRow[]
  /** Every row of the snapshot is copied. @param copyBytes an estimate of what LMDB keeps in memory until the commit */
  onEncoded(copyBytes: number): void
  /** The snapshot is durable. */
  onCommitted(): void
  /** Rows of the snapshot have become clean. @param areAll these were the last ones */
  onCleaned(areAll: boolean): void
  /** Rows of dropped objects were deleted. */
  onReclaimed(reclaimed: Reclaimed): void
  /** Nothing was written; what onSnapshot() gave must be in the next one. */
  onFailed(): void
  /** Follows onFailed() when no retry can succeed before the store is reopened. */
  onFatal?(reason: string): void
  /** Reports how long one time slice took. */
  took(what: CheckpointWork, us: number): void
}

/** Where checkpoints are sent: the writer thread, or a simulated writer that is paused and failed at will. */
export type CheckpointSink = Pick<
  CheckpointThread,
  'warmUp' | 'begin' | 'isBehind' | 'spareMemory' | 'send' | 'returnSome' | 'close'
> & { readonly startBytes?: number }

const enum State {
  Idle,
  /** A snapshot was taken, and its transaction has neither committed nor failed. */
  Writing,
  /** The rows of a committed snapshot are being marked clean. */
  Cleaning,
  /** A transaction without a snapshot is deleting the rows of dropped objects, or releasing freed pages. */
  Reclaiming,
}

export class Checkpoints {
  /** Checkpoints that were committed since the start. */
  completed = 0
  /** How many of those have had all their rows marked clean. */
  cleaned = 0
  /** Unix ms of the last commit, or of the start if there was none. */
  lastMs: number
  /** The same moment on the monotonic clock. */
  #lastUs: number
  /** Why the last one failed; undefined when it did not. */
  failure: string | undefined = undefined
  lastSeconds = 0
  /** Keys and values that the running checkpoint has sent so far, or the last one if none is running. */
  sentBytes = 0
  sentRows = 0

  readonly #host: CheckpointHost
  readonly #dirty: DirtyRows
  readonly #thread: CheckpointSink
  readonly #clock: Clock
  readonly #log: Log
  readonly #batch: BatchBuilder
  readonly #encoder: Task
  readonly #cleaner: Task
  #state = State.Idle
  #snapshot: CheckpointSnapshot | undefined
  /** Encodes the packed records of the snapshot; undefined once that is done. */
  #packedSteps: Iterator<void> | undefined
  /** The rows from onSnapshot() that are not sent yet. A FLUSHALL makes too many for one slice. */
  #extras: ExtraRow[] = []
  /** The part of sentBytes that is in shared blocks. */
  #sharedBytes = 0
  #wanted = false
  /** Callers that wait for the running checkpoint. */
  #waiters: PromiseWithResolvers<void> | undefined
  /** Callers that need a later snapshot than the running checkpoint has. */
  #nextWaiters: PromiseWithResolvers<void> | undefined
  #startedUs = 0
  #retryTimer: NodeJS.Timeout | undefined
  #reclaimTimer: NodeJS.Timeout | undefined
  #reclaimPauseMs = RECLAIM_PAUSE_MS
  #closed = false

  constructor(host: CheckpointHost, dirty: DirtyRows, thread: CheckpointSink, clock: Clock, log: Log) {
    this.#host = host
    this.#dirty = dirty
    this.#thread = thread
    this.#batch = new BatchBuilder(() => thread.spareMemory())
    this.#encoder = new Task(clock, ENCODER, (isOver, sliceUs) => this.#encodeSlice(isOver, sliceUs))
    this.#cleaner = new Task(clock, { minUs: SLICE_US }, isOver => this.#cleanSlice(isOver))
    this.#clock = clock
    this.#log = log
    this.lastMs = clock.nowMs()
    this.#lastUs = clock.monotonicUs()
  }

  get running(): boolean {
    return this.#state !== State.Idle
  }

  /** A snapshot was taken, and its transaction has neither committed nor failed. */
  get writing(): boolean {
    return this.#state === State.Writing
  }

  get lastOk(): boolean {
    return this.failure === undefined
  }

  /** Milliseconds since the last one committed, or since the start. */
  get ageMs(): number {
    return (this.#clock.monotonicUs() - this.#lastUs) / 1000
  }

  /** Bytes of rows that the running checkpoint still holds back from eviction. */
  get bytesHeld(): number {
    return (this.#snapshot?.bytes ?? 0) + (this.#host.packed?.snapshotBytes ?? 0)
  }

  /** Resolves when everything executed until now is in a committed checkpoint. Rejects with the reason of a failure. */
  request(): Promise<void> {
    this.wantSoon()
    return (this.#nextWaiters ??= Promise.withResolvers()).promise
  }

  /** Resolves when a checkpoint is committed: the running one, or a new one. */
  join(): Promise<void> {
    return this.writing ? (this.#waiters ??= Promise.withResolvers()).promise : this.request()
  }

  /** Asks for a checkpoint without waiting for it. The next startIfWanted() starts it. */
  want(): void {
    this.#wanted = true
  }

  /** As want(), and starts it from an immediate, because the caller may be in the middle of a change. */
  wantSoon(): void {
    this.#wanted = true
    setImmediate(() => this.startIfWanted())
  }

  wantNow(): void {
    this.#wanted = true
    this.startIfWanted()
  }

  /** Called at the end of each tick. */
  startIfWanted(): void {
    if (!this.#wanted || this.running || this.#closed || !this.#host.canSnapshot()) return
    this.#wanted = false
    clearTimeout(this.#retryTimer)
    this.#retryTimer = undefined
    this.#waiters = this.#nextWaiters
    this.#nextWaiters = undefined
    if (this.#host.hasNews()) this.#start()
    else this.#settle(undefined)
  }

  /**
   * Rewrites rows unchanged to force a commit. LMDB keeps the pages of the previous commit, so the pages that the last
   * commit freed are released only by another commit. Resolves with false if the commit fails, or if a transaction is
   * running. The rows must fit one batch.
   */
  async recommit(rows: readonly ExtraRow[]): Promise<boolean> {
    if (this.running || this.#closed) return false
    for (const { table, key, value } of rows) this.#batch.add(table, key, value)
    return this.#reclaim(this.#batch.take())
  }

  /** Gives up a running checkpoint (its rows are in the journal) and starts no other. */
  close(): void {
    this.#closed = true
    clearTimeout(this.#retryTimer)
    clearTimeout(this.#reclaimTimer)
    this.#nextWaiters?.reject(new Error('the store is closed'))
    this.#nextWaiters = undefined
  }

  #transition(from: readonly State[], to: State): void {
    assert(from.includes(this.#state), 'a checkpoint goes through its states in order')
    this.#state = to
  }

  #start(): void {
    this.#transition([State.Idle], State.Writing)
    this.#startedUs = this.#clock.monotonicUs()
    this.#snapshot = this.#dirty.takeSnapshot()
    this.#packedSteps = this.#host.packed?.takeSnapshot().encoding(this.#putShared)
    this.sentBytes = this.sentRows = this.#sharedBytes = 0
    void this.#begin().then(reply => this.#onWritten(reply))
    this.#extras = [...this.#host.onSnapshot()]
    this.#host.took('checkpoint-cut', this.#clock.monotonicUs() - this.#startedUs)
    this.#encoder.wake()
  }

  #begin(): Promise<WriterReply> {
    const { disk } = this.#host
    disk?.transactionStarted()
    const reply = this.#thread.begin()
    // Registered first, so the disk's state is current when the caller releases waiting writes.
    void reply.then(({ failure }) => disk?.transactionEnded(failure))
    return reply
  }

  #encodeSlice(isOver: IsOver, sliceUs: number): number | undefined {
    const snapshot = this.#snapshot
    if (snapshot === undefined || this.#closed) return undefined
    // Unlike a task's delay, this timer keeps the process alive.
    if (this.#thread.isBehind) return void setTimeout(() => this.#encoder.wake(), 1)
    const fromUs = this.#clock.monotonicUs()
    try {
      this.#encodeSome(snapshot, isOver, sliceUs * BYTES_PER_US)
    } catch (error) {
      // After a broken invariant or a corrupt page, the thread must not wait for ever with its transaction open.
      this.#thread.send(undefined, 'abort')
      throw error
    }
    this.#host.took('checkpoint-slice', this.#clock.monotonicUs() - fromUs)
    if (!snapshot.allEncoded || this.#extras.length > 0 || this.#packedSteps !== undefined) return 0
    this.#dirty.encoded()
    const rowPagesBytes = snapshot.rows.length * (this.#host.pageBytes ?? LMDB_PAGE_BYTES)
    this.#host.onEncoded(Math.min(this.sentBytes - this.#sharedBytes, rowPagesBytes))
    this.#thread.send(this.#batch.take(), 'commit', RECLAIM_ROWS_PER_RUN)
    return undefined
  }

  #encodeSome(snapshot: CheckpointSnapshot, isOver: IsOver, bytesMax: number): void {
    let bytesLeft = bytesMax
    const put = (row: Row, value: RowImage | undefined): void => {
      bytesLeft -= value?.length ?? 0
      if (value instanceof RunImage) this.#host.packed!.deltas.add(row.rowKey(), value, this.#putShared)
      else this.#put(row.table, row.rowKey(), value, row.compression)
    }
    for (let rows = 1; bytesLeft > 0; rows++) {
      const extra = this.#extras.pop()
      if (extra !== undefined) this.#put(extra.table, extra.key, extra.value)
      else if (!snapshot.allEncoded) snapshot.encodeNext(put)
      else if (this.#packedSteps === undefined) return
      else bytesLeft -= this.#encodePacked(this.#packedSteps)
      if (rows % ROWS_PER_CHECK === 0 && isOver()) return
    }
  }

  /** Takes one step, and returns the bytes that it sent. */
  #encodePacked(steps: Iterator<void>): number {
    const before = this.sentBytes
    if (steps.next().done === true) this.#packedSteps = undefined
    return this.sentBytes - before
  }

  readonly #putShared: PutRow = (table, key, value) => {
    this.#sharedBytes += key.length + (value?.length ?? 0)
    this.#put(table, key, value)
  }

  #put(table: Table, key: Buffer, value: RowImage | undefined, compression?: Compression): void {
    if (this.#batch.isFullFor(key.length, value?.length ?? 0)) this.#thread.send(this.#batch.take(), 'more')
    this.#batch.add(table, key, value, compression)
    this.sentBytes += key.length + (value?.length ?? 0)
    this.sentRows++
  }

  #onWritten(reply: WriterReply): void {
    this.#batch.take()
    if (reply.failure !== undefined) return this.#failed(reply.failure, reply.isFatal)
    this.#transition([State.Writing], State.Cleaning)
    this.completed++
    this.failure = undefined
    this.lastMs = this.#clock.nowMs()
    this.#lastUs = this.#clock.monotonicUs()
    this.lastSeconds = (this.#lastUs - this.#startedUs) / 1e6
    this.#host.onCommitted()
    this.#noteReclaimed(reply.reclaimed)
    this.#settle(undefined)
    this.#cleaner.runNow()
  }

  #failed(reason: string, isFatal = false): void {
    this.#extras = []
    if (this.#snapshot !== undefined) {
      this.#dirty.giveBack(this.#snapshot)
      this.#host.packed?.giveBack()
    }
    this.#snapshot = this.#packedSteps = undefined
    this.#transition([State.Writing, State.Reclaiming], State.Idle)
    this.failure = reason
    this.#host.onFailed()
    this.#settle(new Error(`The checkpoint failed: ${reason}`))
    if (this.#closed) return
    if (isFatal) return this.#host.onFatal?.(reason)
    this.#log.warning(`The checkpoint failed: ${reason}. The journal is kept, and another is tried later.`)
    this.#retryTimer ??= setTimeout(() => {
      this.#retryTimer = undefined
      this.wantNow()
    }, RETRY_MS).unref()
  }

  #cleanSlice(isOver: IsOver): number | undefined {
    if (this.#closed) return undefined
    const fromUs = this.#clock.monotonicUs()
    let more = this.#cleanSome()
    while (more && !isOver()) more = this.#cleanSome()
    this.#host.onCleaned(!more)
    this.#host.took('checkpoint-slice', this.#clock.monotonicUs() - fromUs)
    if (more) return 0
    this.#snapshot = undefined
    this.cleaned = this.completed
    this.#transition([State.Cleaning, State.Reclaiming], State.Idle)
    if (this.#host.pendingDeletionIds() > 0) {
      this.#reclaimTimer ??= setTimeout(() => this.#reclaimLater(), this.#reclaimPauseMs).unref()
    }
    if (this.#nextWaiters !== undefined) this.#wanted = true
    setImmediate(() => this.startIfWanted())
    return undefined
  }

  /** True while there is more. */
  #cleanSome(): boolean {
    const hasPacked = this.#host.packed?.settleSome(SETTLED_RECORDS_PER_CHECK) === true
    return this.#snapshot?.cleanSome(CLEAN_ROWS_PER_CHECK) === true || hasPacked
  }

  #reclaimLater(): void {
    this.#reclaimTimer = undefined
    if (!this.running && !this.#closed) void this.#reclaim(undefined)
  }

  /** Resolves with whether the transaction was committed. */
  #reclaim(batch: Batch | undefined): Promise<boolean> {
    this.#transition([State.Idle], State.Reclaiming)
    const committed = this.#begin().then(reply => {
      if (reply.failure !== undefined) this.#failed(reply.failure, reply.isFatal)
      else {
        this.#noteReclaimed(reply.reclaimed)
        this.#cleaner.runNow()
      }
      return reply.failure === undefined
    })
    this.#thread.send(batch, 'commit', RECLAIM_ROWS_PER_RUN)
    return committed
  }

  #noteReclaimed(reclaimed: Reclaimed): void {
    this.#reclaimPauseMs = reclaimed.rows >= RECLAIM_ROWS_PER_RUN ? RECLAIM_BUSY_PAUSE_MS : RECLAIM_PAUSE_MS
    this.#host.onReclaimed(reclaimed)
  }

  #settle(error: Error | undefined): void {
    if (error === undefined) this.#waiters?.resolve()
    else this.#waiters?.reject(error)
    this.#waiters = undefined
  }
}
