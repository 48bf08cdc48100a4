// The one timer of a packed stream, which does the work of all its policies.

import type { KeyEntry } from '../../../keyspace/keyspace.js'
import type { Timer } from '../../../types/stream/policy/timer-index.js'
import type { PackedGroup } from '../../../types/stream/packed/packed-group.js'
import { idlePolicyOf } from '../../../types/stream/prefix/readiness.js'
import { PACKED_LIMITS } from '../../../types/stream/packed/packed-stream.js'
import type { PackedStream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { nextAdvanceMs } from '../delivery/indexing.js'
import { runGroupTimer } from '../group-timer.js'
import { backlogRoom } from '../stream-policy.js'
import { runRetention } from '../stream-retention.js'
import { addDueEntries } from '../stream-schedule.js'
import { settleMember } from './settling.js'

/** An upper bound for what an entry takes in a record beside its fields. */
const ENTRY_BYTES = 128

/** As runTimer(). @param entry of a packed key */
export function runPackedTimer(ctx: CommandContext, entry: KeyEntry, timer: Timer): number | undefined {
  if (entry.type !== 'stream') return undefined
  const key = entry.name
  const stream = entry.value as PackedStream
  const { membership } = stream
  if (membership?.timer !== timer.groupId) return undefined
  if (!stream.isQuiet && !hasRoomForSchedule(stream)) {
    ctx.db.promote(entry)
    settleMember(ctx, entry)
    return undefined
  }
  let timerMs = Infinity
  try {
    const hasSchedule = !stream.isQuiet && stream.policy!.schedule.count > 0
    if (hasSchedule) timerMs = addDueEntries(ctx, key, stream, stream.policy!)
    // As in pages, entries that retention removes at once are never indexed.
    if (stream.policy!.hasIndexedGroups) runRetention(ctx, key, stream, stream.policy!)
    for (const group of stream.groups()) timerMs = Math.min(timerMs, runGroup(ctx, key, stream, group))
    const indexed = stream.groups().filter(group => group.isIndexed)
    timerMs = Math.min(timerMs, runRetention(ctx, key, stream, stream.policy!))
    // Retention may have left stale entries in an index.
    for (const group of indexed) timerMs = Math.min(timerMs, nextAdvanceMs(ctx, group))
    // This run may have made the room that the schedule waits for.
    if (hasSchedule && stream.policy!.scheduleBlocked && backlogRoom(stream, 1) > 0) timerMs = ctx.nowMs
  } catch (error) {
    ctx.noteMember(key)
    throw error
  }
  ctx.keyspace.rows.misses.disarm()
  if (timer.dueMs !== membership.timerMs) ctx.keyspace.timers.move(timer, timer.dueMs, membership.timerMs)
  settleMember(ctx, entry, { timerMs })
  return Math.max(timerMs, ctx.nowMs)
}

function runGroup(ctx: CommandContext, key: string, stream: PackedStream, group: PackedGroup): number {
  const idle = idlePolicyOf(stream, group, ctx.nowMs)
  if (idle !== undefined && idle.consumerTtl === undefined) return group.oldestDeliveryMs + (idle.ackWait ?? Infinity)
  return group.delivery === undefined ? Infinity : runGroupTimer(ctx, key, stream, group)
}

function hasRoomForSchedule(stream: PackedStream): boolean {
  const { count, bytes } = stream.policy!.schedule
  return (
    count === 0 || (stream.length + count <= PACKED_LIMITS.entries && stream.hasRoom(2 * bytes + count * ENTRY_BYTES))
  )
}
