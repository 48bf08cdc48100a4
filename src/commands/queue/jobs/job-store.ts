// The one place where commands change job records. Only a primary decides: it journals each changed row whole, beside
// the command's own effects, so replay and replicas just store it.

import { assert } from '../../../base/assert.js'
import { CorruptionError, ReplyError } from '../../../base/errors.js'
import { jobsOf, jobsOfGroup } from '../../../types/queue/accessors.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { encodeJob } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import type { JobRecords } from '../../../types/queue/jobs/job-records.js'
import { ROW } from '../../../types/queue/jobs/job-rows.js'
import { keyOf, numberKey } from '../../../types/queue/scheduler/keys.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { isDepleted } from '../../stream/groups/disk-limits.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'

/** What a row takes in the journal besides its value. */
const ROW_FRAMING_BYTES = 96
const BATCH_BYTES_MAX = 64 << 10

export interface JobStream {
  readonly key: string
  readonly stream: StreamValue
  readonly jobs: JobRecords
}

/** `before` is the stored record, which the caller has looked up. Undefined stands for no record. */
export interface JobChange {
  readonly before: JobRecord | undefined
  readonly after: JobRecord | undefined
  /** The encoded failure of `after.revision`. */
  readonly failure?: Buffer | undefined
}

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

/** @throws ReplyError */
export function reserveRows(ctx: CommandContext, { key, jobs }: JobStream, bytes: number): void {
  if (ctx.reserveSideEffect(EFFECT_FRAMING_BYTES + key.length + jobs.batch.bytes + bytes)) return
  throw new ReplyError('OOM the journal has no room for the job records')
}

/**
 * Changes distinct jobs: first what `work` does to their entries, PEL records or schedule, and then their records.
 * All that the records need is read and reserved before `work` runs, and they stay as they are if it throws.
 * @throws PageMiss, ReplyError
 */
export function changeJobs<T = void>(
  ctx: CommandContext,
  target: JobStream,
  changes: readonly JobChange[],
  work?: () => T,
): T {
  if (changes.length === 0) return work?.() as T
  const apply = prepareJobChanges(ctx, target, changes)
  const result = work?.() as T
  apply()
  return result
}

/** The reads and reservations of changeJobs(). Returns what changes the records. @throws PageMiss, ReplyError */
export function prepareJobChanges(ctx: CommandContext, target: JobStream, changes: readonly JobChange[]): () => void {
  assert(!ctx.replaying, 'replay finds every record in the journal')
  const { jobs } = target
  const { attempt, misses } = target.stream.rows
  const values: (Buffer | undefined)[] = []
  let bytes = 0
  misses.readFirst(changes.length, i => jobs.preload(changes[i].before, changes[i].after))
  for (const { after, failure } of changes) {
    const value = after && encodeJob(after)
    values.push(value)
    bytes += ROW_FRAMING_BYTES + (value?.length ?? 0) + (failure?.length ?? 0)
  }
  reserveRows(ctx, target, bytes)
  return () => {
    const { hasUnjournaled } = attempt.changes
    const { lastEnding } = jobs
    misses.disarm()
    for (let i = 0; i < changes.length; i++) store(jobs, changes[i], values[i])
    // A change that is complete will be journaled, whatever follows.
    attempt.changes.hasUnjournaled = hasUnjournaled
    jobs.batch.bytes += bytes
    if (!jobs.batch.isOpen || jobs.batch.bytes > BATCH_BYTES_MAX) journalJobs(ctx, target)
    if (jobs.lastEnding !== lastEnding) ctx.wake(target.key)
  }
}

function store(jobs: JobRecords, { before, after, failure }: JobChange, value: Buffer | undefined): void {
  const { words } = jobs.batch
  const ends = after !== undefined && after.ending > 0 && after.ending !== before?.ending
  assert(!ends || after.ending === jobs.lastEnding + 1, 'jobs end in the order of their completion numbers')
  if (failure !== undefined) {
    jobs.policy.tree(JOB_TREE.FAILURES).set(keyOf(numberKey(after!.revision)), failure)
    words.push(ROW.FAILURE + numberKey(after!.revision), failure)
  }
  jobs.replace(before, after, value)
  words.push((after ?? before!).location, value ?? '')
}

/** Call inside inJobBatch(), and reserve the room first. */
export function storeReceipt({ stream, jobs }: JobStream, key: string, reply: string): void {
  assert(jobs.batch.isOpen, 'a receipt is journaled with its batch')
  const { changes } = stream.rows.attempt
  const { hasUnjournaled } = changes
  jobs.receipts.set(key, reply)
  jobs.batch.words.push(ROW.RECEIPT + key, reply)
  changes.hasUnjournaled = hasUnjournaled
}

export function journalJobs(ctx: CommandContext, { key, jobs: { batch } }: JobStream): void {
  const { words } = batch
  if (words.length === 0) return
  batch.words = []
  batch.bytes = 0
  ctx.sideEffect(ctx.db.index, ['XCFGRESTORE', key, 'JOBS', words])
}

/** The changes that `work` makes share one effect, which is written even if it throws. */
export function inJobBatch<T>(ctx: CommandContext, target: JobStream | undefined, work: () => T): T {
  if (target === undefined || target.jobs.batch.isOpen) return work()
  target.jobs.batch.isOpen = true
  try {
    return work()
  } finally {
    target.jobs.batch.isOpen = false
    journalJobs(ctx, target)
  }
}

/** Lets a command, even one that only reads, do some of the timer's work. False if the timer could not run now. */
export function inPlaceOfTimer(ctx: CommandContext, { key }: JobStream, work: () => void): boolean {
  if (ctx.server.timers?.mayRun !== true || !ctx.db.mayChange(key) || isDepleted(ctx)) return false
  try {
    ctx.db.fenced(key, work)
    return true
  } catch (cause) {
    const { misses } = ctx.keyspace.rows
    const isHandled = misses.isMiss(cause) || cause instanceof ReplyError || cause instanceof CorruptionError
    // The executor would take an I/O or allocation failure of a read for harmless.
    const isHarmless = isHandled || misses.armed
    throw isHarmless ? cause : new Error('a change of job records was interrupted', { cause })
  }
}
