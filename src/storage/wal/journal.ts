// The journal: what was executed, in order, on the disk before its replies leave. Takes effects during a tick, writes
// them with one call at its end, and tells when they are as durable as the policy asks.
// Neighbours: journal-record.ts builds the bytes, segment-chain.ts keeps the files, acknowledgements.ts those who wait,
// recovery.ts reads it all back.
//
// Invariants:
// (1) sequence numbers on the disk are gapless from the checkpoint's position on;
// (2) acknowledgements leave in the order of their ticks, and in `always` never before the sync that covers them;
// (3) in `always` every record that is not known to be on the device is in #syncing or `records`: after a failed sync
//     the kernel may have dropped the pages, so they are written again, to a new segment, before anything is
//     acknowledged;
// (4) while `writeFault` is set, ticks that recorded something stay unacknowledged; they are retried until it works.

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
  /** Acknowledged records may be lost with the power: only a checkpoint can make their effects durable. */
  readonly onRecordsLost: () => void
  /** See SegmentChain. */
  readonly retain?: (path: string) => boolean
}

const EVERYSEC_MS = 1000
/** In `always` the file SYNCED lags by at most so many syncs, and at most so long. */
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
  /** Why writes are refused at present, as an error reply; undefined when all is well. */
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
  /** In `always`: the records that the running sync, or one that failed, is to cover. */
  #syncing = new RecordBuffer()
  #sequenceAtCommit: number
  /** Records were written and acknowledged that are neither synced nor kept in memory. */
  #unretained = false
  /** The last sync failed: the segments it concerned must be given up. */
  #relocate = false
  /** Unless 0: a checkpoint with at least this position must be committed before the fault is over. */
  #containNeeded = 0
  #syncRunning = false
  #syncAgain = false
  #everysecTimer: NodeJS.Timeout | undefined
  /** The records below it are on the device. */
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
    // A record of this tick is not written yet, unless a retry after a fault has taken it along.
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

  /** True when everything recorded was committed: the state in memory is that before record `nextSequence`. */
  get betweenTicks(): boolean {
    return !this.records.open && this.#sequenceAtCommit === this.nextSequence
  }

  /**
   * Writes what was recorded since the last call. `done` may be called before this returns.
   * @param clients how many wait for it, about
   */
  commit(done: Done, clients = 1): void {
    const recorded = this.nextSequence !== this.#sequenceAtCommit
    const bytes = this.records.used - this.#written
    this.#sequenceAtCommit = this.nextSequence
    // A tick that only read may have read what is not durable yet, and its replies may follow others: it queues as
    // well.
    if (!recorded) this.#waiting.behind(done)
    else if (this.writeFault !== undefined || !this.#write()) this.#waiting.hold(done)
    else if (this.policy !== 'always') this.#waiting.behind(done)
    else this.#awaitSync(done, clients, bytes)
  }

  #awaitSync(done: Done, clients: number, bytes: number): void {
    const isAlone = !this.#waiting.pending
    this.#waiting.needsSync(done)
    this.#group.add(clients, bytes)
    if (this.#syncRunning || !this.#group.complete) return
    if (isAlone || !this.#group.light) return this.#startSync(isAlone)
    // Earlier ticks must not be released from inside this one: their clients might add to replies that it then sends.
    queueMicrotask(() => this.#syncForWaiting())
  }

  #syncForWaiting(): void {
    if (!this.#syncRunning && this.#waiting.pending) this.#startSync(true)
  }

  /** Resolves when all that was committed is on the device. Rejects when the journal is closed before that. */
  synced(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.writeFault === undefined && !this.#syncRunning && !this.#segments.dirty) return resolve()
      this.#waiting.waiter(fault => (fault === undefined ? resolve() : reject(new Error(fault))))
      if (this.writeFault === undefined) this.#startSync()
    })
  }

  /** Brings `records` to the current segment. False (and a fault) when that failed; then all is as before. */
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
   * Starts a sync of all that is written, or sees to it that one follows the running one.
   * @param mayEnd whether it may be over, and those who waited be told, before this returns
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
        // Of what was lost a later sync has brought nothing to the device.
        if (this.#containNeeded === 0) this.#mark(covered)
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
    // After a failed sync both hold records that the new segment has, those of #syncing first.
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
    this.#relocate = true
    if (this.#unretained) {
      this.#containNeeded = this.nextSequence
      this.#unretained = false
    }
    this.#waiting.syncFailed()
    this.#fail('Errors syncing the journal', error)
    if (this.#containNeeded > 0 && !this.#closing) this.#onRecordsLost()
  }

  // --- failure, and what follows it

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
      if (this.#relocate) this.#startAfresh()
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

  /** After a failed sync: gives up the segments it concerned, and writes what memory has of them to a new one. */
  #startAfresh(): void {
    const older = this.#syncing.used > 0 ? this.#syncing : this.records
    const first = older.used > 0 ? sequenceAt(older.bytes, 0) : this.nextSequence
    // Segments with older records keep their tails; recovery stops reading them where the new one begins.
    this.#segments.abandon(first)
    this.#segments.write(this.#syncing, 0)
    this.#segments.write(this.records, 0)
    this.#relocate = false
  }

  /** After a sync that succeeded, or a checkpoint that contains everything. */
  #endFault(): void {
    if (this.#closing) return this.#waiting.releaseAll(this.writeFault)
    if (this.#relocate || this.#containNeeded > 0) return this.#scheduleRetry()
    this.writeFault = undefined
    this.#retryMs = RETRY_MS_MIN
    this.#log.notice('The journal takes writes again.')
    // Ticks that recorded something while that sync ran.
    if (this.#waiting.anyHeld && this.#write()) this.#waiting.heldWritten()
  }

  // --- checkpoints

  /**
   * Ends the segment, so that it can be deleted once a checkpoint of the present state is committed. Returns the
   * checkpoint's position: the sequence number of the first record that it does not contain. Only between ticks.
   */
  cut(): number {
    assert(this.betweenTicks, 'a cut inside a tick')
    // While writes fail, records may still have to go to this segment.
    if (this.writeFault === undefined) this.#segments.rotate()
    return this.nextSequence
  }

  /** Says that a durable checkpoint contains every record below `position`: segments with nothing else are deleted. */
  contained(position: number): void {
    // After a fault, a segment may hold records that count as unwritten again.
    this.#segments.deleteBelow(position, this.writeFault === undefined ? this.writtenSequence : this.nextSequence)
    if (position >= this.#containNeeded) this.#containNeeded = 0
    if (this.writeFault !== undefined && position === this.nextSequence && !this.#syncRunning) this.#startEmpty()
  }

  /** While writes fail, a checkpoint that contains every record makes all of them durable: the journal begins anew. */
  #startEmpty(): void {
    this.#segments.rotate()
    this.#segments.deleteBelow(this.nextSequence, this.nextSequence)
    this.records.clear()
    this.#syncing.clear()
    this.#written = 0
    this.#relocate = false
    this.#unretained = false
    this.#waiting.releaseAll()
    this.#endFault()
  }

  // --- figures, end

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

  /**
   * Brings everything committed to the device if that is possible, and closes the files. Ticks held are told the fault.
   */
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
      await this.synced().then(mark, () => undefined) // whoever waits was told, and the log has it
    }
    this.#segments.close()
  }
}
