// The calls of a worker's handler: their slots, batches, signals and timeouts. A call gives its deliveries a verdict.

import assert from 'node:assert'
import { asError, isThenable, warn } from '../common/events.js'
import { HandlerTimeoutError } from '../common/handler-timeout.js'
import { waitAtMost } from '../common/waiting.js'
import type { Answers } from './answers.js'
import { BatchArray } from './batch-array.js'
import { verdictsOf } from './batch-results.js'
import { INTERRUPTED, SUCCEEDED } from './delivery.js'
import type { Delivery, Holder, Verdict } from './delivery.js'
import { Entry } from './entry.js'
import { CancelledError } from './errors.js'
import type { Leases } from './leases.js'
import type { Pace } from './pace.js'
import { StopSignal } from './stop-signal.js'
import { inTraceOf } from './tracing.js'
import { CONCURRENCY } from './worker-options.js'
import type { AnyWorkerOptions } from './worker-options.js'

/** One call of the handler. A run occupies a slot from open() until its deliveries have a verdict. */
export class Run implements Holder {
  deliveries: Delivery[]
  state: 'open' | 'running' | 'ended' = 'open'
  /** None of the deliveries is the worker's any more. */
  isRevoked = false
  /** The handler has returned a promise. */
  isAsynchronous = false
  slot = 0
  startMs = 0
  deadlineMs = Infinity
  readonly stop = new StopSignal()
  /** Ends the wait for a full batch, or later the wait for the handler. */
  timer: NodeJS.Timeout | undefined = undefined

  constructor(
    first: Delivery,
    private readonly onRevoked: (run: Run, delivery: Delivery) => void,
  ) {
    this.deliveries = [first]
    first.holder = this
  }

  revoked(delivery: Delivery): void {
    this.onRevoked(this, delivery)
  }
}

export interface RunListener {
  failed(delivery: Delivery, error: Error): void
  lost(delivery: Delivery): void
  /** A slot is free again. @param ranMs how long the slot's handler took */
  released(nowMs: number, ranMs: number): void
}

type Handler = (entries: unknown, signal: AbortSignal) => unknown

/** A batch that took longer than this to fill first asks the server whether its entries are still wanted. */
const UNCONFIRMED_MS = 50
const CONFIRM_MS_MAX = 1000

export class Runs {
  readonly #slots: number
  /** In no order. A Set that changes with every job would cost more in garbage collection than the rest of a run. */
  readonly #runs: Run[] = []
  /** The batch that waits for more entries. */
  #gathering: Run | undefined
  readonly #onEnded: (() => void)[] = []
  #hasWarned = false

  constructor(
    private readonly options: AnyWorkerOptions,
    private readonly answers: Answers,
    private readonly leases: Leases,
    private readonly pace: Pace,
    private readonly listener: RunListener,
  ) {
    this.#slots = options.concurrency ?? CONCURRENCY
  }

  get hasFreeSlot(): boolean {
    return this.#runs.length < this.#slots
  }

  get isGathering(): boolean {
    return this.#gathering !== undefined
  }

