// When a stream under a prefix next needs a reader. The answers err on the early side.

import { deliveryOf, isQuiet, policiesOf } from '../accessors.js'
import { REFRESH_FROM } from '../delivery/group-delivery.js'
import type { GroupDelivery } from '../delivery/group-delivery.js'
import { needsIndex } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { PackedGroup } from '../../stream/packed/packed-group.js'
import type { PackedStream } from '../../stream/packed/packed-stream.js'
import { isAheadOfClock } from '../policy/clock-steps.js'
import type { Timeline } from '../policy/timeline.js'
import { Queue } from '../scheduler/hold.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'

/** Whether the group has nothing but new entries to deliver, in ID order and limited by MAXPENDING alone. */
export function isPlain(stream: StreamValue, group: StreamGroup, policy: GroupPolicy): boolean {
  if ((policy.orderBy ?? policy.rate ?? policy.pausedUntil) !== undefined || policy.maxDeliver === 1) return false
  return isQuiet(stream) && group.releasedCount === 0 && !needsIndex(policy)
}

/** The policy of a packed group that is plain, and has no delivery that is overdue. Opening it would be wasted work. */
export function idlePolicyOf(
  stream: StreamValue,
  group: StreamGroup,
  nowMs: number,
  timeline?: Timeline,
): GroupPolicy | undefined {
  const policy = stream.record && policiesOf(stream as PackedStream)?.profile?.groups.get(group.name)
  if (policy === undefined || !isPlain(stream, group, policy)) return undefined
  const timeoutMs = firstTimeoutMs(group as PackedGroup, policy, timeline)
  return timeoutMs > nowMs && !isAheadOfClock(timeoutMs - (policy.ackWait ?? 0), nowMs) ? policy : undefined
}

/** When the ACKWAIT of the oldest delivery ends. */
export function firstTimeoutMs({ oldestDeliveryMs }: PackedGroup, policy: GroupPolicy, timeline?: Timeline): number {
  return (timeline?.translate(oldestDeliveryMs) ?? oldestDeliveryMs) + (policy.ackWait ?? Infinity)
}

/**
 * Unix ms from which a read may get an entry: 0 for now, Infinity for not until the stream changes.
 * @param pausedUntilMs the queue serves no ticket until then, so the ticket need not follow that pause
 */
export function readyAtMs(
  stream: StreamValue,
  group: StreamGroup,
  policy: GroupPolicy,
  nowMs: number,
  pausedUntilMs: number,
): number {
  if (isPlain(stream, group, policy)) {
    return group.hasNew() && group.pendingCount < (policy.maxPending ?? Infinity) ? 0 : Infinity
  }
  const delivery = deliveryOf(group)
  if (delivery === undefined) return group.hasNew() ? 0 : Infinity
  if (delivery.reindexFrom !== undefined) return Infinity
  const readyMs = Math.max(workAtMs(group, delivery), nowMs + delivery.nextTokenMs(nowMs, pausedUntilMs))
  return readyMs <= nowMs ? 0 : readyMs
}

/** As readyAtMs(), apart from PAUSE and RATE. */
function workAtMs(group: StreamGroup, delivery: GroupDelivery): number {
  const { scheduler } = delivery
  const retryMs = scheduler.firstDueMs(Queue.Retry)
  if (delivery.awaitsMatch) return Infinity
  if (hasOnlyLimitedTenants(delivery)) return Math.min(retryMs, scheduler.tenants.nextReleaseMs)
  const hasFirsts = delivery.pendingRoom > 0 && (scheduler.length(Queue.New) > 0 || group.hasNew())
  return hasFirsts || scheduler.length(Queue.Due) > 0 ? 0 : retryMs
}

function hasOnlyLimitedTenants({ limitsTenants, scheduler: { tenants, backlog }, record }: GroupDelivery): boolean {
  if (!limitsTenants || tenants.readyCount > 0 || record.value(REFRESH_FROM) !== undefined) return false
  return backlog.unroutedFrom === undefined && backlog.staleCount + backlog.gapCount + backlog.tailCount === 0
}
