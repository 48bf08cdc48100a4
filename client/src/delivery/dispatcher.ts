// Decides what a worker reads, and when each delivery starts or is given back to the group.
//
// Invariants: (1) a last attempt is never in the buffer: it starts at once or is given back; (2) while a delivery runs
// alone, nothing else starts and no read is sent; (3) the buffer is empty once the reads have stopped.

import assert from 'node:assert'
import { Bell, waitAtMost } from '../common/waiting.js'
import type { Answers } from './answers.js'
import type { Delivery } from './delivery.js'
import type { Leases } from './leases.js'
import { Pace } from './pace.js'
import { BLOCK_MS, Reads } from './reads.js'
import type { Sink } from './reads.js'
import { Runs } from './runs.js'
import type { Run, RunListener } from './runs.js'
import { COUNT_MAX, PREFETCH } from './worker-options.js'
import type { AnyWorkerOptions } from './worker-options.js'

/** After this long, quick handlers yield to the event loop, and the queued acknowledgements are sent. */
const SLICE_MS = 2
/** How long a delivery may wait for a slot. */
const HOLD_MS = 100
/** How often a worker that is making room for a last attempt checks whether another worker has taken it. */
const RECALL_MS = 2000
/** The size of the entries that are prefetched. One read can exceed it, if its entries are larger than expected. */
const PREFETCH_BYTES = 8 << 20
/** A stream's turn is at most this share of the prefetch, which is about half a millisecond of the worker's time. */
const QUANTUM_SHARE = 1 / 16
const QUANTUM_MAX = 16

function bytesOf(deliveries: readonly Delivery[]): number {
  return deliveries.reduce((sum, { bytes }) => sum + bytes, 0)
}

export class Dispatcher implements Sink {
  readonly runs: Runs
  readonly #options: AnyWorkerOptions
  readonly #answers: Answers
  readonly #leases: Leases
  readonly #pace: Pace
  readonly reads: Reads
  /** The deliveries from `#next` on wait for a slot. */
  #buffer: Delivery[] = []
  #next = 0
  #bufferedBytes = 0
  #holdTimer: NodeJS.Timeout | undefined
  #takenMs = 0
  /** The average size of the entries in the last read. */
  #entryBytes = 1
  #returnedMs = -Infinity
  #isReturning = false
  /** False after a read has brought a last attempt, since under MAXDELIVER 1 every delivery is a last attempt. */
  #mayPrefetch = true
  /** The handlers of the latest last attempts have returned at once, so several can start without waiting. */
  #startsQuickly = false
  #alone: Run | undefined
  /** The last attempts that were given back for lack of room, by stream. */
  readonly #recalls = new Map<string, Delivery>()
  #isRecalling = false
  readonly #slotFreed = new Bell()
  #isDispatching = false
  /** When the dispatcher first did work in this iteration of the event loop. */
  #sliceMs: number | undefined
  #flushedMs = 0

