// The background work on job records, in bounded batches: it removes expired records, dead jobs and receipts, and ends
// the jobs whose entries have left the group wholesale, by a trim for example.

import { ID_MIN } from '../../../base/stream-id.js'
import { policyOf } from '../../../types/queue/accessors.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { detached, letterIdOf } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { JOB_TIMER_DELAY_MS } from '../../../types/queue/jobs/job-records.js'
import type { JobRecords } from '../../../types/queue/jobs/job-records.js'
import { areIdsScattered, needsSweep, SWEEP_BATCH, sweepIds } from '../../../types/queue/jobs/stale-ids.js'
import { STEP_MS } from '../../../types/queue/policy/clock-steps.js'
import { numberIn } from '../../../types/queue/scheduler/keys.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { isDepleted, limitsConsumers } from '../../stream/groups/disk-limits.js'
import { changeState } from '../policy/policies.js'
import { pausedUntilMs } from '../policy/postponement.js'
import { catchUpOnce } from './job-catch-up.js'
import { cancelJobs } from './job-events.js'
import { removeJobs } from './job-removal.js'
import { changeJobs, jobsToChange } from './job-store.js'
import type { JobStream } from './job-store.js'
import { QueueLetters } from './queue-letters.js'
import { findRemoved } from './removed-jobs.js'

/** Each may change a page of its own. */
export const JOB_BATCH = 256
/** It bounds how long one run delays clients. */
const EXPIRY_STEPS_MAX = 32
/** Receipts go by whole pages. */
export const RECEIPT_BATCH = 100_000
const JOB_BATCH_BYTES = 1 << 20
/** An expiry may rewrite a page of the ID index, and a batch of those must be a small part of the usable disk space. */
const DISK_BYTES_PER_EXPIRY = 64 << 10
/** After a batch in which every job was still pending. */
const SWEEP_PAUSE_MS = 250
/** Nothing tells an idle queue of a trim of its dead-letter stream, and replicas and metrics cannot catch up alone. */
const LETTER_POLL_MS = 60_000

/** Returns when to run again, in Unix ms. */
export function runJobTimer(ctx: CommandContext, key: string, stream: StreamValue): number {
  const target = jobsToChange(ctx, key, stream)
  if (target === undefined) return Infinity
  const recordsMs = pausedUntilMs(ctx) ?? Math.min(expireAtPace(ctx, target), expireDead(ctx, target))
  const expiryMs = Math.min(recordsMs, expireReceipts(ctx, target))
  const isCaughtUp = isDepleted(ctx) || catchUpOnce(ctx, target)
  const pollMs = target.jobs.policy.tree(JOB_TREE.LETTERS).count > 0 ? LETTER_POLL_MS : Infinity
  return Math.min(expiryMs, ctx.nowMs + (isCaughtUp ? pollMs : 0), sweep(ctx, target))
}

/** How many jobs one step may remove or retry. */
export function jobsPerStep({ server }: CommandContext): number {
  const usableBytes = server.durability.disk.headroom.usableBytes
  return Math.min(Math.max(Math.floor(usableBytes / DISK_BYTES_PER_EXPIRY), 1), JOB_BATCH)
}

/**
 * Clients can end more jobs between two runs than one step removes. So while expiry is behind, a run removes more
 * records than have ended since the last run.
 */
function expireAtPace(ctx: CommandContext, target: JobStream): number {
  const { jobs } = target
  for (let step = 1; ; step++) {
    const [sweepMs, expiryMs] = [sweepStaleIds(ctx, target), expire(ctx, target)]
    const isBehind = expiryMs <= ctx.nowMs
    if (isBehind && jobs.endedCount >= jobs.overdueCount && step < EXPIRY_STEPS_MAX) continue
    jobs.overdueCount = isBehind ? jobs.endedCount : Infinity
    return Math.min(sweepMs, expiryMs)
  }
}

/** One step looks at enough items to delete as many as one step of expiry leaves. */
function sweepStaleIds(ctx: CommandContext, { key, jobs }: JobStream): number {
  if (!needsSweep(jobs.policy, jobs.count)) return Infinity
  const count = (SWEEP_BATCH / JOB_BATCH) * jobsPerStep(ctx)
  changeState(ctx, key, ['SWEEPIDS', count], () => sweepIds(jobs.policy, count))
  return count < SWEEP_BATCH ? ctx.nowMs + 1 : ctx.nowMs
}

function expireReceipts(ctx: CommandContext, { key, jobs: { receipts } }: JobStream): number {
  if (receipts.expiryMs > ctx.nowMs) return receipts.expiryMs
  const count = Math.min(receipts.firstHourCount, RECEIPT_BATCH)
  changeState(ctx, key, ['FORGETREPLIES', count], () => receipts.forgetFirst(count))
  return ctx.nowMs
}

