// One run of a handler. It follows its job's plan, and checks its job, its signal and its events against the history.

import { RetryLaterError, UnrecoverableError } from '../../../../client/src/delivery/index.js'
import type { Job } from '../../../../client/src/delivery/index.js'
import { time } from '../virtual-time.js'
import { check } from './history.js'
import type { Delivery } from './history.js'
import { ROUNDING_MS } from './model.js'
import type { Life, Report, Traits } from './model.js'
import type { Process } from './process.js'

export interface Plan extends Traits {
  readonly waitMs?: number
  /** How many runs fail. */
  readonly failures?: number
  readonly isFatal?: boolean
  readonly hasProgress?: boolean
  /** The handler never touches its signal, so its late success counts. */
  readonly ignoresSignal?: boolean
  /** The handler adds a job at its end. */
  readonly hasFollowUp?: boolean
  /** The result is too long for the server's announcement of ended jobs. */
  readonly hasLongResult?: boolean
  /** The first run throws a RetryLaterError with this delay. */
  readonly laterMs?: number
  /** Of the schedule that has this plan. */
  readonly overlap?: 'skip'
  readonly priority?: number
  readonly orderKey?: string
}

/** The manual's "about a second", in which a progress is stored and a cancellation arrives. */
const NOTICE_MS = 1400

export class Run implements Report {
  readonly id: string
  readonly data: number
  readonly startedAt = Date.now()
  readonly events = new Set<string>()
  progress?: string
  result?: string
  error?: string
  isFatal?: boolean
  laterMs?: number
  isRunning = true
  isInterrupted = false
  /** What the server has made of the run's outcome. */
  stored: Life['record']
  readonly #firstStep: number
  readonly #process: Process
  readonly #delivery: Delivery
  readonly #name: string

  constructor(process: Process, job: Job<number>) {
    const { history, policy, plans, faults } = process.world
    const { id, data, attempt, isLastAttempt } = job
    const { name, tenant, maxDeliver = policy.maxDeliver } = plans[data]
    const at = history.deliveries.findLastIndex(
      one => one.id === id && one.data === data && one.worker === process.name && one.attempt === attempt,
    )
    const delivery = history.deliveries[at]
    check(10, delivery !== undefined && delivery.run === undefined, 'a handler runs without a delivery of its own', job)
    check(
      10,
      faults.isHarsh || /^(cancel|remove)/.test(delivery.end?.name ?? 'cancel'),
      'a handler starts too late',
      delivery,
    )
    check(
      10,
      isLastAttempt === attempt >= maxDeliver && job.tenant === tenant && job.name === name,
      'a job is wrong',
      job,
    )
    check(10, Math.abs(Number(job.addedAt) - delivery.added) <= ROUNDING_MS, 'a job has a wrong addedAt', {
      job,
      delivery,
    })
    delivery.run = this
    this.id = id
    this.data = data
    this.#firstStep = history.step
    this.#process = process
    this.#delivery = delivery
    this.#name = `of run ${at}`
  }

