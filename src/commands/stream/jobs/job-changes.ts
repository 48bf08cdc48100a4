// Changes job records together with the command that changes their jobs. Only a primary decides: it journals each new
// record whole, beside the command's own effects, so replay and replicas just store it.

import { assert } from '../../../base/assert.js'
import type { BulkValue } from '../../../base/bulk.js'
import { ReplyError } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { fieldOf, sliceOfEntry } from '../../../types/stream/delivery/entry-fields.js'
import { encodeJob, entryLocation, isJobIdLength, newJob } from '../../../types/stream/jobs/job-record.js'
import type { JobOutcome, JobRecord } from '../../../types/stream/jobs/job-record.js'
import type { JobRecords } from '../../../types/stream/jobs/job-records.js'
import { attemptOf, attemptStartMs, jobsOf, jobsOfGroup } from '../../../types/stream/jobs/job-status.js'
import type { Pending } from '../../../types/stream/pel/pending.js'
import { mayBeCold } from '../../../types/stream/preload.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-value.js'
import type { CommandContext } from '../../table/context.js'
import type { KeyedGroup } from '../delivery/group-changes.js'
import { errorText } from '../delivery/letter-header.js'
import { EFFECT_FRAMING_BYTES } from '../stream-policy.js'
import { TextRoom } from './text-room.js'

/** What a record takes in the journal besides its value. */
const RECORD_FRAMING_BYTES = 48

export interface JobStream {
  readonly key: string
  readonly stream: StreamValue
  readonly jobs: JobRecords
}

/** What a worker reports with an acknowledgement. Empty for nothing. */
export interface JobReport {
  readonly result: string
  readonly progress: string
}

/** Stores prepared records. Call it once the change of their jobs can no longer be refused. */
export type SaveJobs = () => void

/** Undefined if the command has no records to look after. */
export function jobsToChange(
  ctx: CommandContext,
  key: string,
  stream: StreamValue | undefined,
  group?: StreamGroup,
): JobStream | undefined {
  const jobs = group === undefined ? jobsOf(stream) : jobsOfGroup(stream!, group)
  return jobs === undefined || ctx.replaying ? undefined : { key, stream: stream!, jobs }
}

/** Reads and reserves what storing the records needs. @throws PageMiss, ReplyError */
export function prepareJobs(
  ctx: CommandContext,
  { key, stream, jobs }: JobStream,
  records: readonly JobRecord[],
): SaveJobs | undefined {
  if (records.length === 0) return undefined
  assert(!ctx.replaying, 'replay finds every record in the journal')
  const { attempt, misses } = stream.rows
  if (mayBeCold(stream)) misses.readFirst(records.length, i => jobs.preload(records[i]))
  const values = records.map(encodeJob)
  const bytes = values.reduce(
    (sum, { length }) => sum + length + RECORD_FRAMING_BYTES,
    EFFECT_FRAMING_BYTES + key.length,
  )
  if (!ctx.reserveSideEffect(bytes)) throw new ReplyError('OOM the journal has no room for the job records')
  return () => {
    const { hasUnjournaled } = attempt.changes
    const words: BulkValue[] = []
    misses.disarm()
    for (let i = 0; i < records.length; i++) {
      const { ending } = records[i]
      assert(ending === 0 || ending === jobs.lastEnding + 1, 'jobs end in the order of their completion numbers')
      jobs.put(records[i], values[i])
      words.push(records[i].location, values[i])
    }
    ctx.sideEffect(ctx.db.index, ['XCFGRESTORE', key, 'JOBS', words])
    attempt.changes.hasUnjournaled = hasUnjournaled
    if (records[0].outcome !== 'open') ctx.wake(key)
  }
}

/** Ends jobs, which must be distinct. */
export function prepareEndings(
  ctx: CommandContext,
  target: JobStream,
  open: readonly JobRecord[],
  outcome: Exclude<JobOutcome, 'open'>,
): SaveJobs | undefined {
  for (const job of open) assert(job.outcome === 'open', 'a job ends once')
  const room = new TextRoom(ctx)
  const first = target.jobs.lastEnding + 1
  return prepareJobs(
    ctx,
    target,
    open.map((job, i) => ({ ...room.moved(job), outcome, ending: first + i, endedMs: ctx.nowMs })),
  )
}

/**
 * The open records of the entries, each once, as `change` returns them.
 * @param change gets the index of the ID, and returns undefined to leave the record out
 */