function expireDead(ctx: CommandContext, target: JobStream): number {
  const { jobs } = target
  if (jobs.keepDeadMs === 0) return Infinity
  const countMax = jobsPerStep(ctx)
  const expired: JobRecord[] = []
  let nextMs = Infinity
  for (const { key, value } of jobs.policy.tree(JOB_TREE.DEAD).from()) {
    nextMs = ctx.server.timers!.steps.after(jobs.keepDeadMs, numberIn(key.latin1Slice()))
    if (nextMs > ctx.nowMs) break
    const job = jobs.endedRecordAt(value.latin1Slice())
    if (job !== undefined && expired.push(job) === countMax) break
  }
  const letterIds = expired.map(job => letterIdOf(job) ?? ID_MIN)
  const count = new QueueLetters(ctx, target).countFitting(letterIds, JOB_BATCH_BYTES)
  removeJobs(ctx, target, expired.slice(0, count), 'expired')
  return count < expired.length || count === countMax ? ctx.nowMs + 1 : Math.max(nextMs, ctx.nowMs + JOB_TIMER_DELAY_MS)
}

function expire(ctx: CommandContext, target: JobStream): number {
  const { key, stream, jobs } = target
  const { nowMs } = ctx
  const [first] = jobs.endingsAfter(0, 1)
  if (first === undefined) return Infinity
  const expiryMs = (job?: JobRecord): number =>
    job === undefined ? 0 : ctx.server.timers!.steps.after(jobs.keepMs, job.endedMs)
  const isAhead = (job?: JobRecord): boolean =>
    job !== undefined && job.endedMs > nowMs + Math.max(jobs.keepMs, STEP_MS)
  const oldest = jobs.endedAt(first)
  if (isAhead(oldest)) {
    // A wrong clock has dated these. They end again now, or they would keep all later records from expiring.
    const redated = firstEnded(jobs, JOB_BATCH, isAhead).map((before, i) => ({
      before,
      after: { ...before!, ending: jobs.lastEnding + 1 + i, endedMs: nowMs },
    }))
    changeJobs(ctx, target, redated)
    return nowMs
  }
  if (expiryMs(oldest) > nowMs) return Math.max(expiryMs(oldest), nowMs + JOB_TIMER_DELAY_MS)
  const countMax = jobsPerStep(ctx)
  const expired = firstEnded(jobs, countMax, job => expiryMs(job) <= nowMs)
  const leavesIds = !limitsConsumers(ctx) && areIdsScattered(jobs.policy, expired)
  stream.rows.misses.readFirst(
    expired.length,
    i => expired[i] && jobs.preload(expired[i], detached(expired[i]), leavesIds),
  )
  const state = ['FORGETJOBS', expired.length, ...(leavesIds ? ['KEEPIDS'] : [])]
  changeState(ctx, key, state, () => jobs.forgetFirst(expired.length, leavesIds, expired))
  // The pause lets a checkpoint begin between two batches.
  return countMax < JOB_BATCH ? nowMs + 1 : nowMs
}

/** A batch of the jobs that ended first, up to one that fails `test`. Undefined stands for a lost record. */
function firstEnded(jobs: JobRecords, countMax: number, test: (job?: JobRecord) => boolean): (JobRecord | undefined)[] {
  const batch: (JobRecord | undefined)[] = []
  let bytes = 0
  for (const ending of jobs.endingsAfter(0, countMax)) {
    const job = jobs.endedAt(ending)
    if (bytes >= JOB_BATCH_BYTES || !test(job)) break
    bytes += job?.result.length ?? 0
    batch.push(job)
  }
  return batch
}

/** A pass follows each write. */
function sweep(ctx: CommandContext, target: JobStream): number {
  const { stream, jobs } = target
  const { nowMs } = ctx
  const { from, atMs } = jobs.sweep
  const { writes } = policyOf(stream)!
  if (jobs.openCount === 0 || (from === '' && jobs.sweep.writes === writes)) return Infinity
  if (atMs > nowMs && atMs <= nowMs + JOB_TIMER_DELAY_MS) return atMs
  if (isDepleted(ctx)) return nowMs + JOB_TIMER_DELAY_MS
  const { removed, next } = findRemoved(target, from, JOB_BATCH)
  cancelJobs(ctx, target, removed)
  const pauseMs = next === '' ? JOB_TIMER_DELAY_MS : removed.length === 0 ? SWEEP_PAUSE_MS : 0
  jobs.sweep = { from: next, atMs: nowMs + pauseMs, writes: from === '' ? writes : jobs.sweep.writes }
  return next === '' && jobs.sweep.writes === writes ? Infinity : jobs.sweep.atMs
}
