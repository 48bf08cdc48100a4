// XJOBGET, XJOBFIELDS, XJOBWAIT and XJOBENDED: they read job records, and wait for jobs to end.

import { writeFields, writeValue } from '../../shared/reply-fields.js'
import { isFinalState, JOBS_READ_MAX, RESULT_BYTES_MAX } from 'millrace-shared/job-limits'
import type { FieldValue } from 'millrace-shared/policy-options'
import { ReplyError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { entryIdOf } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { findJob, jobStatusOf } from '../../../types/queue/jobs/job-status.js'
import type { JobStatus } from '../../../types/queue/jobs/job-status.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import { streamAt, streamIfAny } from '../../stream/lookup.js'
import type { CommandContext, Wait } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, READS_KEY } from '../define.js'
import { takeJobId } from './job-arguments.js'
import { jobsNeeded } from './job-config.js'
import { ownFieldsOf } from './job-data.js'
import type { JobStream } from './job-store.js'
import { endReported } from './removed-jobs.js'

/** A job that a trim or a deletion has removed ends without waking anybody, so a wait also looks this often. */
const POLL_MS = 1000

function statusIn({ stream, jobs }: JobStream, id: string, nowMs: number): JobStatus | undefined {
  const job = findJob(stream, jobs, id, nowMs)
  return job && jobStatusOf(stream, jobs, job)
}

export type StatusField = readonly [string, FieldValue | undefined]

export function statusFields(status: JobStatus): StatusField[] {
  const { job, state, attempt, startedMs, dueMs, consumer } = status
  const entryId = entryIdOf(job)
  const fields: StatusField[] = [
    ['state', state],
    ['attempt', attempt],
    ['entry', entryId && formatId(entryId)],
    ['consumer', consumer],
    ['added', job.addedMs],
    ['due', dueMs || undefined],
    ['started', startedMs || undefined],
    ['ended', job.endedMs || undefined],
    ['progress', job.progress || undefined],
    ['error', job.error || undefined],
    ['result', job.result || undefined],
    ['result-lost', job.isResultLost ? 1 : undefined],
  ]
  return fields.filter(([, value]) => value !== undefined)
}

function writeStatus(reply: Reply, status: JobStatus | undefined): void {
  if (status === undefined) reply.nullArray()
  else writeFields(reply, statusFields(status))
}

export const xjobget = defineQueueCommand({
  name: 'xjobget',
  arity: -3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: READS_KEY,
  summary: 'The record of each job: its state, attempt, times, progress, last error and result.',
  complexity: 'O(log N) per ID',
  syntax: 'key job-id [job-id ...]',
  parse(a) {
    const key = a.key()
    if (a.remaining > JOBS_READ_MAX) throw new ReplyError(`ERR XJOBGET takes at most ${JOBS_READ_MAX} IDs`)
    return { key, ids: Array.from({ length: a.remaining }, () => takeJobId(a)) }
  },
  run(ctx, { key, ids }) {
    const source = jobsNeeded(key, streamAt(ctx, key))
    const statuses: (JobStatus | undefined)[] = []
    source.stream.rows.misses.readFirst(ids.length, i => void (statuses[i] = statusIn(source, ids[i], ctx.nowMs)))
    const reported = endReported(ctx, source, statuses)
    ctx.reply.array(ids.length)
    for (const status of reported) writeStatus(ctx.reply, status)
  },
})

export const xjobfields = defineQueueCommand({
  name: 'xjobfields',
  arity: 3,
  flags: Flag.ReadOnly,
  keys: READS_KEY,
  summary: 'The fields and values of a job, or null once its entry has been deleted.',
  complexity: 'O(log N)',
  syntax: 'key job-id',
  parse: a => ({ key: a.key(), id: takeJobId(a) }),
  run(ctx, { key, id }) {
    const { stream, jobs } = jobsNeeded(key, streamAt(ctx, key))
    const job = findJob(stream, jobs, id, ctx.nowMs)
    const fields = job && ownFieldsOf({ key, stream, jobs }, job)
    if (fields === undefined) ctx.reply.nullArray()
    else ctx.reply.wire(fields, 0, fields.length)
  },
})

class JobWait implements Wait {
  readonly kind = 'stream'
  readonly pool = 'jobs'
  readonly keys: readonly string[]
  retryMs = POLL_MS
  #status: JobStatus | undefined
  #seen = { lastEnding: -1, atMs: 0 }

  constructor(
    key: string,
    private readonly id: string,
    readonly timeoutMs: number,
  ) {
    this.keys = [key]
  }

