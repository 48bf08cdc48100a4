// The Worker of a JobQueue. It hands jobs to the handler, and reports their outcomes once the server has stored them.

import type { RedisTarget } from '../../common/redis-client.js'
import { reasonOf, stackOf } from '../error-texts.js'
import { isUnrecoverable, retryRequestOf } from '../errors.js'
import type { WorkerOptions } from '../worker-options.js'
import { partsOf, Worker } from '../worker.js'
import { AbandonedJobs } from './abandoned-jobs.js'
import { JobOutcomes } from './job-outcomes.js'
import { JobRun } from './job-run.js'
import type { JobListener, RunningJobHandler } from './job-run.js'
import type { Encoding } from './job-values.js'
import type { QueueLayout } from './queue-setup.js'
import { WorkerToken } from './worker-token.js'

export const WORK_OPTIONS = ['concurrency', 'timeoutMs', 'prefetch', 'extendMs', 'consumer'] as const

export type WorkOptions = Pick<WorkerOptions, (typeof WORK_OPTIONS)[number]>

interface JobWorkerOptions extends WorkOptions {
  readonly redis: RedisTarget
  readonly key: string
  readonly ackWaitMs: number
  readonly encoding: Encoding | undefined
}

export class JobWorker<Data, Result> extends Worker {
  readonly #abandoned: AbandonedJobs<Data, Result>

  constructor(
    { encoding, ...options }: JobWorkerOptions,
    { group, fields }: QueueLayout,
    handler: RunningJobHandler<Data, Result>,
    listener: JobListener<Data, Result>,
  ) {
    super({
      ...options,
      group,
      handler: (entry, signal) => new JobRun<Data, Result>(entry, fields, encoding, listener).run(handler, signal),
    } satisfies WorkerOptions)
    const { answers } = partsOf(this)
    answers.commands.hasJobOptions = true
    answers.commands.guard = new WorkerToken(answers.commands, options.key, answers.report)
    answers.observer = new JobOutcomes(answers, options.key, listener)
    this.#abandoned = new AbandonedJobs(answers, options.key, listener)
    this.on('failed', ({ entry, error }) => {
      const { delayMs, usesAttempt = true } = retryRequestOf(error) ?? {}
      if (!usesAttempt) return void entry.nack({ mode: 'silent', delayMs }).catch(listener.error)
      const run = JobRun.of(entry)
      run.error = error
      run.stack = stackOf(error)
      if (isUnrecoverable(error)) entry.nack({ mode: 'fatal', reason: reasonOf(error) }).catch(listener.error)
      else if (delayMs !== undefined) entry.nack({ delayMs, reason: reasonOf(error) }).catch(listener.error)
    })
    this.on('lost', ({ entry }) => listener.emit('lost', JobRun.of(entry)))
    this.on('error', listener.error)
  }

  override stop(options?: { graceMs?: number }): Promise<void> {
    this.#abandoned.stop()
    return super.stop(options)
  }

  /** Whether a handler or a listener of its outcome may still run after a stop has begun. */
  get hasJobs(): boolean {
    return partsOf(this).answers.ledger.size > 0
  }

  /** After a stop has begun, resolves when each handler has ended or was given up. */
  handlersEnded(): Promise<void> {
    return partsOf(this).runs.ended()
  }
}
