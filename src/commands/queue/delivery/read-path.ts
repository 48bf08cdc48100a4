// Chooses how `XREADGROUP … >` serves a group.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { idsTellAdds } from '../../../types/queue/jobs/job-times.js'
import { idlePolicyOf } from '../../../types/queue/prefix/readiness.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { DELIVERED_BYTES_MAX } from '../../stream/groups/delivery-bound.js'
import { newEntriesMax } from '../../stream/groups/disk-limits.js'
import type { ReadOptions } from '../../stream/read/options.js'
import type { CommandContext } from '../../table/context.js'

/** Longer tails are indexed even if one read could take them. */
const BYPASSED_MAX = 1000

/**
 * - `plain`: the policy has no say, and the stream core delivers the next entries.
 * - `plan`: a ReadPlan takes retries, and new entries in ID order.
 * - `index`: a ReadPlan takes the turns of the group's scheduler.
 */
export type ReadPath = 'plain' | 'plan' | 'index'

export function readPathOf(ctx: CommandContext, group: StreamGroup, options: ReadOptions): ReadPath {
  // An idle policy is not opened, which is most of the cost of reading a packed stream.
  const idle = idlePolicyFor(group, options, ctx.nowMs)
  const room = idle === undefined ? -1 : (idle.maxPending ?? Infinity) - group.pendingCount
  const delivery = room >= options.count && !hasPendingAhead(group) ? undefined : deliveryOf(group)
  if (delivery === undefined || !hasSay(delivery, group, options, ctx.nowMs)) return 'plain'
  return delivery.isIndexed && !takesAllUnread(ctx, delivery, group, options) ? 'index' : 'plan'
}

/** As idlePolicyOf(), for a read of new entries. */
export function idlePolicyFor(group: StreamGroup, options: ReadOptions, nowMs: number): GroupPolicy | undefined {
  return options.claimIdleMs === undefined ? idlePolicyOf(group.stream as StreamValue, group, nowMs) : undefined
}

function hasSay(delivery: GroupDelivery, group: StreamGroup, options: ReadOptions, nowMs: number): boolean {
  const { policy, scheduler } = delivery
  if (delivery.mayAllowOnlyOne || scheduler.hasRoutes || delivery.tokensLeft(nowMs) < Infinity) return true
  if ((policy.orderBy !== undefined || delivery.isIndexed) && !delivery.isAllPlain) return true
  if (options.withAdded && mayHaveOtherAdd(delivery, group.lastDeliveredId)) return true
  if (scheduler.skips.isAmongNext(options.count)) return true
  if (options.claimIdleMs !== undefined || hasPendingAhead(group)) {
    return delivery.hasPolicy || scheduler.heldCount + scheduler.marks.count > 0
  }
  if (scheduler.heldCount > 0 && (scheduler.length(Queue.New) > 0 || scheduler.hasDueRetry(nowMs))) return true
  return !options.noAck && delivery.pendingRoom < options.count
}

/** Whether all that waits is plain, or the read takes all of it. */
function takesAllUnread(
  ctx: CommandContext,
  delivery: GroupDelivery,
  group: StreamGroup,
  options: ReadOptions,
): boolean {
  const { policy, scheduler } = delivery
  if (scheduler.backlog.indexedTo !== undefined || delivery.limitsTenants) return false
  if (delivery.isAllPlain) return true
  if (policy.orderBy !== undefined && delivery.jobs === undefined) return false
  if (delivery.mayAllowOnlyOne || options.claimIdleMs !== undefined || mayCutPlan(options)) return false
  if (scheduler.length(Queue.New) > 0 || scheduler.hasDueRetry(ctx.nowMs)) return false
  if (scheduler.purges.from !== undefined) return false
  const room = Math.min(delivery.pendingRoom, delivery.tokensLeft(ctx.nowMs), newEntriesMax(ctx, group, options))
  if (scheduler.backlog.tailCount > Math.min(options.count, room, BYPASSED_MAX)) return false
  return policy.orderBy === undefined || delivery.tail()?.hasLanes === false
}

/** Whether entries after the last delivered ID are pending. */
export function hasPendingAhead(group: StreamGroup): boolean {
  const last = group.lastPendingId()
  return last !== undefined && compareIds(last, group.lastDeliveredId) > 0
}

/** Whether MAXCOUNT or MAXSIZE may end a reply before a plan's own limits do. Framing at most doubles a reply. */
export function mayCutPlan({ countMax, sizeMax, keys }: ReadOptions): boolean {
  if (countMax !== undefined) return true
  return sizeMax !== undefined && (keys.length > 1 || sizeMax < 2 * DELIVERED_BYTES_MAX)
}

/** Whether a job from this entry on may have been added at another time than its entry ID has. */
export function mayHaveOtherAdd({ jobs }: GroupDelivery, id: StreamId): boolean {
  return jobs !== undefined && !idsTellAdds(jobs.policy, id)
}
