// A consumer-group worker: the entrance of millrace-client/worker. Reads and claims entries, keeps alive what it
// holds, looks after the group.
//
// The three stories: a job is done, recorded by the authority, then acknowledged; done and
// recorded, and its worker died: whoever claims it finds the record and acknowledges; not done, and its payload was
// trimmed: the authority's unfinished jobs are dispatched anew.

import { checkNames } from '../common/call-checks.js'
import { isDenial } from '../common/denials.js'
import { asError, Events } from '../common/events.js'
import type { Metric } from '../common/metrics.js'
import { Metrics } from '../common/metrics.js'
import { checkServer } from '../common/server-check.js'
import { Bell, doubledMs, pause } from '../common/waiting.js'
import type { GroupFigures } from './group-figures.js'
import { streamFigures } from './group-figures.js'
import { idPrefixes, registeredId } from './job.js'
import type { IdPrefixes, Job } from './job.js'
import type { LeftJob } from './job-runner.js'
import { JobRunner } from './job-runner.js'
import { reconcile } from './reconcile.js'
import { deadAmong, storePolicy } from './server-policy.js'
import { StreamGroup } from './stream-group.js'
import { WORKER_METRICS } from './worker-events.js'
import type { WorkerEvents, WorkerMetric } from './worker-events.js'
import type { WorkerOptions, WorkerSettings } from './worker-options.js'
import { workerSettings } from './worker-options.js'

const CLAIM_COUNT_MAX = 100
const OWN_PENDING_MAX = 1000
const HAND_BACK_PER_PASS = 100
const FAILURE_FIRST_MS = 50
const FAILURE_MAX_MS = 2000
const GRACE_MS = 30_000
/** What is left to a handler that was told to end, and to the last acknowledgements. */
const LAST_GRACE_MS = 1000
const UNBLOCK_MS = 50
const RECONCILE_LOCK = 'reconcile'
const RECONCILE_LOCK_MS = 30_000

export class Worker extends Events<WorkerEvents> {
  readonly #settings: WorkerSettings
  readonly #group: StreamGroup
  readonly #runner: JobRunner
  readonly #metrics: Metrics<WorkerMetric>
  readonly #room = new Bell()
  /** No further entry is taken. */
  readonly #stopping = new AbortController()
  /** Nothing is held any more. */
  readonly #closing = new AbortController()
  #reading: Promise<void> = Promise.resolve()
  #loops: Promise<unknown> = Promise.resolve()
  #stopped: Promise<void> | undefined
  #reconcileDueMs = -Infinity
  /** A claim found no room. It goes before the next read, or a backlog would keep abandoned jobs waiting. */
  #isClaimDue = false
  /** The group was lost, and its policy with it. */
  #isPolicyDue = false
  #prefixes: IdPrefixes | undefined
  readonly #end = Promise.withResolvers<void>()

  /** Resolves when the worker has stopped. */
  readonly ended: Promise<void> = this.#end.promise

