// The stored record of one job, and its encoding. Strings are latin1. Layout: docs/format/jobs.md.

import { CorruptionError } from '../../../base/errors.js'
import { JOB_ID_BYTES_MAX, PROGRESS_BYTES_MAX, RESULT_BYTES_MAX } from '../../../base/job-limits.js'
import { getId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import { SCHEDULE_KEY_BYTES } from '../policy/schedule.js'
import { keyOf } from '../scheduler/keys.js'

export const ATTEMPT_MAX = 2 ** 32 - 1
const ERROR_BYTES_MAX = 1024
/** Half of what the field holds, so that no restored record can make the next number overflow. */
export const RESTORED_ENDING_MAX = 2 ** 47

/** The positions are stored. Whether an open job is scheduled, waiting or running follows from its stream. */
const OUTCOMES = ['open', 'done', 'dead', 'cancelled'] as const
const RESULT_LOST = 0x80
const FIXED_BYTES = 64
const ENTRY = 'E'
const SCHEDULED = 'S'

export type JobOutcome = (typeof OUTCOMES)[number]

export interface JobRecord {
  readonly id: string
  /** The key of the record: see entryLocation() and tokenLocation(). */
  readonly location: string
  readonly outcome: JobOutcome
  /** Its number among the stream's ended jobs, from 1; 0 while it is open. */
  readonly ending: number
  /** Of the last attempt that has ended. */
  readonly attempt: number
  /** Unix ms; 0 for never. */
  readonly addedMs: number
  readonly startedMs: number
  readonly endedMs: number
  /** Empty for none. */
  readonly progress: string
  readonly error: string
  readonly result: string
  /** The disk had no room for the result. */
  readonly isResultLost: boolean
}

export function newJob(id: string, location: string, addedMs: number): JobRecord {
  return {
    id,
    location,
    outcome: 'open',
    ending: 0,
    attempt: 0,
    addedMs,
    startedMs: 0,
    endedMs: 0,
    progress: '',
    error: '',
    result: '',
    isResultLost: false,
  }
}

export function isJobIdLength(bytes: number): boolean {
  return bytes > 0 && bytes <= JOB_ID_BYTES_MAX
}

export function entryLocation(id: StreamId): string {
  return keyOf(ENTRY, id).latin1Slice()
}

/** @param token the first token of a scheduled entry */
export function tokenLocation(token: Buffer): string {
  return SCHEDULED + token.latin1Slice()
}

/** Undefined for a job that has never left the schedule. */
export function entryIdOf({ location }: JobRecord): StreamId | undefined {
  return location[0] === ENTRY ? getId(keyOf(location), 1) : undefined
}

/** Undefined for a job that has got an entry. */
export function scheduleTokenOf({ location }: JobRecord): Buffer | undefined {
  return location[0] === SCHEDULED ? Buffer.from(location.slice(1), 'latin1') : undefined
}

export function encodeJob(job: JobRecord): Buffer {
  const { id, progress, error, result } = job
  const writer = new ByteWriter(FIXED_BYTES + id.length + progress.length + error.length + result.length)
  writer.u8(OUTCOMES.indexOf(job.outcome) | (job.isResultLost ? RESULT_LOST : 0))
  writer.u48(job.ending)
  writer.u48(job.addedMs)
  writer.u48(job.startedMs)
  writer.u48(job.endedMs)
  writer.varint(job.attempt)
  for (const text of [id, progress, error, result]) {
    if (text === '') writer.u8(0)
    else writer.sizedText(text)
  }
  return writer.done()
}

/** @throws CorruptionError */
export function decodeJob(location: string, bytes: Buffer): JobRecord {
  const reader = new ByteReader(bytes, 'a job record')
  const flags = reader.u8()
  const [ending, addedMs, startedMs, endedMs] = [reader.u48(), reader.u48(), reader.u48(), reader.u48()]
  const attempt = reader.varint()
  const [id, progress, error, result] = [reader.sizedText(), reader.sizedText(), reader.sizedText(), reader.sizedText()]
  reader.end()
  const outcome = OUTCOMES[flags & ~RESULT_LOST]
  const isResultLost = flags >= RESULT_LOST
  const job = {
    id,
    location,
    outcome,
    ending,
    attempt,
    addedMs,
    startedMs,
    endedMs,
    progress,
    error,
    result,
    isResultLost,
  }
  if (!isValid(job)) throw new CorruptionError('a job record is malformed')
  return job
}

function isValid({ id, location, outcome, ending, progress, error, result }: JobRecord): boolean {
  const keyBytes = location[0] === ENTRY ? STREAM_ID_BYTES : location[0] === SCHEDULED ? SCHEDULE_KEY_BYTES : NaN
  if (location.length !== 1 + keyBytes || !isJobIdLength(id.length)) return false
  if (outcome === undefined || (outcome === 'open') !== (ending === 0)) return false
  return progress.length <= PROGRESS_BYTES_MAX && error.length <= ERROR_BYTES_MAX && result.length <= RESULT_BYTES_MAX
}
