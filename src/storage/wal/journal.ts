// The write-ahead log. It collects effects during a tick, writes them with one call at its end, and reports when they
// are as durable as the policy requires. journal-record.ts encodes records, segment-chain.ts manages the files,
// acknowledgements.ts holds the waiting callbacks, journal-health.ts has the states of a write fault, and recovery.ts
// reads the journal back.
//
// Invariants:
// (1) sequence numbers on disk have no gaps from the checkpoint's position on;
// (2) ticks are acknowledged in order, and under `always` only after a sync that covers them;
// (3) under `always`, every record that may not be durable is in #syncing or `records`. After a failed sync the kernel
//     may have dropped its pages, so it is written again to a new segment before anything is acknowledged;
// (4) during a write fault, ticks with records are held until a retry has synced them or a checkpoint contains them.

import type { Clock } from 'millrace-shared/clock'
import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import type { Log } from '../../base/log.js'
import { SyncWatch } from '../sync-watch.js'
import { Acknowledgements } from './acknowledgements.js'
import type { Done } from './acknowledgements.js'
import { newEpoch, withEpoch } from './history.js'
import type { Epoch, History } from './history.js'
import { JournalHealth } from './journal-health.js'
import { RecordBuffer } from './journal-record.js'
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
  readonly watch?: SyncWatch
  /** Why the records of the segments that were found may not be on the device. */
  readonly syncFailure?: Error | undefined
}

const EVERYSEC_MS = 1000
/** Under `always`, the file SYNCED lags by at most this many syncs, and this long. */
const SYNCS_PER_MARK = 32
const MARK_DELAY_MS = 100
/** While the watch remembers a sync of this length, none blocks the main thread. */
const SLOW_SYNC_MS = 1000

/** A sync is due if it was asked for while another ran. The next sync begins once that one's waiters are released. */
type SyncState = 'idle' | 'running' | 'running-and-due' | 'due'

export class Journal {
  /** The epoch of the next record, and the history that ends with it. */
  epoch: Epoch
  history: History
  policy: FsyncPolicy
  /** Sequence number of the next record. */
  nextSequence: number
  /** The records below it were written, and can be read from the segments. */
  readonly writtenSequence: number
  /** Syncs that succeeded. */
  syncs = 0
  /** As nextSequence, but goes up for each command, also when it shares a record. */
  commands: number
  /** Records of this tick, and in `always` those of earlier ticks that the running sync does not cover. */
  records = new RecordBuffer()

  readonly #health: JournalHealth
  readonly #onRecordsLost: () => void
  readonly #segments: SegmentChain
  readonly #waiting = new Acknowledgements()
  readonly #group: SyncGroup
  readonly #watch: SyncWatch
  /** How much of `records` is written. */
  #written = 0
  /** Under `always`, the records of the running sync, or of one that failed. */
  #syncing = new RecordBuffer()
  #sequenceAtCommit: number
  /** The records below it are no longer in memory, whether they were synced or not. */
  #discardedBelow = 0
  /** The records below it need no further sync: they are durable, or only a checkpoint can make them so. */
  #settledBelow: number
  #sync: SyncState = 'idle'
  #everysecTimer: NodeJS.Timeout | undefined
  /** The records below it are durable. */
  #syncedSequence = 0
  #markTimer: NodeJS.Timeout | undefined
  #closing = false
  #ownsEpoch = true

