// Gives new entries and scheduled entries their job records, and recognizes an ID that has one.

import { isFinalState } from 'millrace-shared/job-limits'
import { QUEUE_POLICY } from 'millrace-shared/queue-defaults'
import type { BulkValue } from '../../../base/bulk.js'
import { ReplyError, unlessCorrupt } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request } from '../../../resp/request.js'
import { deliveryOf, policyOf } from '../../../types/queue/accessors.js'
import { encodeWords, fieldOf } from '../../../types/queue/delivery/entry-fields.js'
import {
  detached,
  entryLocation,
  isJobIdLength,
  LABEL_BYTES_MAX,
  newJob,
  NO_LABELS,
  PLACE,
  tokenLocation,
} from '../../../types/queue/jobs/job-record.js'
import type { JobLabels, JobRecord } from '../../../types/queue/jobs/job-record.js'
import { JOB_STATE } from '../../../types/queue/jobs/job-records.js'
import type { JobRecords } from '../../../types/queue/jobs/job-records.js'
import { entryOfJob, findJob, isLive, jobStatusOf, scheduledItemOf } from '../../../types/queue/jobs/job-status.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { findNamed } from '../../../types/queue/policy/named-schedules.js'
import { dueMsOf, firstDueMsOf, scheduleKey, scheduleValue, sequenceOf } from '../../../types/queue/policy/schedule.js'
import { scheduledFields } from '../../../types/queue/policy/schedule-data.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { changeState } from '../policy/policies.js'
import { BAD_JOB_ID } from './job-arguments.js'
import { changeJobs, prepareJobChanges, jobsToChange } from './job-store.js'
import type { JobStream } from './job-store.js'

export const NAME_FIELD = 'name'

/** A job in a request. Its fields are the arguments in [from, to). */
export interface JobRequest {
  readonly from: number
  readonly to: number
  /** Only an open job blocks its ID. */
  readonly reuses: boolean
  /** 0 for the group's limit. */
  readonly maxDeliver: number
}

/** A request that adds a job with an ID. */
export interface JobArrival {
  readonly target: JobStream
  readonly request: JobRequest
  readonly id: string
  /** The record with that ID. */
  readonly stored: JobRecord | undefined
  /** The same, if it makes the request a duplicate. */
  readonly known: JobRecord | undefined
}

/** The index of the field's last value among the words in [from, to). */
export function valueIndex(words: Request, field: string, from = 0, to = words.argc): number | undefined {
  for (let at = to - 2; at >= from; at -= 2) {
    if (words.lengths[at] === field.length && words.text(at) === field) return at + 1
  }
  return undefined
}

/** A corrupt group must not keep producers from adding. */
export function tenantFieldOf({ stream, jobs }: JobStream): string {
  return unlessCorrupt(() => deliveryOf(stream.group(jobs.group))?.policy.fairBy, undefined) ?? QUEUE_POLICY.fairBy
}

/** Undefined if one is too long for a record. */
export function labelsIn(target: JobStream, words: Request, from = 0, to = words.argc): JobLabels | undefined {
  const nameAt = valueIndex(words, NAME_FIELD, from, to)
  const tenantAt = valueIndex(words, tenantFieldOf(target), from, to)
  if ((nameAt ?? tenantAt) === undefined) return NO_LABELS
  if ([nameAt, tenantAt].some(at => at !== undefined && words.lengths[at] > LABEL_BYTES_MAX)) return undefined
  return {
    name: nameAt === undefined ? undefined : words.text(nameAt),
    tenant: tenantAt === undefined ? undefined : words.text(tenantAt),
  }
}

/** Undefined without the field. @throws ReplyError */
export function requestedId(words: Request, jobs: JobRecords, { from, to }: JobRequest): string | undefined {
  const at = valueIndex(words, jobs.field, from, to)
  if (at !== undefined && !isJobIdLength(words.lengths[at])) throw new ReplyError(BAD_JOB_ID)
  return at === undefined ? undefined : words.text(at)
}

function tenantIn(target: JobStream, words: Request, from?: number, to?: number): string | undefined {
  const at = valueIndex(words, tenantFieldOf(target), from, to)
  return at === undefined ? undefined : words.text(at)
}

/** @param fields a RESP array */
function tenantOfFields(target: JobStream, fields: Buffer): string | undefined {
  const words = new Request()
  return parseOne(fields, 0, words) === fields.length ? tenantIn(target, words) : undefined
}

/** A record without labels has a tenant only while the job's fields exist. @throws PageMiss */
function tenantOfJob(target: JobStream, job: JobRecord): string | undefined {
  if (job.labels !== undefined) return job.labels.tenant
  const [entry, item] = [entryOfJob(target.stream, job), scheduledItemOf(target.stream, job)]
  if (item !== undefined) return tenantOfFields(target, scheduledFields(policyOf(target.stream)!, item))
  return entry && fieldOf(entry, tenantFieldOf(target))?.latin1Slice()
}

/** A named schedule gives its runs their IDs, so a second tenant must not replace it. @throws PageMiss, ReplyError */
export function requireOwnSchedule(target: JobStream | undefined, name: Buffer, fields: Buffer): void {
  if (target === undefined) return
  const policy = policyOf(target.stream)!
  const old = findNamed(policy, name)
  const had = old && unlessCorrupt(() => tenantOfFields(target, scheduledFields(policy, old)), undefined)
  const has = tenantOfFields(target, fields)
  if (had !== undefined && has !== undefined && had !== has)
    throw new ReplyError("ERR the schedule's name is in use with another tenant; put the tenant into the name")
}

