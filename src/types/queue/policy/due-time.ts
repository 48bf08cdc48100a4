// Computes when the policies of a stream next have work for a timer, in Unix ms. Infinity means no work until the
// stream changes. The times apply to packed and paged streams alike. They err on the early side, and nothing here
// changes data.

import { deliveryOf, isQuiet, policyOf } from '../accessors.js'
import { REFRESH_FROM } from '../delivery/group-delivery.js'
import type { GroupDelivery } from '../delivery/group-delivery.js'
import { needsIndex } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import { JOB_TIMER_DELAY_MS } from '../jobs/job-records.js'
import type { PackedGroup } from '../../stream/packed/packed-group.js'
import type { Profile } from '../prefix/membership.js'
import { Queue } from '../scheduler/hold.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { markedSpanMs, needsMark } from './arrival.js'
import { isAheadOfClock } from './clock-steps.js'
import { groupRoundDueMs } from './group-clock.js'
import { idleDueMs } from './idle.js'
import { exceedsLimitsAtMs, hasRetention, hasWorkUnder } from './retention.js'
import { dueMsOf } from './schedule.js'
import { RETENTION_DELAY_MS } from './stream-policy.js'
import type { StreamSettings } from './stream-policy.js'

export const DEAD_LETTER_RETRY_MS = 1000
const NO_SETTINGS: GroupPolicy = {}

/** The one timer of a packed stream does the work of the stream and of all its groups. */
export function packedDueMs(stream: StreamValue, profile: Profile, nowMs: number): number {
  let dueMs = streamDueMs(stream, profile.settings, nowMs, true)
  // A group whose prefix has gone may still have work.
  const names = isQuiet(stream) ? profile.groups.keys() : stream.groups().map(({ name }) => name)
  for (const name of names) {
    const group = stream.group(name)
    if (group !== undefined) dueMs = Math.min(dueMs, groupDueMs(stream, group, profile.groups.get(name), nowMs))
  }
  return dueMs
}

/**
 * The stream's own work: retention, IDLETTL, GROUPTTL and scheduled entries.
 * @param mayRead false after a write to a paged stream, which must not wait for a page. The result then leaves out the
 * times that scheduled entries and receipts set when they are stored.
 */
export function streamDueMs(stream: StreamValue, limits: StreamSettings, nowMs: number, mayRead: boolean): number {
  const retentionMs = Math.max(retentionDueMs(stream, limits, nowMs, mayRead), nowMs + RETENTION_DELAY_MS)
  const roundMs = groupRoundDueMs(stream, limits, nowMs)
  if (!mayRead) return Math.min(retentionMs, roundMs, estimatedDueMs(stream, limits, nowMs))
  const scheduled = isQuiet(stream) ? undefined : policyOf(stream)!.schedule.first()
  const idleMs = limits.idlettl === undefined ? Infinity : idleDueMs(stream, nowMs)
  return Math.min(retentionMs, roundMs, idleMs, scheduled === undefined ? Infinity : dueMsOf(scheduled.key))
}

/** An early estimate for work that a write may have created, where the exact time would need a read. */
function estimatedDueMs(stream: StreamValue, limits: StreamSettings, nowMs: number): number {
  const { scheduleBlocked, schedule, hasIndexedGroups, jobs } = policyOf(stream)!
  if (scheduleBlocked) return nowMs
  // `scheduleBlocked` does not survive unloading.
  const mayBeBlocked = limits.maxbacklog !== undefined && schedule.count > 0
  const mayBeIdle = limits.idlettl !== undefined && stream.length === 0
  // The stream's timer wakes the timers of its indexed groups.
  if (mayBeBlocked || mayBeIdle || hasIndexedGroups) return nowMs + RETENTION_DELAY_MS
  return jobs !== undefined && jobs.count > 0 ? nowMs + JOB_TIMER_DELAY_MS : Infinity
}

function retentionDueMs(stream: StreamValue, limits: StreamSettings, nowMs: number, mayRead: boolean): number {
  const spanMs = markedSpanMs(stream, limits.maxage, nowMs)
  if ((spanMs === undefined && !hasRetention(limits)) || stream.length === 0) return Infinity
  if (!mayRead && spanMs !== undefined && stream.cachedFirstId === undefined) return 0
  if (spanMs !== undefined && needsMark(stream, spanMs, nowMs)) return 0
  if (!hasWorkUnder(stream, limits)) return Infinity
  // Only a packed stream is short enough to look at each entry.
  const maySpareAll = stream.record !== undefined && limits.drop !== 'any'
  const sparesAll = maySpareAll && stream.groups().some(group => group.holdsBack && needsAll(stream, group))
  return sparesAll ? Infinity : exceedsLimitsAtMs(stream, limits)
}

/** Whether every entry is unread or pending. */
function needsAll(stream: StreamValue, group: StreamGroup): boolean {
  const read = stream.length - group.lag()
  if (read === 0 || read > group.pendingCount) return read === 0
  for (let rank = 0; rank < read; rank++) {
    const id = stream.idAtRank(rank)
    if (group.countPending(id, id) === 0) return false
  }
  return true
}

/**
 * When a group's delivery policy next has work. Reads no page of a group that has no pending entry and no index.
 * @param settings the group's effective settings
 */
export function groupDueMs(
  stream: StreamValue,
  group: StreamGroup,
  settings: GroupPolicy = NO_SETTINGS,
  nowMs: number,
): number {
  const isBusy = !isQuiet(stream)
  if (isBusy && deliveryOf(group) === undefined) return Infinity
  const { ackWait, consumerTtl } = settings
  const sinceMs = ackWait === undefined ? Infinity : oldestDeliveryMs(stream, group)
  let dueMs = isAheadOfClock(sinceMs, nowMs) ? nowMs : sinceMs + (ackWait ?? 0)
  if (consumerTtl !== undefined && group.consumerCount > 0) dueMs = Math.min(dueMs, nowMs + consumerTtl / 2)
  if (!isBusy && group.releasedCount === 0 && !needsIndex(settings)) return dueMs
  const delivery = deliveryOf(group)!
  const { scheduler, reindexFrom, trimmedFrom } = delivery
  if (group.releasedCount > scheduler.heldCount || (reindexFrom ?? trimmedFrom) !== undefined) return nowMs
  if (scheduler.length(Queue.Dead) > 0) dueMs = Math.min(dueMs, nowMs + DEAD_LETTER_RETRY_MS)
  return delivery.isIndexed ? Math.min(dueMs, indexDueMs(delivery, nowMs)) : dueMs
}

function oldestDeliveryMs(stream: StreamValue, group: StreamGroup): number {
  if (group.pendingCount === 0) return Infinity
  if (stream.record !== undefined) return (group as PackedGroup).oldestDeliveryMs
  const [oldest] = group.oldestUnheld(Infinity)
  return oldest?.deliveredMs ?? Infinity
}

/** Indexing of new entries is delayed briefly, because a reader usually takes the entries first. */
function indexDueMs({ scheduler, record }: GroupDelivery, nowMs: number): number {
  const { backlog, tenants, purges } = scheduler
  const isDrained = backlog.count === 0 && backlog.indexedTo !== undefined
  const resumesAt = backlog.gap ?? backlog.unroutedFrom ?? purges.from ?? record.value(REFRESH_FROM)
  if (isDrained || backlog.staleCount > 0 || resumesAt !== undefined) return nowMs
  const tailMs = backlog.tailCount > 0 ? nowMs + RETENTION_DELAY_MS : Infinity
  return Math.min(tailMs, scheduler.firstDueMs(Queue.Retry), tenants.firstRefillMs)
}
