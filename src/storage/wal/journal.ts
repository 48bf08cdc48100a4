// The write-ahead log. It collects effects during a tick, writes them with one call at its end, and reports when they
// are as durable as the policy requires. journal-record.ts encodes records, segment-chain.ts manages the files,
// acknowledgements.ts holds the waiting callbacks, and recovery.ts reads the journal back.
//
// Invariants:
// (1) sequence numbers on disk have no gaps from the checkpoint's position on;
// (2) ticks are acknowledged in order, and under `always` only after a sync that covers them;
// (3) under `always`, every record that may not be durable is in #syncing or `records`. After a failed sync the kernel
//     may have dropped its pages, so it is written again to a new segment before anything is acknowledged;
// (4) while `writeFault` is set, ticks with records are not acknowledged, and their write is retried.

import { assert } from '../../base/assert.js'
import type { Clock } from '../../base/clock.js'
import type { Log } from '../../base/log.js'
import { Acknowledgements } from './acknowledgements.js'
import type { Done } from './acknowledgements.js'
import { newEpoch, withEpoch } from './history.js'
import type { Epoch, History } from './history.js'
import { RecordBuffer, sequenceAt } from './journal-record.js'
import type { JournalFiles } from './journal-segment.js'
import { SegmentChain } from './segment-chain.js'
import type { FoundSegment } from './segment-chain.js'
import { SyncGroup } from './sync-group.js'

export const FSYNC_POLICIES = ['always', 'everysec', 'no'] as const
export type FsyncPolicy = (typeof FSYNC_POLICIES)[number]

export interface JournalOptions {
  readonly dir: string
  readonly policy: FsyncPolicy
  readonly files: JournalFiles
  readonly log: Log
  readonly clock: Clock
  /** Sequence number of the next record. */
  readonly nextSequence: number
  /** The epochs of the earlier records. */
  readonly history: History
  /** Segments found at the start, lowest first. */
  readonly segments: readonly FoundSegment[]
  /** A sync of acknowledged records has failed, so only a checkpoint can make their effects durable. */
  readonly onRecordsLost: () => void
  /** See SegmentChain. */
  readonly retain?: (path: string) => boolean
}

const EVERYSEC_MS = 1000
/** Under `always`, the file SYNCED lags by at most this many syncs, and this long. */
const SYNCS_PER_MARK = 32
const MARK_DELAY_MS = 100
const RETRY_MS_MIN = 100
const RETRY_MS_MAX = 1000

export class Journal {
  /** The epoch of the next record, and the history that ends with it. */
  epoch: Epoch
  history: History
  policy: FsyncPolicy
  /** Sequence number of the next record. */
  nextSequence: number
  /** The error reply for writes while the journal cannot be written. */
  writeFault: string | undefined = undefined
  /** Syncs that succeeded. */
  syncs = 0
  /** As nextSequence, but goes up for each command, also when it shares a record. */
  commands: number
  /** Records of this tick, and in `always` those of earlier ticks that the running sync does not cover. */
  records = new RecordBuffer()

  readonly #log: Log
  readonly #onRecordsLost: () => void
  readonly #segments: SegmentChain
  readonly #waiting = new Acknowledgements()
  readonly #group: SyncGroup
  /** How much of `records` is written. */
  #written = 0
  /** Under `always`, the records of the running sync, or of one that failed. */
  #syncing = new RecordBuffer()
  #sequenceAtCommit: number
  /** Records were written and acknowledged that are neither synced nor kept in memory. */
  #unretained = false
  /** The last sync failed, so its segments must be abandoned. */
  #mustRewrite = false
  /** If not 0, the write fault lasts until a checkpoint at this position or later is committed. */
  #checkpointNeeded = 0
  #syncRunning = false
  #syncAgain = false
  #everysecTimer: NodeJS.Timeout | undefined
  /** The records below it are durable. */
  #syncedSequence = 0
  #markTimer: NodeJS.Timeout | undefined
  #retryTimer: NodeJS.Timeout | undefined
  #retryMs = RETRY_MS_MIN
  #closing = false
  #ownsEpoch = true

