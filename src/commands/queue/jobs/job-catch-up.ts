// What the timer does in the background, and a count, a list or a bulk action first, so that these are exact: it
// indexes the jobs of format version 13, and follows the raw commands that have removed entries or letters.

import { ReplyError, unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { surplusOf } from '../../../types/queue/jobs/job-counts.js'
import { entryIdOf, LETTER, withLetter } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { JOB_STATE } from '../../../types/queue/jobs/job-records.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import type { CommandContext } from '../../table/context.js'
import { cancelJobs } from './job-events.js'
import { changeJobs, inPlaceOfTimer, reserveRows } from './job-store.js'
import type { JobChange, JobStream } from './job-store.js'
import { syncLetters } from './letter-sync.js'
import { QueueLetters } from './queue-letters.js'
import { findRemoved } from './removed-jobs.js'

export const INDEX_BATCH = 1024
const INDEX_BATCH_BYTES = 1 << 20
/** A command leaves the rest to the timer. */
const COMMAND_STEPS = 8
const REMOVED_MAX = 2048
/** A command reads a shorter dead-letter stream to its end. */
const LONG_LETTERS = 256
const LONG_LETTER_BYTES = 1 << 20

/** Takes one step. Returns true if nothing is left to do. @throws PageMiss, ReplyError */
export function catchUpOnce(ctx: CommandContext, target: JobStream): boolean {
  const { key, jobs } = target
  if (jobs.lastIndexed < jobs.lastEnding) {
    indexOldJobs(ctx, target)
    return false
  }
  // A corrupt dead-letter stream must not stop the queue's timer.
  if (!unlessCorrupt(() => syncLetters(ctx, target), true)) return false
  if (jobs.letters?.isComplete !== true || jobs.policy.counter(JOB_STATE.LETTERS_READ) > 0) return true
  const { length = 0, entryBytes = 0 } = new QueueLetters(ctx, target).source ?? {}
  if (length <= LONG_LETTERS && entryBytes <= LONG_LETTER_BYTES) return true
  reserveRows(ctx, target, 0)
  target.stream.rows.misses.blocking(() => jobs.policy.setCounter(JOB_STATE.LETTERS_READ, 1))
  target.stream.rows.misses.disarm()
  ctx.sideEffect(ctx.db.index, ['XCFGRESTORE', key, 'COUNTER', JOB_STATE.LETTERS_READ, 1])
  return true
}

/** The size of the next batch, and what its dead jobs have to learn about their letters. */
function nextOldJobs({ stream, jobs }: JobStream): { count: number; changes: JobChange[] } {
  const { misses } = stream.rows
  const delivery = deliveryOf(stream.group(jobs.group))
  const count = Math.min(INDEX_BATCH, Math.ceil((INDEX_BATCH_BYTES * (jobs.count + 1)) / (jobs.bytes + 1)))
  const endings = jobs.endingsAfter(jobs.lastIndexed, count)
  const records: (JobRecord | undefined)[] = []
  misses.readFirst(endings.length, i => void (records[i] = jobs.endedAt(endings[i])))
  const changes = records.flatMap(before => {
    const id = before?.outcome === 'dead' && before.letter === LETTER.ABSENT ? entryIdOf(before) : undefined
    if (id === undefined || delivery === undefined) return []
    if (delivery.scheduler.holdOf(id)?.queue === Queue.Dead) return { before, after: withLetter(before!, LETTER.WAITS) }
    return delivery.policy.deadLetter === undefined ? { before, after: withLetter(before!, LETTER.DISCARDED) } : []
  })
  return { count, changes }
}

function indexOldJobs(ctx: CommandContext, target: JobStream): void {
  const { key, stream, jobs } = target
  const { misses } = stream.rows
  const { count, changes } = nextOldJobs(target)
  reserveRows(ctx, target, 0)
  changeJobs(ctx, target, changes, () => {
    misses.disarm()
    misses.blocking(() => jobs.indexNext(count))
    ctx.sideEffect(ctx.db.index, ['XCFGRESTORE', key, 'INDEXJOBS', count])
  })
}

/**
 * A primary that has received old jobs as a replica has indexed them at once, and journals no steps for its own
 * replicas. The indexes follow from the records, so a replica builds them alone, up to a record that has to change.
 */
function indexOnReplica(target: JobStream): void {
  const { stream, jobs } = target
  const { attempt, misses } = stream.rows
  const { hasUnjournaled } = attempt.changes
  for (let step = 0; step < COMMAND_STEPS && jobs.lastIndexed < jobs.lastEnding; step++) {
    const { count, changes } = nextOldJobs(target)
    if (changes.length > 0) return
    misses.disarm()
    jobs.indexNext(count)
    attempt.changes.hasUnjournaled = hasUnjournaled
  }
}

/**
 * Before a command that needs the indexes.
 * @param needsEnded whether it concerns ended jobs
 * @throws ReplyError TRYAGAIN while those have never been indexed to the end
 */
export function catchUp(ctx: CommandContext, target: JobStream, needsEnded: boolean): void {
  const { stream, jobs } = target
  let isDone = !needsEnded
  const mayChange = inPlaceOfTimer(ctx, target, () => {
    for (let step = 0; step < COMMAND_STEPS && !isDone; step++) isDone = catchUpOnce(ctx, target)
    if (surplusOf(jobs, stream.group(jobs.group)) > 0)
      cancelJobs(ctx, target, findRemoved(target, '', REMOVED_MAX).removed)
    if (!isDone) stream.rows.misses.blocking(() => jobs.policy.wakeAt(ctx.nowMs))
  })
  // Without disk space, a removal must work on the jobs that are indexed already.
  if (isDone || (!mayChange && ctx.request.is(0, 'XJOBREMOVE'))) return
  if (ctx.server.replication.isReplica) indexOnReplica(target)
  const { isComplete = true, hasAdopted = false } = jobs.letters ?? {}
  const lacksLetters = !isComplete && (hasAdopted || jobs.policy.counter(JOB_STATE.LETTERS_READ) === 0)
  if (lacksLetters || jobs.lastIndexed < jobs.lastEnding) {
    throw new ReplyError("TRYAGAIN the server is indexing the queue's ended jobs")
  }
}
