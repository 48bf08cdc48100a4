// Waits for the ends of any number of jobs of one queue, over one blocking connection. The server announces the IDs of
// ended jobs with their small results, and the records say how the others have ended.

import { isFinalState, JOBS_READ_MAX } from 'millrace-shared/job-limits'
import { asError } from '../../common/events.js'
import { pause } from '../../common/waiting.js'
import { isPassing } from '../error-kinds.js'
import { CancelledError, JobFailedError, JobNotFoundError, RequestTimeoutError } from '../errors.js'
import { BLOCK_MS } from '../reads.js'
import { RenewedConnection } from '../renewed-connection.js'
import { untraced } from '../tracing.js'
import { lookUpJobs } from './job-lookup.js'
import type { JobInfo } from './job-lookup.js'
import { readValue, UNSTORED } from './job-values.js'
import type { QueueCalls } from './queue-calls.js'
import { isMissingQueue } from './queue-setup.js'

const RETRY_MS = 100
/** All awaited records are read this often, for the ends that nothing announces, such as a deleted entry. */
const RECHECK_MS = 2000
/** With very many of them, the rounds slow down to this pace. */
const RECHECKS_PER_MS = 2

/** Every waiting process gets the announced results of all jobs, so larger ones are fetched singly. */
const ANNOUNCED_BYTES_MAX = 256
const FRESH_MAX = 10_000

type Announcement = [cursor: number, ids: string[], results?: (string | null)[]]

interface Waiter<Result> {
  readonly resolve: (result: Result) => void
  readonly reject: (error: Error) => void
  /** The first round of the feed whose announcement cannot be that of an earlier job with the same ID. */
  firstRound: number
}

function failureOfJob(id: string, job: JobInfo | undefined): Error | undefined {
  if (job === undefined) return new JobNotFoundError(id)
  if (job.state === 'cancelled') return new CancelledError()
  if (job.isResultLost) return new JobFailedError(`the job is done, but ${job.error}`)
  return job.state === 'dead' ? new JobFailedError(job.error ?? 'the job has failed') : undefined
}

function settle<Result>(waiters: Iterable<Waiter<Result>>, error: Error | undefined, result?: Result): void {
  for (const { resolve, reject } of waiters) {
    if (error === undefined) resolve(result as Result)
    else reject(error)
  }
}

export class JobResults<Result> {
  /** False once the queue has closed, because the application may then have ended its client for good. */
  outlastsFailedReads = true
  readonly #waiters = new Map<string, Set<Waiter<Result>>>()
  /** The IDs whose records are read next. */
  readonly #due = new Set<string>()
  /**
   * Jobs that were added after the cursor was taken and are not announced yet, each with the `firstRound` of its
   * waiters. A wait for one begins without a read.
   */
  readonly #fresh = new Map<string, number>()
  readonly #closed = new AbortController()
  #feed: RenewedConnection | undefined
  #isReading = false
  #isFollowing = false
  #cursor: number | undefined
  #round = 0

  constructor(private readonly calls: QueueCalls) {}

