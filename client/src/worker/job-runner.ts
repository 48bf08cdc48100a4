// What becomes of entries once they were delivered: looked up at the authority, run, recorded, acknowledged, tried
// again later, or moved to the dead letters.
//
// Invariants: (1) no entry is acknowledged whose job is neither recorded as done nor a dead letter; (2) an entry whose
// fate could not be told to the server stays pending, and is claimed by somebody later.

import { asError, callGuarded } from '../common/events.js'
import { GroupCommit } from '../common/group-commit.js'
import { HandlerTimeoutError, withTimeout } from '../common/handler-timeout.js'
import type { Metrics } from '../common/metrics.js'
import { doubledMs, pause, TIMER_MAX_MS, waitAtMost } from '../common/waiting.js'
import type { HeldJob } from './held-jobs.js'
import { HeldJobs } from './held-jobs.js'
import { Job, PermanentFailure, registeredId } from './job.js'
import type { Entry, StreamGroup } from './stream-group.js'
import type { WorkerEvents, WorkerMetric } from './worker-events.js'
import { defaultBackoffMs } from './worker-options.js'
import type { WorkerSettings } from './worker-options.js'

export interface RunnerHost {
  readonly settings: WorkerSettings
  readonly group: StreamGroup
  readonly metrics: Metrics<WorkerMetric>
  /** Counts the event, and emits it. */
  tell<Name extends keyof WorkerEvents>(name: Name, event: WorkerEvents[Name], counter: WorkerMetric): void
  /** A request failed; it is repeated, or the entry stays pending. */
  failed(error: unknown): void
  /** A handler's place is free. */
  freed(): void
  /** Pending entries turned out to have no payload. */
  payloadGone(entryIds: readonly string[]): void
}

/** A job that is held no longer. */
export interface LeftJob {
  readonly job: Job
  /** Whether its delivery counts. */
  readonly begun: boolean
  /** The server has forgotten the entry, so it cannot be handed back. */
  readonly trimmed: boolean
}

const leftJob = ({ job, trimmed }: HeldJob, begun: boolean): LeftJob => ({ job, begun, trimmed })

const ACKNOWLEDGE_MAX = 1000
const HEARTBEAT_MAX = 200
/** Failed jobs that are kept here until their time; of more the idle time decides. */
const DELAYED_MAX = 1000
const FAILURE_FIRST_MS = 50
const FAILURE_MAX_MS = 2000
const REASON_LENGTH_MAX = 1000

export class JobRunner {
  readonly held = new HeldJobs()
  readonly #acknowledgements: GroupCommit<string, void>
  /** Handlers, and what follows them. */
  readonly #work = new Set<Promise<unknown>>()
  /** Runs under way, by job id. */
  readonly #runs = new Map<string, Promise<void>>()
  readonly #closing = new AbortController()
  /** The last offer, which must reach the server before any of its jobs is taken back. */
  #offering: Promise<unknown> | undefined
  #stopping = false

  constructor(private readonly host: RunnerHost) {
    this.#acknowledgements = new GroupCommit(ids => this.#acknowledge(ids), { itemsMax: ACKNOWLEDGE_MAX })
  }

  /** How many more entries it wants; 0 while enough are waiting. */
  get free(): number {
    const { concurrency, prefetch } = this.host.settings
    const { running, waiting, isStalled } = this.held
    return isStalled || waiting > prefetch / 2 ? 0 : concurrency + prefetch - waiting - running
  }

  /** Entries that were delivered to this consumer. */
  async accept(entries: readonly Entry[]): Promise<void> {
    const fresh: HeldJob[] = []
    for (const entry of entries) {
      const known = this.held.get(entry.id)
      if (known !== undefined) {
        known.offered = false
        continue
      }
      try {
        fresh.push(this.#hold(entry, this.#jobId(entry)))
      } catch (error) {
        this.#follow(this.#bury(this.#hold(entry, entry.id), `jobId() failed: ${asError(error).message}`))
      }
    }
    await this.#look(fresh)
  }

  #jobId(entry: Entry): string {
    const id: unknown = this.host.settings.jobId(entry)
    // Entries with a missing id would all count as one job, and all but the first be skipped.
    if (['string', 'number', 'bigint'].includes(typeof id) || Buffer.isBuffer(id)) return id as string
    callGuarded(() => id, this.host.failed)
    throw new TypeError(`it returned ${id === null ? 'null' : typeof id}, not a string`)
  }

