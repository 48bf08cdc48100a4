// What clients see of a job: its record, completed from the schedule and the group. A delivery therefore writes no
// record, and a job whose entry was removed reads as cancelled before the timer has stored that.

import type { JobState } from 'millrace-shared/job-limits'
import { deliveryOf, jobsOf, policyOf } from '../accessors.js'
import { statusOf } from '../delivery/entry-status.js'
import type { WireSlice } from '../../stream/entries/entry-run.js'
import type { Pending } from '../../stream/pel/pending.js'
import type { Item } from '../policy/item-tree.js'
import { findByToken } from '../policy/named-schedules.js'
import { dueMsOf } from '../policy/schedule.js'
import { Queue } from '../scheduler/hold.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { ATTEMPT_MAX, entryIdOf, scheduleTokenOf } from './job-record.js'
import type { JobRecord } from './job-record.js'
import type { JobRecords } from './job-records.js'

export interface JobStatus {
  readonly job: JobRecord
  readonly state: JobState
  readonly attempt: number
  /** Unix ms; 0 for none. */
  readonly startedMs: number
  /** Of a scheduled job or a retry. */
  readonly dueMs: number
  readonly consumer?: string | undefined
}

/** A record that a repair has left with no way to end or to expire counts as absent. @throws PageMiss */
export function isLive(stream: StreamValue, jobs: JobRecords, job: JobRecord, nowMs: number): boolean {
  if (job.outcome !== 'open') return job.endedMs + jobs.keepMs > nowMs || jobs.willExpire(job)
  return entryIdOf(job) !== undefined || scheduledItemOf(stream, job) !== undefined
}

/** @throws PageMiss */
export function findJob(stream: StreamValue, jobs: JobRecords, id: string, nowMs: number): JobRecord | undefined {
  const job = jobs.get(id)
  return job !== undefined && isLive(stream, jobs, job, nowMs) ? job : undefined
}

export function scheduledItemOf(stream: StreamValue, job: JobRecord): Item | undefined {
  const token = scheduleTokenOf(job)
  return token && findByToken(policyOf(stream)!, token)
}

/** Undefined for a scheduled job, and once the entry has been deleted. */
export function entryOfJob(stream: StreamValue, job: JobRecord): WireSlice | undefined {
  const id = entryIdOf(job)
  return id && (stream.group(jobsOf(stream)!.group)?.entry(id) ?? stream.get(id))
}

/** When the delivery in flight began, in Unix ms. Unlike its delivery time, no extension changes that. */
export function attemptStartMs(group: StreamGroup, row: Pending): number {
  return deliveryOf(group)?.scheduler.starts.of(row) ?? row.deliveredMs
}

/** @throws PageMiss */
export function jobStatusOf(stream: StreamValue, jobs: JobRecords, job: JobRecord): JobStatus {
  const stored = (state: JobState, dueMs = 0): JobStatus => ({
    job,
    state,
    attempt: job.attempt,
    startedMs: job.startedMs,
    dueMs,
  })
  if (job.outcome !== 'open') return stored(job.outcome)
  const id = entryIdOf(job)
  if (id === undefined) {
    const item = scheduledItemOf(stream, job)
    return item === undefined ? stored('cancelled') : stored('scheduled', dueMsOf(item.key))
  }
  const group = stream.group(jobs.group)
  if (group === undefined) return stored(stream.has(id) ? 'waiting' : 'cancelled')
  const row = group.pending(id)
  if (row?.owner !== undefined) {
    const startedMs = attemptStartMs(group, row)
    return { job, state: 'running', attempt: attemptOf(row), startedMs, dueMs: 0, consumer: row.ownerName }
  }
  const hold = row && deliveryOf(group)?.scheduler.holdOf(id)
  if (hold?.queue === Queue.Dead) return stored('dead')
  return statusOf(stream, group, id) === 'waiting' ? stored('waiting', hold?.dueMs) : stored('cancelled')
}

export function attemptOf({ deliveries }: Pending): number {
  return Math.min(Math.max(Number(deliveries), 0), ATTEMPT_MAX)
}
