// The calls of a worker's handler: their slots, batches, signals and timeouts, and the answer that each delivery gets.

import { asError, isThenable } from '../client/events.js'
import { HandlerTimeoutError } from '../client/handler-timeout.js'
import { waitAtMost } from '../client/waiting.js'
import { byStreamAndNumber } from './answers.js'
import type { Answers } from './answers.js'
import type { Delivery } from './entry.js'
import { CancelledError, reasonOf } from './errors.js'
import type { Pace } from './pace.js'
import { inTraceOf } from './tracing.js'
import { CONCURRENCY } from './worker-options.js'
import type { AnyWorkerOptions } from './worker-options.js'

/** One call of the handler. A run occupies a slot from open() until its deliveries are answered. */
export class Run {
  deliveries: Delivery[] = []
  state: 'open' | 'running' | 'ended' = 'open'
  isAborted = false
  startMs = 0
  controller: AbortController | undefined
  /** Ends the wait for a full batch, or later the wait for the handler. */
  timer: NodeJS.Timeout | undefined
}

export interface RunListener {
  failed(delivery: Delivery, error: Error): void
  lost(delivery: Delivery): void
  /** A slot is free again. @param ranMs how long the slot's handler took */
  released(nowMs: number, ranMs: number): void
}

type Handler = (entries: unknown, signal?: AbortSignal) => unknown

/** Matches the source text of a function with no parameter, or with a single name or simple pattern. */
const ONE_PARAMETER = /^[\w$\s]*(=>|\(\s*([\w$]*|\{[\w$\s,:{}]*\})\s*\))/
/** Aborts the runs that outlast the grace period of a stop. */
const STOPPED = new Error('the worker has stopped')
/** A batch that took longer than this to fill first asks the server whether its entries are still wanted. */
const UNCONFIRMED_MS = 50
const CONFIRM_MS_MAX = 1000
/** What XEXTEND answers for a cancelled entry. */
const CANCELLED = -1

/** Creating an AbortSignal costs more than the rest of a quick job, so a handler that cannot use one gets none. */
export function mayUseSignal(handler: (...args: never[]) => unknown): boolean {
  const source = Function.prototype.toString.call(handler)
  return handler.length > 1 || !ONE_PARAMETER.test(source) || /\b(arguments|eval)\b|\[native code\]/.test(source)
}

export class Runs {
  readonly #options: AnyWorkerOptions
  readonly #answers: Answers
  readonly #pace: Pace
  readonly #listener: RunListener
  readonly #slots: number
  readonly #usesSignal: boolean
  readonly #runs = new Set<Run>()
  /** The runs, by the identity of each of their deliveries. */
  readonly #byEntry = new Map<string, Run>()
  /** The batch that waits for more entries. */
  #gathering: Run | undefined
  #onEnded: (() => void) | undefined

  constructor(options: AnyWorkerOptions, answers: Answers, pace: Pace, listener: RunListener) {
    this.#options = options
    this.#answers = answers
    this.#pace = pace
    this.#listener = listener
    this.#slots = options.concurrency ?? CONCURRENCY
    this.#usesSignal = mayUseSignal(options.handler)
  }

  get hasFreeSlot(): boolean {
    return this.#runs.size < this.#slots
  }

  get isGathering(): boolean {
    return this.#gathering !== undefined
  }

