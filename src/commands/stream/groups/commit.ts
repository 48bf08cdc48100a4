// The second stage of every delivery and claim: it carries out a DeliveryPlan, which has read what the changes need.

import type { GroupConsumer } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { noteSeen } from './consumers.js'
import type { DeliveryPlan } from './delivery-plan.js'
import { ClaimOutcome, journalDelivery, reserveOutcomes } from './outcomes.js'

/**
 * Creates the consumer, changes the group, and journals that. If corrupt data stops it in the middle after all, the key
 * is quarantined.
 * @throws ReplyError before any change, when the journal has no room
 */
export function commit(ctx: CommandContext, plan: DeliveryPlan): void {
  const { target, recipient, extension } = plan
  const { key, group } = target
  const changes = plan.claims.length + plan.removed.length
  if (extension?.journalBytes !== undefined) ctx.reserveEffects(extension.journalBytes)
  const outcome = changes > 0 || plan.lastId !== undefined ? new ClaimOutcome(ctx, key, recipient, changes) : undefined
  if (outcome === undefined) reserveOutcomes(ctx, key, recipient, 0)
  try {
    const { consumer, created } = group.ensureConsumer(recipient.consumer, ctx.nowMs)
    if (created) ctx.notify('t', 'xgroup-createconsumer', key)
    if (ctx.session.actsForOthers !== true) noteSeen(ctx, consumer)
    ctx.keyspace.rows.misses.disarm()
    if (created && !(plan.impliesConsumer && (outcome !== undefined || plan.unread > 0)))
      ctx.effect('XGROUP', 'CREATECONSUMER', key, recipient.group, recipient.consumer)
    extension?.before?.()
    // Redis claims first. An extension may claim entries that the group has only just moved past.
    if (outcome !== undefined && extension === undefined) commitClaims(ctx, plan, consumer, outcome)
    if (plan.unread > 0) commitUnread(ctx, plan, consumer)
    if (outcome !== undefined && extension !== undefined) commitClaims(ctx, plan, consumer, outcome)
    extension?.after?.()
  } catch (error) {
    ctx.db.fenceIfTorn(error, key)
    throw error
  }
}

/** Commits a plan and those that follow it, and returns the last. */
export function commitAll(ctx: CommandContext, plan: DeliveryPlan): DeliveryPlan {
  for (commit(ctx, plan); plan.next !== undefined; commit(ctx, plan)) plan = plan.next()
  return plan
}

function commitUnread(ctx: CommandContext, plan: DeliveryPlan, consumer: GroupConsumer): void {
  const { target, runs, unread, noAck } = plan
  if (runs.length > 0) target.group.deliverRuns(runs, consumer, ctx.nowMs, noAck)
  else target.group.deliverUnread(consumer, unread, ctx.nowMs, noAck)
  if (!noAck) consumer.setActive(ctx.nowMs)
  journalDelivery(ctx, target, consumer.name, unread, noAck)
}

function commitClaims(ctx: CommandContext, plan: DeliveryPlan, consumer: GroupConsumer, outcome: ClaimOutcome): void {
  const { key, group } = plan.target
  const { claims, claimedMs = ctx.nowMs, lastId } = plan
  if (lastId !== undefined) group.raiseLastDeliveredId(lastId)
  if (claims.length > 0) group.setAllPending(claims, consumer, claimedMs)
  for (const { id, deliveries } of claims) outcome.assigned(id, deliveries)
  group.settlePending()
  for (const id of plan.removed) {
    group.ack(id)
    outcome.removed(id)
  }
  const isActive = claims.length > 0 && !plan.isHistory && ctx.session.actsForOthers !== true
  if (isActive) consumer.setActive(ctx.nowMs)
  // Those who wait for idle entries may find some earlier than they thought.
  if (claims.length > 0 && claimedMs < ctx.nowMs) ctx.wake(key)
  outcome.journal(claimedMs, isActive, lastId)
}