  constructor(options: JournalOptions) {
    this.#health = new JournalHealth(options.log, () => this.#retry())
    this.#onRecordsLost = options.onRecordsLost
    this.epoch = newEpoch(options.history.at(-1))
    this.history = withEpoch(options.history, this.epoch, options.nextSequence)
    this.#watch = options.watch ?? new SyncWatch(options.clock, options.log)
    this.#segments = new SegmentChain(options.dir, options.files, options.log, options.segments, this.epoch)
    this.#segments.retain = options.retain
    this.#group = new SyncGroup(options.clock, () => this.#syncForWaiting())
    this.policy = options.policy
    this.nextSequence = this.commands = options.nextSequence
    this.#sequenceAtCommit = this.writtenSequence = this.#settledBelow = options.nextSequence
    if (options.syncFailure === undefined) return
    this.#health.syncFailed(options.syncFailure, options.nextSequence)
    this.#health.scheduleRetry()
    this.#onRecordsLost()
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
    if (!recorded) return this.#waiting.needsNoSync(done)
    if (this.#health.fault !== undefined || !this.#write()) return this.#waiting.hold(this.#whenDurable(done))
    assert(!this.#waiting.anyHeld, 'no tick with records overtakes a held tick')
    if (this.policy !== 'always') this.#waiting.needsNoSync(done)
    else this.#awaitSync(this.#whenDurable(done), clients, bytes)
  }

  /** Wraps the callback of a tick that must wait, so that its release checks invariants 2 and 4. */
  #whenDurable(done: Done): Done {
    const end = this.nextSequence
    return fault => {
      assert(fault !== undefined || end <= this.#settledBelow, 'a sync or checkpoint covers an acknowledged tick')
      done(fault)
    }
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
    if (!this.#syncRunning && this.#waiting.pending && this.#health.state !== 'sync-failed') this.#startSync(true)
  }

  /** Resolves when all committed records are durable. Rejects if the journal is closed first. */
  synced(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.writeFault === undefined && !this.#syncRunning && !this.#segments.dirty) return resolve()
      this.#waiting.addWaiter(fault => (fault === undefined ? resolve() : reject(new Error(fault))))
      if (this.writeFault === undefined) this.#startSync()
    })
  }

  /** Writes `records`, and retains or discards them as the policy says. False if the write has failed. */
  #write(): boolean {
    assert(this.#health.state === 'healthy', 'during a fault, only a retry writes')
    // On ext4, a write can wait for the running sync.
    const isWritten = this.#syncRunning ? this.#watch.blocking(() => this.#writeRecords()) : this.#writeRecords()
    if (!isWritten) return false
    if (this.policy === 'always') {
      this.#segments.writeAhead()
      return true
    }
    this.records.clear()
    this.#written = 0
    this.#discardedBelow = this.nextSequence
    this.#segments.reserveAhead()
    if (this.policy === 'everysec' && this.#everysecTimer === undefined) this.#scheduleSync()
    return true
  }

  /** On failure the records stay in memory, and the write fault is set. */
  #writeRecords(this: Mutable<Journal>): boolean {
    const { records } = this
    const first = records.used === this.#written ? this.nextSequence : records.sequenceAt(this.#written)
    assert(first === this.writtenSequence, 'records are written without a gap')
    try {
      if (this.#health.state === 'sync-failed') this.#rewriteRecords()
      else this.#segments.write(records, this.#written)
    } catch (error) {
      this.#health.writeFailed(error)
      this.#retryOrGiveUp()
      return false
    }
    this.#written = records.used
    this.writtenSequence = this.nextSequence
    return true
  }

  /** The oldest record in memory. */
  get #firstRetained(): number {
    const older = this.#syncing.used > 0 ? this.#syncing : this.records
    return older.used > 0 ? older.sequenceAt(0) : this.nextSequence
  }

  // --- syncing

  get #syncRunning(): boolean {
    return this.#sync === 'running' || this.#sync === 'running-and-due'
  }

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
      this.#sync = 'running-and-due'
      return
    }
    assert(this.#health.state !== 'sync-failed', 'the records of a failed sync are written again before the next')
    const neededFrom = Math.max(this.#settledBelow, this.#discardedBelow)
    assert(this.#firstRetained <= neededFrom, 'a record that awaits its sync stays in memory')
    this.#sync = 'running'
    const covered = this.writtenSequence
    const blocks = mayEnd && this.policy === 'always' && this.#group.light && this.#watch.longestMs < SLOW_SYNC_MS
    this.#waiting.syncStarted()
    this.#group.syncStarted()
    if (this.#written > 0) this.#swapBuffers()
    this.#segments.sync(blocks, this.#watch, error => {
      this.#sync = this.#sync === 'running-and-due' ? 'due' : 'idle'
      if (error === null) this.#syncSucceeded(covered)
      else this.#syncFailed(error)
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

  #syncSucceeded(covered: number): void {
    this.#settledBelow = covered
    // A later sync does not make the records of a failed one durable.
    if (!this.#health.needsCheckpoint) this.#mark(covered)
    this.syncs++
    this.#syncing.clear()
    this.#group.syncEnded()
    this.#waiting.syncSucceeded()
    if (this.writeFault !== undefined) this.#endFault()
    if (this.writeFault !== undefined) return
    if (this.#sync === 'due' || (this.#waiting.pending && this.#group.complete)) this.#startSync(true)
    else if (this.policy === 'everysec' && this.#segments.dirty) this.#scheduleSync()
  }

  #syncFailed(error: Error): void {
    const hasLostRecords = this.#discardedBelow > this.#settledBelow
    if (hasLostRecords) this.#settledBelow = this.#discardedBelow
    this.#waiting.syncFailed()
    this.#health.syncFailed(error, hasLostRecords ? this.nextSequence : undefined)
    this.#retryOrGiveUp()
    if (this.#health.needsCheckpoint && !this.#closing) this.#onRecordsLost()
  }

  // --- write faults

  /** The error reply for writes while the journal cannot be written. */
  get writeFault(): string | undefined {
    return this.#health.fault
  }

  #retryOrGiveUp(): void {
    if (this.#closing) this.#waiting.releaseAll(this.writeFault)
    else this.#health.scheduleRetry()
  }

  #retry(): void {
    if (this.#syncRunning || !this.#writeRecords()) return
    this.#health.rewritten()
    this.#waiting.heldWritten()
    // Only a sync proves that the device takes writes again, whatever the policy.
    this.#startSync()
  }

  /** After a failed sync: abandons its segments, and writes the records that are still in memory to a new one. */
  #rewriteRecords(): void {
    // Segments with older records keep their tails; recovery stops reading them where the new one begins.
    this.#segments.abandon(this.#firstRetained)
    this.#segments.write(this.#syncing, 0)
    this.#segments.write(this.records, 0)
  }

  /** Call after a successful sync, or a checkpoint that contains every record. */
  #endFault(): void {
    if (this.#closing || !this.#health.recover()) return this.#retryOrGiveUp()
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
    this.#health.checkpointed(position)
    if (this.writeFault !== undefined && position === this.nextSequence && !this.#syncRunning) this.#restartEmpty()
  }

  /** During a write fault, a checkpoint that contains every record makes them durable, so the journal can restart. */
  #restartEmpty(this: Mutable<Journal>): void {
    this.#segments.rotate()
    this.#segments.deleteBelow(this.nextSequence, this.nextSequence)
    this.records.clear()
    this.#syncing.clear()
    this.#written = 0
    this.writtenSequence = this.#settledBelow = this.nextSequence
    this.#health.rewritten()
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

  /** Syncs the committed records if it can, and closes the files. Held ticks get the write fault. */
  async close(): Promise<void> {
    if (this.#closing) return
    this.#closing = true
    clearTimeout(this.#everysecTimer)
    clearTimeout(this.#markTimer)
    this.#health.close()
    this.#group.close()
    const fault = this.writeFault
    if (fault !== undefined && !this.#syncRunning) this.#waiting.releaseAll(fault)
    else {
      const mark = (): void => void (this.#health.needsCheckpoint || this.#segments.mark(this.writtenSequence))
      await this.synced().then(mark, () => undefined) // A failure is already reported and logged.
    }
    this.#segments.close()
  }
}
