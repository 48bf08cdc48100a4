// Adds jobs, singly or as a series that is checked before any of it is sent.

import { UsageError } from 'millrace-shared/usage-error'
import type { Argument } from '../../common/connection.js'
import { asError } from '../../common/events.js'
import type { Series } from '../add-series.js'
import { AddManyError } from '../producer.js'
import { withActiveTrace } from '../tracing.js'
import { AddBatches } from './add-batches.js'
import type { BatchPlace } from './add-batches.js'
import type { Call } from './call.js'
import { checkRouting, jobWords } from './job-fields.js'
import type { EncodedJob } from './job-fields.js'
import type { JobResults } from './job-results.js'
import type { QueueCalls } from './queue-calls.js'

export interface AddedJob {
  readonly id: string
  /** False if the ID was taken, so that nothing was added. */
  readonly isNew: boolean
}

export class JobAdds {
  readonly #batches: AddBatches

  constructor(
    private readonly calls: QueueCalls,
    private readonly results: Pick<JobResults<unknown>, 'willAdd' | 'mayChange'>,
  ) {
    this.#batches = new AddBatches(calls)
  }

  add(job: EncodedJob, series?: Series, trace = withActiveTrace([])): Promise<AddedJob> {
    if (job.hasOwnId) this.results.mayChange(job.id)
    const place: BatchPlace = { batch: undefined, index: 0 }
    const run = (call: Call): Promise<AddedJob> => this.#send(call, place, job, trace)
    return this.calls.run({ kind: 'add', setsUp: true, series, run })
  }

  /** @throws AddManyError, or UsageError before any job is sent */
  async addMany(jobs: readonly EncodedJob[]): Promise<AddedJob[]> {
    const series: Series = { length: jobs.length }
    // The check takes its turn before the first job, and its failure fails the whole series.
    const run = async ({ layout }: Call): Promise<void> => {
      try {
        for (const job of jobs) checkRouting(job, layout.fields)
      } catch (error) {
        throw (series.error = asError(error))
      }
    }
    const checked = this.calls.run({ kind: 'check', setsUp: true, series, run })
    const trace = withActiveTrace([])
    const ignore = (): undefined => undefined
    const sent = jobs.map(job => this.add(job, series, trace))
    const all = Promise.all(sent).catch(ignore)
    await checked.catch((error: unknown) => {
      if (error instanceof UsageError || jobs.length === 0) throw error
    })
    const added = await all
    if (added !== undefined) return added
    throw new AddManyError(await Promise.all(sent.map(one => one.then(({ id }) => id, ignore))), series.error!)
  }

  async #send(call: Call, place: BatchPlace, job: EncodedJob, trace: readonly Argument[]): Promise<AddedJob> {
    const { id, hasOwnId } = job
    const { layout, hasLostWrite } = call
    const words = jobWords(job, layout.fields)
    if (trace.length > 0) words.push(...trace)
    let isNew = false
    // The job of a lost request may have been announced already.
    if (!hasLostWrite) this.results.willAdd(id, hasOwnId)
    try {
      isNew = await this.#batches.send(call, place, job, words)
    } finally {
      if (!isNew) this.results.mayChange(id)
    }
    // A generated ID can be known only from a resend of this very call.
    return { id, isNew: isNew || !hasOwnId }
  }
}
