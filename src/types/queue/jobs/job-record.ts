// The stored record of one job, and its encoding. Strings are latin1. Layout: docs/format/jobs.md.

import { JOB_ID_BYTES_MAX, PROGRESS_BYTES_MAX, RESULT_BYTES_MAX } from 'millrace-shared/job-limits'
import { putLatin1 } from '../../../base/copy-bytes.js'
import { CorruptionError } from '../../../base/errors.js'
import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import { putU48 } from '../../../storage/row.js'
import { SCHEDULE_KEY_BYTES } from '../policy/schedule.js'
import { idIn, NUMBER_BYTES, numberIn, numberKey, sectionKey } from '../scheduler/keys.js'

export const ATTEMPT_MAX = 2 ** 32 - 1
export const LABEL_BYTES_MAX = 1024
export const FAILURES_KEPT = 5
const ERROR_BYTES_MAX = 1024
/** Half of what the field holds, so that no restored record can make the next number overflow. */
export const RESTORED_ENDING_MAX = 2 ** 47

/** The positions are stored. Whether an open job is scheduled, waiting or running follows from its stream. */
const OUTCOMES = ['open', 'done', 'dead', 'cancelled'] as const
const FLAG = { OUTCOME: 0x0f, DETACHED: 0x10, EXTENDED: 0x20, LABELS: 0x40, RESULT_LOST: 0x80 } as const
const HEADER_BYTES = 1 + 4 * NUMBER_BYTES
const EXTENSION_BYTES = 64

/** The first byte of a location. */
export const PLACE = { ENTRY: 'E', LETTER: 'L', SCHEDULED: 'Q', SCHEDULED_BY_TIME: 'S' } as const
const ENTRY_BYTE = PLACE.ENTRY.charCodeAt(0)

/** The values of `letter` that are no ID. A dead job with ABSENT is neither counted nor listed. */
export const LETTER = { ABSENT: '', WAITS: 'W', DISCARDED: 'D' } as const

export type JobOutcome = (typeof OUTCOMES)[number]

export interface JobLabels {
  readonly name: string | undefined
  readonly tenant: string | undefined
}

export interface JobRecord {
  readonly id: string
  /** The key of the record. */
  readonly location: string
  readonly outcome: JobOutcome
  /** Its number among the stream's ended jobs, from 1. It is 0 while the job is open, and at PLACE.LETTER. */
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
  /** Undefined if only the job's fields tell. */
  readonly labels: JobLabels | undefined
  /** 0 for the group's limit. */
  readonly maxDeliver: number
  /** The stream numbers the failures and redrives of its jobs. This is the job's latest number, or 0. */
  readonly revision: number
  /** 0 unless that revision was a failure. */
  readonly failedMs: number
  /** The revisions whose failures are stored, as keys, joined. */
  readonly failures: string
  /** The ID of its dead letter as a key, or a value of LETTER. */
  readonly letter: string
  /** Since when the letter with that ID cannot be found, in Unix ms; else 0. The job is not counted meanwhile. */
  readonly missingMs: number
  /** The job is dead, and its record has expired or its ID was reused. The record lasts as long as the letter. */
  readonly isDetached: boolean
}

export type JobDraft = { -readonly [Name in keyof JobRecord]: JobRecord[Name] }

export const NO_LABELS: JobLabels = { name: undefined, tenant: undefined }

export function newJob(id: string, location: string, addedMs: number, labels?: JobLabels, maxDeliver = 0): JobDraft {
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
    labels,
    maxDeliver,
    revision: 0,
    failedMs: 0,
    failures: '',
    letter: LETTER.ABSENT,
    missingMs: 0,
    isDetached: false,
  }
}

export function isJobIdLength(bytes: number): boolean {
  return bytes > 0 && bytes <= JOB_ID_BYTES_MAX
}

export function entryLocation(id: StreamId): string {
  return sectionKey(ENTRY_BYTE, id)
}

function swapHalves(token: string): string {
  return token.slice(NUMBER_BYTES) + token.slice(0, NUMBER_BYTES)
}

/** The sequence number comes first, so that records lie in the order of arrival. @param token the entry's first */
export function tokenLocation(token: Buffer): string {
  return PLACE.SCHEDULED + swapHalves(token.latin1Slice())
}

/** Undefined for a job that has never left the schedule, or is known only from its letter. */
export function entryIdOf({ location }: JobRecord): StreamId | undefined {
  return location[0] === PLACE.ENTRY ? idIn(location, 1) : undefined
}

/** Undefined for a job that has got an entry. */
export function scheduleTokenOf({ location }: JobRecord): Buffer | undefined {
  if (location[0] === PLACE.SCHEDULED) return Buffer.from(swapHalves(location.slice(1)), 'latin1')
  return location[0] === PLACE.SCHEDULED_BY_TIME ? Buffer.from(location.slice(1), 'latin1') : undefined
}

/** Undefined while the letter is missing. */
export function letterIdOf({ letter, missingMs }: JobRecord): StreamId | undefined {
  return letter.length === STREAM_ID_BYTES && missingMs === 0 ? idIn(letter, 0) : undefined
}

/** What stays of an ended job that gives up its ID. */
export function detached(job: JobRecord): JobRecord | undefined {
  return job.letter === LETTER.ABSENT || job.letter === LETTER.DISCARDED ? undefined : { ...job, isDetached: true }
}

/** What stays of a dead job with this value of `letter`. */
export function withLetter(job: JobRecord, letter: string): JobRecord | undefined {
  const after = { ...job, letter, missingMs: 0 }
  return job.isDetached ? detached(after) : after
}

function varintBytes(value: number): number {
  return value < 128 ? 1 : 1 + varintBytes(value >>> 7)
}

