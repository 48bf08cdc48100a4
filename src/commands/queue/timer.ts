// Finds the policy whose timer is due, and runs its background work.

import { unlessCorrupt } from '../../base/errors.js'
import { isMember, policyOf, policyRecordOf } from '../../types/queue/accessors.js'
import type { Timer } from '../../types/queue/policy/timer-index.js'
import { hasManyGroups } from '../../types/stream/stream-api.js'
import type { Stream, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { retimeAll, retimeStream } from './clock/retiming.js'
import { wakeGroups } from './delivery/crowd-round.js'
import { runGroupTimer } from './delivery/group-timer.js'
import { runJobTimer } from './jobs/job-timer.js'
import { adoptStream } from './prefix/adoption.js'
import { runPackedTimer } from './prefix/packed-timer.js'
import { deleteIfIdle, noteIfIdle } from './policy/idle.js'
import { expireGroups } from './policy/idle-groups.js'
import { runRetention } from './policy/retention.js'
import { queuesOf } from './queues-of.js'
import { addDueEntries } from './schedule/due.js'
import { forgetReceipts } from './schedule/receipts.js'

/** How often a timer checks whether the move of its stream's slot has ended, or the stream can be adopted. */
const WAIT_MS = 250

/**
 * Returns when the timer is due again, in Unix ms, or undefined when its stream or group no longer exists.
 * @throws PageMiss, ReplyError, CorruptionError
 */
export function runTimer(ctx: CommandContext, key: string, timer: Timer): number | undefined {
  // Options that a prefix no longer has must not trim or drop anything.
  if (!ctx.db.mayChange(key) || (queuesOf(ctx.db).mayBeOutdated(key) && !adoptStream(ctx, key))) {
    if (ctx.db.info(key)?.objectId !== timer.streamId) return undefined
    queuesOf(ctx.keyspace).timers.move(timer, timer.dueMs, ctx.nowMs + WAIT_MS)
    return ctx.nowMs + WAIT_MS
  }
  const entry = ctx.db.peek(key)
  if (entry?.objectId !== timer.streamId) return undefined
  const needsRetiming = ctx.server.timers!.steps.isPending
  if (timer.streamId === 0) {
    if (needsRetiming && entry.type === 'stream' && isMember(entry.value as StreamValue)) {
      ctx.noteMember(key)
      retimeAll(ctx, key, entry.value as StreamValue)
    }
    return runPackedTimer(ctx, entry, timer)
  }
  const stream = entry.value as Stream
  if (isMember(stream)) ctx.noteMember(key)
  if (timer.groupId !== 0) {
    const group = stream.group(timer.groupName)
    if (group?.object.id !== timer.groupId) return undefined
    return policyRecordOf(group)?.fire(timer.dueMs, ctx.nowMs, () => runGroupTimer(ctx, { key, stream, group }))
  }
  const policy = policyOf(stream)
  if (policy === undefined) return undefined
  // While the timer can still let others run. A corrupt group fails only the work that needs it.
  if (hasManyGroups(stream)) unlessCorrupt(() => stream.groupTable.open(), undefined)
  if (needsRetiming && !retimeStream(ctx, key, stream)) return policy.fire(timer.dueMs, ctx.nowMs, () => ctx.nowMs)
  if (deleteIfIdle(ctx, key, stream)) return undefined
  return policy.fire(timer.dueMs, ctx.nowMs, () => {
    // First, while the timer can still wait for the scattered pages of job IDs.
    const jobsMs = runJobTimer(ctx, key, stream)
    const scheduleMs = addDueEntries(ctx, key, stream, policy)
    const expiryMs = expireGroups(ctx, key, stream)
    const retentionMs = runRetention(ctx, key, stream, policy)
    const groupsMs = wakeGroups(ctx, key, stream)
    const receiptsMs = forgetReceipts(ctx, key, policy)
    return Math.min(jobsMs, scheduleMs, expiryMs, retentionMs, groupsMs, receiptsMs, noteIfIdle(ctx, key, stream))
  })
}
