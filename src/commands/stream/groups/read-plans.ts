// What an XREADGROUP takes from one stream. Nothing here changes data.

import { nextId } from '../../../base/stream-id.js'
import { oneMore } from '../../../types/stream/count.js'
import { countEntries } from '../../../types/stream/entries/entry-run.js'
import { preloadClaims } from '../../../types/stream/preload.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import { ALWAYS_SHORT_BYTES } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import { COUNT_ALL } from '../arguments.js'
import { ReadBudget } from '../read/budget.js'
import { NumberedReply, writeNumberedRun } from '../read/numbered-reply.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { bytesIn, EntriesReply, longEntriesReply, rangeReply } from '../read/replies.js'
import type { StreamReply } from '../read/replies.js'
import { atOnceBytesMax } from '../read/reply-size.js'
import type { FoundGroup, KeyedGroup, ReadTarget } from '../target.js'
import { claimable, ClaimRoom, DELIVERY_BYTES, DeliveriesReply } from './claim-read.js'
import { DELIVERED_BYTES_MAX, fittingCount, heldBytesMax, recordBytesOf } from './delivery-bound.js'
import { DeliveryPlan, unreadOf } from './delivery-plan.js'
import type { ChosenTarget } from './delivery-plan.js'
import { newEntriesMax } from './disk-limits.js'
import { planHistory } from './history.js'

/**
 * @param budget what MAXCOUNT and MAXSIZE leave
 * @param bytesMax the stream's share of the bound on a delivery
 * @param fetched what fetchUnread() has given
 * @throws PageMiss, CorruptionError
 */
export function planRead(
  ctx: CommandContext,
  options: ReadOptions,
  target: ChosenTarget,
  budget: ReadBudget | undefined,
  bytesMax: number,
  fetched?: readonly WireSlice[],
): DeliveryPlan {
  if (fetched !== undefined && budget === undefined && fitsEasily(ctx, options, target, fetched, bytesMax))
    return planNew(ctx, options, target, options.count, fetched)
  if (target.id !== ID_NEW) return planHistory(ctx, options, target, budget)
  if (target.plan !== undefined || options.claimIdleMs !== undefined) bytesMax = heldBytesMax(ctx, bytesMax)
  // An extension keeps to the whole bound by itself.
  if (target.plan !== undefined)
    return target.plan(
      options,
      budget ?? (bytesMax < DELIVERED_BYTES_MAX ? new ReadBudget(COUNT_ALL, bytesMax) : undefined),
    )
  if (options.claimIdleMs !== undefined) return planWithClaims(ctx, options, target, budget, bytesMax)
  const count = newCount(ctx, options, target, options.count, bytesMax)
  if (budget === undefined) return planNew(ctx, options, target, count)
  return planNew(ctx, options, target, upcoming(target, count, budget, options.withDelivery ? DELIVERY_BYTES : 0))
}

/** Whether newCount() would allow them all. It estimates their bytes, so they must be far from the bound. */
function fitsEasily(
  ctx: CommandContext,
  options: ReadOptions,
  { group }: FoundGroup,
  runs: readonly WireSlice[],
  bytesMax: number,
): boolean {
  const count = countEntries(runs)
  return 2 * (bytesIn(runs) + count * recordBytesOf(options)) <= bytesMax && count <= newEntriesMax(ctx, group, options)
}

/** How many of `max` new entries the disk and the bound allow. */
function newCount(ctx: CommandContext, options: ReadOptions, found: FoundGroup, max: number, bytesMax: number): number {
  if (max <= 0 || !found.group.hasNew()) return 0
  return fittingCount(found, options, Math.min(max, newEntriesMax(ctx, found.group, options)), bytesMax)
}

/** Each server reuses one plan for the reads of one stream, because those are the most frequent commands. */
const reusedPlans = new WeakMap<CommandContext, DeliveryPlan>()

/** Takes the group's next `max` entries. @param known those entries, if the caller has them */
export function planNew(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  max: number,
  known?: readonly WireSlice[],
): DeliveryPlan {
  const isOnly = options.keys.length === 1
  let plan = isOnly ? reusedPlans.get(ctx)?.restart(target, options) : undefined
  if (plan === undefined) {
    plan = new DeliveryPlan(target, options)
    if (isOnly) reusedPlans.set(ctx, plan)
  }
  const { runs } = plan.takeUnread(max, known)
  if (runs.length === 0) return plan
  if (bytesIn(runs) > ALWAYS_SHORT_BYTES) plan.reply = replyOf(ctx, options, plan)
  else plan.reply = options.withDelivery ? new NumberedReply(target.key, runs) : new EntriesReply(target.key, runs)
  return plan
}

/** A reply that is too long to be held for its client is sent from a snapshot. */
function replyOf(ctx: CommandContext, { withDelivery, keys, noAck }: ReadOptions, plan: DeliveryPlan): StreamReply {
  const { target, runs, unread } = plan
  const { key } = target
  // The plans of several streams are made before any is written, and together they may fill the bound on a delivery.
  const othersBytes = ctx.replyRoom < DELIVERED_BYTES_MAX ? ctx.replyRoom * (1 - 1 / keys.length) : 0
  // Numbered entries are copied, so they get the least share of the replies' memory.
  if (bytesIn(runs) <= atOnceBytesMax(ctx, withDelivery ? Infinity : keys.length, othersBytes))
    return withDelivery ? new NumberedReply(key, runs) : rangeReply(ctx, key, runs)
  const reply = longEntriesReply(key, unreadOf(target, unread)!.open(), withDelivery ? writeNumberedRun : undefined)
  reply.rest!.isOnlyCopy = noAck
  return reply
}

/** How many of the next `max` entries fit the budget. They are charged to it. */
export function upcoming({ stream, group }: FoundGroup, max: number, budget: ReadBudget, extraBytes: number): number {
  const start = nextId(group.lastDeliveredId)
  return start === undefined ? 0 : countEntries(budget.read(stream, start, max, extraBytes))
}

/** CLAIM: idle entries first, then new ones, and COUNT of both together. */
function planWithClaims(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  budget: ReadBudget | undefined,
  bytesMax: number,
): DeliveryPlan {
  const { key, group } = target
  const plan = new DeliveryPlan(target, options)
  const room = new ClaimRoom(bytesMax, budget)
  const claimed = claimable(group, { nowMs: ctx.nowMs, idleMsMin: options.claimIdleMs!, max: options.count }, room)
  preloadClaims(group, claimed, group.consumer(options.consumer))
  plan.claims = claimed.map(({ row }) => ({ id: row.id, deliveries: oneMore(row.deliveries) }))
  const rest = room.isFull ? 0 : newCount(ctx, options, target, options.count - claimed.length, bytesMax - room.bytes)
  plan.takeUnread(budget === undefined ? rest : upcoming(target, rest, budget, DELIVERY_BYTES))
  if (claimed.length + plan.unread > 0) plan.reply = new DeliveriesReply(key, claimed, plan.runs, ctx.nowMs)
  return plan
}