function putVarint(bytes: Buffer, at: number, value: number): number {
  for (; value >= 128; value >>>= 7) bytes[at++] = value | 128
  bytes[at] = value
  return at + 1
}

function textBytes({ length }: string): number {
  return varintBytes(length) + length
}

function putText(bytes: Buffer, at: number, text: string): number {
  return putLatin1(text, bytes, putVarint(bytes, at, text.length))
}

export function encodeJob(job: JobRecord): Buffer {
  const { id, progress, error, result, attempt } = job
  const extension = encodeExtension(job)
  const texts = textBytes(id) + textBytes(progress) + textBytes(error) + textBytes(result)
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + varintBytes(attempt) + texts + (extension?.length ?? 0))
  bytes[0] =
    OUTCOMES.indexOf(job.outcome) |
    (job.isDetached ? FLAG.DETACHED : 0) |
    (extension === undefined ? 0 : FLAG.EXTENDED) |
    (job.labels === undefined ? 0 : FLAG.LABELS) |
    (job.isResultLost ? FLAG.RESULT_LOST : 0)
  putU48(bytes, 1, job.ending)
  putU48(bytes, 1 + NUMBER_BYTES, job.addedMs)
  putU48(bytes, 1 + 2 * NUMBER_BYTES, job.startedMs)
  putU48(bytes, 1 + 3 * NUMBER_BYTES, job.endedMs)
  let at = putVarint(bytes, HEADER_BYTES, attempt)
  at = putText(bytes, at, id)
  at = putText(bytes, at, progress)
  at = putText(bytes, at, error)
  at = putText(bytes, at, result)
  if (extension !== undefined) bytes.set(extension, at)
  return bytes
}

function encodeExtension(job: JobRecord): Buffer | undefined {
  const { name, tenant } = job.labels ?? NO_LABELS
  if ((name ?? tenant) === undefined && job.maxDeliver + job.revision + job.letter.length === 0) return undefined
  const writer = new ByteWriter(EXTENSION_BYTES)
  writer.varint(job.maxDeliver)
  writer.varint(job.revision)
  writer.varint(job.failedMs)
  writer.sizedText(job.failures)
  writer.sizedText(job.missingMs === 0 ? job.letter : job.letter + numberKey(job.missingMs))
  for (const label of [name, tenant]) {
    writer.u8(label === undefined ? 0 : 1)
    if (label !== undefined) writer.sizedText(label)
  }
  return writer.done()
}

/** @throws CorruptionError */
export function decodeJob(location: string, bytes: Buffer): JobRecord {
  const reader = new ByteReader(bytes, 'a job record')
  const flags = reader.u8()
  const ending = reader.u48()
  const job = newJob('', location, reader.u48(), (flags & FLAG.LABELS) === 0 ? undefined : NO_LABELS)
  job.outcome = OUTCOMES[flags & FLAG.OUTCOME]
  job.isDetached = (flags & FLAG.DETACHED) !== 0
  job.isResultLost = (flags & FLAG.RESULT_LOST) !== 0
  job.ending = ending
  job.startedMs = reader.u48()
  job.endedMs = reader.u48()
  job.attempt = reader.varint()
  job.id = reader.sizedText()
  job.progress = reader.sizedText()
  job.error = reader.sizedText()
  job.result = reader.sizedText()
  const hasValidExtension = (flags & FLAG.EXTENDED) === 0 || decodeExtension(reader, job)
  reader.end()
  if (!hasValidExtension || !isValid(job)) throw new CorruptionError('a job record is malformed')
  return job
}

/** False if it is malformed. */
function decodeExtension(reader: ByteReader, job: JobDraft): boolean {
  job.maxDeliver = reader.varint()
  job.revision = reader.varint()
  job.failedMs = reader.varint()
  const failures = (job.failures = reader.sizedText())
  const stored = reader.sizedText()
  if (stored.length === STREAM_ID_BYTES + NUMBER_BYTES) job.missingMs = numberIn(stored.slice(STREAM_ID_BYTES))
  const letter = (job.letter = job.missingMs === 0 ? stored : stored.slice(0, STREAM_ID_BYTES))
  const name = reader.u8() === 0 ? undefined : reader.sizedText()
  const tenant = reader.u8() === 0 ? undefined : reader.sizedText()
  job.labels &&= { name, tenant }
  if (Math.max(name?.length ?? 0, tenant?.length ?? 0) > LABEL_BYTES_MAX) return false
  if (failures.length % NUMBER_BYTES !== 0 || failures.length > FAILURES_KEPT * NUMBER_BYTES) return false
  const isLetter = letter.length === STREAM_ID_BYTES || letter === LETTER.WAITS || letter === LETTER.DISCARDED
  return letter === LETTER.ABSENT || (isLetter && job.outcome === 'dead')
}

function isValid(job: JobRecord): boolean {
  const { location, outcome, progress, error, result } = job
  const place = location[0]
  const isScheduled = place === PLACE.SCHEDULED || place === PLACE.SCHEDULED_BY_TIME
  const hasId = place === PLACE.ENTRY || (place === PLACE.LETTER && job.isDetached)
  const keyBytes = hasId ? STREAM_ID_BYTES : isScheduled ? SCHEDULE_KEY_BYTES : NaN
  if (location.length !== 1 + keyBytes || !isJobIdLength(job.id.length) || job.attempt > ATTEMPT_MAX) return false
  if (outcome === undefined || (outcome === 'open' || place === PLACE.LETTER) !== (job.ending === 0)) return false
  if (job.isDetached && job.letter === LETTER.ABSENT) return false
  return progress.length <= PROGRESS_BYTES_MAX && error.length <= ERROR_BYTES_MAX && result.length <= RESULT_BYTES_MAX
}
