// Decides what a worker reads, and when each delivery starts or goes back.
//
// Invariants: (1) a last attempt is never in the buffer: it starts at once or goes back; (2) while a delivery runs
// alone, nothing else starts and no read is sent; (3) the buffer is empty once the reads have stopped.

import { Bell, waitAtMost } from '../client/waiting.js'
import type { Answers } from './answers.js'
import type { Delivery } from './entry.js'
import { Pace } from './pace.js'
import { BLOCK_MS, COUNT_MAX, Reads } from './reads.js'
import type { Sink } from './reads.js'
import { Runs } from './runs.js'
import type { Run, RunListener } from './runs.js'
import { PREFETCH } from './worker-options.js'
import type { AnyWorkerOptions } from './worker-options.js'

/** After so long, quick handlers yield to the event loop, and the acknowledgements that wait are sent. */
const SLICE_MS = 2
/** How long a delivery may wait for a slot. */
const HOLD_MS = 100
/** How often a worker that drains for a last attempt checks whether another worker has taken that attempt. */
const RECALL_MS = 2000

export class Dispatcher implements Sink {
  readonly runs: Runs
  readonly #options: AnyWorkerOptions
  readonly #answers: Answers
  readonly #ackWaitMs: () => number
  readonly #pace: Pace
  readonly #reads: Reads
  /** The deliveries from `#next` on wait for a slot. */
  #buffer: Delivery[] = []
  #next = 0
  #holdTimer: NodeJS.Timeout | undefined
  #takenMs = 0
  #returnedMs = -Infinity
  #isReturning = false
  /** False after a last attempt, since under MAXDELIVER 1 every delivery is one. */
  #mayPrefetch = true
  #alone: Run | undefined
  /** By stream, the last attempts that went back for want of room. */
  readonly #recalls = new Map<string, Delivery>()
  #isRecalling = false
  readonly #slotFreed = new Bell()
  #isDispatching = false
  /** When this iteration of the event loop first did work here. */
  #sliceMs: number | undefined
  #flushedMs = 0