  async perform(job: Job<number>, signal: AbortSignal): Promise<string> {
    const { plans, history, note } = this.#process.world
    const plan = plans[this.data]
    note('run', `${this.#process.name} ${this.id} ${JSON.stringify(plan)}`)
    if (plan.hasProgress) job.progress((this.progress = `progress ${this.#name}`))
    const listens = !plan.ignoresSignal || this.#process.timeoutMs !== undefined
    const aborted = new Promise(
      resolve => listens && signal.addEventListener('abort', () => resolve(this.#aborted(signal.reason))),
    )
    if (plan.waitMs) await Promise.race([time.sleep(plan.waitMs), aborted])
    if (plan.hasFollowUp && !this.isInterrupted && !this.error) await this.#process.add(`after-${this.data}`)
    this.isRunning = false
    if (this.isInterrupted || this.error) return 'stopped early'
    this.#checkNotices(listens)
    if (plan.laterMs && !history.deliveries.some(({ data, run }) => data === this.data && run?.laterMs))
      throw new RetryLaterError((this.laterMs = plan.laterMs))
    const failures = history.deliveries.filter(({ data, run }) => data === this.data && run?.error).length
    if (failures >= (plan.failures ?? 0))
      return (this.result = `result ${this.#name}`.padEnd(plan.hasLongResult ? 300 : 0, '.'))
    this.error = `failure ${this.#name}`
    this.isFatal = plan.isFatal
    throw plan.isFatal ? new UnrecoverableError(this.error) : new Error(this.error)
  }

  tookEffect(_id: string, { record }: Life): void {
    this.stored = record
  }

  /** An event reports what the server has stored, once. */
  emitted(event: string, { result, error }: { result?: string; error?: Error }): void {
    const { end } = this.#delivery
    const isOwnError = this.error !== undefined && error?.message === this.error
    const isTrue = {
      completed: this.stored?.state === 'done' && result === this.result,
      failed: isOwnError && (this.stored !== undefined || this.#isObscuredBy('timeout')),
      dead: isOwnError && end?.life.record?.state === 'dead',
      lost: this.#process.world.faults.mayLoseLeases || this.#isObscuredBy('retry'),
    }[event]!
    // Only the record tells that a job was cancelled, so the manual asks for a `keepMs` that outlasts every outage.
    const isExcused = this.#wasCancelled && this.#isObscuredBy('expiry')
    check(11, (isTrue || isExcused) && !this.events.has(event), `a false or repeated '${event}' event`, this.#delivery)
    this.events.add(event)
  }

  /** Call once the process has had the time to learn of the outcome. A cancelled job needs no event. */
  checkEvents(): void {
    if (this.#isObscuredBy('expiry', 'retry', 'timeout', 'remove', 'add') || this.#wasCancelled) return
    const due = { done: ['completed'], waiting: ['failed'], dead: ['failed', 'dead'] }[this.stored?.state ?? ''] ?? []
    for (const event of due) check(11, this.events.has(event), `the '${event}' event is missing`, this.#delivery)
  }

  get #wasCancelled(): boolean {
    const records = this.#process.world.history.states.map(state => state.get(this.id)?.record)
    const wasRemoved = (record: Life['record'], i: number) =>
      !record!.ended && i + 1 < records.length && !records[i + 1]
    return records.some(
      (record, i) => record?.data === this.data && (record.state === 'cancelled' || wasRemoved(record, i)),
    )
  }

  #isObscuredBy(...moves: string[]): boolean {
    return this.#process.world.history.isObscuredBy(moves, this.id, this.#firstStep)
  }

  #aborted({ name, message }: Error): void {
    const { world, timeoutMs = Infinity, hasCrashed } = this.#process
    if (hasCrashed || !this.isRunning) return
    const hasCause =
      {
        HandlerTimeoutError: Date.now() >= this.startedAt + timeoutMs,
        CancelledError: this.#wasCancelled,
      }[name] ??
      (this.isInterrupted || world.faults.mayLoseLeases)
    world.note(`abort with ${name}`, this.id)
    check(10, hasCause, `a handler is aborted without a cause: ${message}`, this.#delivery)
    if (name === 'HandlerTimeoutError') this.error = message
    else this.isInterrupted = true
  }

  #checkNotices(listens: boolean): void {
    const { world, hasCrashed, timeoutMs = Infinity } = this.#process
    const [{ end, endedAt }, now] = [this.#delivery, Date.now()]
    if (hasCrashed) return
    check(10, now <= this.startedAt + timeoutMs + 1, 'a handler outlasts timeoutMs', this)
    if (world.faults.begun > 0 || now < this.startedAt + NOTICE_MS) return
    if (end !== undefined) check(10, !listens || now < endedAt! + NOTICE_MS, 'a cancelled job runs on', this)
    else check(10, world.history.lifeOf(this.id).record!.progress === this.progress, 'a progress is not stored', this)
  }
}
