// One bounded step of a scan over the jobs that match a filter. The cursor has the queue's counters from the start of
// the scan, so later steps leave out what has arrived, ended or failed since.

import { JOB_STATES } from 'millrace-shared/job-limits'
import { ReplyError } from '../../../base/errors.js'
import { ID_MAX, idKey, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import { candidatesOf } from '../../../types/queue/jobs/job-order.js'
import type { Candidate, ScanBounds } from '../../../types/queue/jobs/job-order.js'
import { entryIdOf } from '../../../types/queue/jobs/job-record.js'
import type { JobLabels, JobRecord } from '../../../types/queue/jobs/job-record.js'
import { jobStatusOf } from '../../../types/queue/jobs/job-status.js'
import type { JobStatus } from '../../../types/queue/jobs/job-status.js'
import { idIn, NUMBER_BYTES, numberIn, numberKey } from '../../../types/queue/scheduler/keys.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { takeBounded } from './job-arguments.js'
import { fieldsOf, labelsOfFields } from './job-data.js'
import { matches } from './job-filter.js'
import type { JobFilter } from './job-filter.js'
import type { JobStream } from './job-store.js'

/** The cursor of the start and of the end. */
export const NO_CURSOR = '0'
const CURSOR_BYTES_MAX = 160
const LAST_ID_AT = 1 + 4 * NUMBER_BYTES
const POSITION_AT = LAST_ID_AT + STREAM_ID_BYTES
/** A step's budget, and what reading one record or entry costs besides its bytes. */
const STEP_BYTES = 4 << 20
const READ_BYTES = 1024
/** A step that has done this share of its work ends at a cold page, because a retry would repeat that work. */
const KEPT_SHARE = 1 / 8

interface Cursor extends ScanBounds {
  readonly lastEnding: number
  readonly lastRevision: number
  /** Unix ms. A delivery changes no record, so only its time tells that it came later. */
  readonly beganMs: number
}

export function takeCursor(a: Args): string {
  return takeBounded(a, 'a cursor', CURSOR_BYTES_MAX)
}

/** @throws ReplyError */
function decodeCursor(text: string, { state }: JobFilter): Cursor {
  const bytes = Buffer.from(text, 'hex').latin1Slice()
  if (2 * bytes.length !== text.length || bytes.length < POSITION_AT || JOB_STATES[bytes.charCodeAt(0)] !== state) {
    throw new ReplyError('ERR invalid cursor: expected 0, or one that a scan of this STATE returned')
  }
  const [lastEnding, lastRevision, lastSequence, beganMs] = [0, 1, 2, 3].map(i =>
    numberIn(bytes.slice(1 + i * NUMBER_BYTES)),
  )
  return {
    lastEnding,
    lastRevision,
    lastSequence,
    beganMs,
    lastId: idIn(bytes, LAST_ID_AT),
    position: bytes.slice(POSITION_AT),
  }
}

function startOf(
  { stream: { lastId }, jobs: { lastEnding, lastRevision, policy } }: JobStream,
  beganMs: number,
): Cursor {
  return { lastEnding, lastRevision, lastSequence: policy.counter('sequence'), beganMs, lastId, position: '' }
}

/** Reads the data of jobs, and counts the bytes against the budget of one step. */
export class JobReader {
  spentBytes = 0

  constructor(
    readonly ctx: CommandContext,
    readonly target: JobStream,
  ) {}

  fields(job: JobRecord): Buffer | undefined {
    const fields = fieldsOf(this.ctx, this.target, job)
    this.spentBytes += READ_BYTES + (fields?.length ?? 0)
    return fields
  }

  countRecord(job: JobRecord | undefined): void {
    this.spentBytes += READ_BYTES + (job?.result.length ?? 0)
  }

  readonly labels = (job: JobRecord): JobLabels => job.labels ?? labelsOfFields(this.target, this.fields(job))

  /** Undefined unless the job matches. */
  select(filter: JobFilter, job: JobRecord): JobStatus | undefined {
    const { stream, jobs } = this.target
    if (!matches(filter, job, this.labels)) return undefined
    if (job.outcome === 'open') this.spentBytes += READ_BYTES + stream.bytesFrom(entryIdOf(job) ?? ID_MAX, 1)
    const status = jobStatusOf(stream, jobs, job)
    return status.state === filter.state ? status : undefined
  }
}

export class JobScan extends JobReader {
  readonly #filter: JobFilter
  readonly #cursor: Cursor

  /** @throws ReplyError */
  constructor(ctx: CommandContext, target: JobStream, filter: JobFilter, cursor: string) {
    super(ctx, target)
    this.#filter = filter
    this.#cursor = cursor === NO_CURSOR ? startOf(target, ctx.nowMs) : decodeCursor(cursor, filter)
  }

  /** Empty at the start. */
  get position(): string {
    return this.#cursor.position
  }

  /** The cursor that goes on after the candidate with this position. */
  cursorAt(position = this.#cursor.position): string {
    const { lastEnding, lastRevision, lastSequence, beganMs, lastId } = this.#cursor
    const state = String.fromCharCode(JOB_STATES.indexOf(this.#filter.state))
    const numbers = [lastEnding, lastRevision, lastSequence, beganMs].map(numberKey).join('')
    return Buffer.from(state + numbers + idKey(lastId) + position, 'latin1').toString('hex')
  }

  /**
   * Calls `read` for up to `countMax` matching jobs. It may miss a page, and must change nothing.
   * @param candidates in place of those of a list
   * @throws PageMiss
   */
  step<T>(
    countMax: number,
    read: (status: JobStatus, position: string) => T,
    candidates?: Iterable<Candidate>,
  ): { items: T[]; next: string } {
    const { stream, jobs } = this.target
    const { lastEnding, lastRevision, beganMs } = this.#cursor
    const items: T[] = []
    let reached: string | undefined
    try {
      for (const { job, position } of candidates ?? candidatesOf(stream, jobs, this.#filter, this.#cursor)) {
        if (items.length >= countMax || this.spentBytes >= STEP_BYTES) return { items, next: this.cursorAt(reached) }
        const isInTime = job !== undefined && job.ending <= lastEnding && job.revision <= lastRevision
        const status = isInTime ? this.select(this.#filter, job) : undefined
        const isLater = status?.state === 'running' && status.startedMs > beganMs && status.startedMs <= this.ctx.nowMs
        if (status !== undefined && !isLater) items.push(read(status, position))
        this.countRecord(job)
        reached = position
      }
      return { items, next: NO_CURSOR }
    } catch (error) {
      if (!stream.rows.misses.isMiss(error) || reached === undefined || this.spentBytes < STEP_BYTES * KEPT_SHARE)
        throw error
      return { items, next: this.cursorAt(reached) }
    }
  }
}
