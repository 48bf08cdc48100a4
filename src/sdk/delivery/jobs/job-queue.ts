// A queue whose jobs have IDs, typed data and records. It joins the producer's calls and Worker, and leaves retries,
// order and fairness to the server. See docs/guides/job-queue.md.

import { Redis } from 'ioredis'
import type { RedisOptions } from 'ioredis'
import { UsageError } from '../../../base/errors.js'
import { JOB_ID_BYTES_MAX } from '../../../base/job-limits.js'
import { Connection } from '../../client/connection.js'
import { asError } from '../../client/events.js'
import { closeClient } from '../../client/open-client.js'
import { isRedisClient } from '../../client/redis-client.js'
import type { ClientOptions, RedisClient } from '../../client/redis-client.js'
import { pairsOf } from '../../client/replies.js'
import { Bell, TIMER_MAX_MS } from '../../client/waiting.js'
import { sendJobAdd } from '../add-queue.js'
import type { Series } from '../add-queue.js'
import { WAIT_MS } from '../answers.js'
import { checkWhole } from '../arguments.js'
import { JobNotFoundError, reasonOf } from '../errors.js'
import { AddManyError } from '../producer.js'
import { deleteSchedule, listSchedules, setSchedule } from '../schedules.js'
import type { DueTime, NamedSchedule, Repeat } from '../schedules.js'
import { untraced, withActiveTrace } from '../tracing.js'
import { WarningEvents } from '../warning-events.js'
import { checkWorkerOptions } from '../worker-options.js'
import type { WorkerOptions } from '../worker-options.js'
import { Worker } from '../worker.js'
import { deleteDeadJob, listDeadJobs, retryDeadJob } from './dead-jobs.js'
import type { DeadJob } from './dead-jobs.js'
import {
  checkOptions,
  DATA_FIELD,
  encodeNewJob,
  isJobId,
  JOB_OPTION_NAMES,
  jobWords,
  ROUTING_OPTIONS,
} from './job-fields.js'
import type { EncodedJob, JobOptions, NewJob } from './job-fields.js'
import { lookUpJobs } from './job-lookup.js'
import type { JobInfo } from './job-lookup.js'
import { JobResults } from './job-results.js'
import { JobRun } from './job-run.js'
import type { Job, JobHandler, JobRunListener } from './job-run.js'
import { decodeValue } from './job-values.js'
import { checkQueueOptions, isMissingQueue, setUpQueue } from './queue-setup.js'
import type { JobQueueOptions, QueueLayout } from './queue-setup.js'

export interface AddedJob {
  readonly id: string
  /** False if the ID had a record, so that nothing was added. */
  readonly isNew: boolean
}

export type WorkOptions = Pick<WorkerOptions, (typeof WORK_OPTIONS)[number]>

export interface JobSchedule<Data> extends Pick<NamedSchedule, 'name' | 'everyMs' | 'cron' | 'timeZone'> {
  readonly dueAt: Date
  readonly data: Data
}

/** They tell of this object's own workers. */
export interface JobQueueEvents<Data = unknown, Result = unknown> {
  /** The server has confirmed a success. */
  completed: { job: Job<Data>; result: Result }
  /** An attempt has failed. */
  failed: { job: Job<Data>; error: Error }
  /** A job has failed for good. */
  dead: { job: Job<Data>; error: Error }
  /** A job has timed out while its handler ran, usually because the event loop was blocked. */
  lost: { job: Job<Data> }
  /** A request that nobody waits for has failed. The queue goes on. */
  error: Error
}

const WORK_OPTIONS = ['concurrency', 'timeoutMs', 'prefetch', 'extendMs', 'consumer'] as const
const RESULT_TIMEOUT_MS = 60_000
const START_TIMEOUT_MS = 10_000
/** The server appends `@` and a time to it, for the ID of each run. */
const SCHEDULE_NAME_BYTES_MAX = JOB_ID_BYTES_MAX - 16
const QUEUE_CLOSED = 'the queue is closed'

