// Gives new entries and scheduled entries their job records, and recognizes an ID that has one.

import type { BulkValue } from '../../../base/bulk.js'
import { ReplyError } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request } from '../../../resp/request.js'
import { encodeWords } from '../../../types/stream/delivery/entry-fields.js'
import { entryLocation, isJobIdLength, newJob, tokenLocation } from '../../../types/stream/jobs/job-record.js'
import type { JobRecord } from '../../../types/stream/jobs/job-record.js'
import { JOB_STATE } from '../../../types/stream/jobs/job-records.js'
import type { JobRecords } from '../../../types/stream/jobs/job-records.js'
import { findJob } from '../../../types/stream/jobs/job-status.js'
import type { Item } from '../../../types/stream/policy/item-tree.js'
import {
  decodeScheduled,
  dueMsOf,
  scheduleKey,
  scheduleValue,
  sequenceOf,
} from '../../../types/stream/policy/schedule.js'
import { mayBeCold } from '../../../types/stream/preload.js'
import type { StreamValue } from '../../../types/stream/stream-value.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES } from '../stream-policy.js'
import { BAD_JOB_ID } from './job-arguments.js'
import { jobsToChange, prepareEndings, prepareJobs } from './job-changes.js'
import type { JobStream, SaveJobs } from './job-changes.js'

/** A request that adds a job with an ID. */
export interface JobArrival {
  readonly target: JobStream
  readonly id: string
  /** The record that makes the request a duplicate. */
  readonly known: JobRecord | undefined
}

/** The index of the field's last value among the words from `fieldsAt` on. */
function valueIndex(words: Request, fieldsAt: number, field: string): number | undefined {
  for (let at = words.argc - 2; at >= fieldsAt; at -= 2) {
    if (words.lengths[at] === field.length && words.text(at) === field) return at + 1
  }
  return undefined
}

/** Undefined unless the stream keeps records and the request has the field. @throws ReplyError, PageMiss */
export function arrivalOf(
  ctx: CommandContext,
  key: string,
  stream: StreamValue | undefined,
  fieldsAt: number,
): JobArrival | undefined {
  const target = jobsToChange(ctx, key, stream)
  const at = target && valueIndex(ctx.request, fieldsAt, target.jobs.field)
  if (target === undefined || at === undefined) return undefined
  if (!isJobIdLength(ctx.request.lengths[at])) throw new ReplyError(BAD_JOB_ID)
  const id = ctx.request.text(at)
  if (mayBeCold(target.stream)) target.jobs.preloadId(id)
  return { target, id, known: findJob(target.stream, target.jobs, id, ctx.nowMs) }
}

export function prepareArrival(ctx: CommandContext, { target, id }: JobArrival, location: string): SaveJobs {
  return prepareJobs(ctx, target, [newJob(id, location, ctx.nowMs)])!
}

/** As a write, the reply waits for the sync and the replicas that the first request may still be waiting for. */
export function countDuplicate(ctx: CommandContext, { target: { key, stream } }: JobArrival): void {
  const count = Math.min(stream.policy!.counter(JOB_STATE.DUPLICATES) + 1, Number.MAX_SAFE_INTEGER)
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
  stream.policy!.setCounter(JOB_STATE.DUPLICATES, count)
  ctx.effect('XCFGRESTORE', key, 'COUNTER', JOB_STATE.DUPLICATES, count)
}

function scheduledJob(jobs: JobRecords, { key, value }: Item): JobRecord | undefined {
  const firstDueMs = decodeScheduled(value).wait?.firstDueMs ?? dueMsOf(key)
  return jobs.openAt(tokenLocation(scheduleKey(firstDueMs, sequenceOf(key))))
}

/** Before a scheduled entry is cancelled. */
export function prepareUnscheduled(ctx: CommandContext, target: JobStream, item: Item): SaveJobs | undefined {
  const job = scheduledJob(target.jobs, item)
  return job && prepareEndings(ctx, target, [job], 'cancelled')
}

/** Reads what prepareDue() needs for an entry that has a record. */
export function preloadDue({ jobs }: JobStream, item: Item): void {
  const job = scheduledJob(jobs, item)
  if (job !== undefined) jobs.preloadId(job.id)
}

function runIdOf(words: Request, at: number, dueMs: number): string {
  return `${words.text(at)}@${dueMs}`
}

/** Whether the run of a named schedule with these fields and this due time has a record. @throws PageMiss */
export function isKnownRun(ctx: CommandContext, { stream, jobs }: JobStream, fields: Buffer, dueMs: number): boolean {
  const words = new Request()
  const at = parseOne(fields, 0, words) === fields.length ? valueIndex(words, 0, jobs.field) : undefined
  const id = at === undefined ? '' : runIdOf(words, at, dueMs)
  return isJobIdLength(id.length) && findJob(stream, jobs, id, ctx.nowMs) !== undefined
}

/** The fields for one run of a named schedule. The due time is appended to the job ID, so each run has a record. */
export function fieldsOfRun({ jobs }: JobStream, item: Item, fields: Buffer): Buffer {
  const words = new Request()
  const at = parseOne(fields, 0, words) === fields.length ? valueIndex(words, 0, jobs.field) : undefined
  if (at === undefined) return fields
  const values: BulkValue[] = Array.from({ length: words.argc }, (_, i) => words.bytes(i))
  values[at] = runIdOf(words, at, dueMsOf(item.key))
  return scheduleValue(values.length, encodeWords(values))
}

/**
 * Before a due entry with the fields `words` is added as `entryId`. One that was scheduled without a record gets one
 * if its ID is free. It is added in any case, since its producer was told so.
 */
export function prepareDue(
  ctx: CommandContext,
  target: JobStream,
  { item, words }: { readonly item: Item; readonly words: Request },
  entryId: StreamId,
): SaveJobs | undefined {
  const { jobs } = target
  const location = entryLocation(entryId)
  const job = scheduledJob(jobs, item)
  if (job !== undefined) return prepareJobs(ctx, target, [{ ...job, location }])
  const at = valueIndex(words, 0, jobs.field)
  const isFree = at !== undefined && isJobIdLength(words.lengths[at]) && jobs.get(words.text(at)) === undefined
  return isFree ? prepareJobs(ctx, target, [newJob(words.text(at), location, ctx.nowMs)]) : undefined
}
