// A queue whose jobs have IDs, typed data and records. It joins the producer's calls and Worker, and leaves retries,
// order and fairness to the server. See docs/guides/job-queue.md.

import { UsageError } from 'millrace-shared/usage-error'
import { Events } from '../../common/events.js'
import { checkArity, checkNames } from '../../common/call-checks.js'
import type { Listener } from '../../common/events.js'
import { TIMER_MAX_MS } from '../../common/waiting.js'
import { findAckWait } from '../ack-wait.js'
import { checkWhole } from '../arguments.js'
import { JobNotFoundError } from '../errors.js'
import type { DueTime, Repeat } from '../schedules.js'
import { untraced } from '../tracing.js'
import { checkWorkerOptions } from '../worker-options.js'
import type { Worker } from '../worker.js'
import type { Call } from './call.js'
import { JobAdds } from './job-adds.js'
import type { AddedJob } from './job-adds.js'
import { encodeNewJob, isJobId, JOB_OPTION_NAMES } from './job-fields.js'
import type { JobDefaults, JobOptions, NewJob } from './job-fields.js'
import { filterWords } from './job-filter.js'
import type { JobFilter } from './job-filter.js'
import { lookUpJobs } from './job-lookup.js'
import type { JobInfo } from './job-lookup.js'
import { JobResults } from './job-results.js'
import type { Job, JobListener, RunningJobHandler } from './job-run.js'
import { JobSchedules } from './job-schedules.js'
import type { JobSchedule, JobScheduleOptions } from './job-schedules.js'
import { JobViews } from './job-views.js'
import type { DeadJob, JobCounts, JobDetails } from './job-views.js'
import { JobWorker, WORK_OPTIONS } from './job-worker.js'
import type { WorkOptions } from './job-worker.js'
import { QueueCalls } from './queue-calls.js'
import { QueueChanges } from './queue-changes.js'
import { QueueRoute } from './queue-route.js'
import { checkQueueOptions, isMissingQueue, setUpQueue } from './queue-setup.js'
import type { JobQueueOptions, QueueLayout } from './queue-setup.js'
import { awaitHandlers, endWaits, releaseQueue } from './shutdown.js'

/** All but 'abandoned' tell of this object's own workers. */
export interface JobQueueEvents<Data = unknown, Result = unknown> {
  /** The server has stored this success. */
  completed: { job: Job<Data>; result: Result }
  /** The server has stored this failure of an attempt. */
  failed: { job: Job<Data>; error: Error }
  /** The job is dead after this failure. */
  dead: { job: Job<Data>; error: Error }
  /** A job has timed out before its outcome arrived, usually because the event loop was blocked. */
  lost: { job: Job<Data> }
  /** A job is dead because its worker fell silent, as after a crash. One worker of all that listen emits it. */
  abandoned: { job: JobDetails<Data, Result> }
  /** A request has failed, and no call rejects for it. The queue goes on. */
  error: Error
}

const EVENTS = ['completed', 'failed', 'dead', 'lost', 'abandoned', 'error']
const RESULT_TIMEOUT_MS = 60_000
const QUEUE_CLOSED = 'the queue is closed'

export class JobQueue<Data = unknown, Result = unknown> extends Events<JobQueueEvents<Data, Result>> {
  readonly #calls: QueueCalls
  readonly #adds: JobAdds
  readonly #results: JobResults<Result>
  readonly #defaults: JobDefaults
  readonly #views: JobViews<Data, Result>
  readonly #changes: QueueChanges
  readonly #schedules: JobSchedules<Data>
  readonly #workers = new Set<JobWorker<Data, Result>>()
  /** While it is stopping, running handlers can still use the queue. */
  #state: 'open' | 'stopping' | 'closed' = 'open'

