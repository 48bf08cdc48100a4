// One attempt of a job: what its handler sees, and what the worker sends to its record.

import { UsageError } from '../../../base/errors.js'
import { PROGRESS_BYTES_MAX, RESULT_BYTES_MAX } from '../../../base/job-limits.js'
import { asError, isThenable } from '../../client/events.js'
import { REASON_MAX } from '../arguments.js'
import type { RecordReport } from '../delivery.js'
import { Entry } from '../entry.js'
import { DATA_FIELD } from './job-fields.js'
import type { JobFieldNames } from './job-fields.js'
import { decodeValue, encodeValue, UNSTORED } from './job-values.js'

/** A plain object, so a unit test can make its own. */
export interface Job<Data = unknown> {
  readonly id: string
  readonly data: Data
  /** From 1. */
  readonly attempt: number
  /** A failure of this attempt is final. */
  readonly isLastAttempt: boolean
  readonly tenant?: string | undefined
  /** Sets the record's progress, within about a second. Any value of up to 1 KiB. */
  progress(value: unknown): void
}

export type JobHandler<Data = unknown, Result = unknown> = (
  job: Job<Data>,
  signal: AbortSignal,
) => Result | PromiseLike<Result>

export interface JobRunListener<Data, Result> {
  completed(job: Job<Data>, result: Result): void
  error(error: Error): void
}

export class JobRun<Data, Result> implements RecordReport {
  readonly job: Job<Data>
  result = ''
  progress = ''
  #value: Result | undefined

  constructor(
    entry: Entry,
    fields: JobFieldNames,
    private readonly listener: JobRunListener<Data, Result>,
  ) {
    const delivery = Entry.deliveryOf(entry)
    delivery.report = this
    this.job = {
      id: delivery.field(fields.id) ?? entry.id,
      data: decodeValue(delivery.field(DATA_FIELD)) as Data,
      attempt: entry.attempt,
      isLastAttempt: entry.isLastAttempt,
      tenant: delivery.field(fields.tenant),
      progress: value => void (this.progress = encodeValue(value, 'progress', PROGRESS_BYTES_MAX)),
    }
  }

  /** Of an entry whose handler has started. */
  static jobOf<Data>(entry: Entry): Job<Data> {
    return (Entry.deliveryOf(entry).report as JobRun<Data, unknown>).job
  }

  run(handler: JobHandler<Data, Result>, signal: AbortSignal): unknown {
    const value = handler(this.job, signal)
    return isThenable(value) ? Promise.resolve(value).then(result => this.#keep(result as Result)) : this.#keep(value)
  }

  completed(): void {
    this.listener.completed(this.job, this.#value as Result)
  }

  /** The work is done even if its result cannot be stored, so the job must not run again. */
  #keep(value: Result): Result {
    try {
      this.result = encodeValue(value, 'its result', RESULT_BYTES_MAX)
    } catch (error) {
      const reason = asError(error).message.slice(0, REASON_MAX)
      this.result = UNSTORED + reason
      this.listener.error(new UsageError(`the job ${JSON.stringify(this.job.id)} is done, but ${reason}`))
    }
    return (this.#value = value)
  }
}