  /** How many deliveries take() would accept now. */
  get room(): number {
    const size = this.options.batch?.size ?? 1
    const gathering = this.#gathering === undefined ? 0 : size - this.#gathering.deliveries.length
    return (this.#slots - this.#runs.length) * size + gathering
  }

  /** Revoked runs do not count, because their handlers may never end. */
  get isIdle(): boolean {
    for (const run of this.#runs) if (!run.isRevoked) return false
    return true
  }

  isActive(run: Run): boolean {
    return !run.isRevoked && this.#runs[run.slot] === run
  }

  /** Starts the handler, or adds the delivery to a batch. There must be room. */
  take(delivery: Delivery, nowMs: number): void {
    const { batch } = this.options
    if (batch === undefined) return this.start(this.open(delivery), nowMs)
    this.#gathering?.deliveries.push(delivery)
    const run = (delivery.holder = this.#gathering ??= this.open(delivery))
    if (run.deliveries.length === batch.size) this.startBatch()
    else run.timer ??= setTimeout(() => this.startBatch(), batch.waitMs ?? 0)
  }

  /** Takes a free slot for the delivery. */
  open(delivery: Delivery): Run {
    assert(this.hasFreeSlot, 'no more handlers run than the concurrency allows')
    const run = new Run(delivery, this.#revoked)
    run.slot = this.#runs.push(run) - 1
    return run
  }

  /** Starts the batch that waits for more entries, if there is one. */
  startBatch(): void {
    const run = this.#gathering
    if (run === undefined) return
    this.#gathering = undefined
    clearTimeout(run.timer)
    const start = (): void => this.start(run, performance.now())
    if (performance.now() - run.deliveries[0].receivedMs < UNCONFIRMED_MS) return start()
    void waitAtMost(this.leases.confirm(run.deliveries), CONFIRM_MS_MAX).then(start)
  }

  start(run: Run, nowMs: number): void {
    if (run.state !== 'open') return
    const { batch, timeoutMs = Infinity } = this.options
    run.startMs = nowMs
    run.deliveries = run.deliveries.filter(delivery => delivery.start())
    if (run.deliveries.length === 0) return this.#end(run, INTERRUPTED)
    run.state = 'running'
    this.pace.started(nowMs)
    if (timeoutMs < Infinity) run.deadlineMs = performance.now() + timeoutMs
    if (batch === undefined) this.#call(run)
    else void this.#callBatch(run)
    if (timeoutMs === Infinity || run.state !== 'running') return
    const leftMs = Math.max(Math.ceil(run.deadlineMs - performance.now()), 0)
    run.timer = setTimeout(() => {
      const error = new HandlerTimeoutError(timeoutMs)
      this.#fail(run, error)
      run.stop.abort(error)
    }, leftMs)
  }

  /** Gives back the entries of the runs in `state`, without counting an attempt, and aborts their handlers. */
  giveUp(state: 'open' | 'running'): void {
    this.#gathering = undefined
    for (const run of this.#runs.filter(one => one.state === state)) {
      this.#end(run, INTERRUPTED)
      run.stop.abort(new Error('the worker has stopped'))
    }
  }

  /** Resolves when all runs have ended. */
  async ended(): Promise<void> {
    while (this.#runs.some(({ state }) => state !== 'ended')) {
      await new Promise<void>(resolve => this.#onEnded.push(resolve))
    }
  }

  #call(run: Run): void {
    const [delivery] = run.deliveries
    const handler = this.options.handler as Handler
    const succeed = (): void => this.#end(run, SUCCEEDED)
    try {
      const result = inTraceOf(delivery, () => handler(Entry.of(this.answers, delivery), run.stop.signal))
      run.isAsynchronous = isThenable(result)
      if (run.isAsynchronous) return void Promise.resolve(result).then(succeed, error => this.#fail(run, error))
    } catch (error) {
      return this.#fail(run, error)
    }
    succeed()
  }

  async #callBatch(run: Run): Promise<void> {
    const handler = this.options.handler as Handler
    const batch = new BatchArray(run.deliveries.map(delivery => Entry.of(this.answers, delivery)))
    let verdicts: Verdict[]
    try {
      const returned = await inTraceOf(undefined, () => handler(batch.given, run.stop.signal))
      verdicts = await verdictsOf(batch, returned, this.#warnOnce)
    } catch (error) {
      return this.#fail(run, error)
    }
    this.#end(run, verdicts)
  }

  readonly #warnOnce = (reading: string): void => {
    if (this.#hasWarned) return
    this.#hasWarned = true
    warn(
      `a batch handler of the group '${this.options.group}' returned ${reading}`,
      'Call entry.nack() to fail one entry, and make results with entries.map(). The worker warns only once.',
    )
  }

  /** Aborts the handler once all its unanswered entries are revoked. The slot stays taken until the handler ends. */
  readonly #revoked = (run: Run, delivery: Delivery): void => {
    const isWhole = run.deliveries.every(({ lease, verdict }) => lease !== 'held' || verdict !== undefined)
    if (run.state === 'open') return isWhole && run === this.#gathering ? this.startBatch() : undefined
    const isCancelled = delivery.lease === 'cancelled'
    run.isRevoked ||= isWhole
    // Without extensions, a job that outlasts ACKWAIT can end only by a late acknowledgement, so its handler goes on.
    if (isWhole && (this.leases.extendsHandlers || delivery.isWithdrawn)) {
      const lost = 'the entry has timed out or passed to another consumer'
      run.stop.abort(isCancelled ? new CancelledError() : new Error(lost))
    }
    if (!isCancelled) this.listener.lost(delivery)
  }

  #fail(run: Run, thrown: unknown): void {
    this.#end(run, { kind: 'failed', error: asError(thrown) })
  }

  /** @param verdicts one for all deliveries, or one for each */
  #end(run: Run, verdicts: Verdict | Verdict[]): void {
    if (run.state === 'ended') return
    const { deliveries } = run
    const { hasTold } = run.stop
    const nowMs = performance.now()
    if (run.state === 'running') this.pace.finished(deliveries.length, run.startMs, nowMs)
    run.state = 'ended'
    if (run.timer !== undefined) clearTimeout(run.timer)
    let [isUrgent, hasLast] = [false, false]
    for (let i = 0; i < deliveries.length; i++) {
      const delivery = deliveries[i]
      let verdict = hasTold ? INTERRUPTED : Array.isArray(verdicts) ? verdicts[i] : verdicts
      if (delivery.refusedNack && verdict.kind === 'succeeded')
        verdict = { kind: 'failed', error: delivery.refusedNack }
      delivery.holder = undefined
      // The listener may still answer the entry itself.
      if (verdict.kind === 'failed' && delivery.lease !== 'cancelled') this.listener.failed(delivery, verdict.error)
      if (delivery.state === 'running') delivery.finish(verdict)
      else if (delivery.state === 'waiting') delivery.giveBack()
      isUrgent ||= delivery.state !== 'acking' && !delivery.awaitsRetry
      hasLast ||= delivery.isLast
    }
    // The last attempts of one read often end together, and then share a request.
    if (hasLast && this.answers.commands.hasJobOptions && run.isAsynchronous) this.answers.flushSoon()
    else if (isUrgent || hasLast) this.answers.flush()
    while (this.#onEnded.length > 0) this.#onEnded.pop()!()
    // The slot waits for the confirmation: if the next job crashed the process, a finished job would become a dead
    // letter.
    if (hasLast) void this.answers.confirmed(deliveries).then(() => this.#release(run, performance.now()))
    else this.#release(run, nowMs)
  }

  #release(run: Run, nowMs: number): void {
    assert(this.#runs[run.slot] === run, 'a run frees its own slot, once')
    const last = this.#runs.pop()!
    if (last !== run) this.#runs[(last.slot = run.slot)] = last
    this.listener.released(nowMs, nowMs - run.startMs)
  }
}