  private constructor(options: WorkerOptions) {
    super()
    const settings = (this.#settings = workerSettings(options, () => this.#prefixes))
    const { redis, stream, group, consumer, readClaims, blockMs } = settings
    this.#group = new StreamGroup(redis, stream, group, consumer, readClaims, blockMs)
    this.#metrics = new Metrics(WORKER_METRICS, { stream, group, consumer })
    this.#runner = new JobRunner({
      settings,
      group: this.#group,
      metrics: this.#metrics,
      tell: (name, event, counter) => this.#tell(name, event, counter),
      failed: error => this.#failedRequest(error),
      freed: () => this.#room.ring(),
      payloadGone: ids => this.#payloadGone(ids),
    })
    options.signal?.addEventListener('abort', () => void this.stop(), { once: true })
  }

  /**
   * Makes the group when there is none, takes up what this consumer has pending, and begins to work. Listeners that
   * must miss nothing are given to `listen`, which runs before.
   * @throws UsageError for options that make no sense, or a Millrace that is too old;
   * the server's error when the group cannot be made
   */
  static async start(options: WorkerOptions, listen?: (worker: Worker) => void): Promise<Worker> {
    const worker = new Worker(options)
    try {
      listen?.(worker)
      await worker.#begin()
    } catch (error) {
      worker.#group.close()
      throw error
    }
    if (options.signal?.aborted) void worker.stop()
    return worker
  }

  /** Whether `serverPolicy` is set and the server supports it. */
  get usesServerPolicy(): boolean {
    return this.#group.hasPolicy
  }

  get consumer(): string {
    return this.#settings.consumer
  }

  /**
   * Ends it and loses nothing: what was not begun is handed back, running handlers have `graceMs` (30,000), then their
   * signals are aborted and their entries handed back too. The consumer is removed when nothing is left pending.
   */
  async stop(options: { graceMs?: number } = {}): Promise<void> {
    // A signal's listener passes the signal's name.
    if (typeof options !== 'string') checkNames(options, ['graceMs'])
    return (this.#stopped ??= this.#stop(options.graceMs ?? GRACE_MS))
  }

  /** Delivers the group's entries from `position` on again; with jobs of a version that is not done they run again. */
  replay(position: string): Promise<void> {
    return this.#group.rewind(position)
  }

  /** Counters since the start, and gauges; lag and pending as of the last look (every claimMs, or by `figures`). */
  metrics(): Metric[] {
    const { running, waiting, delayed } = this.#runner.held
    this.#metrics.set('millrace_worker_running', running)
    this.#metrics.set('millrace_worker_waiting', waiting)
    this.#metrics.set('millrace_worker_delayed', delayed)
    return this.#metrics.snapshot()
  }

  /** The group as the server sees it now; undefined when it is lost. */
  async figures(): Promise<GroupFigures | undefined> {
    const { stream, group } = this.#settings
    const { groups } = await streamFigures(this.#group.redis.client, stream)
    const found = groups.find(({ name }) => name === group)
    this.#metrics.set('millrace_worker_lag', found?.lag ?? -1)
    this.#metrics.set('millrace_worker_pending', found?.pending ?? 0)
    this.#metrics.set('millrace_worker_oldest_pending_seconds', (found?.oldestPendingAgeMs ?? 0) / 1000)
    return found
  }

  async #begin(): Promise<void> {
    const { startAt, heartbeatMs, claimMs, authority, stream, group } = this.#settings
    await checkServer(this.#group.redis, stream)
    await this.#createGroup(startAt, false)
    this.#prefixes = await idPrefixes(authority, this.#group.redis.keyPrefix + stream, group)
    await this.#storePolicy()
    const own = await this.#group.ownPending(OWN_PENDING_MAX)
    if (own.length > 0) await this.#runner.redeliver(own)
    this.#reading = this.#readLoop()
    this.#loops = Promise.all([
      this.#reading,
      this.#every(heartbeatMs, this.#closing.signal, () => this.#runner.heartbeat()),
      this.#every(claimMs, this.#stopping.signal, () => this.#upkeep()),
      this.#every(claimMs, this.#stopping.signal, () => this.#reconcile()),
    ])
  }

  async #storePolicy(): Promise<void> {
    if (this.#settings.serverPolicy) this.#group.hasPolicy = await storePolicy(this.#group.redis, this.#settings)
    this.#isPolicyDue = false
  }

  async #readLoop(): Promise<void> {
    const { signal } = this.#stopping
    const { blockMs, idleMs } = this.#settings
    let failures = 0
    while (!signal.aborted) {
      const { free } = this.#runner
      if (free <= 0) {
        await this.#room.wait(blockMs, signal)
        continue
      }
      try {
        if (this.#isPolicyDue) await this.#storePolicy()
        if (this.#isClaimDue) {
          await this.#claimIdle()
          continue
        }
        const entries = await this.#group.read(free, blockMs, idleMs)
        this.#claimed(entries.filter(({ deliveries }) => deliveries > 1).map(({ id }) => id))
        failures = 0
        await this.#runner.accept(entries)
      } catch (error) {
        await this.#recover(error, ++failures)
      }
    }
  }

  /** After a failed request: makes a lost group again, or waits a little. */
  async #recover(error: unknown, failures: number): Promise<void> {
    if (this.#stopping.signal.aborted) return
    if (/^NOGROUP|^UNBLOCKED/.test(asError(error).message)) {
      try {
        await this.#createGroup(await this.#settings.recoverAt(), true)
        this.#isPolicyDue = true
        return
      } catch (failed) {
        this.#failedRequest(failed)
      }
    } else this.#failedRequest(error)
    await pause(doubledMs(failures, FAILURE_FIRST_MS, FAILURE_MAX_MS), this.#stopping.signal)
  }

  async #upkeep(): Promise<void> {
    if (this.#group.hasPolicy) return void (await this.figures())
    await this.#claimIdle()
    const { retireMs, idleMs } = this.#settings
    const { retired, handedBack } = await this.#group.retire(retireMs, idleMs, HAND_BACK_PER_PASS)
    if (retired.length > 0 || handedBack > 0) {
      this.#metrics.add('millrace_worker_handed_back_total', handedBack)
      this.#tell('consumersRetired', { names: retired, handedBack }, 'millrace_worker_retired_total', retired.length)
    }
    await this.figures()
  }

  async #claimIdle(): Promise<void> {
    const { idleMs } = this.#settings
    for (let cursor = '0-0'; !this.#stopping.signal.aborted;) {
      const { free } = this.#runner
      this.#isClaimDue = free <= 0
      if (this.#isClaimDue) return
      const found = await this.#group.claim(idleMs, cursor, Math.min(free, CLAIM_COUNT_MAX))
      if (found.gone.length > 0) this.#payloadGone(found.gone)
      this.#claimed(found.entries.map(({ id }) => id))
      await this.#runner.accept(found.entries)
      if (found.cursor === '0-0') return
      cursor = found.cursor
    }
  }

  async #reconcile(): Promise<void> {
    const { authority, reconcileMs, idleMs, jobId } = this.#settings
    if (this.#nowMs() < this.#reconcileDueMs) return
    // One of the group's workers at a time; relocate keeps two apart should the lock pass meanwhile.
    if (!(await this.#group.lock(RECONCILE_LOCK, RECONCILE_LOCK_MS))) return
    this.#reconcileDueMs = this.#nowMs() + reconcileMs
    try {
      await reconcile(authority, this.#group, {
        signal: this.#stopping.signal,
        holds: id => this.#runner.held.hasJob(id),
        inProgress: async entryIds => {
          const held = await this.#group.inProgress(entryIds, idleMs)
          // Nothing announces the end of a lease, so it is looked at again when it could have run out.
          if (held.size > 0) this.#reconcileDueMs = Math.min(this.#reconcileDueMs, this.#nowMs() + idleMs)
          if (!this.#group.hasPolicy) return held
          return [...held, ...(await deadAmong(this.#group.redis, this.#settings, entryIds))]
        },
        jobId,
        redispatched: (job, entryId) =>
          this.#tell('redispatched', { job, entryId }, 'millrace_worker_redispatched_total'),
        unrecoverable: job => this.#tell('unrecoverable', { job }, 'millrace_worker_unrecoverable_total'),
      })
    } finally {
      await this.#group.unlock(RECONCILE_LOCK)
    }
  }

  #payloadGone(entryIds: readonly string[]): void {
    this.#tell('payloadGone', { entryIds }, 'millrace_worker_payload_gone_total', entryIds.length)
    this.#reconcileDueMs = -Infinity
  }

  #claimed(entryIds: readonly string[]): void {
    if (entryIds.length > 0) this.#tell('claimed', { entryIds }, 'millrace_worker_claimed_total', entryIds.length)
  }

  async #createGroup(position: string, recovered: boolean): Promise<void> {
    if (await this.#group.create(position))
      this.#tell('groupCreated', { position, recovered }, 'millrace_worker_groups_created_total')
  }

  #tell<Name extends keyof WorkerEvents>(name: Name, event: WorkerEvents[Name], counter: WorkerMetric, by = 1): void {
    this.#metrics.add(counter, by)
    this.emit(name, event)
  }

  #failedRequest(error: unknown): void {
    this.#tell('error', asError(error), 'millrace_worker_errors_total')
  }

  /** Runs `work` now and every `ms`, one at a time, until `signal`. */
  async #every(ms: number, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    while (!signal.aborted) {
      try {
        await work()
      } catch (error) {
        // The reader makes a lost group again; whoever else meets it only has to wait for that.
        if (!asError(error).message.startsWith('NOGROUP')) this.#failedRequest(error)
      }
      await pause(ms, signal)
    }
  }

  async #stop(graceMs: number): Promise<void> {
    this.#stopping.abort()
    const reading = this.#unblock()
    await this.#handBack(this.#runner.stop())
    let left = await this.#runner.drained(graceMs)
    if (left.length > 0) {
      this.#runner.abortRunning()
      left = await this.#runner.drained(LAST_GRACE_MS)
    }
    await reading
    // Before the last jobs go back: a heartbeat behind that would make them look busy again.
    this.#closing.abort()
    await this.#loops
    await this.#handBack([...this.#runner.stop(), ...left])
    await this.#runner.close(LAST_GRACE_MS)
    try {
      await this.#group.leave()
    } catch (error) {
      // The group is gone or the server is: others retire this consumer.
      this.#failedRequest(error)
    }
    this.#group.close()
    this.emit('stopped', undefined)
    this.#end.resolve()
  }

  async #handBack(jobs: readonly LeftJob[]): Promise<void> {
    try {
      for (const { job, trimmed } of jobs) if (trimmed) await this.#dispatchAnew(job)
      const pending = jobs.flatMap(({ job, begun, trimmed }) => (trimmed ? [] : [{ id: job.entryId, begun }]))
      const given = await this.#group.handBack(pending, this.#settings.idleMs)
      this.#metrics.add('millrace_worker_handed_back_total', given)
    } catch (error) {
      // They stay pending, and are claimed after their idle time.
      this.#failedRequest(error)
    }
  }

  /** Its payload is in our hands only. */
  async #dispatchAnew(job: Job): Promise<void> {
    const entryId = await this.#group.add(job.words)
    for (const id of new Set([job.id, registeredId(job)]))
      await this.#settings.authority.relocate?.(id, job.entryId, entryId)
    this.#tell(
      'redispatched',
      { job: { jobId: job.id, entryId: job.entryId, fields: job.fields }, entryId },
      'millrace_worker_redispatched_total',
    )
  }

  /** Until the read loop has ended: its wait may begin just behind an unblock. */
  async #unblock(): Promise<void> {
    const ended = new AbortController()
    void this.#reading.then(() => ended.abort())
    while (!ended.signal.aborted) {
      const error = await this.#group.wakeReader().catch(asError)
      if (error && isDenial(error)) {
        this.#failedRequest(error)
        return this.#reading
      }
      await pause(UNBLOCK_MS, ended.signal)
    }
  }

  #nowMs(): number {
    return this.#settings.clock.monotonicUs() / 1000
  }
}