function changedAmong(
  { stream, jobs }: JobStream,
  ids: readonly StreamId[],
  change: (job: JobRecord, index: number) => JobRecord | undefined,
): JobRecord[] {
  if (jobs.openCount === 0) return []
  const found = new Map<string, JobRecord>()
  stream.rows.misses.readFirst(ids.length, i => {
    const location = entryLocation(ids[i])
    const job = found.has(location) ? undefined : jobs.openAt(location)
    const changed = job && change(job, i)
    if (changed !== undefined) found.set(location, changed)
  })
  return [...found.values()]
}

function withAttempt(job: JobRecord, group: StreamGroup, row: Pending | undefined): JobRecord {
  return row?.owner === undefined ? job : { ...job, attempt: attemptOf(row), startedMs: attemptStartMs(group, row) }
}

/** Before the pending ones among `ids` are acknowledged. @param reports one for each ID */
export function prepareDone(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  ids: readonly StreamId[],
  reports?: readonly JobReport[],
): SaveJobs | undefined {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return undefined
  const room = new TextRoom(ctx)
  const done = changedAmong(target, ids, (open, i) => {
    const row = group.pending(ids[i])
    const job = row && withAttempt(open, group, row)
    if (job === undefined || reports === undefined) return job
    const { result, progress } = reports[i]
    const isResultLost = !room.takes(result)
    const latest = progress === '' || !room.takes(progress) ? job.progress : progress
    return { ...job, progress: latest, result: isResultLost ? '' : result, isResultLost }
  })
  return prepareEndings(ctx, target, done, 'done')
}

/** Before entries leave their group without a success. */
export function prepareGivenUp(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  ids: readonly StreamId[],
  outcome: 'dead' | 'cancelled',
): SaveJobs | undefined {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return undefined
  const open = changedAmong(target, ids, (job, i) => withAttempt(job, group, group.pending(ids[i])))
  return prepareEndings(ctx, target, open, outcome)
}

/** Before the deliveries in flight among `ids` fail. The next attempt begins without progress. */
export function noteJobFailures(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  ids: readonly StreamId[],
  text: string,
): void {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return
  const error = errorText(Buffer.from(text, 'latin1'))
  const room = new TextRoom(ctx)
  const failed = changedAmong(target, ids, (job, i) => {
    const row = group.pending(ids[i])
    return row?.owner && { ...withAttempt(job, group, row), error: room.cut(error), progress: '' }
  })
  prepareJobs(ctx, target, failed)?.()
}

/** @param values one for each ID; an empty one changes nothing */
export function prepareProgress(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  ids: readonly StreamId[],
  values: readonly string[],
): SaveJobs | undefined {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return undefined
  const room = new TextRoom(ctx)
  const changed = changedAmong(target, ids, (job, i) => {
    const progress = values[i]
    return progress === '' || progress === job.progress || !room.takes(progress) ? undefined : { ...job, progress }
  })
  return prepareJobs(ctx, target, changed)
}

/** Whether the job ID of a dead letter now has the record of another job. */
export function isIdReused(group: StreamGroup, letter: { readonly id: StreamId; readonly entry: Buffer }): boolean {
  const jobs = jobsOfGroup(group.stream as StreamValue, group)
  const id = jobs && fieldOf(sliceOfEntry(letter.entry), jobs.field)
  const job = id !== undefined && isJobIdLength(id.length) ? jobs!.get(id.latin1Slice()) : undefined
  return job !== undefined && job.location !== entryLocation(letter.id)
}

/** Before dead letters return. A job whose record has expired gets a new one, unless its ID is in use again. */
export function prepareRedriven(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  letters: readonly { readonly id: StreamId; readonly entry: Buffer }[],
): SaveJobs | undefined {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return undefined
  const { jobs } = target
  const reopened = letters.flatMap(letter => {
    const location = entryLocation(letter.id)
    const old = jobs.at(location)
    if (old !== undefined)
      return old.outcome === 'open' ? [] : { ...newJob(old.id, location, old.addedMs), error: old.error }
    const id = fieldOf(sliceOfEntry(letter.entry), jobs.field)
    const isFree = id !== undefined && isJobIdLength(id.length) && jobs.get(id.latin1Slice()) === undefined
    return isFree ? newJob(id.latin1Slice(), location, ctx.nowMs) : []
  })
  return prepareJobs(ctx, target, reopened)
}