/** Results go by ID alone, so an ID with a record serves no second tenant. @throws PageMiss, ReplyError */
export function lookUpArrival(ctx: CommandContext, target: JobStream, request: JobRequest, id: string): JobArrival {
  const { stream, jobs } = target
  const stored = jobs.get(id)
  const isRecorded = stored !== undefined && isLive(stream, jobs, stored, ctx.nowMs)
  // A dead job outlasts its record, and actions by ID still reach it.
  const dead = isRecorded || ctx.replaying ? undefined : jobs.detachedWith(id).next().value
  const holder = isRecorded ? stored : dead?.labels && dead
  if (holder !== undefined && tenantOfJob(target, holder) !== tenantIn(target, ctx.request, request.from, request.to))
    throw new ReplyError('ERR the job ID is in use with another tenant; put the tenant into the ID')
  const isFree = !isRecorded || (request.reuses && isFinalState(jobStatusOf(stream, jobs, stored).state))
  return { target, request, id, stored, known: isFree ? undefined : stored }
}

/** Undefined unless the stream keeps records and the request has the field. @throws ReplyError, PageMiss */
export function arrivalOf(
  ctx: CommandContext,
  key: string,
  stream: StreamValue | undefined,
  fieldsAt: number,
): JobArrival | undefined {
  const target = jobsToChange(ctx, key, stream)
  if (target === undefined) return undefined
  const request = { from: fieldsAt, to: ctx.request.argc, reuses: false, maxDeliver: 0 }
  const id = requestedId(ctx.request, target.jobs, request)
  return id === undefined ? undefined : lookUpArrival(ctx, target, request, id)
}

/** Returns what records the job, once its entry is at `location`. @throws as prepareJobChanges() */
export function admitJob(ctx: CommandContext, arrival: JobArrival, location: string): () => void {
  const { target, request, id, stored } = arrival
  const labels = labelsIn(target, ctx.request, request.from, request.to)
  const job = newJob(id, location, ctx.nowMs, labels, request.maxDeliver)
  const dead = stored && detached(stored)
  const changes = [{ before: stored, after: dead ?? job }]
  if (dead !== undefined) changes.push({ before: undefined, after: job })
  return prepareJobChanges(ctx, target, changes)
}

/** As a write, the reply waits for the sync and the replicas that the first request may still be waiting for. */
export function countDuplicates(ctx: CommandContext, { key, jobs: { policy } }: JobStream, duplicates = 1): void {
  const count = Math.min(policy.counter(JOB_STATE.DUPLICATES) + duplicates, Number.MAX_SAFE_INTEGER)
  changeState(ctx, key, ['COUNTER', JOB_STATE.DUPLICATES, count], () => policy.setCounter(JOB_STATE.DUPLICATES, count))
}

export function scheduledJob(jobs: JobRecords, item: Item): JobRecord | undefined {
  const token = scheduleKey(firstDueMsOf(item), sequenceOf(item.key))
  return jobs.openAt(tokenLocation(token)) ?? jobs.openAt(PLACE.SCHEDULED_BY_TIME + token.latin1Slice())
}

/** The record of a due entry. Also reads what admitDue() needs for that record. @throws PageMiss */
export function dueJobOf({ jobs }: JobStream, item: Item): JobRecord | undefined {
  const job = scheduledJob(jobs, item)
  if (job !== undefined) jobs.preloadId(job.id)
  return job
}

function runIdOf(words: Request, at: number, dueMs: number): string {
  return `${words.text(at)}@${dueMs}`
}

/** Whether the run of a named schedule with these fields and this due time has a record. @throws PageMiss */
export function isKnownRun(ctx: CommandContext, { stream, jobs }: JobStream, fields: Buffer, dueMs: number): boolean {
  const words = new Request()
  const at = parseOne(fields, 0, words) === fields.length ? valueIndex(words, jobs.field) : undefined
  const id = at === undefined ? '' : runIdOf(words, at, dueMs)
  return isJobIdLength(id.length) && findJob(stream, jobs, id, ctx.nowMs) !== undefined
}

/** The fields for one run of a named schedule. The due time is appended to the job ID, so each run has a record. */
export function fieldsOfRun({ jobs }: JobStream, item: Item, fields: Buffer): Buffer {
  const words = new Request()
  const at = parseOne(fields, 0, words) === fields.length ? valueIndex(words, jobs.field) : undefined
  if (at === undefined) return fields
  const values: BulkValue[] = Array.from({ length: words.argc }, (_, i) => words.bytes(i))
  values[at] = runIdOf(words, at, dueMsOf(item.key))
  return scheduleValue(values.length, encodeWords(values))
}

/**
 * A due entry that was scheduled without a record gets one if its ID is free. It is added in any case, since its
 * producer was told so.
 * @param add adds the entry with the fields `words` as `id`
 */
export function admitDue<T>(
  ctx: CommandContext,
  target: JobStream,
  { job, words, id }: { readonly job: JobRecord | undefined; readonly words: Request; readonly id: StreamId },
  add: () => T,
): T {
  const { jobs } = target
  const location = entryLocation(id)
  const labels = job?.labels ?? labelsIn(target, words)
  if (job !== undefined) return changeJobs(ctx, target, [{ before: job, after: { ...job, location, labels } }], add)
  const at = valueIndex(words, jobs.field)
  if (at === undefined || !isJobIdLength(words.lengths[at]) || jobs.get(words.text(at)) !== undefined) return add()
  const after = newJob(words.text(at), location, ctx.nowMs, labels)
  return changeJobs(ctx, target, [{ before: undefined, after }], add)
}