  serve(ctx: CommandContext, key: string): boolean {
    const source = jobsNeeded(key, streamIfAny(ctx, key))
    const { lastEnding } = source.jobs
    const ageMs = Math.abs(ctx.nowMs - this.#seen.atMs)
    const isFresh = lastEnding === this.#seen.lastEnding && ageMs < POLL_MS
    this.retryMs = isFresh ? POLL_MS - ageMs : POLL_MS
    if (isFresh) return false
    this.#status = endReported(ctx, source, [statusIn(source, this.id, ctx.nowMs)])[0]
    this.#seen = { lastEnding, atMs: ctx.nowMs }
    if (this.#status !== undefined && !isFinalState(this.#status.state)) return false
    writeStatus(ctx.reply, this.#status)
    return true
  }

  onTimeout(reply: Reply): void {
    writeStatus(reply, this.#status)
  }
}

export const xjobwait = defineQueueCommand({
  name: 'xjobwait',
  arity: 4,
  flags: Flag.ReadOnly | Flag.Blocking,
  keys: READS_KEY,
  summary: 'Waits until a job has ended or the time is up, and returns its record.',
  complexity: 'O(log N)',
  syntax: 'key job-id timeout-ms:integer',
  parse: a => ({ key: a.key(), id: takeJobId(a), timeoutMs: takeInRange(a, 'the timeout', 0, TIME_MS_MAX) }),
  run(ctx, { key, id, timeoutMs }) {
    jobsNeeded(key, streamAt(ctx, key))
    const wait = new JobWait(key, id, timeoutMs)
    if (wait.serve(ctx, key)) return
    if (ctx.mayBlock) ctx.block(wait)
    else wait.onTimeout(ctx.reply)
  },
})

class EndingsWait implements Wait {
  readonly kind = 'stream'
  readonly pool = 'jobs'
  readonly keys: readonly string[]

  constructor(
    key: string,
    private readonly cursor: number,
    /** Undefined leaves the results out. */
    private readonly resultBytesMax: number | undefined,
    readonly timeoutMs: number,
  ) {
    this.keys = [key]
  }

  /** A cursor beyond the last ending, as after a failover, gets the true one at once. */
  serve(ctx: CommandContext, key: string): boolean {
    const { stream, jobs } = jobsNeeded(key, streamIfAny(ctx, key))
    if (jobs.lastEnding === this.cursor) return false
    const endings = this.cursor > jobs.lastEnding ? [] : jobs.endingsAfter(this.cursor, JOBS_READ_MAX)
    const ended: (JobRecord | undefined)[] = []
    stream.rows.misses.readFirst(endings.length, i => void (ended[i] = jobs.endedAt(endings[i])))
    const found = ended.filter(job => job !== undefined)
    this.#write(ctx.reply, endings.length < JOBS_READ_MAX ? jobs.lastEnding : endings.at(-1)!.number, found)
    return true
  }

  onTimeout(reply: Reply): void {
    this.#write(reply, this.cursor, [])
  }

  #write(reply: Reply, cursor: number, ended: readonly JobRecord[]): void {
    const { resultBytesMax } = this
    const ids = ended.map(({ id }) => id)
    if (resultBytesMax === undefined) return writeValue(reply, [cursor, ids])
    const resultOf = ({ outcome, result, isResultLost }: JobRecord): string | null =>
      outcome === 'done' && !isResultLost && result.length <= resultBytesMax ? result : null
    writeValue(reply, [cursor, ids, ended.map(resultOf)])
  }
}

export const xjobended = defineQueueCommand({
  name: 'xjobended',
  arity: -3,
  flags: Flag.ReadOnly | Flag.Blocking,
  keys: READS_KEY,
  summary: 'The IDs of the jobs that have ended since a cursor, and the next cursor. It can wait for the first.',
  complexity: 'O(log N) per ID returned',
  syntax: 'key cursor [BLOCK milliseconds] [RESULTS bytes:integer]',
  parse(a) {
    const key = a.key()
    const cursor = a.take('$') ? undefined : takeInRange(a, 'the cursor', 0, Number.MAX_SAFE_INTEGER)
    const blockMs = a.take('BLOCK') ? takeInRange(a, 'BLOCK', 0, TIME_MS_MAX) : undefined
    const resultBytesMax = a.take('RESULTS') ? takeInRange(a, 'RESULTS', 0, RESULT_BYTES_MAX) : undefined
    a.end()
    return { key, cursor, blockMs, resultBytesMax }
  },
  run(ctx, { key, cursor, blockMs, resultBytesMax }) {
    const { jobs } = jobsNeeded(key, streamAt(ctx, key))
    const wait = new EndingsWait(key, cursor ?? jobs.lastEnding, resultBytesMax, blockMs ?? 0)
    if (wait.serve(ctx, key)) return
    if (blockMs !== undefined && ctx.mayBlock) ctx.block(wait)
    else wait.onTimeout(ctx.reply)
  },
})