  constructor(options: JournalOptions) {
    this.#log = options.log
    this.#onRecordsLost = options.onRecordsLost
    this.epoch = newEpoch(options.history.at(-1))
    this.history = withEpoch(options.history, this.epoch, options.nextSequence)
    this.#segments = new SegmentChain(options.dir, options.files, options.log, options.segments, this.epoch)
    this.#segments.retain = options.retain
    this.#group = new SyncGroup(options.clock, () => this.#syncForWaiting())
    this.policy = options.policy
    this.nextSequence = this.commands = options.nextSequence
    this.#sequenceAtCommit = options.nextSequence
  }

  // --- replication

  /** The next records are copies of those that a primary wrote in `epoch`. */
  followEpoch(epoch: Epoch): void {
    this.epoch = epoch
    this.history = this.#segments.history = withEpoch(this.history, epoch, this.nextSequence)
    this.#ownsEpoch = false
  }

  /** The open or next record originates here. */
  ownEpoch(): void {
    if (this.#ownsEpoch) return
    this.followEpoch(newEpoch(this.epoch))
    this.#ownsEpoch = true
  }

  /** Lowest first. */
  get segments(): FoundSegment[] {
    return this.#segments.all
  }

  /** The records below it can be read from the segments. */
  get writtenSequence(): number {
    return this.#firstUnwritten()
  }

  // --- recording

  /** @param mayShare see EffectSink */
  begin(nowMs: number, mayShare = false): void {
    // This tick's records are unwritten, unless a retry after a fault has written them.
    const isLastUnwritten = this.nextSequence !== this.#sequenceAtCommit && this.records.used > this.#written
    const mayJoin = mayShare && isLastUnwritten && this.writeFault === undefined
    if (!mayJoin || !this.records.reopen(nowMs)) this.records.begin(this.nextSequence, nowMs, mayShare)
  }

  end(): void {
    const { isReopened } = this.records
    if (!this.records.end()) return
    this.commands++
    if (!isReopened) this.nextSequence++
  }

  // --- the end of a tick

  /** Every record has been committed, so the data in memory is the state before record `nextSequence`. */
  get betweenTicks(): boolean {
    return !this.records.open && this.#sequenceAtCommit === this.nextSequence
  }

  /**
   * Writes what was recorded since the last call. `done` may be called before this returns.
   * @param clients roughly how many wait for it
   */
  commit(done: Done, clients = 1): void {
    const recorded = this.nextSequence !== this.#sequenceAtCommit
    const bytes = this.records.used - this.#written
    this.#sequenceAtCommit = this.nextSequence
    // A tick without records queues too, since it may have read data that is not durable yet.
    if (!recorded) this.#waiting.needsNoSync(done)
    else if (this.writeFault !== undefined || !this.#write()) this.#waiting.hold(done)
    else if (this.policy !== 'always') this.#waiting.needsNoSync(done)
    else this.#awaitSync(done, clients, bytes)
  }

  #awaitSync(done: Done, clients: number, bytes: number): void {
    const isAlone = !this.#waiting.pending
    this.#waiting.needsSync(done)
    this.#group.add(clients, bytes)
    if (this.#syncRunning || !this.#group.complete) return
    if (isAlone || !this.#group.light) return this.#startSync(isAlone)
    // Releasing earlier ticks inside this one would let their clients add to the replies that it is about to send.
    queueMicrotask(() => this.#syncForWaiting())
  }

  #syncForWaiting(): void {
    if (!this.#syncRunning && this.#waiting.pending) this.#startSync(true)
  }

  /** Resolves when all committed records are durable. Rejects if the journal is closed first. */
  synced(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.writeFault === undefined && !this.#syncRunning && !this.#segments.dirty) return resolve()
      this.#waiting.addWaiter(fault => (fault === undefined ? resolve() : reject(new Error(fault))))
      if (this.writeFault === undefined) this.#startSync()
    })
  }

  /** Writes `records` to the current segment. On failure it keeps them, sets the write fault and returns false. */
  #write(): boolean {
    try {
      this.#segments.write(this.records, this.#written)
    } catch (error) {
      this.#fail('Errors writing to the journal', error)
      return false
    }
    if (this.policy === 'always') {
      this.#segments.writeAhead()
      this.#written = this.records.used
      return true
    }
    this.records.clear()
    this.#written = 0
    this.#unretained = true
    this.#segments.reserveAhead()
    if (this.policy === 'everysec') this.#scheduleSync()
    return true
  }

  #firstUnwritten(): number {
    if (this.records.used === this.#written) return this.nextSequence
    return sequenceAt(this.records.bytes, this.#written)
  }

  // --- syncing

  #scheduleSync(): void {
    if (this.#closing) return
    this.#everysecTimer ??= setTimeout(() => {
      this.#everysecTimer = undefined
      if (this.writeFault === undefined) this.#startSync()
    }, EVERYSEC_MS)
  }

