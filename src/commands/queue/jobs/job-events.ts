// The state machine of a job that has an entry: what each event in its group makes of its record.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { encodeFailure } from '../../../types/queue/jobs/job-failure.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { entryLocation, FAILURES_KEPT, LETTER, withLetter } from '../../../types/queue/jobs/job-record.js'
import type { JobDraft, JobOutcome, JobRecord } from '../../../types/queue/jobs/job-record.js'
import { attemptOf, attemptStartMs } from '../../../types/queue/jobs/job-status.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { keyOf, NUMBER_BYTES, numberKey } from '../../../types/queue/scheduler/keys.js'
import type { Pending, StreamGroup } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { changeJobs, jobsToChange } from './job-store.js'
import type { JobChange, JobStream } from './job-store.js'
import { TextRoom } from './text-room.js'

/** What a worker reports with an acknowledgement. Empty for nothing. */
export interface JobReport {
  readonly result: string
  readonly progress: string
  /** Set if the acknowledgement has ended an open job. */
  isTaken: boolean
}

/** Why an attempt has failed. The texts are within their limits. */
export interface AttemptError {
  readonly message: string
  readonly stack: string
}

/** Lists have one item for each ID. An `error` applies only to a delivery in flight. */
export type JobEvent =
  | { readonly kind: 'done'; readonly reports?: readonly JobReport[] | undefined }
  | { readonly kind: 'progress'; readonly values: readonly string[] }
  | { readonly kind: 'failed'; readonly error: AttemptError | undefined }
  | { readonly kind: 'cancelled'; readonly error?: AttemptError | undefined }
  | { readonly kind: 'dead'; readonly error: AttemptError | undefined; readonly letter: string }

export const DONE: JobEvent = { kind: 'done' }
export const CANCEL: JobEvent = { kind: 'cancelled' }

/**
 * Applies an event to the jobs of the entries, together with `work`, which makes the same change in the group.
 * @throws PageMiss, ReplyError
 */
export function applyJobEvent<T = void>(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  ids: readonly StreamId[],
  event: JobEvent,
  work?: () => T,
): T {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return work?.() as T
  const transitions = new Transitions(ctx, target)
  const seen = ids.length > 1 ? new Set<string>() : undefined
  stream.rows.misses.readFirst(ids.length, i => {
    const location = entryLocation(ids[i])
    if (seen?.has(location) === true) return
    const job = target.jobs.openAt(location)
    if (job === undefined) transitions.ofWaitingLetter(group, ids[i], event)
    else transitions.ofOpen(job, group, group.pending(ids[i]), event, i)
    seen?.add(location)
  })
  return changeJobs(ctx, target, transitions.changes, work)
}

/** Cancels distinct open jobs that are not in flight. */
export function cancelJobs(
  ctx: CommandContext,
  target: JobStream,
  open: readonly JobRecord[],
  work?: () => void,
): void {
  const transitions = new Transitions(ctx, target)
  const changes = open.map(before => ({ before, after: transitions.end({ ...before }, 'cancelled') }))
  changeJobs(ctx, target, changes, work)
}

/** Collects the changes of one event, and numbers them. */
class Transitions {
  readonly changes: JobChange[] = []
  readonly #room: TextRoom
  #ending: number
  #revision: number

  constructor(
    private readonly ctx: CommandContext,
    private readonly target: JobStream,
  ) {
    this.#room = new TextRoom(ctx)
    this.#ending = target.jobs.lastEnding
    this.#revision = target.jobs.lastRevision
  }

  ofOpen(before: JobRecord, group: StreamGroup, row: Pending | undefined, event: JobEvent, index: number): void {
    if (event.kind === 'progress') return this.#progress(before, event.values[index])
    const isInFlight = row?.owner !== undefined
    const error = isInFlight && event.kind !== 'done' ? event.error : undefined
    if (event.kind === 'done' ? row === undefined : event.kind === 'failed' && error === undefined) return
    const after: JobDraft = { ...before }
    if (isInFlight) {
      after.attempt = attemptOf(row)
      after.startedMs = attemptStartMs(group, row)
    }
    const failure = error && this.#fail(after, error)
    if (event.kind === 'done') this.#succeed(after, event.reports?.[index])
    if (event.kind === 'dead') after.letter = event.letter
    if (event.kind !== 'failed') this.end(after, event.kind)
    this.changes.push({ before, after, failure })
  }

  /** A job is dead while its letter waits. Its entry then leaves the group, with or without a letter. */
  ofWaitingLetter(group: StreamGroup, id: StreamId, event: JobEvent): void {
    if (event.kind === 'progress' || event.kind === 'failed') return
    const isHeld = deliveryOf(group)?.scheduler.holdOf(id)?.queue === Queue.Dead
    const before = isHeld ? this.target.jobs.endedRecordAt(entryLocation(id)) : undefined
    if (before?.letter !== LETTER.WAITS) return
    this.changes.push({ before, after: withLetter(before, event.kind === 'dead' ? event.letter : LETTER.ABSENT) })
  }

  end(job: JobDraft, outcome: Exclude<JobOutcome, 'open'>): JobRecord {
    assert(job.outcome === 'open', 'a job ends once')
    this.#room.move(job)
    job.outcome = outcome
    job.ending = ++this.#ending
    job.endedMs = this.ctx.nowMs
    return job
  }

  #progress(before: JobRecord, progress: string): void {
    if (progress === '' || progress === before.progress || !this.#room.takes(progress)) return
    this.target.jobs.progressMs = this.ctx.nowMs
    this.changes.push({ before, after: { ...before, progress } })
  }

  #succeed(job: JobDraft, report: JobReport | undefined): void {
    this.target.jobs.succeededMs = this.ctx.nowMs
    if (report === undefined) return
    report.isTaken = true
    job.isResultLost = !this.#room.takes(report.result)
    if (!job.isResultLost) job.result = report.result
    if (report.progress !== '' && this.#room.takes(report.progress)) job.progress = report.progress
  }

  /** The next attempt begins without progress. Returns the failure, if it can be stored. */
  #fail(job: JobDraft, { message, stack }: AttemptError): Buffer | undefined {
    const key = numberKey(this.#revision + 1)
    const tree = this.target.jobs.policy.tree(JOB_TREE.FAILURES)
    const isWritable = unlessCorrupt(() => !tree.has(keyOf(key)), false)
    job.revision = ++this.#revision
    job.failedMs = this.ctx.nowMs
    job.error = this.#room.cut(message)
    job.progress = ''
    const failure = encodeFailure({ attempt: job.attempt, atMs: job.failedMs, message, stack })
    if (!isWritable || !this.#room.takesUnclaimed(failure)) return undefined
    job.failures = job.failures.slice((1 - FAILURES_KEPT) * NUMBER_BYTES) + key
    return failure
  }
}
