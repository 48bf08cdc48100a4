// The routes that find a job by its ID, in one stream or in all.

import { formatId } from '../../base/stream-id.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { jobsOf, policyOf } from '../../types/queue/accessors.js'
import { entryIdOf, isJobIdLength } from '../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../types/queue/jobs/job-record.js'
import { entryOfJob, findJob, jobStatusOf, scheduledItemOf } from '../../types/queue/jobs/job-status.js'
import type { JobStatus } from '../../types/queue/jobs/job-status.js'
import { scheduledFields } from '../../types/queue/policy/schedule-data.js'
import type { StreamValue } from '../../types/stream/stream-value.js'
import type { Fields, JobDetail, JobSummary, Page, Paging, Payload } from '../api.js'
import { openGroup } from '../health/observation.js'
import type { OpenStream } from '../health/observation.js'
import { stepwise } from '../health/stream-reader.js'
import type { Task } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { fromName, toName } from '../names.js'
import { allowedActions } from './actions.js'
import { notFound, PAGE_ITEMS, readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { jobDetailOf } from './job-replies.js'
import { fieldsOf } from './paging.js'
import { FieldReader, IN_FULL, payloadOf } from './payloads.js'

/** One page of a search opens at most so many streams. */
const STREAMS_MAX = 500

function summaryOf({ db, key, stream }: OpenStream, { job, state, attempt }: JobStatus): JobSummary {
  return {
    db,
    stream: toName(key),
    group: toName(jobsOf(stream)!.group),
    job: toName(job.id),
    state,
    attempt,
    addedAtMs: job.addedMs,
  }
}

const maySeeDetails = ({ client }: RequestContext, key: string, id: string): boolean =>
  client.may(['XJOBDETAILS', key, id]) && client.may(['XJOBFIELDS', key, id])

/** As in XJOBDETAILS, a dead job is found after its record has expired, for as long as its letter exists. */
function* lookUp(ctx: RequestContext, key: string, stream: StreamValue, id: string): Task<JobStatus | undefined> {
  const find = (): JobRecord | undefined => {
    const jobs = isJobIdLength(id.length) ? jobsOf(stream) : undefined
    if (jobs === undefined) return undefined
    const job = findJob(stream, jobs, id, ctx.reader.nowMs())
    return job ?? (maySeeDetails(ctx, key, id) ? jobs.detachedWith(id).next().value : undefined)
  }
  if (find() === undefined) return undefined
  yield* openGroup(stream, jobsOf(stream)!.group)
  const job = find()
  return job && jobStatusOf(stream, jobsOf(stream)!, job)
}

function fieldsOfJob(stream: StreamValue, job: JobRecord): Fields | null {
  const item = scheduledItemOf(stream, job)
  if (item !== undefined) return new FieldReader(scheduledFields(policyOf(stream)!, item), 0).rest(IN_FULL)
  const entry = entryOfJob(stream, job)
  return entry === undefined ? null : fieldsOf(entry).rest(IN_FULL)
}

/** Only a paged stream with a policy can have records, and the timer index lists those, so no other key is scanned. */
function* search(ctx: RequestContext, id: string, { cursor, count = PAGE_ITEMS }: Paging): Task<Page<JobSummary>> {
  const { client, reader } = ctx
  const items: JobSummary[] = []
  let after = Number(cursor ?? 0)
  for (let opened = 0; opened < STREAMS_MAX && items.length < count; opened++) {
    yield
    const next = queuesOf(reader.keyspace).timers.streamAfter(after)
    if (next === undefined) return { items, next: null }
    after = next.streamId
    const { key } = next
    const db = reader.keyspace.databases.find(one => one.generationNumber === next.generation)?.index
    if (db === undefined || reader.find(db, key)?.objectId !== after) continue
    if (!client.may(['XJOBGET', key, id]) || (db !== 0 && !client.may(['SELECT', db]))) continue
    yield* reader.openIfIntact(db, key, function* (stream) {
      const status = yield* lookUp(ctx, key, stream, id)
      if (status !== undefined) items.push(summaryOf({ db, key, stream }, status))
    })
  }
  return { items, next: String(after) }
}

function readRecord(ctx: RequestContext, db: number, key: string, id: string): Promise<JobDetail> {
  const shown = (text: string): Payload | null =>
    text === '' ? null : payloadOf(Buffer.from(text, 'latin1'), IN_FULL.valueBytes)
  return readStream(ctx, db, key, function* (stream) {
    const status = (yield* lookUp(ctx, key, stream, id)) ?? notFound('job')
    const { job, consumer } = status
    const entryId = entryIdOf(job)
    return {
      ...summaryOf({ db, key, stream }, status),
      nowMs: ctx.reader.nowMs(),
      idField: toName(jobsOf(stream)!.field),
      entry: entryId === undefined ? null : formatId(entryId),
      consumer: consumer === undefined ? null : toName(consumer),
      dueAtMs: status.dueMs || null,
      startedAtMs: status.startedMs || null,
      endedAtMs: job.endedMs || null,
      progress: shown(job.progress),
      error: shown(job.error),
      result: shown(job.result),
      resultLost: job.isResultLost,
      payload: ctx.client.may(['XJOBFIELDS', key, id]) ? fieldsOfJob(stream, job) : null,
      allowed: allowedActions(ctx, key),
    }
  })
}

/** Undefined if only the record can be shown: the user may see no more, or the command refuses, as for a huge job. */
async function readDetails(ctx: RequestContext, db: number, key: string, id: string): Promise<JobDetail | undefined> {
  const { client, reader } = ctx
  if (!maySeeDetails(ctx, key, id)) return undefined
  const reply = await client.runRaw(db, ['XJOBDETAILS', key, id]).catch((error: unknown) => {
    if (error instanceof HttpError) return null
    throw error
  })
  if (reply === null) return undefined
  const settings = await readStream(ctx, db, key, stream =>
    stepwise(stream, () => {
      const jobs = jobsOf(stream) ?? notFound('job')
      return { group: toName(jobs.group), idField: toName(jobs.field) }
    }),
  )
  return {
    db,
    stream: toName(key),
    ...settings,
    nowMs: reader.nowMs(),
    allowed: allowedActions(ctx, key),
    ...jobDetailOf(reply),
  }
}

export const jobHandlers = {
  '/api/jobs'(ctx, input) {
    const id = fromName(input.job)
    if (!ctx.client.may(['XJOBGET', '', id], true)) throw new HttpError('forbidden', 'The search needs XJOBGET.')
    return ctx.reader.run(search(ctx, id, input))
  },

  async '/api/job'(ctx, input) {
    const [db, key, id] = [input.db, fromName(input.stream), fromName(input.job)]
    ctx.client.require(db, ['XJOBGET', key, id])
    return (await readDetails(ctx, db, key, id)) ?? readRecord(ctx, db, key, id)
  },
} satisfies Partial<Handlers>