  /**
   * Starts a sync of all written records, or schedules one after the running sync.
   * @param mayEnd whether it may finish, and release its waiters, before this returns
   */
  #startSync(mayEnd = false): void {
    if (this.#syncRunning) {
      this.#syncAgain = true
      return
    }
    this.#syncRunning = true
    this.#syncAgain = false
    const covered = this.#firstUnwritten()
    const blocks = mayEnd && this.policy === 'always' && this.#group.light
    this.#waiting.syncStarted()
    this.#group.syncStarted()
    if (this.#written > 0) this.#swapBuffers()
    const unretained = this.#unretained
    this.#unretained = false
    this.#segments.sync(blocks, error => {
      this.#syncRunning = false
      if (error === null) {
        // A later sync does not make the records of a failed one durable.
        if (this.#checkpointNeeded === 0) this.#mark(covered)
        return this.#syncSucceeded()
      }
      this.#unretained ||= unretained
      this.#syncFailed(error)
    })
  }

  #mark(sequence: number): void {
    this.#syncedSequence = sequence
    if (this.policy !== 'always' || this.syncs % SYNCS_PER_MARK === 0) return this.#segments.mark(sequence)
    if (this.#closing) return
    this.#markTimer ??= setTimeout(() => {
      this.#markTimer = undefined
      this.#segments.mark(this.#syncedSequence)
    }, MARK_DELAY_MS).unref()
  }

  #swapBuffers(): void {
    const records = this.records
    // After a failed sync, both buffers hold records of the new segment. Those in #syncing are older.
    if (this.#syncing.used > 0) return this.#joinBuffers()
    this.records = this.#syncing
    this.#syncing = records
    // A sync may start in the middle of a tick, whose records are not written yet.
    records.moveTail(this.#written, this.records)
    this.#written = 0
  }

  #joinBuffers(): void {
    const tail = new RecordBuffer()
    this.records.moveTail(this.#written, tail)
    this.records.moveTail(0, this.#syncing)
    this.records = tail
    this.#written = 0
  }

  #syncSucceeded(): void {
    this.syncs++
    this.#syncing.clear()
    this.#group.syncEnded()
    this.#waiting.syncSucceeded()
    if (this.writeFault !== undefined) this.#endFault()
    if (this.writeFault !== undefined) return
    if (this.#syncAgain || (this.#waiting.pending && this.#group.complete)) this.#startSync(true)
    else if (this.policy === 'everysec' && this.#segments.dirty) this.#scheduleSync()
  }

  #syncFailed(error: Error): void {
    this.#mustRewrite = true
    if (this.#unretained) {
      this.#checkpointNeeded = this.nextSequence
      this.#unretained = false
    }
    this.#waiting.syncFailed()
    this.#fail('Errors syncing the journal', error)
    if (this.#checkpointNeeded > 0 && !this.#closing) this.#onRecordsLost()
  }

  // --- write faults

  #fail(what: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error)
    const fault = `MISCONF ${what}: ${reason}`
    if (this.writeFault !== fault) this.#log.warning(`${what}: ${reason}. Writes are refused until it works again.`)
    this.writeFault = fault
    if (this.#closing) this.#waiting.releaseAll(fault)
    else this.#scheduleRetry()
  }

  #scheduleRetry(): void {
    this.#retryTimer ??= setTimeout(() => {
      this.#retryTimer = undefined
      if (this.writeFault !== undefined && !this.#syncRunning) this.#retry()
    }, this.#retryMs)
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX)
  }

  #retry(): void {
    try {
      if (this.#mustRewrite) this.#rewriteRecords()
      else this.#segments.write(this.records, this.#written)
    } catch (error) {
      this.#fail('Errors writing to the journal', error)
      return
    }
    this.#written = this.records.used
    this.#waiting.heldWritten()
    // Only a sync proves that the device takes writes again, whatever the policy.
    this.#startSync()
  }

  /** After a failed sync: abandons its segments, and writes the records that are still in memory to a new one. */
  #rewriteRecords(): void {
    const older = this.#syncing.used > 0 ? this.#syncing : this.records
    const first = older.used > 0 ? sequenceAt(older.bytes, 0) : this.nextSequence
    // Segments with older records keep their tails; recovery stops reading them where the new one begins.
    this.#segments.abandon(first)
    this.#segments.write(this.#syncing, 0)
    this.#segments.write(this.records, 0)
    this.#mustRewrite = false
  }

  /** Call after a successful sync, or a checkpoint that contains every record. */
  #endFault(): void {
    if (this.#closing) return this.#waiting.releaseAll(this.writeFault)
    if (this.#mustRewrite || this.#checkpointNeeded > 0) return this.#scheduleRetry()
    this.writeFault = undefined
    this.#retryMs = RETRY_MS_MIN
    this.#log.notice('The journal takes writes again.')
    // These ticks added records during that sync.
    if (this.#waiting.anyHeld && this.#write()) this.#waiting.heldWritten()
  }

  // --- checkpoints

  /**
   * Ends the segment, so that it can be deleted once a checkpoint of the present state is committed. Returns the
   * checkpoint's position: the sequence number of the first record that it does not contain. Only between ticks.
   */
  rotate(): number {
    assert(this.betweenTicks, 'the journal is rotated between ticks')
    // While writes fail, records may still have to go to this segment.
    if (this.writeFault === undefined) this.#segments.rotate()
    return this.nextSequence
  }

  /** A durable checkpoint contains every record below `position`. Deletes the segments that have no others. */
  checkpointed(position: number): void {
    // After a fault, a segment may hold records that count as unwritten again.
    this.#segments.deleteBelow(position, this.writeFault === undefined ? this.writtenSequence : this.nextSequence)
    if (position >= this.#checkpointNeeded) this.#checkpointNeeded = 0
    if (this.writeFault !== undefined && position === this.nextSequence && !this.#syncRunning) this.#restartEmpty()
  }

  /** During a write fault, a checkpoint that contains every record makes them durable, so the journal can restart. */
  #restartEmpty(): void {
    this.#segments.rotate()
    this.#segments.deleteBelow(this.nextSequence, this.nextSequence)
    this.records.clear()
    this.#syncing.clear()
    this.#written = 0
    this.#mustRewrite = false
    this.#unretained = false
    this.#waiting.releaseAll()
    this.#endFault()
  }

  // --- statistics and closing

  get bytes(): number {
    return this.#segments.bytes
  }

  /** Bytes recorded and not yet written. */
  get bufferedBytes(): number {
    return this.records.used - this.#written
  }

  /** What the running command has recorded so far, which is not part of `bufferedBytes` yet. */
  get openBytes(): number {
    return this.records.openBytes
  }

  get segmentCount(): number {
    return this.#segments.count
  }

  /** Syncs the committed records if it can, and closes the files. Held ticks get the write fault. */
  async close(): Promise<void> {
    if (this.#closing) return
    this.#closing = true
    clearTimeout(this.#everysecTimer)
    clearTimeout(this.#markTimer)
    clearTimeout(this.#retryTimer)
    this.#group.close()
    const fault = this.writeFault
    if (fault !== undefined && !this.#syncRunning) this.#waiting.releaseAll(fault)
    else {
      const mark = () => this.#segments.mark(this.#firstUnwritten())
      await this.synced().then(mark, () => undefined) // A failure is already reported and logged.
    }
    this.#segments.close()
  }
}
