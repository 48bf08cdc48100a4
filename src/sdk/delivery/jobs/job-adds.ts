// Adds jobs. If a resent add finds a record, the record's time and the job's fields tell whether the lost request has
// made that record. Both are stored, so this also works after a restart or a failover.

import { UsageError } from '../../../base/errors.js'
import type { Argument } from '../../client/connection.js'
import { asError } from '../../client/events.js'
import type { Series } from '../add-queue.js'
import { isPassing, lacksSpace } from '../errors.js'
import { AddManyError } from '../producer.js'
import { withActiveTrace } from '../tracing.js'
import type { Call } from './call.js'
import { checkRouting, jobWords } from './job-fields.js'
import type { EncodedJob } from './job-fields.js'
import { readRecord } from './job-lookup.js'
import type { JobResults } from './job-results.js'
import { RUNNING_MAX } from './queue-calls.js'
import type { QueueCalls } from './queue-calls.js'

export interface AddedJob {
  readonly id: string
  /** False if the ID had a record, so that nothing was added. */
  readonly isNew: boolean
}

const REMEMBERED_IDS = 2 * RUNNING_MAX
/** A record that is older than this cannot be mistaken for a new one by its time. */
const RECENT_MS = 1000
const CLOCK_SAMPLES = 3
/** The most by which the rates of two clocks differ. */
const DRIFT = 0.0005

/** A lower bound of the server's time minus the monotonic clock. Infinity if the user may not read that time. */
async function clockOffsetMs(call: Call): Promise<number> {
  let offsetMs = -Infinity
  try {
    for (let i = 0; i < CLOCK_SAMPLES; i++) {
      const info = await call.read(node => node.text<string>('INFO', 'server'))
      offsetMs = Math.max(offsetMs, Number(/server_time_usec:(\d+)/.exec(info)?.[1]) / 1000 - performance.now())
    }
    return offsetMs
  } catch (error) {
    if (isPassing(error as Error)) throw error
    return Infinity
  }
}

export class JobAdds {
  /** A ring of the last IDs that were reported as new, and when. No second call claims the same record. */
  readonly #newIds: string[] = []
  readonly #newMs: number[] = []
  #newCount = 0
  #offsetMs: Promise<number> | undefined

  constructor(
    private readonly calls: QueueCalls,
    private readonly key: string,
    private readonly results: Pick<JobResults<unknown>, 'willAdd' | 'notAdded'>,
  ) {}

  add(job: EncodedJob, series?: Series, trace = withActiveTrace([])): Promise<AddedJob> {
    const run = (call: Call): Promise<AddedJob> => this.#send(call, job, trace)
    return this.calls.run({ kind: 'add', subjects: [job.id], setsUp: true, series, run })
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
    const checked = this.calls.run({ kind: 'check', subjects: [], setsUp: true, series, run })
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

  async #send(call: Call, job: EncodedJob, trace: readonly Argument[]): Promise<AddedJob> {
    const { id } = job
    const words = jobWords(job, call.layout.fields)
    if (trace.length > 0) words.push(...trace)
    let refusal: unknown
    this.results.willAdd(id)
    try {
      const reply = await call.write(node => node.sendWithKeys('XJOBADD', [this.key], job.delayMs, words))
      if (Number(reply) === 1) return this.#asNew(job)
    } catch (error) {
      refusal = error
    }
    this.results.notAdded(id)
    // A generated ID can be known only from a resend of this very call.
    if (refusal === undefined && !job.hasOwnId) return this.#asNew(job)
    const mayBeOwn = call.hasLostWrite && (refusal === undefined || lacksSpace(refusal as Error))
    if (mayBeOwn && (await this.#matchesRecord(call, id, words)) && !this.#isClaimed(call, id)) return this.#asNew(job)
    if (refusal !== undefined) throw refusal
    return { id, isNew: false }
  }

  #asNew({ id, hasOwnId }: EncodedJob): AddedJob {
    if (hasOwnId) {
      const at = this.#newCount++ % REMEMBERED_IDS
      this.#newIds[at] = id
      this.#newMs[at] = performance.now()
    }
    return { id, isNew: true }
  }

  #isClaimed(call: Call, id: string): boolean {
    return this.#newIds.some((other, i) => other === id && this.#newMs[i] > call.lostWriteMs! - RECENT_MS)
  }

  /** Retention may have deleted the fields, and then the time alone decides. */
  async #matchesRecord(call: Call, id: string, words: readonly Argument[]): Promise<boolean> {
    const [record, fields, offsetMs] = await Promise.all([
      call.read(node => readRecord(node, this.key, id)),
      call.read(node => node.sendWithKeys<Buffer[] | null>('XJOBFIELDS', [this.key], id)),
      (this.#offsetMs ??= clockOffsetMs(call).finally(() => (this.#offsetMs = undefined))),
    ])
    const sentMs = call.lostWriteMs!
    const earliestMs = Math.floor(sentMs + offsetMs - DRIFT * (performance.now() - sentMs))
    if (record === undefined || !(record.added >= earliestMs)) return false
    if (fields === null) return true
    return fields.length === words.length && fields.every((word, i) => word.equals(Buffer.from(String(words[i]))))
  }
}
