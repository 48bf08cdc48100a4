// Finds what a job's record does not hold: its fields, wherever they are now, and its failures.

import { FILTER_TEXT_BYTES_MAX } from 'millrace-shared/job-limits'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request } from '../../../resp/request.js'
import { policyOf } from '../../../types/queue/accessors.js'
import { sliceOfEntry, startOfFields } from '../../../types/queue/delivery/entry-fields.js'
import { decodeFailure, failureKeysOf } from '../../../types/queue/jobs/job-failure.js'
import type { JobFailure } from '../../../types/queue/jobs/job-failure.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { FAILURES_KEPT, letterIdOf, NO_LABELS } from '../../../types/queue/jobs/job-record.js'
import type { JobLabels, JobRecord } from '../../../types/queue/jobs/job-record.js'
import { entryOfJob, scheduledItemOf } from '../../../types/queue/jobs/job-status.js'
import { scheduledFields } from '../../../types/queue/policy/schedule-data.js'
import { keyOf, numberKey } from '../../../types/queue/scheduler/keys.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import type { CommandContext } from '../../table/context.js'
import { NAME_FIELD, tenantFieldOf, valueIndex } from './job-arrival.js'
import type { JobStream } from './job-store.js'
import { QueueLetters } from './queue-letters.js'

export function fieldsOfEntry(entry: WireSlice): Buffer {
  return entry.bytes.subarray(startOfFields(entry), entry.to)
}

/** @throws CorruptionError */
export function parseFields(fields: Buffer): Request {
  const words = new Request()
  if (parseOne(fields, 0, words) !== fields.length) throw new CorruptionError("a job's fields are malformed")
  return words
}

/** A RESP array from the job's entry or scheduled entry. Undefined once that is deleted. @throws PageMiss */
export function ownFieldsOf({ stream }: JobStream, job: JobRecord): Buffer | undefined {
  const item = scheduledItemOf(stream, job)
  if (item !== undefined) return scheduledFields(policyOf(stream)!, item)
  const entry = entryOfJob(stream, job)
  return entry && fieldsOfEntry(entry)
}

/** As ownFieldsOf(), or else from the job's letter. @throws ReplyError if the user may not read that */
export function fieldsOf(ctx: CommandContext, target: JobStream, job: JobRecord): Buffer | undefined {
  const fields = ownFieldsOf(target, job)
  if (fields !== undefined || letterIdOf(job) === undefined) return fields
  const letter = new QueueLetters(ctx, target).of(job)
  if (letter !== undefined) requireKeyAccess(ctx, ctx.request.text(0), letter.sourceKey, 'R')
  return letter && fieldsOfEntry(sliceOfEntry(letter.entry))
}

/** For a job whose record has no labels. */
export function labelsOfFields(target: JobStream, fields: Buffer | undefined): JobLabels {
  if (fields === undefined) return NO_LABELS
  const words = parseFields(fields)
  const [name, tenant] = [NAME_FIELD, tenantFieldOf(target)].map(field => {
    const at = valueIndex(words, field)
    return at === undefined || words.lengths[at] > FILTER_TEXT_BYTES_MAX ? undefined : words.text(at)
  })
  return { name, tenant }
}

/** Oldest first. If the latest failure was not stored, the record's error stands for it. @throws PageMiss */
export function failuresOf({ jobs }: JobStream, job: JobRecord): JobFailure[] {
  const tree = jobs.policy.tree(JOB_TREE.FAILURES)
  const read = (key: string): JobFailure | undefined => {
    const bytes = tree.get(keyOf(key))
    return bytes && decodeFailure(bytes)
  }
  const failures = failureKeysOf(job).flatMap(key => unlessCorrupt(() => read(key), undefined) ?? [])
  const hasLatest = failures.length > 0 && (job.failedMs === 0 || job.failures.endsWith(numberKey(job.revision)))
  if (hasLatest || job.error === '') return failures
  const attempt = Math.max(job.attempt - (job.outcome === 'done' ? 1 : 0), 1)
  const atMs = job.failedMs || (job.outcome === 'dead' ? job.endedMs : job.startedMs || job.addedMs)
  return [...failures, { attempt, atMs, message: job.error, stack: '' }].slice(-FAILURES_KEPT)
}