  /** Sends nothing yet. @param name the key of the stream @throws UsageError */
  constructor(
    readonly name: string,
    options: JobQueueOptions = {},
  ) {
    super()
    if (typeof name !== 'string' || name === '') throw new UsageError('the name of a queue must be a non-empty string')
    checkArity(arguments, 2)
    checkQueueOptions(options)
    const { redis = { host: '127.0.0.1' } } = options
    const settings = { ...options }
    const route = new QueueRoute(redis, name, this.#report)
    this.#calls = new QueueCalls(route, connection => setUpQueue(connection, name, settings), this.#report)
    this.#results = new JobResults(this.#calls)
    this.#adds = new JobAdds(this.#calls, this.#results)
    this.#defaults = settings
    this.#views = new JobViews(this.#calls)
    this.#changes = new QueueChanges(this.#calls)
    this.#schedules = new JobSchedules(this.#calls, settings)
  }

  override on<Name extends keyof JobQueueEvents>(
    name: Name,
    listener: Listener<JobQueueEvents<Data, Result>[Name]>,
  ): () => void {
    if (!EVENTS.includes(name)) throw new UsageError(`unknown event '${name}'; expected ${EVENTS.join(', ')}`)
    if (listener.length > 1) throw new UsageError('a listener gets one argument, as in ({ job, result }) => …')
    return super.on(name, listener)
  }

  async add(data: Data, options: JobOptions = {}): Promise<AddedJob> {
    checkNames(options, JOB_OPTION_NAMES)
    const job = encodeNewJob(data, options, this.#defaults)
    this.#checkCall(arguments, 2)
    return this.#adds.add(job)
  }

  /** Adds the jobs in order, but not atomically. An invalid job keeps all from being sent. @throws AddManyError */
  async addMany(jobs: readonly NewJob<Data>[]): Promise<AddedJob[]> {
    if (!Array.isArray(jobs)) throw new UsageError('expected an array of { data, id, … }')
    const known = ['data', ...JOB_OPTION_NAMES]
    for (const job of jobs) checkNames(job, known)
    const encoded = jobs.map(job => encodeNewJob(job.data, job, this.#defaults))
    this.#checkCall(arguments, 1)
    return this.#adds.addMany(encoded)
  }

  /** Runs `handler` for the queue's jobs until close(). Resolves when the worker starts or the queue closes. */
  async work(handler: RunningJobHandler<Data, Result>, options: WorkOptions = {}): Promise<Pick<Worker, 'stop'>> {
    if (this.#state !== 'open') throw new UsageError(QUEUE_CLOSED)
    checkArity(arguments, 2)
    checkNames(options, WORK_OPTIONS)
    const source = { ...options, redis: this.#calls.route.source, key: this.name }
    checkWorkerOptions({ ...source, group: '', handler } as never)
    const run = (call: Call): Promise<{ layout: QueueLayout; ackWaitMs: number }> =>
      call.read(async node => {
        const { layout } = call
        await node.textWithKey('XJOBENDED', this.name, '$')
        return { layout, ackWaitMs: await findAckWait(node, { ...source, group: layout.group }) }
      })
    const asked = this.#calls.run({ kind: 'read', setsUp: true, isDisposable: true, run })
    const found = await asked.catch(error => {
      if (this.#state === 'open') throw error
    })
    if (!found || this.#state !== 'open') return { stop: () => Promise.resolve() }
    const { layout, ackWaitMs } = found
    const { encoding } = this.#defaults
    const worker = untraced(() => new JobWorker({ ...source, ackWaitMs, encoding }, layout, handler, this.#listener))
    this.#workers.add(worker)
    return { stop: how => worker.stop(how).then(() => void this.#workers.delete(worker)) }
  }

  /** Also finds a dead job whose record has expired. */
  get(id: string, options: { readonly details: true }): Promise<JobDetails<Data, Result> | undefined>
  get(id: string, options: { readonly details?: boolean | undefined } | undefined): Promise<JobInfo<Result> | undefined>
  /** Undefined if no job has this ID, or its record has expired. */
  get(id: string): Promise<JobInfo<Result> | undefined>
  async get(
    id: string,
    options: { readonly details?: boolean | undefined } = {},
  ): Promise<JobInfo<Result> | undefined> {
    // Array.prototype.map() passes an index.
    if (typeof options !== 'number') checkNames(options, ['details'])
    const { details = false } = options
    if (typeof details !== 'boolean') throw new UsageError('details must be true or false')
    this.#checkCall(arguments, 2)
    if (!isJobId(id)) return undefined
    return details ? this.#views.details(id) : (await lookUpJobs<Result>(this.#calls, [id]))[0]
  }

  /**
   * Waits until the job has ended, for a minute by default. A timeout does not cancel it.
   * @throws JobFailedError, CancelledError, JobNotFoundError, RequestTimeoutError
   */
  async result(id: string, options: { readonly timeoutMs?: number | undefined } = {}): Promise<Result> {
    checkNames(options, ['timeoutMs'])
    const { timeoutMs = RESULT_TIMEOUT_MS } = options
    if (timeoutMs !== Infinity) checkWhole('timeoutMs', timeoutMs, TIMER_MAX_MS)
    this.#checkCall(arguments, 2)
    if (!isJobId(id)) throw new JobNotFoundError(id)
    return this.#results.wait(id, timeoutMs)
  }

  /** A job that has not started never runs, and a running one is aborted. False if it is unknown or has ended. */
  async cancel(id: string): Promise<boolean> {
    this.#checkCall(arguments, 1)
    return isJobId(id) && this.#changes.cancel(id)
  }

  /** Gives a dead job all its attempts again. False if the job is not dead, or its dead letter is gone. */
  async retry(id: string): Promise<boolean> {
    this.#checkCall(arguments, 1)
    return isJobId(id) && this.#changes.byId('XJOBRETRY', id)
  }

  /** Deletes all that the queue has under that ID, and cancels an open job. False if there was nothing. */
  async remove(id: string): Promise<boolean> {
    this.#checkCall(arguments, 1)
    this.#results.mayChange(id)
    return isJobId(id) && this.#changes.byId('XJOBREMOVE', id)
  }

  /** Lets a delayed job or a waiting retry run now. False if the job waits for no later time. */
  async promote(id: string): Promise<boolean> {
    this.#checkCall(arguments, 1)
    return isJobId(id) && this.#changes.byId('XJOBPROMOTE', id)
  }

  /** Adds `retrying`: how many of the waiting jobs have been delivered before. */
  counts(options: { readonly retrying: true }): Promise<JobCounts & { readonly retrying: number }>
  counts(): Promise<JobCounts>
  async counts(options: { readonly retrying?: boolean } = {}): Promise<JobCounts> {
    checkNames(options, ['retrying'])
    this.#checkCall(arguments, 1)
    return options.retrying === true ? this.#views.countsWithRetries() : this.#views.counts()
  }

  /** Ended jobs come newest first, and open ones oldest first. What arrives, ends or fails meanwhile is left out. */
  async *jobs(filter: JobFilter): AsyncGenerator<JobDetails<Data, Result>> {
    this.#checkCall(arguments, 1)
    yield* this.#views.list(filterWords(filter))
  }

  /** Retries the dead jobs that jobs() would list, and resolves with their number. */
  async retryMany(filter: JobFilter): Promise<number> {
    this.#checkCall(arguments, 1)
    return this.#changes.inBulk('XJOBRETRY', filterWords(filter, ['dead']))
  }

  /** Promotes those of the jobs that jobs() would list which wait for a later time, and resolves with their number. */
  async promoteMany(filter: JobFilter): Promise<number> {
    this.#checkCall(arguments, 1)
    return this.#changes.inBulk('XJOBPROMOTE', filterWords(filter, ['scheduled', 'waiting']))
  }

  /** Removes the jobs that jobs() would list, and resolves with their number. */
  async removeMany(filter: JobFilter): Promise<number> {
    this.#checkCall(arguments, 1)
    return this.#changes.inBulk('XJOBREMOVE', filterWords(filter))
  }

  /** No worker of any process gets a further job until resume(). The jobs that workers have go on. */
  async pause(): Promise<void> {
    this.#checkCall(arguments, 0)
    return this.#changes.setPaused(true)
  }

  async resume(): Promise<void> {
    this.#checkCall(arguments, 0)
    return this.#changes.setPaused(false)
  }

  /** The short form of jobs({ state: 'dead' }). */
  async *deadJobs(): AsyncGenerator<DeadJob<Data>> {
    this.#checkCall(arguments, 0)
    for await (const { id, data, error, endedAt } of this.jobs({ state: 'dead' }))
      yield { id, data: data as Data, error: error!, endedAt: endedAt! }
  }

  /** Deletes the dead letters of that ID for good, but no record. False if there was none. */
  async deleteDead(id: string): Promise<boolean> {
    this.#checkCall(arguments, 1)
    return isJobId(id) && this.#changes.byId('XJOBREMOVE', id, 'LETTERS')
  }

  /** Replaces the schedule of that name, and resolves with its next time. A run has the ID `name@time`, in Unix ms. */
  async setSchedule(name: string, when: DueTime | Repeat, data: Data, options: JobScheduleOptions = {}): Promise<Date> {
    this.#checkCall(arguments, 4)
    return this.#schedules.set(name, when, data, options)
  }

  /** False if there was none. */
  async deleteSchedule(name: string): Promise<boolean> {
    this.#checkCall(arguments, 1)
    return this.#schedules.delete(name)
  }

  /** In the order of their names. */
  async *schedules(): AsyncGenerator<JobSchedule<Data>> {
    this.#checkCall(arguments, 0)
    yield* this.#schedules.list()
  }

  /**
   * Waits for the running handlers and the calls in flight, rejects the waits for results, and closes the queue's own
   * connections. The handlers of other queues that are closing can use this queue until they end.
   * @param graceMs after so long, running jobs go back to the queue without using an attempt, and calls reject
   */
  async close(options: { graceMs?: number } = {}): Promise<void> {
    // A signal's listener passes the signal's name.
    if (typeof options !== 'string') checkNames(options, ['graceMs'])
    const { graceMs = Infinity } = options
    const deadlineMs = graceMs <= TIMER_MAX_MS ? performance.now() + Math.max(graceMs, 0) : Infinity
    if (this.#state === 'open') this.#state = 'stopping'
    const workers = [...this.#workers]
    const stopped = Promise.all(workers.map(worker => worker.stop(options)))
    const handlers = workers.filter(worker => worker.hasJobs).map(worker => worker.handlersEnded())
    await (handlers.length > 0 ? awaitHandlers(this, Promise.all(handlers), stopped, deadlineMs) : stopped)
    this.#results.outlastsFailedReads = false
    endWaits(() => this.#results.close(new UsageError(QUEUE_CLOSED)))
    await Promise.all([releaseQueue(this.#release, deadlineMs), this.#calls.drain(deadlineMs)])
  }

  readonly #release = async (deadlineMs: number): Promise<void> => {
    this.#state = 'closed'
    await this.#calls.drain(deadlineMs)
    this.#calls.close(new UsageError(QUEUE_CLOSED))
  }

  #checkCall(args: ArrayLike<unknown>, arity: number): void {
    checkArity(args, arity)
    if (this.#state === 'closed') throw new UsageError(QUEUE_CLOSED)
  }

  readonly #report = (error: Error): void => {
    if (this.#state !== 'closed') this.emit('error', error)
  }

  readonly #listener: JobListener<Data, Result> = {
    wants: event => this.hasListener(event),
    completed: (job, result) => this.emit('completed', { job, result }),
    abandoned: job => this.emit('abandoned', { job }),
    emit: (event, run) => {
      const { job } = run
      if (event !== 'lost') this.emit(event, { job, error: run.error! })
      else if (!run.isReportedLost) this.emit(event, { job })
      run.isReportedLost ||= event === 'lost'
    },
    error: error => {
      if (isMissingQueue(error) && this.#state === 'open') this.#calls.setUpAgain().catch(this.#report)
      this.emit('error', error)
    },
  }
}