  constructor(
    options: AnyWorkerOptions,
    answers: Answers,
    ackWaitMs: () => number,
    listener: Omit<RunListener, 'released'>,
  ) {
    this.#options = options
    this.#answers = answers
    this.#ackWaitMs = ackWaitMs
    this.#pace = new Pace(options.prefetch ?? PREFETCH)
    this.runs = new Runs(options, answers, this.#pace, { ...listener, released: this.#released })
    this.#reads = new Reads(options, answers, this)
    this.#reads.start()
  }

  /** Gives back what has not started, and resolves when the reads have ended. */
  stop(): Promise<void> {
    const stopped = this.#reads.stop()
    this.#returnBuffer()
    this.runs.giveUp('open')
    this.#slotFreed.ring()
    return stopped
  }

  wanted(): number {
    if (this.#isAlone || this.#isRecalling || this.#isReturning) return 0
    const ahead = this.#mayPrefetch ? this.#pace.ahead : 0
    const missing = this.runs.room + ahead - this.#buffered
    // Half of the prefetch is read while the handlers work on the other half.
    if (missing <= 0 || (this.#buffered > 0 && missing < ahead / 2)) return 0
    return Math.min(missing, this.runs.room + Math.ceil(ahead / 2), this.#options.count ?? COUNT_MAX)
  }

  take(deliveries: Delivery[], sentMs: number): void {
    // After a quiet spell, the next jobs may be of another kind.
    if (deliveries.length === 0) return this.#takenMs < sentMs ? this.#pace.reset() : undefined
    this.#takenMs = deliveries[0].receivedMs
    for (const delivery of deliveries) this.runs.supersede(delivery)
    if (this.#reads.isStopped) return void this.#answers.giveBack(deliveries)
    this.#mayPrefetch = !deliveries.some(delivery => delivery.mayBeLast)
    const others = this.#mayPrefetch ? deliveries : deliveries.filter(delivery => !delivery.isLast)
    if (!this.#mayPrefetch) for (const delivery of deliveries) if (delivery.isLast) this.#takeLast(delivery)
    if (others.length === 0) return
    // A read from before a return has either got the returned entries again, or later ones that would overtake them.
    const isOutdated = sentMs < this.#returnedMs && (this.runs.room === 0 || this.#options.concurrency === 1)
    this.#buffer = this.#buffer.slice(this.#next).concat(others)
    this.#next = 0
    if (isOutdated || this.#isAlone || this.#reads.isStopped) return this.#returnBuffer()
    this.#beginSlice(performance.now())
    this.#dispatch()
  }

  get #buffered(): number {
    return this.#buffer.length - this.#next
  }

  get #isAlone(): boolean {
    return this.#alone !== undefined && this.runs.isActive(this.#alone)
  }

  /** Deliveries that have a slot wait only for the event loop, and may do so for longer. */
  get #expiryMs(): number {
    const limitMs = Math.min(this.#ackWaitMs() / 3, this.#buffered > this.runs.room ? HOLD_MS : BLOCK_MS)
    return this.#buffer[this.#next].receivedMs + limitMs
  }

  #dispatch(nowMs = performance.now()): void {
    if (this.#isDispatching) return
    this.#isDispatching = true
    while (this.#buffered > 0) {
      if (nowMs > this.#expiryMs) this.#returnBuffer()
      else if (this.runs.room === 0 || (nowMs - this.#beginSlice(nowMs) > SLICE_MS && !this.runs.isGathering)) break
      else this.runs.take(this.#buffer[this.#next++], nowMs)
      if (this.runs.room > 0) nowMs = performance.now()
    }
    this.#isDispatching = false
  }

  readonly #released = (nowMs: number, ranMs: number): void => {
    // Handlers that are already running may keep this iteration of the event loop from ending.
    const busySinceMs = Math.min(this.#beginSlice(nowMs), nowMs - ranMs)
    if (nowMs - Math.max(busySinceMs, this.#flushedMs) > SLICE_MS) this.#flush(nowMs)
    // The successor of a slow job starts after the flush, because it may block the event loop.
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
    if (this.wanted() > 0) this.#reads.wake()
  }

  readonly #checkHold = (): void => {
    this.#holdTimer = undefined
    this.#beginSlice(performance.now())
  }

  #flush(nowMs: number): void {
    this.#flushedMs = nowMs
    this.#answers.flush()
  }

  #clearBuffer(): void {
    this.#buffer = []
    this.#next = 0
    clearTimeout(this.#holdTimer)
    this.#holdTimer = undefined
  }

  /** The next read waits for the confirmation, so that it gets the returned entries first. */
  #returnBuffer(): void {
    const waiting = this.#buffer.slice(this.#next)
    this.#clearBuffer()
    if (waiting.length === 0) return
    this.#pace.reset()
    this.#returnedMs = performance.now()
    this.#isReturning = true
    void waitAtMost(this.#answers.giveBack(waiting), BLOCK_MS).then(() => {
      this.#isReturning = false
      this.#reads.wake()
    })
  }

  #canStart(last: Delivery): boolean {
    return this.runs.hasFreeSlot && (last.mustRunAlone ? this.runs.isIdle : !this.#isAlone)
  }

  /** A last attempt is a batch of its own, so that no other entry can fail it. */
  #takeLast(delivery: Delivery): void {
    if (!this.#canStart(delivery)) {
      void this.#answers.giveBack([delivery])
      this.#recalls.set(delivery.stream.identity, delivery)
      if (!this.#isRecalling) void this.#recall()
    } else if (delivery.mustRunAlone) void this.#runAlone(delivery)
    else this.runs.start(this.runs.open(delivery), performance.now())
  }

  /** The handler waits until a crash could cost neither an unsent answer nor what a read in flight brings. */
  async #runAlone(delivery: Delivery): Promise<void> {
    const run = (this.#alone = this.runs.open(delivery))
    this.#returnBuffer()
    const quiet = this.#reads.settled().then(() => this.#answers.settled())
    await waitAtMost(quiet, Math.min(1.5 * BLOCK_MS, this.#ackWaitMs() / 2))
    this.runs.start(run, performance.now())
  }

  /** Reads nothing else until there is room for the last attempts that went back, which a busy worker never has. */
  async #recall(): Promise<void> {
    this.#isRecalling = true
    for (const [name, last] of this.#recalls) {
      await waitAtMost(this.#answers.settled(), HOLD_MS)
      const dueMs = performance.now() + RECALL_MS
      const isDue = (): boolean => performance.now() >= dueMs && this.runs.hasFreeSlot && !this.#isAlone
      while (!this.#reads.isStopped) {
        this.runs.startBatch()
        if (this.#canStart(last) || isDue()) break
        await this.#slotFreed.wait(RECALL_MS)
      }
      if (this.#reads.isStopped) return
      this.#recalls.delete(name)
      // A read of the prefix would serve other streams first. The ordinary reads report a server that fails.
      await waitAtMost(this.#reads.readOne(last.stream), BLOCK_MS)
    }
    this.#isRecalling = false
    this.#reads.wake()
  }
}
