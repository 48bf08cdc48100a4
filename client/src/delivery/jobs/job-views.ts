// Counts and lists the jobs of a queue, and reads a job with its details.

import type { JobState } from 'millrace-shared/job-limits'
import type { Argument } from '../../common/connection.js'
import { objectOf, pairsOf } from '../../common/replies.js'
import { pause } from '../../common/waiting.js'
import type { Call } from './call.js'
import { DATA_FIELD } from './job-fields.js'
import { infoOf } from './job-lookup.js'
import type { JobInfo, StoredJob } from './job-lookup.js'
import { decodeValue } from './job-values.js'
import type { QueueCalls } from './queue-calls.js'
import { isMissingQueue } from './queue-setup.js'

export interface JobCounts extends Readonly<Record<JobState, number>> {
  readonly isPaused: boolean
}

export interface JobFailure {
  readonly attempt: number
  readonly at: Date
  readonly message: string
  /** With the error's causes, in at most 4 KiB. Empty if the server has timed the attempt out. */
  readonly stack: string
}

export interface JobDetails<Data = unknown, Result = unknown> extends JobInfo<Result> {
  readonly name: string | undefined
  readonly tenant: string | undefined
  /** Undefined once the data of an ended job has been deleted. */
  readonly data: Data | undefined
  /** The last five, oldest first. */
  readonly failures: readonly JobFailure[]
}

export interface DeadJob<Data = unknown> {
  readonly id: string
  readonly data: Data
  /** The handler's last error, or else the server's reason, such as `timeout`. */
  readonly error: string
  readonly endedAt: Date
}

/** A reply of XJOBDETAILS. */
export interface StoredDetails extends StoredJob, Partial<Record<'name' | 'tenant', string>> {
  readonly id: string
  readonly fields?: string[]
  readonly failures: [attempt: number, atMs: number, message: string, stack: string][]
}

/** A page is small, because each job has its data. */
const PAGE_JOBS = 64
const INDEXING_PAUSE_MS = 100

export function detailsOf<Data, Result>(reply: readonly unknown[]): JobDetails<Data, Result> {
  const stored = objectOf<StoredDetails>(reply)
  const { id, name, tenant, fields = [], failures } = stored
  return {
    ...infoOf<Result>(id, stored),
    name,
    tenant,
    data: decodeValue(new Map(pairsOf(fields)).get(DATA_FIELD)) as Data | undefined,
    failures: failures.map(([attempt, atMs, message, stack]) => ({ attempt, at: new Date(atMs), message, stack })),
  }
}

export class JobViews<Data, Result> {
  constructor(private readonly calls: QueueCalls) {}

  /** The group counts its retries. That count includes entries without a job ID, which are no waiting jobs. */
  async countsWithRetries(): Promise<JobCounts & { readonly retrying: number }> {
    const run = (call: Call): Promise<unknown[]> =>
      call.read(async node => {
        // The error of XCFGGET would not tell that the queue has been deleted.
        await node.textWithKey('XJOBENDED', this.calls.key, '$')
        return node.textWithKey<unknown[]>('XCFGGET', this.calls.key, 'GROUP', call.layout.group)
      })
    const [group, counts] = await Promise.all([this.calls.run({ kind: 'read', setsUp: true, run }), this.counts()])
    return { ...counts, retrying: Math.min(objectOf<{ retrying: number }>(group).retrying, counts.waiting) }
  }

  async counts(): Promise<JobCounts> {
    const reply = await this.#read<unknown[]>({ setsUp: true }, 'XJOBCOUNTS', [])
    const { scheduled, waiting, running, done, dead, cancelled, paused } = objectOf<Record<string, number>>(reply)
    return { scheduled, waiting, running, done, dead, cancelled, isPaused: paused === 1 }
  }

  async details(id: string): Promise<JobDetails<Data, Result> | undefined> {
    const reply = await this.#read<unknown[] | null>({ setsUp: false }, 'XJOBDETAILS', [id])
    return reply === null ? undefined : detailsOf(reply)
  }

  async *list(filter: readonly Argument[]): AsyncGenerator<JobDetails<Data, Result>> {
    let cursor = '0'
    do {
      const args = [cursor, ...filter, 'COUNT', PAGE_JOBS, 'DETAILS']
      const [next, page] = await this.#read<[string, unknown[][]]>({ setsUp: true }, 'XJOBSCAN', args)
      for (const job of page) yield detailsOf(job)
      cursor = next
    } while (cursor !== '0')
  }

  /**
   * While the server indexes the jobs of an earlier release, the read waits without holding up the later calls.
   * Without `setsUp`, a missing queue gives null.
   */
  async #read<Reply>({ setsUp }: { setsUp: boolean }, name: Uppercase<string>, args: Argument[]): Promise<Reply> {
    const { timeoutMs, failsFast } = this.calls.route.limits
    const deadlineMs = performance.now() + timeoutMs
    const run = (call: Call): Promise<unknown> =>
      call
        .read(node => node.textWithKey(name, this.calls.key, args))
        .catch((error: Error) => {
          if (error.message.startsWith('TRYAGAIN ')) return error
          if (isMissingQueue(error) && !setsUp) return null
          throw error
        })
    for (;;) {
      const reply = await this.calls.run({ kind: 'read', setsUp, run })
      if (!(reply instanceof Error)) return reply as Reply
      if (failsFast || performance.now() >= deadlineMs) throw reply
      await pause(INDEXING_PAUSE_MS)
    }
  }
}