/** Unlike a worker's connections it sends unanswered commands again, which job IDs make safe. */
function newClient(target: ClientOptions | string): Redis {
  const options = {
    lazyConnect: true,
    reconnectOnError: ({ message }: Error) => message.startsWith('READONLY ') && (2 as const),
  }
  return typeof target === 'string'
    ? new Redis(target, options)
    : new Redis({ ...options, ...(target as RedisOptions), replyMapping: 'legacy' })
}

export class JobQueue<Data = unknown, Result = unknown> extends WarningEvents<JobQueueEvents<Data, Result>> {
  readonly #options: JobQueueOptions
  readonly #ownClient: Redis | undefined
  readonly #connection: Connection
  readonly #results: JobResults<Result>
  readonly #workers = new Set<Promise<Worker>>()
  readonly #callEnded = new Bell()
  #calls = 0
  #layout: Promise<QueueLayout> | undefined
  /** While it is stopping, running handlers can still use the queue. */
  #state: 'open' | 'stopping' | 'closed' = 'open'

  /** Sends nothing yet. @param name the key of the stream @throws UsageError */
  constructor(
    readonly name: string,
    options: JobQueueOptions = {},
  ) {
    super()
    if (typeof name !== 'string' || name === '') throw new UsageError('the name of a queue must be a non-empty string')
    checkQueueOptions(options)
    const { redis = { host: '127.0.0.1' } } = options
    this.#options = { ...options }
    this.#ownClient = isRedisClient(redis)
      ? undefined
      : newClient(redis).on('error', error => this.emit('error', error))
    this.#connection = Connection.borrow(this.#ownClient ?? (redis as RedisClient))
    this.#results = new JobResults(this.#connection, name)
  }

  async add(data: Data, options: JobOptions = {}): Promise<AddedJob> {
    checkOptions(options, JOB_OPTION_NAMES)
    const job = encodeNewJob(data, options)
    return this.#withLayout(layout => this.#send(job, layout))
  }

  /** Adds the jobs in order, but not atomically. An invalid job keeps all from being sent. @throws AddManyError */
  async addMany(jobs: readonly NewJob<Data>[]): Promise<AddedJob[]> {
    if (!Array.isArray(jobs)) throw new UsageError('expected an array of { data, id, … }')
    const known = ['data', ...JOB_OPTION_NAMES]
    for (const job of jobs) checkOptions(job, known)
    const encoded = jobs.map(job => encodeNewJob(job.data, job))
    return this.#withLayout(async layout => {
      const series: Series = { length: encoded.length }
      const results = await Promise.allSettled(encoded.map(job => this.#send(job, layout, series)))
      const added = results.map(result => (result.status === 'fulfilled' ? result.value : undefined))
      const failure = results.find(result => result.status === 'rejected')
      if (failure === undefined) return added as AddedJob[]
      throw new AddManyError(
        added.map(job => job?.id),
        asError(failure.reason),
      )
    })
  }

