// The one timer of a packed stream, which does the work of all its policies.

import type { KeyEntry } from '../../../keyspace/keyspace.js'
import { deliveryOf, isQuiet, membershipOf, policyOf } from '../../../types/queue/accessors.js'
import { hasWorkUnder } from '../../../types/queue/policy/retention.js'
import { firstItems } from '../../../types/queue/policy/schedule.js'
import { RETENTION_DELAY_MS } from '../../../types/queue/policy/stream-policy.js'
import type { Timer } from '../../../types/queue/policy/timer-index.js'
import type { PackedGroup } from '../../../types/stream/packed/packed-group.js'
import { firstTimeoutMs, idlePolicyOf } from '../../../types/queue/prefix/readiness.js'
import type { PackedStream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { nextAdvanceMs } from '../delivery/indexing.js'
import { runGroupTimer } from '../delivery/group-timer.js'
import { deleteIfIdle, noteIfIdle } from '../policy/idle.js'
import { expireGroups } from '../policy/idle-groups.js'
import { backlogRoom } from '../policy/policies.js'
import { runRetention } from '../policy/retention.js'
import { queuesOf } from '../queues-of.js'
import { addDueEntries } from '../schedule/due.js'
import { dateDigestOf } from '../schedule/receipts.js'
import { settleMember } from './settling.js'

/** An upper bound for what an entry takes in a record beside its fields. */
const ENTRY_BYTES = 128

/** As runTimer(). @param entry of a packed key */
export function runPackedTimer(ctx: CommandContext, entry: KeyEntry, timer: Timer): number | undefined {
  if (entry.type !== 'stream') return undefined
  const key = entry.name
  const stream = entry.value as PackedStream
  const membership = membershipOf(stream)
  if (membership?.timer !== timer.groupId || deleteIfIdle(ctx, key, stream)) return undefined
  if (!isQuiet(stream) && !hasRoomForSchedule(stream, ctx.nowMs)) {
    ctx.db.promote(entry)
    settleMember(ctx, entry)
    return undefined
  }
  let timerMs = Infinity
  try {
    const policy = policyOf(stream)!
    const hasSchedule = !isQuiet(stream) && policy.schedule.count > 0
    if (hasSchedule) timerMs = addDueEntries(ctx, key, stream, policy)
    timerMs = Math.min(timerMs, expireGroups(ctx, key, stream))
    timerMs = Math.min(timerMs, runGroupsAndRetention(ctx, key, stream), noteIfIdle(ctx, key, stream))
    // This run may have made the room that the schedule waits for.
    if (hasSchedule && policy.scheduleBlocked && backlogRoom(stream, 1) > 0) timerMs = ctx.nowMs
  } catch (error) {
    ctx.noteMember(key)
    throw error
  }
  ctx.keyspace.rows.misses.disarm()
  if (timer.dueMs !== membership.timerMs) {
    const { timers } = queuesOf(ctx.keyspace)
    timers.move(timer, timer.dueMs, Infinity)
    timers.ensure(timer, membership.timerMs)
  }
  settleMember(ctx, entry, { timerMs })
  return Math.max(timerMs, ctx.nowMs)
}

/** As in pages, retention removes what a group finishes here only a moment later. Returns when to run again. */
function runGroupsAndRetention(ctx: CommandContext, key: string, stream: PackedStream): number {
  const policy = policyOf(stream)!
  const groups = stream.groups()
  const unfinished = (): number => groups.reduce((sum, group) => sum + group.pendingCount + group.lag(), 0)
  // Timeouts come before DROP ANY, but entries that retention removes at once are never indexed.
  const dropsLast = policy.limits.drop === 'any' && !policy.hasIndexedGroups
  const { timeline } = ctx.server.timers!.steps
  const isIdle = groups.every(group => idlePolicyOf(stream, group, ctx.nowMs, timeline) !== undefined)
  let dueMs = dropsLast || isIdle ? Infinity : runRetention(ctx, key, stream, policy)
  const before = isIdle ? 0 : unfinished()
  // The lag already leaves out what a FILTER rejects, but retention waits until the index has passed it.
  const advances = !isIdle && groups.some(group => group.isIndexed && nextAdvanceMs(ctx, group) <= ctx.nowMs)
  for (const group of groups) dueMs = Math.min(dueMs, runGroup(ctx, key, stream, group))
  if (dropsLast || isIdle) return Math.min(dueMs, runRetention(ctx, key, stream, policy))
  const hasFinished = hasWorkUnder(stream, policy.limits) && (advances || unfinished() < before)
  return hasFinished ? Math.min(dueMs, ctx.nowMs + RETENTION_DELAY_MS) : dueMs
}

function runGroup(ctx: CommandContext, key: string, stream: PackedStream, group: PackedGroup): number {
  const { timeline } = ctx.server.timers!.steps
  const idle = idlePolicyOf(stream, group, ctx.nowMs, timeline)
  if (idle !== undefined && idle.consumerTtl === undefined) return firstTimeoutMs(group, idle, timeline)
  return deliveryOf(group) === undefined ? Infinity : runGroupTimer(ctx, { key, stream, group })
}

/** Receipts exist only in pages. */
function hasRoomForSchedule(stream: PackedStream, nowMs: number): boolean {
  const { schedule } = policyOf(stream)!
  const { count, bytes } = schedule
  if (firstItems(schedule.from(), count, Infinity, nowMs).some(dateDigestOf)) return false
  return count === 0 || stream.makeRoom(2 * bytes + count * ENTRY_BYTES)
}
