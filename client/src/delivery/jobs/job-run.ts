// One attempt of a job: what its handler sees, and what the worker sends to its record.

import { UsageError } from 'millrace-shared/usage-error'
import { PROGRESS_BYTES_MAX, RESULT_BYTES_MAX } from 'millrace-shared/job-limits'
import { asError, isThenable } from '../../common/events.js'
import type { RecordReport } from '../delivery.js'
import { Entry } from '../entry.js'
import { REASON_MAX } from '../error-texts.js'
import { DATA_FIELD, NAME_FIELD } from './job-fields.js'
import type { JobFieldNames } from './job-fields.js'
import type { StoredJob } from './job-lookup.js'
import { encodeValue, readValue, UNSTORED } from './job-values.js'
import type { Encoding } from './job-values.js'
import type { JobDetails } from './job-views.js'

/** A plain object, so a unit test can make its own. */
export interface Job<Data = unknown> {
  readonly id: string
  readonly data: Data
  /** From 1. */
  readonly attempt: number
  /** A failure of this attempt is final. */
  readonly isLastAttempt: boolean
  readonly tenant?: string | undefined
  readonly name?: string | undefined
  readonly addedAt?: Date | undefined
  /** Sets the record's progress, within about a second. Any value of up to 1 KiB. */
  progress(value: unknown): void
}

/** A job as a worker hands it over. */
export interface RunningJob<Data = unknown> extends Job<Data> {
  readonly addedAt: Date
}

export type RunningJobHandler<Data, Result> = (
  job: RunningJob<Data>,
  signal: AbortSignal,
) => Result | PromiseLike<Result>

export type JobHandler<Data = unknown, Result = unknown> = (
  job: Job<Data>,
  signal: AbortSignal,
) => Result | PromiseLike<Result>

export type OutcomeEvent = 'completed' | 'failed' | 'dead' | 'lost'

/** The queue's events, as its workers see them. */
export interface JobListener<Data, Result> {
  wants(event: OutcomeEvent | 'abandoned'): boolean
  completed(job: Job<Data>, result: Result): void
  emit(event: Exclude<OutcomeEvent, 'completed'>, run: JobRun<Data, Result>): void
  abandoned(job: JobDetails<Data, Result>): void
  readonly error: (error: Error) => void
}

export class JobRun<Data, Result> implements RecordReport {
  readonly id: string
  readonly job: RunningJob<Data>
  result = ''
  progress = ''
  stack: string | undefined
  /** What the handler has returned, or thrown. */
  value: Result | undefined
  error: Error | undefined
  /** Whether a request of this run has ended the delivery. Undefined if the replies do not tell. */
  isTaken: boolean | undefined = false
  /** The server has replied that the success has ended the job, so the record need not be read. */
  isDone = false
  /** The server has replied that the job was cancelled or removed. */
  isCancelled = false
  /** The record after that request, once `isRecordRead` is true. */
  record: StoredJob | undefined
  isRecordRead: Promise<boolean> | undefined
  isReportedLost = false
  readonly #dataError: Error | undefined
  #hasRefusedProgress = false

  constructor(
    private readonly entry: Entry,
    fields: JobFieldNames,
    private readonly encoding: Encoding | undefined,
    private readonly listener: JobListener<Data, Result>,
  ) {
    const delivery = Entry.deliveryOf(entry)
    delivery.report = this
    const data = readValue(delivery.field(DATA_FIELD), 'the data')
    this.#dataError = data.error
    this.id = delivery.field(fields.id) ?? entry.id
    this.job = {
      id: this.id,
      data: data.value as Data,
      attempt: entry.attempt,
      isLastAttempt: entry.isLastAttempt,
      tenant: delivery.field(fields.tenant),
      name: delivery.field(NAME_FIELD),
      addedAt: new Date(delivery.addedMs ?? parseInt(entry.id)),
      progress: value => this.#setProgress(value),
    }
  }

  /** Of an entry whose handler has started. */
  static of<Data, Result>(entry: Entry): JobRun<Data, Result> {
    return Entry.deliveryOf(entry).report as JobRun<Data, Result>
  }

  run(handler: RunningJobHandler<Data, Result>, signal: AbortSignal): unknown {
    // This failure is not final, because another worker's runtime may be able to read the data.
    if (this.#dataError !== undefined) throw this.#dataError
    const value = handler(this.job, signal)
    return isThenable(value) ? Promise.resolve(value).then(result => this.#keep(result as Result)) : this.#keep(value)
  }

  /** A progress only informs, so one that cannot be stored must not fail the job. */
  #setProgress(value: unknown): void {
    try {
      this.progress = encodeValue(value, 'its progress', PROGRESS_BYTES_MAX, this.encoding)
    } catch (error) {
      if (this.#hasRefusedProgress) return
      this.#hasRefusedProgress = true
      this.listener.error(new UsageError(`the job ${JSON.stringify(this.id)} goes on, but ${asError(error).message}`))
    }
  }

  completed(): void {
    this.listener.completed(this.job, this.value as Result)
  }

  /** The work is done even if its result cannot be stored, so the job must not run again. */
  #keep(value: Result): Result {
    // The attempt has timed out or was given up, so its value is no result.
    if (this.entry.isAnswered) return value
    try {
      this.result = encodeValue(value, 'its result', RESULT_BYTES_MAX, this.encoding)
    } catch (error) {
      const reason = asError(error).message.slice(0, REASON_MAX)
      this.result = UNSTORED + reason
      this.listener.error(new UsageError(`the job ${JSON.stringify(this.job.id)} is done, but ${reason}`))
    }
    return (this.value = value)
  }
}