  async wait(id: string, timeoutMs: number): Promise<Result> {
    this.#closed.signal.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    const waiter = { resolve, reject, firstRound: this.#fresh.get(id) ?? Infinity }
    const waiters = this.#waiters.getOrInsert(id, new Set()).add(waiter)
    let timer: NodeJS.Timeout | undefined
    try {
      if (timeoutMs < Infinity) timer = setTimeout(() => reject(new RequestTimeoutError(timeoutMs)), timeoutMs)
      if (!this.#fresh.has(id)) this.#check(id)
      if (!this.#isFollowing) untraced(() => void this.#follow())
      return await promise
    } finally {
      clearTimeout(timer)
      waiters.delete(waiter)
      if (waiters.size === 0 && this.#waiters.get(id) === waiters) this.#waiters.delete(id)
      if (!this.#waiters.has(id)) this.#due.delete(id)
    }
  }

  /** Call before a job is sent. */
  willAdd(id: string, mayBeReused: boolean): void {
    if (this.#cursor !== undefined && this.#fresh.size < FRESH_MAX) this.#fresh.set(id, mayBeReused ? Infinity : 0)
  }

  /** Call if the ID may not stand for the job of willAdd(), because of a refusal or a later call. */
  mayChange(id: string): void {
    if (this.#fresh.delete(id) && this.#waiters.has(id)) this.#check(id)
  }

  close(error: Error): void {
    this.#closed.abort(error)
    this.#feed?.close()
    for (const id of this.#waiters.keys()) this.#settle(id, error)
  }

  #settle(id: string, error: Error | undefined, result?: Result): void {
    settle(this.#waiters.get(id) ?? [], error, result)
    this.#waiters.delete(id)
  }

  #check(id: string): void {
    if (!this.#isReading) process.nextTick(() => untraced(() => void this.#readDue()))
    this.#isReading = true
    this.#due.add(id)
  }

  /** One read at a time, so that none pile up during an outage. */
  async #readDue(): Promise<void> {
    while (this.#due.size > 0 && !this.#closed.signal.aborted) {
      const all = [...this.#due]
      this.#due.clear()
      for (let at = 0; at < all.length; at += JOBS_READ_MAX) await this.#read(all.slice(at, at + JOBS_READ_MAX))
    }
    this.#isReading = false
  }

  async #read(ids: readonly string[]): Promise<void> {
    // A later wait may follow an add or a retry, whose effect this read does not see.
    const waiters = ids.map(id => [...(this.#waiters.get(id) ?? [])])
    try {
      for (const [i, job] of (await lookUpJobs<Result>(this.calls, ids, true)).entries()) {
        if (job === undefined || isFinalState(job.state)) settle(waiters[i], failureOfJob(ids[i], job), job?.result)
        else for (const waiter of waiters[i]) waiter.firstRound = Math.min(waiter.firstRound, this.#round + 1)
      }
    } catch (error) {
      if (!this.outlastsFailedReads || !isPassing(asError(error))) settle(waiters.flat(), asError(error))
    }
  }

  #announced(id: string, result: string | null): void {
    this.#fresh.delete(id)
    const waiters = this.#waiters.get(id)
    if (waiters === undefined) return
    const { value, error } = readValue(result ?? undefined, 'the result')
    if (result === null || result.startsWith(UNSTORED) || error !== undefined) return this.#check(id)
    for (const { firstRound, resolve } of waiters) {
      if (firstRound <= this.#round) resolve(value as Result)
      else this.#check(id)
    }
  }

  #forgetCursor(): void {
    this.#cursor = undefined
    this.#fresh.clear()
  }

  /** Every record is read after the cursor was taken, so no end falls between the two. */
  async #follow(): Promise<void> {
    this.#isFollowing = true
    const { route, key } = this.calls
    const feed = (this.#feed ??= new RenewedConnection(route.source, undefined, BLOCK_MS, { key }))
    // One more round follows the last wait, because its caller often has the next job.
    for (let recheckMs = 0, lingers = false; lingers || this.#waiters.size > 0;) {
      const cursor = this.#cursor
      lingers = false
      this.#round++
      try {
        const args = cursor === undefined ? ['$'] : [cursor, 'BLOCK', BLOCK_MS, 'RESULTS', ANNOUNCED_BYTES_MAX]
        const [next, ids, results] = await feed.request(node => node.textWithKey<Announcement>('XJOBENDED', key, args))
        lingers = this.#waiters.size > 0
        this.#cursor = next
        for (const [i, id] of ids.entries()) this.#announced(id, results![i])
        // A job that was removed or replaced leaves a gap.
        if (next - ids.length === cursor && performance.now() < recheckMs) continue
        recheckMs = performance.now() + Math.max(RECHECK_MS, this.#waiters.size / RECHECKS_PER_MS)
        this.#fresh.clear()
        for (const id of this.#waiters.keys()) this.#check(id)
      } catch (thrown) {
        const error = asError(thrown)
        for (const id of this.#waiters.keys()) {
          if (isMissingQueue(error)) this.#check(id)
          else if (!isPassing(error) && !error.message.startsWith('UNBLOCKED ')) this.#settle(id, error)
        }
        this.#forgetCursor()
        await pause(RETRY_MS, this.#closed.signal)
      }
    }
    this.#forgetCursor()
    this.#isFollowing = false
  }
}