  async #look(fresh: readonly HeldJob[]): Promise<void> {
    if (fresh.length === 0) return
    let done: readonly boolean[]
    try {
      done = await this.#bounded(this.#areDone(fresh.map(({ job }) => job.id)))
    } catch (error) {
      this.host.failed(error)
      // No new delivery: an outage of the authority must not use up a job's attempts.
      for (const held of fresh) this.#tryLater(held, this.#backoffMs(1), () => this.#look([held]))
      return
    }
    const nowUs = this.host.settings.clock.monotonicUs()
    fresh.forEach((held, i) => {
      const { job } = held
      if (done[i]) this.#skip(held)
      else if (held.lost) this.held.forget(held)
      else if (job.deliveries > this.host.settings.deliveriesMax && held.outcome === undefined) {
        this.#follow(this.#bury(held, `delivered ${job.deliveries - 1} times without being done`))
      } else {
        held.queuedUs = nowUs
        this.held.queue(held)
      }
    })
    this.#pump()
  }

  /** Delivers entries of this consumer to it once more. */
  async redeliver(ids: readonly string[]): Promise<void> {
    const { entries, gone } = await this.host.group.redeliver(ids)
    await this.#dropGone(gone)
    await this.accept(entries)
  }

  /** Tells the server that everything held is being worked on, and hears what is not ours any more. */
  async heartbeat(): Promise<void> {
    const { group, settings } = this.host
    const ids = this.#entryIds(({ trimmed, lost, offered }) => !trimmed && !lost && !offered)
    for (let from = 0; from < ids.length; from += HEARTBEAT_MAX) {
      const { lost, gone } = await group.renew(ids.slice(from, from + HEARTBEAT_MAX))
      for (const id of lost) this.#lose(id)
      for (const id of gone) {
        const held = this.held.get(id)
        if (held !== undefined) held.trimmed = true
      }
    }
    const trimmed = this.#entryIds(held => held.trimmed)
    if (trimmed.length > 0) await group.lease(trimmed, settings.idleMs)
    await this.#offerOverdue()
  }

  #entryIds(isWanted: (held: HeldJob) => boolean): string[] {
    return this.held.all().flatMap(held => (isWanted(held) ? [held.job.entryId] : []))
  }

  /** Lets other workers claim what has waited for a handler for idleMs. It keeps its turn here in case none does. */
  async #offerOverdue(): Promise<void> {
    const { group, settings, metrics } = this.host
    const dueUs = settings.clock.monotonicUs() - settings.idleMs * 1000
    const ids = this.#entryIds(
      held => held.state === 'waiting' && held.queuedUs! <= dueUs && !held.offered && !held.trimmed && !held.outcome,
    )
    if (ids.length === 0) return
    for (const id of ids) this.held.get(id)!.offered = true
    const jobs = ids.map(id => ({ id, begun: false }))
    const handedBack = group.handBack(jobs, settings.idleMs)
    this.#offering = handedBack.catch(() => undefined)
    metrics.add('millrace_worker_handed_back_total', await handedBack)
  }

  async #dropGone(entryIds: readonly string[]): Promise<void> {
    if (entryIds.length === 0) return
    await this.host.group.acknowledge(entryIds)
    this.host.payloadGone(entryIds)
  }

  /** Begins no further job. @returns what was not begun, to be handed back */
  stop(): LeftJob[] {
    this.#stopping = true
    const left = this.held.all().filter(({ state }) => state !== 'running')
    for (const held of left) this.held.forget(held)
    return left.filter(held => !held.offered).map(held => leftJob(held, held.state === 'delayed'))
  }

  /** Resolves when no handler runs, or after `ms`. @returns those that still run */
  async drained(ms: number): Promise<LeftJob[]> {
    await waitAtMost(this.#settled(), ms)
    return this.held.all().flatMap(held => (held.state === 'running' ? [leftJob(held, true)] : []))
  }

  /** Tells running handlers to end. */
  abortRunning(): void {
    for (const { abort } of this.held.all()) abort.abort()
  }

  /** Ends after the acknowledgements under way, or after `ms`. */
  async close(ms: number): Promise<void> {
    await waitAtMost(this.#settled(), ms)
    this.#closing.abort()
    await this.#acknowledgements.idle()
  }

  async #settled(): Promise<void> {
    while (this.#work.size > 0) await Promise.all(this.#work)
  }

  #hold(entry: Entry, jobId: string, trimmed = false): HeldJob {
    const abort = new AbortController()
    const { stream, group } = this.host.settings
    const job = new Job(stream, group, entry, jobId, abort.signal)
    const duplicate = this.held.hasJob(jobId)
    const held: HeldJob = { job, abort, state: 'checking', lost: false, trimmed, duplicate, timer: undefined }
    this.held.add(held)
    return held
  }

  async #areDone(jobIds: readonly string[]): Promise<readonly boolean[]> {
    const { authority } = this.host.settings
    return (await authority.areDone?.(jobIds)) ?? Promise.all(jobIds.map(jobId => authority.isDone(jobId)))
  }

  /** A call of the authority that hangs would hold a slot, or the read loop, just as a handler does. */
  #bounded<T>(call: T | Promise<T>): Promise<T> {
    const { handlerTimeoutMs, idleMs } = this.host.settings
    if (handlerTimeoutMs === Infinity) return Promise.resolve(call)
    return withTimeout(call, Math.max(handlerTimeoutMs, idleMs), false).catch((error: unknown) => {
      if (!(error instanceof HandlerTimeoutError)) throw error
      throw new Error(`the authority did not answer within ${error.timeoutMs} ms`)
    })
  }

  #skip(held: HeldJob): void {
    const { job } = held
    this.#release(held)
    this.#follow(this.#finish(job).then(() => this.host.tell('skipped', { job }, 'millrace_worker_skipped_total')))
  }

  #pump(): void {
    const { concurrency } = this.host.settings
    while (!this.#stopping && this.held.running < concurrency) {
      const held = this.held.begin()
      if (held === undefined) break
      const { id } = held.job
      const previous = this.#runs.get(id)
      const isClear = previous === undefined && !held.offered && !held.duplicate
      const run = (isClear ? this.#run(held) : this.#recheckAndRun(held, previous)).finally(() => {
        if (this.#runs.get(id) === run) this.#runs.delete(id)
      })
      this.#runs.set(id, run)
      this.#follow(run)
    }
  }

  /** For a job that another worker, or another entry with its id, may have dealt with while it waited. */
  async #recheckAndRun(held: HeldJob, previous: Promise<void> | undefined): Promise<void> {
    const { job } = held
    try {
      await Promise.allSettled([previous, this.#offering])
      if (held.offered) {
        const { entries, gone } = await this.host.group.redeliver([job.entryId])
        await this.#dropGone(gone)
        if (entries.length === 0) return this.#release(held)
        held.offered = false
      }
      if ((await this.#bounded(this.#areDone([job.id])))[0]) return this.#skip(held)
    } catch (error) {
      this.host.failed(error)
      return this.#tryLater(held, this.#backoffMs(1), () => this.#look([held]))
    }
    if (held.lost) this.#release(held)
    else await this.#run(held)
  }

  async #run(held: HeldJob): Promise<void> {
    const { handler, handlerTimeoutMs, authority, clock } = this.host.settings
    const { job } = held
    const beganUs = clock.monotonicUs()
    try {
      held.outcome ??= { result: await withTimeout(handler(job), handlerTimeoutMs, false) }
      await this.#bounded(authority.markDone(job.id, held.outcome.result))
    } catch (thrown) {
      const error = asError(thrown)
      if (error instanceof HandlerTimeoutError) held.abort.abort(error)
      return await this.#handlerFailed(held, error)
    } finally {
      this.host.metrics.add('millrace_worker_handler_seconds_total', (clock.monotonicUs() - beganUs) / 1e6)
    }
    this.#release(held)
    await this.#finish(job)
    this.host.tell('processed', { job, result: held.outcome.result }, 'millrace_worker_processed_total')
  }

  async #finish(job: Job): Promise<void> {
    await this.#unregister(job)
    await this.#acknowledgements.add(job.entryId)
  }

  #unregister(job: Job): Promise<void> | undefined {
    const id = registeredId(job)
    return id === job.id ? undefined : this.#bounded(this.host.settings.authority.unregister?.(id))
  }

  /** The default backoff stands in for a callback that fails. */
  #backoffMs(deliveries: number): number {
    try {
      const ms = Number(this.host.settings.backoffMs(deliveries))
      if (Number.isNaN(ms)) throw new TypeError('backoffMs() did not return a number')
      return Math.min(Math.max(ms, 0), TIMER_MAX_MS)
    } catch (error) {
      this.host.failed(error)
      return defaultBackoffMs(deliveries)
    }
  }

  async #handlerFailed(held: HeldJob, error: Error): Promise<void> {
    const { job, abort } = held
    const { deliveriesMax } = this.host.settings
    // Told to end: by the stop, which hands it back, or because it is somebody else's. Either way it is not our
    // failure.
    if (held.lost) return this.#release(held)
    if (this.#stopping && abort.signal.aborted) return this.#tryLater(held, 0)
    const last = error instanceof PermanentFailure || job.deliveries >= deliveriesMax
    const retryMs = last ? undefined : this.#backoffMs(job.deliveries)
    this.host.tell('failed', { job, error, retryMs }, 'millrace_worker_failed_total')
    if (retryMs === undefined) return this.#bury(held, error.message)
    // A trimmed payload, or a result that is not recorded yet, exists only in this process.
    if (!this.host.group.hasPolicy || held.trimmed || held.outcome !== undefined) return this.#tryLater(held, retryMs)
    this.#release(held)
    await this.host.group.retryAfter(job.entryId, retryMs)
  }

  /** The entry becomes a dead letter; when that fails it is tried again later, and comes here again. */
  async #bury(held: HeldJob, why: string): Promise<void> {
    const { group, settings } = this.host
    const { job } = held
    const reason = why.slice(0, REASON_LENGTH_MAX)
    try {
      // The authority knows no owners: it would record as dead a job that another worker is running.
      if (!(await group.mayGiveUp(job.entryId))) {
        this.#release(held)
        return this.#tellLost(job)
      }
      await this.#bounded(settings.authority.markDead?.(job.id, reason))
      await this.#unregister(job)
      const entry = { id: job.entryId, words: job.words, deliveries: job.deliveries }
      const letterId = await group.deadLetter(settings.deadLetters, entry, reason, job.id)
      this.#release(held)
      if (letterId === undefined) return this.#tellLost(job)
      this.host.tell('deadLettered', { job, reason, letterId }, 'millrace_worker_dead_lettered_total')
    } catch (error) {
      this.host.failed(error)
      // A job that lacks only its completion record gets another chance to be recorded.
      this.#tryLater(held, this.#backoffMs(1), held.outcome ? undefined : () => this.#bury(held, why))
    }
  }

  #tryLater(held: HeldJob, ms: number, retry = (): Promise<void> => this.#tryAgain(held)): void {
    // Beyond the bound it is left to the idle time, unless the server could not give it to anybody.
    const isOverBound = held.state !== 'delayed' && this.held.delayed >= DELAYED_MAX
    if (held.lost || (!held.trimmed && isOverBound)) return this.#release(held)
    this.held.delay(held, ms, () => {
      // It stays held, so that the stop finds it and hands it back.
      if (!this.#stopping) this.#follow(retry())
    })
    this.host.freed()
    this.#pump()
  }

  async #tryAgain(held: HeldJob): Promise<void> {
    const { entryId: id, words, deliveries } = held.job
    try {
      const { entries, gone } = held.trimmed ? { entries: [], gone: [id] } : await this.host.group.redeliver([id])
      if (this.held.get(id) !== held) return
      this.held.forget(held)
      if (entries.length + gone.length === 0) return this.#tellLost(held.job)
      // The server may have forgotten it, but we have not.
      const next = this.#hold(entries[0] ?? { id, words, deliveries: deliveries + 1 }, held.job.id, gone.length > 0)
      next.outcome = held.outcome
      await this.#look([next])
    } catch (error) {
      this.host.failed(error)
      this.#tryLater(held, Math.min(this.host.settings.heartbeatMs, FAILURE_MAX_MS))
    }
  }

  #lose(entryId: string): void {
    const held = this.held.get(entryId)
    if (held === undefined) return
    held.lost = true
    this.#tellLost(held.job)
    held.abort.abort()
    if (held.state === 'waiting' || held.state === 'delayed') this.#release(held)
  }

  #tellLost(job: Job): void {
    this.host.tell('lost', { job }, 'millrace_worker_lost_total')
  }

  #release(held: HeldJob): void {
    this.held.forget(held)
    this.host.freed()
    this.#pump()
  }

  /** Until it is done or the worker closes: an unacknowledged entry would be claimed, found done and acknowledged. */
  async #acknowledge(ids: readonly string[]): Promise<void[]> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.host.group.acknowledge(ids)
        return ids.map(() => undefined)
      } catch (error) {
        this.host.failed(error)
        if (this.#closing.signal.aborted) throw error
        await pause(doubledMs(attempt, FAILURE_FIRST_MS, FAILURE_MAX_MS), this.#closing.signal)
      }
    }
  }

  #follow(work: Promise<unknown>): void {
    const followed = work
      .catch((error: unknown) => this.host.failed(error))
      .finally(() => {
        this.#work.delete(followed)
      })
    this.#work.add(followed)
  }
}
