// What an XREADGROUP takes from one stream. Nothing here changes data.

import { nextId } from '../../../base/stream-id.js'
import { oneMore } from '../../../types/stream/count.js'
import { countEntries } from '../../../types/stream/entries/entry-run.js'
import { preloadClaims } from '../../../types/stream/preload.js'
import type { CommandContext } from '../../table/context.js'
import type { ReadBudget } from '../read/budget.js'
import { NumberedReply } from '../read/numbered-reply.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { EntriesReply, rangeReply } from '../read/replies.js'
import type { FoundGroup, ReadTarget } from '../target.js'
import { claimable, DELIVERY_BYTES, DeliveriesReply, MemoryBudget } from './claim-read.js'
import { DeliveryPlan } from './delivery-plan.js'
import type { ChosenTarget } from './delivery-plan.js'
import { newEntriesMax } from './disk-limits.js'
import { planHistory } from './history.js'
import { heldEntriesMax } from './read-steps.js'

/** @throws PageMiss, CorruptionError */
export function planRead(
  ctx: CommandContext,
  options: ReadOptions,
  target: ChosenTarget,
  budget: ReadBudget | undefined,
): DeliveryPlan {
  if (target.id !== ID_NEW) return planHistory(ctx, options, target, budget)
  if (target.plan !== undefined) return target.plan(options, budget)
  if (options.claimIdleMs !== undefined) return planWithClaims(ctx, options, target, budget)
  const plan = new DeliveryPlan(target, options)
  const max = target.group.hasNew() ? Math.min(options.count, newEntriesMax(ctx, target.group, options)) : 0
  if (max === 0) return plan
  const { key } = target
  const { runs } = plan.takeUnread(
    budget === undefined
      ? heldEntriesMax(ctx, options, target, max)
      : upcoming(target, max, budget, options.withDelivery ? DELIVERY_BYTES : 0),
  )
  if (options.withDelivery) plan.reply = new NumberedReply(key, runs)
  else plan.reply = budget === undefined ? rangeReply(ctx, key, runs) : new EntriesReply(key, runs)
  return plan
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
): DeliveryPlan {
  const { key, group } = target
  const plan = new DeliveryPlan(target, options)
  const memory = new MemoryBudget(budget)
  const claimed = claimable(group, { nowMs: ctx.nowMs, idleMsMin: options.claimIdleMs!, max: options.count }, memory)
  preloadClaims(group, claimed, group.consumer(options.consumer))
  plan.claims = claimed.map(({ row }) => ({ id: row.id, deliveries: oneMore(row.deliveries) }))
  const rest = memory.isFull ? 0 : Math.min(options.count - claimed.length, newEntriesMax(ctx, group, options))
  plan.takeUnread(budget === undefined ? rest : upcoming(target, rest, budget, DELIVERY_BYTES))
  if (claimed.length + plan.unread > 0) plan.reply = new DeliveriesReply(key, claimed, plan.runs, ctx.nowMs)
  return plan
}
