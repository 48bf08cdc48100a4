// When a stream under a prefix next needs a reader, and a packed one its timer. The answers err on the early side.

import { REFRESH_FROM } from '../delivery/group-delivery.js'
import type { GroupDelivery } from '../delivery/group-delivery.js'
import { needsIndex } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { PackedGroup } from '../packed/packed-group.js'
import type { PackedStream } from '../packed/packed-stream.js'
import { idleDueMs } from '../policy/idle.js'
import { ageMarksDueMs, exceedsLimitsAtMs, hasRetention } from '../policy/retention.js'
import { dueMsOf } from '../policy/schedule.js'
import { RETENTION_DELAY_MS } from '../policy/stream-policy.js'
import type { StreamSettings } from '../policy/stream-policy.js'
import { Queue } from '../scheduler/hold.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import type { Profile } from './membership.js'

/** Only read: earlier releases set it in the state of a prefix group on a stream that has got that group's letters. */
export const HOLDS_LETTERS = 'holds-letters'
export const DEAD_LETTER_RETRY_MS = 1000
const NO_SETTINGS: GroupPolicy = {}

/** Whether the group has nothing but new entries to deliver, in ID order and limited by MAXPENDING alone. */
export function isPlain(stream: StreamValue, group: StreamGroup, policy: GroupPolicy): boolean {
  if ((policy.orderBy ?? policy.rate ?? policy.pausedUntil) !== undefined || policy.maxDeliver === 1) return false
  return stream.isQuiet && group.releasedCount === 0 && !needsIndex(policy)
}

/** The policy of a packed group that is plain, and has no delivery that is overdue. Opening it would be wasted work. */
export function idlePolicyOf(stream: StreamValue, group: StreamGroup, nowMs: number): GroupPolicy | undefined {
  const policy = stream.record && (stream as PackedStream).policies?.profile?.groups.get(group.name)
  if (policy === undefined || !isPlain(stream, group, policy)) return undefined
  return (group as PackedGroup).oldestDeliveryMs + (policy.ackWait ?? Infinity) > nowMs ? policy : undefined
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
  const { delivery } = group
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
  return backlog.unroutedFrom === undefined && backlog.staleCount + backlog.tailCount === 0
}

/** Unix ms at which the timer of a packed stream may have work; Infinity for not until the stream changes. */
export function timerDueMs(stream: PackedStream, profile: Profile, nowMs: number): number {
  let dueMs = Math.min(retentionDueMs(stream, profile.settings, nowMs), idleDueMs(stream, nowMs))
  const { isQuiet } = stream
  const scheduled = isQuiet ? undefined : stream.policy!.schedule.first()
  if (scheduled !== undefined) dueMs = Math.min(dueMs, dueMsOf(scheduled.key))
  // A group whose prefix has gone may still have work.
  const names = isQuiet ? profile.groups.keys() : stream.groups().map(({ name }) => name)
  for (const name of names) {
    const settings = profile.groups.get(name) ?? NO_SETTINGS
    const { ackWait, consumerTtl } = settings
    const group = stream.group(name)
    if (group === undefined || (!isQuiet && group.delivery === undefined)) continue
    if (ackWait !== undefined) dueMs = Math.min(dueMs, group.oldestDeliveryMs + ackWait)
    if (consumerTtl !== undefined && group.consumerCount > 0) dueMs = Math.min(dueMs, nowMs + consumerTtl / 2)
    if (isQuiet && group.releasedCount === 0 && !needsIndex(settings)) continue
    if (group.delivery!.isIndexed) dueMs = Math.min(dueMs, indexDueMs(group.delivery!, nowMs))
    const { scheduler, reindexFrom, trimmedFrom } = group.delivery!
    if (group.releasedCount > scheduler.heldCount || (reindexFrom ?? trimmedFrom) !== undefined) return nowMs
    if (scheduler.length(Queue.Dead) > 0) dueMs = Math.min(dueMs, nowMs + DEAD_LETTER_RETRY_MS)
  }
  return dueMs
}

/** New entries wait a moment, in which a reader mostly takes them without the index. */
function indexDueMs({ scheduler, record }: GroupDelivery, nowMs: number): number {
  const { backlog, tenants, purges } = scheduler
  const isDrained = backlog.count === 0 && backlog.indexedTo !== undefined
  if (
    isDrained ||
    backlog.staleCount > 0 ||
    (backlog.unroutedFrom ?? purges.from ?? record.value(REFRESH_FROM)) !== undefined
  )
    return nowMs
  const tailMs = backlog.tailCount > 0 ? nowMs + RETENTION_DELAY_MS : Infinity
  return Math.min(tailMs, scheduler.firstDueMs(Queue.Retry), tenants.firstRefillMs)
}

function retentionDueMs(stream: PackedStream, limits: StreamSettings, nowMs: number): number {
  if (!hasRetention(limits) || stream.length === 0) return Infinity
  const sparesAll = limits.drop !== 'any' && stream.groups().some(group => needsAll(stream, group))
  const dueMs = sparesAll ? ageMarksDueMs(stream, limits.maxage) : exceedsLimitsAtMs(stream, limits)
  return Math.max(dueMs, nowMs + RETENTION_DELAY_MS)
}

/** Whether every entry is unread or pending. */
function needsAll(stream: PackedStream, group: StreamGroup): boolean {
  const read = stream.length - group.lag()
  if (read === 0 || read > group.pendingCount) return read === 0
  for (let rank = 0; rank < read; rank++) if (group.locatePending(stream.idAtRank(rank)) === undefined) return false
  return true
}
