// XJOBCOUNTS, XJOBHISTORY, XJOBSCAN and XJOBDETAILS: they count and list the jobs of a queue.

import { writeField, writeFields, writeValue } from '../../shared/reply-fields.js'
import { isFinalState, JOB_STATES } from 'millrace-shared/job-limits'
import { causeOf } from '../../../base/error-cause.js'
import { formatId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { countsOf } from '../../../types/queue/jobs/job-counts.js'
import type { JobFailure } from '../../../types/queue/jobs/job-failure.js'
import { historyOf } from '../../../types/queue/jobs/job-history.js'
import { letterIdOf } from '../../../types/queue/jobs/job-record.js'
import { findJob, jobStatusOf } from '../../../types/queue/jobs/job-status.js'
import type { JobStatus } from '../../../types/queue/jobs/job-status.js'
import { streamAt } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import { Flag } from '../../table/metadata.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, READS_KEY } from '../define.js'
import { takeJobId } from './job-arguments.js'
import { catchUp } from './job-catch-up.js'
import { jobsNeeded } from './job-config.js'
import { failuresOf } from './job-data.js'
import { FILTER_SYNTAX, takeFilter } from './job-filter.js'
import type { JobFilter } from './job-filter.js'
import { statusFields } from './job-read.js'
import type { StatusField } from './job-read.js'
import { JobReader, JobScan, takeCursor } from './job-scan.js'
import { endReported } from './removed-jobs.js'

const READ = { flags: Flag.ReadOnly, keys: READS_KEY } as const
const COUNT_DEFAULT = 100
const COUNT_MAX = 1000

export const xjobcounts = defineQueueCommand({
  ...READ,
  name: 'xjobcounts',
  arity: 2,
  summary: 'The number of jobs in each state, whether the queue is paused, and its totals of successes and failures.',
  complexity: 'O(1)',
  syntax: 'key',
  parse: a => a.key(),
  run(ctx, key) {
    const target = jobsNeeded(key, streamAt(ctx, key))
    catchUp(ctx, target, true)
    const counts = countsOf(target.stream, target.jobs, ctx.nowMs)
    writeFields(ctx.reply, [
      ...JOB_STATES.map(state => [state, counts[state]] as const),
      ['paused', Number(counts.isPaused)],
      ['succeeded', counts.succeeded],
      ['failed', counts.failed],
    ])
  },
})

export const xjobhistory = defineQueueCommand({
  ...READ,
  name: 'xjobhistory',
  arity: 2,
  summary: 'The successes, failed attempts and deaths in each minute of the last day.',
  complexity: 'O(N) in the minutes',
  syntax: 'key',
  parse: a => a.key(),
  run(ctx, key) {
    const minutes = historyOf(jobsNeeded(key, streamAt(ctx, key)).jobs.policy, ctx.nowMs)
    writeValue(ctx.reply, minutes)
  },
})

interface Listed {
  readonly scalars: readonly StatusField[]
  readonly fields?: Buffer | undefined
  readonly failures?: readonly JobFailure[]
}

export function describe(reader: JobReader, status: JobStatus, hasDetails: boolean): Listed {
  const { job } = status
  const { name, tenant } = reader.labels(job)
  const letterId = letterIdOf(job)
  const all: StatusField[] = [
    ['id', job.id],
    ...statusFields(hasDetails ? status : { ...status, job: { ...job, progress: '', result: '' } }),
    ['name', name],
    ['tenant', tenant],
    ['maxdeliver', job.maxDeliver || undefined],
    ['letter', letterId && formatId(letterId)],
  ]
  const scalars = all.filter(([, value]) => value !== undefined)
  if (!hasDetails) return { scalars }
  const failures = failuresOf(reader.target, job)
  for (const { message, stack } of failures) reader.spentBytes += message.length + stack.length
  return { scalars, fields: reader.fields(job), failures }
}

export function writeListed(reply: Reply, { scalars, fields, failures }: Listed): void {
  writeFields(reply, scalars, Number(fields !== undefined) + Number(failures !== undefined))
  if (fields !== undefined) {
    reply.latin1('fields')
    reply.wire(fields, 0, fields.length)
  }
  if (failures === undefined) return
  const rows = failures.map(({ attempt, atMs, message, stack }) => [attempt, atMs, message, stack])
  writeField(reply, 'failures', rows)
}

export const xjobdetails = defineQueueCommand({
  ...READ,
  name: 'xjobdetails',
  arity: 3,
  summary:
    "A job's record with its name, tenant, fields and last failures. A dead job is found while its letter exists.",
  complexity: 'O(log N)',
  syntax: 'key job-id',
  parse: a => ({ key: a.key(), id: takeJobId(a) }),
  run(ctx, { key, id }) {
    const target = jobsNeeded(key, streamAt(ctx, key))
    const { stream, jobs } = target
    if ((jobs.get(id)?.outcome ?? 'dead') === 'dead') catchUp(ctx, target, true)
    const job = findJob(stream, jobs, id, ctx.nowMs) ?? jobs.detachedWith(id).next().value
    const [status] = endReported(ctx, target, [job && jobStatusOf(stream, jobs, job)])
    if (status === undefined) ctx.reply.nullArray()
    else writeListed(ctx.reply, describe(new JobReader(ctx, target), status, true))
  },
})

interface ScanOptions {
  readonly count?: number
  readonly form?: 'DETAILS' | 'TALLY'
  readonly key: string
  readonly cursor: string
  readonly filter: JobFilter
}

function parseScan(a: Args): ScanOptions {
  const [key, cursor] = [a.key(), takeCursor(a)]
  const options: { count?: number; form?: 'DETAILS' | 'TALLY' } = {}
  const filter = takeFilter(a, () => {
    if (options.count === undefined && a.take('COUNT')) options.count = takeInRange(a, 'COUNT', 0, COUNT_MAX)
    else if (options.form === undefined && a.take('DETAILS')) options.form = 'DETAILS'
    else if (options.form === undefined && a.take('TALLY')) options.form = 'TALLY'
    else return false
    return true
  })
  return { key, cursor, filter, ...options }
}

type Tally = [cause: string, count: number, message: string]

function tally(errors: readonly string[]): Tally[] {
  const byCause = new Map<string, Tally>()
  const byMessage = new Map<string, Tally>()
  const tallyOf = (message: string): Tally => byCause.getOrInsertComputed(causeOf(message), one => [one, 0, message])
  for (const message of errors) byMessage.getOrInsertComputed(message, tallyOf)[1]++
  return [...byCause.values()]
}

function writePage<T>(reply: Reply, next: string, items: readonly T[], write: (reply: Reply, item: T) => void): void {
  reply.array(2)
  reply.latin1(next)
  reply.array(items.length)
  for (const item of items) write(reply, item)
}

export const xjobscan = defineQueueCommand({
  ...READ,
  name: 'xjobscan',
  arity: -5,
  summary: 'Lists the jobs that match a filter, or counts them by the cause of their errors, in bounded steps.',
  complexity: 'O(log N) for each of at most about 4,000 jobs',
  syntax: `key cursor ${FILTER_SYNTAX} [COUNT count] [DETAILS | TALLY]`,
  parse: parseScan,
  run(ctx, { key, cursor, filter, count = COUNT_DEFAULT, form }) {
    const target = jobsNeeded(key, streamAt(ctx, key))
    catchUp(ctx, target, isFinalState(filter.state))
    const scan = new JobScan(ctx, target, filter, cursor)
    if (form === 'TALLY') {
      const { items, next } = scan.step(Infinity, ({ job }) => job.error)
      writePage(ctx.reply, next, tally(items), writeValue)
    } else if (count === 0) writePage(ctx.reply, scan.cursorAt(), [], writeListed)
    else {
      const { items, next } = scan.step(count, status => describe(scan, status, form === 'DETAILS'))
      writePage(ctx.reply, next, items, writeListed)
    }
  },
})