  /** Runs `handler` for the queue's jobs until close(). Resolves once the worker has started. */
  async work(handler: JobHandler<Data, Result>, options: WorkOptions = {}): Promise<Pick<Worker, 'stop'>> {
    if (this.#state !== 'open') throw new UsageError(QUEUE_CLOSED)
    checkOptions(options, WORK_OPTIONS)
    checkWorkerOptions({ ...options, redis: this.#connection.client, key: this.name, group: '', handler } as never)
    const started = this.#withLayout(layout => this.#startWorker(handler, options, layout))
    this.#workers.add(started)
    const forget = (): void => void this.#workers.delete(started)
    started.catch(forget)
    const worker = await started
    return { stop: how => worker.stop(how).then(forget) }
  }

  /** Undefined if no job has this ID, or its record has expired. */
  async get(id: string): Promise<JobInfo<Result> | undefined> {
    return this.#call(async () =>
      isJobId(id) ? (await lookUpJobs<Result>(this.#connection, this.name, [id]))[0] : undefined,
    )
  }

  /**
   * Waits until the job has ended, for a minute by default. A timeout does not cancel it.
   * @throws JobFailedError, CancelledError, JobNotFoundError, RequestTimeoutError
   */
  async result(id: string, options: { readonly timeoutMs?: number | undefined } = {}): Promise<Result> {
    checkOptions(options, ['timeoutMs'])
    const { timeoutMs = RESULT_TIMEOUT_MS } = options
    if (timeoutMs !== Infinity) checkWhole('timeoutMs', timeoutMs, TIMER_MAX_MS)
    if (this.#state === 'closed') throw new UsageError(QUEUE_CLOSED)
    if (!isJobId(id)) throw new JobNotFoundError(id)
    return this.#results.wait(id, timeoutMs)
  }

  /** A job that has not started never runs, and a running one is aborted. False if it is unknown or has ended. */
  async cancel(id: string): Promise<boolean> {
    return (
      isJobId(id) && (await this.#withLayout(() => this.#connection.textWithKey('XJOBCANCEL', this.name, id))) !== 0
    )
  }

  /** Gives a dead job all its attempts again. False if the job is not dead, or its dead letter is gone. */
  async retry(id: string): Promise<boolean> {
    return isJobId(id) && this.#withLayout(layout => retryDeadJob(this.#connection, this.name, layout, id))
  }

  /** The jobs that have a dead letter, newest first, also after their records have expired. */
  async *deadJobs(): AsyncGenerator<DeadJob<Data>> {
    const layout = await this.#existingLayout()
    for await (const { job } of listDeadJobs<Data>(this.#connection, this.name, layout)) yield job
  }

  /** Deletes the dead letters of that ID for good, but no record. False if there was none. */
  async deleteDead(id: string): Promise<boolean> {
    if (!isJobId(id)) return false
    return this.#call(async () => deleteDeadJob(this.#connection, this.name, await this.#existingLayout(), id))
  }

  /** Replaces the schedule of that name, and resolves with its next time. A run has the ID `name@time`, in Unix ms. */
  async setSchedule(
    name: string,
    when: DueTime | Repeat,
    data: Data,
    options: Omit<JobOptions, 'id' | 'delayMs'> = {},
  ): Promise<Date> {
    checkOptions(options, ROUTING_OPTIONS)
    if (!isJobId(name, SCHEDULE_NAME_BYTES_MAX))
      throw new UsageError(`the name of a schedule has 1 to ${SCHEDULE_NAME_BYTES_MAX} bytes`)
    const job = encodeNewJob(data, { ...options, id: name })
    return this.#withLayout(async ({ fields }) => {
      // XSCHEDULE would create a plain stream in place of a queue that was deleted.
      await this.#connection.textWithKey('XJOBENDED', this.name, '$')
      const entry = Object.fromEntries(pairsOf(jobWords(job, fields)))
      return new Date(await setSchedule(this.#connection.client, this.name, name, when, entry))
    })
  }

  /** False if there was none. */
  async deleteSchedule(name: string): Promise<boolean> {
    return this.#call(() => deleteSchedule(this.#connection.client, this.name, name))
  }

  /** In the order of their names. */
  async *schedules(): AsyncGenerator<JobSchedule<Data>> {
    if (this.#state === 'closed') throw new UsageError(QUEUE_CLOSED)
    for await (const { name, dueMs, everyMs, cron, timeZone, fields } of listSchedules(
      this.#connection.client,
      this.name,
    )) {
      yield { name, dueAt: new Date(dueMs), everyMs, cron, timeZone, data: decodeValue(fields[DATA_FIELD]) as Data }
    }
  }

  /**
   * Waits for the running handlers and the calls in flight, rejects the waits for results, and closes the queue's own
   * connections.
   * @param graceMs after so long, running jobs go back to the queue without using an attempt
   */
  async close(options: { graceMs?: number } = {}): Promise<void> {
    if (this.#state === 'open') this.#state = 'stopping'
    await Promise.all(
      Array.from(this.#workers, started =>
        started.then(
          worker => worker.stop(options),
          () => undefined,
        ),
      ),
    )
    this.#state = 'closed'
    this.#results.close(new UsageError(QUEUE_CLOSED))
    while (this.#calls > 0 && (await this.#callEnded.wait(WAIT_MS)));
    if (this.#ownClient !== undefined && this.#ownClient.status !== 'end') closeClient(this.#ownClient)
  }

  async #call<T>(request: () => Promise<T>): Promise<T> {
    if (this.#state === 'closed') throw new UsageError(QUEUE_CLOSED)
    this.#calls++
    try {
      return await request()
    } finally {
      this.#calls--
      this.#callEnded.ring()
    }
  }

  /** Sets the queue up at the first call, and again if it has been deleted. Calls keep their order. */
  #withLayout<T>(request: (layout: QueueLayout) => Promise<T>): Promise<T> {
    return this.#call(() => {
      const layout = this.#setUp()
      return layout.then(request).catch((error: unknown) => {
        if (!isMissingQueue(error)) throw error
        return this.#setUp(layout).then(request)
      })
    })
  }

  /** For commands whose errors do not tell that the queue has been deleted. */
  #existingLayout(): Promise<QueueLayout> {
    return this.#withLayout(layout => this.#connection.textWithKey('XJOBENDED', this.name, '$').then(() => layout))
  }

  /** @param outdated a result that is not to be used again */
  #setUp(outdated?: Promise<QueueLayout>): Promise<QueueLayout> {
    if (this.#layout !== undefined && this.#layout !== outdated) return this.#layout
    const layout = untraced(() => setUpQueue(this.#connection, this.name, this.#options))
    layout.catch(() => this.#layout === layout && (this.#layout = undefined))
    return (this.#layout = layout)
  }

  async #send(job: EncodedJob, { fields }: QueueLayout, series?: Series): Promise<AddedJob> {
    const args = [job.delayMs, ...withActiveTrace(jobWords(job, fields))]
    let isNew = false
    this.#results.willAdd(job.id)
    try {
      isNew = await sendJobAdd(this.#connection, this.name, args, series)
    } finally {
      if (!isNew) this.#results.notAdded(job.id)
    }
    // A generated ID can be known only from a resend of this very call.
    return { id: job.id, isNew: isNew || !job.hasOwnId }
  }

  async #startWorker(
    handler: JobHandler<Data, Result>,
    options: WorkOptions,
    { group, fields }: QueueLayout,
  ): Promise<Worker> {
    const report = (error: Error): void => this.emit('error', error)
    const listener: JobRunListener<Data, Result> = {
      completed: (job, result) => this.emit('completed', { job, result }),
      error: report,
    }
    const worker = await Worker.start({
      ...options,
      redis: this.#connection.client,
      key: this.name,
      group,
      startTimeoutMs: START_TIMEOUT_MS,
      handler: (entry, signal) => new JobRun(entry, fields, listener).run(handler, signal),
    })
    worker.on('failed', ({ entry, error }) => {
      if (error.name === 'UnrecoverableError') entry.nack({ mode: 'fatal', reason: reasonOf(error) }).catch(report)
      this.emit('failed', { job: JobRun.jobOf(entry), error })
    })
    worker.on('dead', ({ entry, error }) => this.emit('dead', { job: JobRun.jobOf(entry), error }))
    worker.on('lost', ({ entry }) => this.emit('lost', { job: JobRun.jobOf(entry) }))
    worker.on('error', error => {
      if (isMissingQueue(error) && this.#state === 'open') this.#setUp(this.#layout).catch(report)
      report(error)
    })
    return worker
  }
}
