// The number of jobs in each state, from the sizes of trees.

import { deliveryOf } from '../accessors.js'
import { Queue } from '../scheduler/hold.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { TOTAL } from './job-history.js'
import { JOB_TREE } from './job-indexes.js'
import { entryLocation } from './job-record.js'
import type { JobRecords } from './job-records.js'

/**
 * The open jobs less the entries that their group has yet to finish. The result is above 0 after a trim of open jobs,
 * and below 0 while entries have no open record. @throws PageMiss
 */
export function surplusOf(jobs: JobRecords, group: StreamGroup | undefined): number {
  if (group === undefined) return jobs.enteredCount
  return jobs.enteredCount - group.lag() - group.pendingCount + (deliveryOf(group)?.scheduler.length(Queue.Dead) ?? 0)
}

/** Looks at each delivery in flight only while some may belong to no open job. */
function runningCount(jobs: JobRecords, group: StreamGroup): number {
  const inFlight = group.pendingCount - group.releasedCount
  if (inFlight === 0 || surplusOf(jobs, group) === 0) return inFlight
  let running = 0
  for (const { id, owner } of group.oldestUnheld(Infinity)) {
    if (owner !== undefined && jobs.openAt(entryLocation(id)) !== undefined) running++
  }
  return running
}

export interface JobCounts {
  readonly scheduled: number
  readonly waiting: number
  readonly running: number
  readonly done: number
  readonly dead: number
  readonly cancelled: number
  readonly isPaused: boolean
  /** Totals of successes and of failed attempts. */
  readonly succeeded: number
  readonly failed: number
}

/** @throws PageMiss */
export function countsOf(stream: StreamValue, jobs: JobRecords, nowMs: number): JobCounts {
  const { policy, enteredCount } = jobs
  const group = stream.group(jobs.group)
  const running = group === undefined ? 0 : runningCount(jobs, group)
  const cancelled = policy.tree(JOB_TREE.CANCELLATIONS).count
  return {
    scheduled: jobs.openCount - enteredCount,
    waiting: enteredCount - running,
    running,
    done: jobs.endedCount - cancelled - policy.tree(JOB_TREE.DEATHS).count,
    dead: policy.tree(JOB_TREE.DEAD).count,
    cancelled,
    isPaused: (deliveryOf(group)?.pausedForMs(nowMs) ?? 0) > 0,
    /** Totals of successes and of failed attempts. */
    succeeded: policy.counter(TOTAL.SUCCEEDED),
    failed: policy.counter(TOTAL.FAILED),
  }
}