  /** How many deliveries take() would accept now. */
  get room(): number {
    const size = this.#options.batch?.size ?? 1
    const gathering = this.#gathering === undefined ? 0 : size - this.#gathering.deliveries.length
    return (this.#slots - this.#runs.size) * size + gathering
  }

  /** Aborted handlers do not count, because they may never end. */
  get isIdle(): boolean {
    for (const run of this.#runs) if (!run.isAborted) return false
    return true
  }

  isActive(run: Run): boolean {
    return !run.isAborted && this.#runs.has(run)
  }

  /** The deliveries that must not time out. */
  *held(): Generator<Delivery> {
    const isHeld = (one: Delivery): boolean => !one.isAnswered && (one.revoked === undefined || one.isInDoubt)
    for (const run of this.#runs) yield* run.deliveries.filter(isHeld)
  }

  /** Starts the handler, or adds the delivery to a batch. There must be room. */
  take(delivery: Delivery, nowMs: number): void {
    const { batch } = this.#options
    if (batch === undefined) return this.start(this.open(delivery), nowMs)
    if (this.#gathering !== undefined) this.#add(this.#gathering, delivery)
    const run = (this.#gathering ??= this.open(delivery))
    if (run.deliveries.length === batch.size) this.startBatch()
    else run.timer ??= setTimeout(() => this.startBatch(), batch.waitMs ?? 0)
  }

  /** Takes a free slot for the delivery. */
  open(delivery: Delivery): Run {
    const run = new Run()
    this.#runs.add(run)
    this.#add(run, delivery)
    return run
  }

  /** Starts the batch that waits for more entries, if there is one. */
  startBatch(): void {
    const run = this.#gathering
    if (run === undefined) return
    this.#gathering = undefined
    clearTimeout(run.timer)
    const start = (): void => this.start(run, performance.now())
    if (run.isAborted || performance.now() - run.deliveries[0].receivedMs < UNCONFIRMED_MS) return start()
    void waitAtMost(this.#confirm(run), CONFIRM_MS_MAX).then(start)
  }

  /** Revokes the entries that were cancelled or lost while their batch filled. */
  async #confirm({ deliveries }: Run): Promise<void> {
    const confirm = async (alike: Delivery[]): Promise<void> => {
      const replies = await this.#answers.extend(alike).catch(this.#answers.report)
      replies?.forEach((reply, i) => this.extended(alike[i], reply))
    }
    await Promise.all(byStreamAndNumber(deliveries.filter(one => one.revoked === undefined)).map(confirm))
  }

  /** Takes the reply of XEXTEND for one delivery. */
  extended(delivery: Delivery, reply: number): void {
    if (reply !== 1) this.revoke(delivery, reply === CANCELLED ? 'cancelled' : 'lost')
  }

  start(run: Run, nowMs: number): void {
    if (run.state !== 'open') return
    const { handler, batch, timeoutMs = Infinity } = this.#options
    if (run.isAborted) return this.#end(run, undefined, undefined)
    if (batch !== undefined) this.#dropRevoked(run)
    run.state = 'running'
    run.startMs = nowMs
    this.#pace.started(nowMs)
    if (this.#usesSignal) run.controller = new AbortController()
    const { deliveries, controller } = run
    const argument = batch === undefined ? deliveries[0].entry : deliveries.map(({ entry }) => entry)
    let result: unknown
    try {
      const call = (): unknown => (handler as Handler)(argument, controller?.signal)
      result = inTraceOf(batch === undefined ? deliveries[0] : undefined, call)
      if (isThenable(result)) {
        Promise.resolve(result).then(
          value => this.#end(run, undefined, value),
          error => this.#end(run, asError(error), undefined),
        )
        if (timeoutMs < Infinity) this.#limit(run, timeoutMs)
        return
      }
    } catch (error) {
      return this.#end(run, asError(error), undefined)
    }
    this.#end(run, undefined, result)
  }

  /** A new delivery of an entry proves that the earlier delivery has ended, whatever their numbers are. */
  supersede({ identity }: Delivery): void {
    const earlier = this.#byEntry.get(identity)?.deliveries.findLast(one => one.identity === identity)
    if (earlier !== undefined) this.revoke(earlier, 'lost')
  }

  /** Aborts the handler once all its entries are revoked. The slot stays taken until the handler has ended. */
  revoke(delivery: Delivery, why: 'lost' | 'cancelled', isInDoubt = false): void {
    delivery.isInDoubt = isInDoubt
    const run = this.#byEntry.get(delivery.identity)
    if (run === undefined || run.state === 'ended' || delivery.isAnswered || delivery.revoked !== undefined) return
    delivery.revoked = why
    const isRunning = run.state === 'running'
    if (run.deliveries.every(({ revoked }) => revoked !== undefined)) {
      const lost = 'the entry has timed out or passed to another consumer'
      this.#abort(run, why === 'lost' ? new Error(lost) : new CancelledError())
      if (run === this.#gathering) this.startBatch()
    }
    if (why === 'lost' && isRunning) this.#listener.lost(delivery)
  }

  /** Gives back the entries of the runs in `state`, without counting an attempt, and aborts their handlers. */
  giveUp(state: 'open' | 'running'): void {
    this.#gathering = undefined
    for (const run of [...this.#runs].filter(one => one.state === state)) {
      void this.#answers.giveBack(run.deliveries.filter(one => !one.isAnswered && one.revoked === undefined))
      this.#end(run, STOPPED, undefined)
      this.#abort(run, STOPPED)
    }
  }

  /** Resolves when all runs have ended. Calls must not overlap. */
  async ended(): Promise<void> {
    while ([...this.#runs].some(({ state }) => state !== 'ended')) {
      await new Promise<void>(resolve => (this.#onEnded = resolve))
    }
  }

  #add(run: Run, delivery: Delivery): void {
    // An earlier delivery of the entry may still have been in the buffer when this delivery arrived.
    if (this.#byEntry.size > 0 && this.#byEntry.get(delivery.identity) !== run) this.supersede(delivery)
    run.deliveries.push(delivery)
    this.#byEntry.set(delivery.identity, run)
  }

  #dropRevoked(run: Run): void {
    const revoked = run.deliveries.filter(one => one.revoked !== undefined)
    run.deliveries = run.deliveries.filter(one => one.revoked === undefined)
    for (const delivery of revoked) {
      if (!run.deliveries.some(one => one.identity === delivery.identity)) this.#forget(run, delivery)
      this.#answer(delivery, undefined, undefined, false)?.catch(this.#answers.report)
    }
  }

  #limit(run: Run, timeoutMs: number): void {
    run.timer = setTimeout(() => {
      const error = new HandlerTimeoutError(timeoutMs)
      this.#end(run, error, undefined)
      this.#abort(run, error)
    }, timeoutMs)
  }

  #abort(run: Run, reason: Error): void {
    run.isAborted = true
    run.controller?.abort(reason)
  }

  #end(run: Run, error: Error | undefined, result: unknown): void {
    if (run.state === 'ended') return
    const { deliveries } = run
    const nowMs = performance.now()
    const hasRun = run.state === 'running'
    if (hasRun) this.#pace.finished(deliveries.length, run.startMs, nowMs)
    run.state = 'ended'
    if (run.timer !== undefined) clearTimeout(run.timer)
    const isBatch = this.#options.batch !== undefined
    let confirmations: Promise<void>[] | undefined
    for (let i = 0; i < deliveries.length; i++) {
      const value = isBatch ? (Array.isArray(result) ? (result[i] as unknown) : undefined) : result
      const failure = error ?? (isBatch && value instanceof Error ? asError(value) : undefined)
      const sent = this.#answer(deliveries[i], failure, value, hasRun)?.catch(this.#answers.report)
      // The slot waits for the confirmation: if the next job crashed the process, a finished job would become a dead
      // letter.
      if (sent !== undefined && deliveries[i].mayBeLast) (confirmations ??= []).push(sent)
      this.#forget(run, deliveries[i])
    }
    this.#onEnded?.()
    if (confirmations === undefined) this.#release(run, nowMs)
    else void Promise.all(confirmations).then(() => this.#release(run, performance.now()))
  }

  #answer(delivery: Delivery, error: Error | undefined, result: unknown, hasRun: boolean): Promise<void> | undefined {
    // The acknowledgement of a cancelled entry frees its ORDERBY value.
    if (delivery.revoked === 'cancelled') return delivery.isAnswered ? undefined : this.#answers.acknowledge(delivery)
    if (delivery.revoked === 'lost') {
      // Without extensions, a job that outlasts ACKWAIT ends only by a late acknowledgement. A handler that takes no
      // signal cannot have stopped early.
      const isDone = hasRun && error === undefined && !this.#usesSignal
      if (delivery.isInDoubt && !delivery.isAnswered) return this.#answers.settleDoubt(delivery, isDone, result)
      if (!isDone || this.#options.extendMs !== Infinity) return undefined
    }
    if (error !== undefined && error !== STOPPED) this.#listener.failed(delivery, error)
    if (delivery.isAnswered) return undefined
    if (error === undefined) return this.#answers.succeedLater(delivery, result)
    return this.#answers.fail(delivery, { reason: reasonOf(error) }, error)
  }

  #forget(run: Run, { identity }: Delivery): void {
    if (this.#byEntry.get(identity) === run) this.#byEntry.delete(identity)
  }

  #release(run: Run, nowMs: number): void {
    this.#runs.delete(run)
    this.#listener.released(nowMs, nowMs - run.startMs)
  }
}
