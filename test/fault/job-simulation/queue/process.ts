// One process of the application: a JobQueue with its own or a borrowed client, whose calls and runs are recorded.

import type { Cluster, Redis } from 'ioredis'
import { JobQueue } from '../../../../client/src/delivery/index.js'
import type { Job } from '../../../../client/src/delivery/index.js'
import { Call, CALLS } from './calls.js'
import type { Arguments, CallName } from './calls.js'
import { check } from './history.js'
import { EFFECTS } from './model.js'
import { Run } from './runs.js'
import type { Plan } from './runs.js'
import { QUEUE } from './stored.js'
import type { World } from './world.js'

export type NewJob = Plan & Pick<Arguments, 'delayMs' | 'unique'>

/** How long a close may take beyond `graceMs`. */
const CLOSE_MS = 6500
/** How long the end of a job may take to reach a caller who waits for it, if nothing fails. */
const RESULT_MS = 500

export class Process {
  timeoutMs: number | undefined
  hasCrashed = false
  isWorking = false
  isClosing = false
  endedAt: number | undefined
  readonly #queue: JobQueue<number, string>
  readonly #client: Redis | Cluster | undefined
  readonly #runs = new Map<Job<number>, Run>()
  #closedDuringFaults = false
  #isGraceOver = false

  /** A borrowed client has the options that the manual gives it. A queue on a cluster always borrows its client. */
  constructor(
    readonly world: World,
    readonly name: string,
    borrows: boolean,
  ) {
    const { deployment, policy, note } = world
    const patient = { connectionName: name, socketTimeout: 5000, maxRetriesPerRequest: null }
    if (borrows || deployment.topology === 'cluster')
      this.#client = deployment.client(patient, { maxRedirections: 10_000 }, true)
    note(this.#client ? 'borrowed client' : 'own client', name)
    const redis = this.#client ?? { ...deployment.target(true), connectionName: name }
    this.#queue = new JobQueue(QUEUE, { redis, ...policy })
    for (const event of ['completed', 'failed', 'dead', 'lost'] as const) {
      this.#queue.on(event, details => {
        if (this.hasCrashed) return
        note(`${event} event`, `${name} ${details.job.id}`)
        if (world.operator.isRerun(details.job) && !this.#runs.has(details.job)) return
        // A handler's timeout is announced just before its signal is aborted.
        queueMicrotask(() => this.#runs.get(details.job)!.emitted(event, details))
      })
    }
    this.#queue.on('error', error => {
      note('error event', `${name} ${error.message}`)
      const hasCause = world.faults.begun > 0 || this.hasCrashed
      check(11, hasCause && !/^(Invariant|Type|Usage)Error/.test(error.name), "an 'error' event without a cause", error)
    })
  }

  /** The process has ended, and may have left deliveries behind. */
  get isCutOff(): boolean {
    return this.hasCrashed || this.#closedDuringFaults
  }

  /** The server may still hold a read of a process that was cut off. */
  get mayRead(): boolean {
    return this.isWorking && (this.endedAt === undefined || this.isCutOff)
  }

  /** Resolves when the call has been answered and checked. */
  call(kind: CallName, args: Arguments = {}): Promise<void> {
    const call = new Call(this.world.history, this.name, kind, args)
    return this.#follow(call, CALLS[kind].send(this.#queue, call))
  }

  add(id: string | undefined, job: NewJob = {}): Promise<void> {
    return this.call('add', this.#argumentsOf(id, job))
  }

  async addMany(jobs: readonly (readonly [id: string | undefined, job?: NewJob])[]): Promise<void> {
    const calls = jobs.map(
      ([id, job = {}]) => new Call(this.world.history, this.name, 'add', this.#argumentsOf(id, job)),
    )
    const added = this.#queue.addMany(
      calls.map(({ id, data, delayMs, unique, options }) => ({ id, data: data!, delayMs, unique, ...options })),
    )
    this.world.note('addMany')
    await Promise.all(
      calls.map(async (call, i) =>
        this.#follow(
          call,
          added.then(all => all[i]),
        ),
      ),
    )
  }

  async work(options: { concurrency?: number; timeoutMs?: number; prefetch?: number } = {}): Promise<void> {
    const handler = (job: Job<number>, signal: AbortSignal) => {
      if (this.hasCrashed) return 'never reported'
      if (this.world.operator.isRerun(job)) return this.world.operator.rerun(job)
      // A handler loses its slot at timeoutMs, and does not learn of that if its signal was aborted before.
      const isInTime = ({ startedAt }: Run) => Date.now() < startedAt + (options.timeoutMs ?? Infinity)
      const running = [...this.#runs.values()].filter(run => run.isRunning && !run.error && isInTime(run))
      check(10, running.length < (options.concurrency ?? 16), 'more handlers run than concurrency allows', running)
      check(10, this.endedAt === undefined, 'a handler starts after close', job)
      return this.#runs.set(job, new Run(this, job)).get(job)!.perform(job, signal)
    }
    this.isWorking = true
    this.timeoutMs = options.timeoutMs
    await this.#queue
      .work(handler, { ...options, consumer: this.name })
      .catch(error => check(9, this.isClosing, 'work has failed', error))
  }

  async close(graceMs?: number): Promise<void> {
    const { faults, note } = this.world
    const timers =
      graceMs === undefined
        ? []
        : [
            setTimeout(() => this.#giveUp(), graceMs),
            // The worker may give up while close() still waits for calls.
            setTimeout(() => (this.#closedDuringFaults = faults.begun > 0 && !faults.areOver), graceMs),
            setTimeout(() => check(12, false, 'close outlasts its grace period', this.name), graceMs + CLOSE_MS),
          ]
    note('close', `${this.name} ${graceMs}`)
    this.isClosing = true
    await this.#queue.close(graceMs === undefined ? {} : { graceMs })
    note('closed', this.name)
    timers.forEach(clearTimeout)
    this.#client?.disconnect()
    this.endedAt ??= Date.now()
    this.#closedDuringFaults ||= faults.begun > 0 && !faults.areOver
    for (const run of this.#runs.values()) {
      check(12, !run.isRunning || run.isInterrupted || run.error !== undefined, 'close has left a handler running', run)
      if (!this.isCutOff) run.checkEvents()
    }
  }

  /** The server hears no more of the process. The close only ends the library's timers. */
  crash(): void {
    this.world.note('crash', this.name)
    this.hasCrashed = true
    this.endedAt = Date.now()
    for (const call of this.world.history.calls) if (call.process === this.name && call.isOpen) call.status = 'failed'
    void this.close(0)
  }

  #giveUp(): void {
    this.#isGraceOver = true
    for (const run of this.#runs.values()) run.isInterrupted ||= run.isRunning
  }

  #argumentsOf(id: string | undefined, { delayMs, unique, ...plan }: NewJob): Arguments {
    const { tenant, priority, orderKey, name, maxDeliver } = plan
    return {
      id,
      data: this.world.dataFor(plan),
      delayMs,
      unique,
      options: { tenant, priority, orderKey, name, maxDeliver },
    }
  }

  async #follow(call: Call, answer: Promise<unknown>): Promise<void> {
    const { note } = this.world
    note('call', () => JSON.stringify(call))
    const [outcome] = await Promise.allSettled([answer])
    const label = `${this.name} ${call.id}`
    if (outcome.status === 'fulfilled' && !this.hasCrashed) {
      note(`answer to ${call.kind}`, () => `${label} ${JSON.stringify(outcome.value)}`)
      call.answered(outcome.value)
    } else call.status = 'failed'
    if (this.hasCrashed) return
    if (call.kind === 'result') this.#checkPromptness(call)
    if (outcome.status === 'fulfilled') return
    note(`rejection with ${outcome.reason.name}`, label)
    check(9, this.#mayFail(call, outcome.reason), `${call.kind} has failed`, { call, error: outcome.reason })
  }

  #checkPromptness(call: Call): void {
    const { faults, history } = this.world
    const sinceMs = Date.now() - Math.max(call.madeAt + RESULT_MS, history.lifeOf(call.id!).record?.ended ?? Infinity)
    check(9, faults.begun > 0 || sinceMs < RESULT_MS, 'a result is late', call)
  }

  /** A call waits through every fault. Only its own limit or a close ends that wait. */
  #mayFail({ kind, madeAt, timeoutMs = Infinity }: Call, { name }: Error): boolean {
    if (name === 'RequestTimeoutError') return Date.now() >= madeAt + timeoutMs
    return (
      this.isClosing &&
      (!(kind in EFFECTS || /^(get|details|counts)$/.test(kind)) || this.#isGraceOver || this.world.faults.begun > 0)
    )
  }
}
