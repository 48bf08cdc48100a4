// The Worker of a JobQueue. It hands jobs to the handler, and reports their outcomes once the server has stored them.

import type { RedisTarget } from '../../client/redis-client.js'
import { isUnrecoverable, reasonOf } from '../errors.js'
import type { WorkerOptions } from '../worker-options.js'
import { partsOf, Worker } from '../worker.js'
import { JobOutcomes } from './job-outcomes.js'
import type { OutcomeListener } from './job-outcomes.js'
import { JobRun } from './job-run.js'
import type { JobHandler, JobRunListener } from './job-run.js'
import type { QueueLayout } from './queue-setup.js'

export const WORK_OPTIONS = ['concurrency', 'timeoutMs', 'prefetch', 'extendMs', 'consumer'] as const

export type WorkOptions = Pick<WorkerOptions, (typeof WORK_OPTIONS)[number]>

export interface JobWorkerListener<Data, Result> extends OutcomeListener<Data, Result>, JobRunListener<Data, Result> {}

export class JobWorker<Data, Result> extends Worker {
  constructor(
    options: WorkOptions & { readonly redis: RedisTarget; readonly key: string; readonly ackWaitMs: number },
    { group, fields }: QueueLayout,
    handler: JobHandler<Data, Result>,
    listener: JobWorkerListener<Data, Result>,
  ) {
    super({
      ...options,
      group,
      handler: (entry, signal) => new JobRun<Data, Result>(entry, fields, listener).run(handler, signal),
    } satisfies WorkerOptions)
    const { answers } = partsOf(this)
    answers.observer = new JobOutcomes(answers, options.key, listener)
    this.on('failed', ({ entry, error }) => {
      JobRun.of(entry).error = error
      if (isUnrecoverable(error)) entry.nack({ mode: 'fatal', reason: reasonOf(error) }).catch(listener.error)
    })
    this.on('lost', ({ entry }) => listener.emit('lost', JobRun.of(entry)))
    this.on('error', listener.error)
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
