// Jobs whose entries have left their group wholesale, by a trim or XGROUP SETID for example. Such a job reads as
// cancelled while its record is still open. A rewind, a wider filter or a claim could bring the entry back, so the
// record is ended before a client hears of the cancellation.

import { unlessCorrupt } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { surplusOf } from '../../../types/queue/jobs/job-counts.js'
import { entryIdOf, entryLocation } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { JOB_CLAIM_BYTES } from '../../../types/queue/jobs/job-records.js'
import { jobStatusOf } from '../../../types/queue/jobs/job-status.js'
import type { JobStatus } from '../../../types/queue/jobs/job-status.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { isDepleted } from '../../stream/groups/disk-limits.js'
import { movesThatFit } from '../delivery/disk-limits.js'
import { cancelJobs } from './job-events.js'
import { inPlaceOfTimer, jobsToChange } from './job-store.js'
import type { JobStream } from './job-store.js'

/** Bounds the duration of a command that moves or destroys a group. */
const ENDED_AT_ONCE = 10_000

/** Passes an unread job only while the counts show that jobs are missing. `next` is empty at the end. */
export function findRemoved(
  { stream, jobs }: JobStream,
  from: string,
  seenMax: number,
): { removed: JobRecord[]; next: string } {
  const group = stream.group(jobs.group)
  const removed: JobRecord[] = []
  const missing = group === undefined ? 0 : surplusOf(jobs, group)
  let seen = 0
  for (const job of jobs.openFrom(from)) {
    if (seen++ === seenMax) return { removed, next: job.location }
    const id = entryIdOf(job)
    if (id === undefined) break
    if (group?.pending(id) !== undefined) continue
    if (jobStatusOf(stream, jobs, job).state === 'cancelled') removed.push(job)
    else if (removed.length >= missing) break
  }
  return { removed, next: '' }
}

/** Before a group is moved or destroyed. Neither a corrupt record nor a full disk keeps that from happening. */
export function endRemoved(ctx: CommandContext, key: string, stream: StreamValue, group: string): void {
  const target = jobsToChange(ctx, key, stream)
  if (target?.jobs.group !== group || isDepleted(ctx)) return
  cancelWhatFits(ctx, target, () => findRemoved(target, '', ENDED_AT_ONCE).removed)
}

/** As the last change of a command that has deleted or passed some of these entries. */
export function endRemovedAmong(ctx: CommandContext, target: JobStream, ids: readonly StreamId[]): void {
  const { stream, jobs } = target
  if (jobs.openCount === 0 || isDepleted(ctx)) return
  cancelWhatFits(ctx, target, () =>
    Array.from(new Set(ids.map(entryLocation)))
      .flatMap(location => jobs.openAt(location) ?? [])
      .filter(job => jobStatusOf(stream, jobs, job).state === 'cancelled'),
  )
}

function cancelWhatFits(ctx: CommandContext, target: JobStream, find: () => JobRecord[]): void {
  unlessCorrupt(() => {
    const removed = find()
    const count = movesThatFit(ctx, removed, () => JOB_CLAIM_BYTES)
    ctx.db.fenced(target.key, () => cancelJobs(ctx, target, removed.slice(0, count)))
  }, undefined)
}

/**
 * Stores the cancellations that a read is about to report, wherever the stream's timer could do so now.
 * @returns the statuses to report
 */
export function endReported(
  ctx: CommandContext,
  target: JobStream,
  statuses: readonly (JobStatus | undefined)[],
): readonly (JobStatus | undefined)[] {
  const { stream, jobs } = target
  const isUnstored = (status?: JobStatus): status is JobStatus =>
    status?.state === 'cancelled' && status.job.outcome === 'open'
  if (!statuses.some(isUnstored)) return statuses
  const distinct = new Map(statuses.filter(isUnstored).map(({ job }) => [job.id, job]))
  if (!inPlaceOfTimer(ctx, target, () => cancelJobs(ctx, target, [...distinct.values()]))) return statuses
  return statuses.map(status =>
    isUnstored(status) ? jobStatusOf(stream, jobs, jobs.at(status.job.location)!) : status,
  )
}