  constructor(options: AnyWorkerOptions, answers: Answers, leases: Leases, listener: Omit<RunListener, 'released'>) {
    this.#options = options
    this.#answers = answers
    this.#leases = leases
    this.#pace = new Pace(options.prefetch ?? PREFETCH)
    this.runs = new Runs(options, answers, leases, this.#pace, { ...listener, released: this.#released })
    this.reads = new Reads(options, answers, leases, this)
    this.reads.start()
  }

  /** Gives back the deliveries that have not started, and resolves when the reads have ended. */
  stop(): Promise<void> {
    const stopped = this.reads.stop()
    this.#returnBuffer()
    this.runs.giveUp('open')
    this.#slotFreed.ring()
    return stopped
  }

  wanted(): number {
    if (this.#isAlone || this.#isRecalling || this.#isReturning || this.#bufferedBytes >= PREFETCH_BYTES) return 0
    const ahead = this.#mayPrefetch ? Math.min(this.#pace.ahead, Math.floor(PREFETCH_BYTES / this.#entryBytes)) : 0
    const missing = this.runs.room + ahead - this.#buffered
    // Half of the prefetch is read while the handlers work on the other half.
    if (missing <= 0 || (this.#buffered > 0 && missing < ahead / 2)) return 0
    return Math.min(missing, this.runs.room + Math.ceil(ahead / 2), this.#options.count ?? COUNT_MAX)
  }

  /** Only quick handlers gain from longer turns. */
  quantum(): number {
    return Math.min(Math.floor(this.#pace.ahead * QUANTUM_SHARE), QUANTUM_MAX)
  }

  lastAttempts(): number {
    return this.#startsQuickly ? Math.max(this.runs.room - this.#buffered, 0) : 0
  }

  take(deliveries: Delivery[], sentMs: number): void {
    // After an idle period the next jobs may be of another kind, so the pace is measured anew.
    if (deliveries.length === 0) return this.#takenMs < sentMs ? this.#pace.reset() : undefined
    this.#takenMs = deliveries[0].receivedMs
    this.#entryBytes = (bytesOf(deliveries) + 1) / deliveries.length
    if (this.reads.isStopped) return void this.#answers.giveBack(deliveries)
    this.#mayPrefetch = !deliveries.some(delivery => delivery.isLast)
    const others = this.#mayPrefetch ? deliveries : deliveries.filter(delivery => !delivery.isLast)
    if (!this.#mayPrefetch) {
      const limitMs = performance.now() + Math.min(this.#leases.ackWaitMs / 3, HOLD_MS)
      for (const delivery of deliveries) if (delivery.isLast) this.#takeLast(delivery, limitMs)
    }
    if (others.length === 0) return
    // A read sent before the buffer was given back has either the same entries, or later entries that would overtake
    // them.
    const isOutdated = sentMs < this.#returnedMs && (this.runs.room === 0 || this.#options.concurrency === 1)
    this.#buffer = this.#buffer.slice(this.#next).concat(others)
    this.#bufferedBytes += bytesOf(others)
    this.#next = 0
    if (isOutdated || this.#isAlone || this.reads.isStopped) return this.#returnBuffer()
    this.#beginSlice(performance.now())
    this.#dispatch()
  }

  get #buffered(): number {
    return this.#buffer.length - this.#next
  }

  get #isAlone(): boolean {
    return this.#alone !== undefined && this.runs.isActive(this.#alone)
  }

  /** When the buffer is given back. The limit is longer if every buffered delivery has a free slot. */
  get #expiryMs(): number {
    const limitMs = Math.min(this.#leases.ackWaitMs / 3, this.#buffered > this.runs.room ? HOLD_MS : BLOCK_MS)
    return this.#buffer[this.#next].receivedMs + limitMs
  }

  #dispatch(nowMs = performance.now()): void {
    if (this.#isDispatching) return
    this.#isDispatching = true
    while (this.#buffered > 0) {
      assert(!this.#buffer[this.#next].isLast, 'a last attempt does not wait in the buffer')
      assert(!this.#isAlone, 'nothing starts beside a delivery that runs alone')
      assert(!this.reads.isStopped, 'nothing starts after a stop')
      if (nowMs > this.#expiryMs) this.#returnBuffer()
      else if (this.runs.room === 0 || (nowMs - this.#beginSlice(nowMs) > SLICE_MS && !this.runs.isGathering)) break
      else this.runs.take(this.#shift(), nowMs)
      if (this.runs.room > 0) nowMs = performance.now()
    }
    this.#isDispatching = false
  }

  readonly #released = (nowMs: number, ranMs: number): void => {
    // Handlers that are already running may keep this iteration of the event loop from ending.
    const busySinceMs = Math.min(this.#beginSlice(nowMs), nowMs - ranMs)
    // Quick jobs get longer, because the end of their slice is about to flush anyway.
    const limitMs = ranMs < SLICE_MS ? 2 * SLICE_MS : SLICE_MS
    if (nowMs - Math.max(busySinceMs, this.#flushedMs) > limitMs) this.#flush(nowMs)
    // After a slow job, the next job starts only after the flush, because it may block the event loop.
    if (ranMs < SLICE_MS) this.#dispatch(nowMs)
  }

  #beginSlice(nowMs: number): number {
    if (this.#sliceMs === undefined) setImmediate(this.#endSlice)
    return (this.#sliceMs ??= nowMs)
  }

  readonly #endSlice = (): void => {
    this.#sliceMs = undefined
    this.#flush(performance.now())
    this.#dispatch()
    if (this.#buffered === 0) this.#clearBuffer()
    else this.#holdTimer ??= setTimeout(this.#checkHold, Math.max(this.#expiryMs - performance.now(), 0) + 1)
    if (this.#isRecalling) this.#slotFreed.ring()
    if (this.wanted() > 0) this.reads.wake()
  }

  readonly #checkHold = (): void => {
    this.#holdTimer = undefined
    this.#beginSlice(performance.now())
  }

  #flush(nowMs: number): void {
    this.#flushedMs = nowMs
    this.#answers.flush()
  }

  #shift(): Delivery {
    this.#bufferedBytes -= this.#buffer[this.#next].bytes
    return this.#buffer[this.#next++]
  }

  #clearBuffer(): void {
    this.#buffer = []
    this.#next = this.#bufferedBytes = 0
    clearTimeout(this.#holdTimer)
    this.#holdTimer = undefined
  }

  /** Gives back the buffer. The next read waits for the server's confirmation, so that it gets these entries first. */
  #returnBuffer(): void {
    const waiting = this.#buffer.slice(this.#next)
    this.#clearBuffer()
    if (waiting.length === 0) return
    this.#pace.reset()
    this.#returnedMs = performance.now()
    this.#isReturning = true
    void waitAtMost(this.#answers.giveBack(waiting), BLOCK_MS).then(() => {
      this.#isReturning = false
      this.reads.wake()
    })
  }

  #canStart(last: Delivery): boolean {
    return this.runs.hasFreeSlot && (last.mustRunAlone ? this.runs.isIdle : !this.#isAlone)
  }

  /**
   * A last attempt runs as a batch of its own, so that no other entry can make it fail.
   * @param limitMs if the handlers before it have blocked until then, it is given back
   */
  #takeLast(delivery: Delivery, limitMs: number): void {
    const nowMs = performance.now()
    if (delivery.lease !== 'held' || this.reads.isStopped || nowMs > limitMs) delivery.giveBack()
    else if (!this.#canStart(delivery)) {
      void this.#answers.giveBack([delivery])
      this.#recalls.set(delivery.stream.identity, delivery)
      if (!this.#isRecalling) void this.#recall()
    } else if (delivery.mustRunAlone) void this.#runAlone(delivery)
    else {
      this.runs.start(this.runs.open(delivery), nowMs)
      this.#startsQuickly = performance.now() - nowMs < SLICE_MS
    }
  }

  /**
   * Waits for the reads in flight and the unsent answers first, so that a crash of the handler harms no other entry.
   */
  async #runAlone(delivery: Delivery): Promise<void> {
    const run = (this.#alone = this.runs.open(delivery))
    this.#returnBuffer()
    const quiet = this.reads.settled().then(() => this.#answers.settled())
    await waitAtMost(quiet, Math.min(1.5 * BLOCK_MS, this.#leases.ackWaitMs / 2))
    this.runs.start(run, performance.now())
  }

  /**
   * Suspends ordinary reads until the last attempts that were given back can start. Otherwise a busy worker would never
   * have room for them.
   */
  async #recall(): Promise<void> {
    this.#isRecalling = true
    for (const [name, last] of this.#recalls) {
      await waitAtMost(this.#answers.settled(), HOLD_MS)
      const dueMs = performance.now() + RECALL_MS
      const isDue = (): boolean => performance.now() >= dueMs && this.runs.hasFreeSlot && !this.#isAlone
      while (!this.reads.isStopped) {
        this.runs.startBatch()
        if (this.#canStart(last) || isDue()) break
        await this.#slotFreed.wait(RECALL_MS)
      }
      if (this.reads.isStopped) return
      this.#recalls.delete(name)
      // Reads this stream directly, since a prefix read would serve other streams first. Errors are left to the
      // ordinary reads to report.
      await waitAtMost(this.reads.readOne(last.stream), BLOCK_MS)
    }
    this.#isRecalling = false
    this.reads.wake()
  }
}
