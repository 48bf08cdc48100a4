// `XREADGROUP … >` on a group with a delivery policy: carries out a read plan, and tells blocked readers when to look.

import { oneMore } from '../../../types/stream/count.js'
import { HOLD_NEW, Queue } from '../../../types/stream/delivery/delivery-index.js'
import { preloadEntries, preloadPending } from '../../../types/stream/preload.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Consumer, ConsumerGroup, Stream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { catchUpWithTimer } from '../group-timer.js'
import { DeliveriesReply } from '../stream-claim-read.js'
import { ClaimOutcome, deliverInBatches, journalDelivery } from '../stream-outcomes.js'
import type { ReadBudget } from '../stream-read-budget.js'
import type { ReadOptions } from '../stream-read-options.js'
import { EntriesReply } from '../stream-read.js'
import type { StreamReply } from '../stream-read.js'
import { nextRoomMs } from './disk-limits.js'
import { failExhausted } from './failures.js'
import { hasDelivery, PolicyOutcome } from './policy-outcome.js'
import type { KeyedGroup } from './policy-outcome.js'
import { hasPendingAhead, pendingRoom, ReadPlan } from './read-plan.js'
import { takeTurns } from './read-turns.js'
import type { ReadTarget } from './read-turns.js'

/** An upper bound for what one entry adds to the journal. */
const ENTRY_JOURNAL_BYTES = 320
const PRELOAD_MAX = 1000
const CLEANUPS_MAX = 1000

/** False when the policy has no say in this read, which then takes the ordinary path. */
export function needsPlan(group: ConsumerGroup, options: ReadOptions, nowMs: number): boolean {
  const { delivery } = group
  if (delivery === undefined) return false
  const { policy, index } = delivery
  if (policy.orderBy !== undefined || policy.maxDeliver === 1 || index.hasLanes) return true
  if (options.claimIdleMs !== undefined || hasPendingAhead(group)) return delivery.hasPolicy || index.heldCount > 0
  if (index.heldCount > 0 && (index.length(Queue.New) > 0 || index.firstDueMs(Queue.Retry) <= nowMs)) return true
  return pendingRoom(group, delivery, options.noAck) < options.count
}

/** Fetches the pages of the held entries that are due. */
export function preloadHeld(stream: Stream, group: ConsumerGroup, options: ReadOptions, nowMs: number): void {
  const { index } = group.delivery!
  if (index.heldCount === 0) return
  const ids: StreamId[] = []
  for (const queue of [Queue.Retry, Queue.New]) {
    for (const id of index.due(queue, nowMs)) if (ids.push(id) >= Math.min(options.count, PRELOAD_MAX)) break
  }
  preloadPending(group, ids, group.consumer(options.consumer))
  preloadEntries(stream, ids)
  group.rows.misses.gather(ids.length, i => void index.holdOf(ids[i]))
}

/**
 * Before a read in which some group has a policy: applies the timeouts that the timer has not reached yet.
 * @returns the streams to serve
 */
export function prepareTargets<T extends ReadTarget>(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly T[],
): readonly T[] {
  for (const target of targets) if (hasDelivery(target)) catchUpWithTimer(ctx, target)
  return targets.length === 1 || options.noAck ? targets : takeTurns(ctx, options, targets)
}

/** Whether a read would deliver something, or get closer to it. */
export function canProgress(ctx: CommandContext, group: ConsumerGroup, options: ReadOptions): boolean {
  return !ReadPlan.probe(ctx, group, options).isEmpty
}

/** Milliseconds until a blocked reader should look again without being woken; Infinity for never. */
export function nextLookMs(ctx: CommandContext, group: ConsumerGroup | undefined, options: ReadOptions): number {
  const delivery = group?.delivery
  if (group === undefined || delivery === undefined || delivery.reindexFrom !== undefined) return Infinity
  if (needsPlan(group, options, ctx.nowMs) && canProgress(ctx, group, options)) return 1
  return Math.min(Math.max(delivery.index.firstDueMs(Queue.Retry) - ctx.nowMs, 1), nextRoomMs(ctx, group))
}

/** Undefined when there is nothing to deliver. */
export function readWithPolicy(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  consumer: Consumer,
  budget: ReadBudget | undefined,
): StreamReply | undefined {
  // Removing an entry may unblock the next one in its lane.
  for (let cleanups = 0; cleanups < CLEANUPS_MAX;) {
    const plan = new ReadPlan(ctx, target.group, options, budget)
    if (plan.isEmpty) break
    carryOut(ctx, options, target, consumer, plan)
    if (plan.count > 0) return replyOf(target.key, plan, options, ctx.nowMs)
    cleanups += plan.deleted.length + plan.exhausted.length + plan.advance
  }
  return undefined
}

function carryOut(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  consumer: Consumer,
  plan: ReadPlan,
): void {
  const { key, group } = target
  const { nowMs } = ctx
  // All at once: entries that the group has moved past must become pending.
  const entries = plan.advance + plan.pending.length + plan.deleted.length
  const nameBytes = key.length + group.name.length + consumer.name.length
  ctx.reserveEffects(entries * ENTRY_JOURNAL_BYTES + Math.ceil(4 + entries / 512) * (nameBytes + 1024))
  const claims = new ClaimOutcome(ctx, key, options, plan.count)
  const skips = plan.advance > plan.fresh.length
  if (plan.advance > 0) {
    const read = { group: group.name, consumer: consumer.name, noAck: options.noAck || skips }
    deliverInBatches(group, consumer, plan.advance, nowMs, read.noAck)
    journalDelivery(ctx, key, read, group, plan.advance)
  }
  const assigned = plan.pending.map(({ row }) => ({ id: row.id, deliveries: oneMore(row.deliveries) }))
  if (skips) for (const { id } of plan.fresh) assigned.push({ id, deliveries: 1 })
  if (!options.noAck && plan.count > 0) {
    for (const { id, deliveries } of assigned) {
      group.setPending(id, consumer, nowMs, deliveries)
      claims.assigned(id, deliveries)
    }
    group.settlePending()
    consumer.setActive(nowMs)
    claims.journal(nowMs, true)
  }
  PolicyOutcome.record(ctx, target, outcome => {
    if (options.noAck) for (const { row } of plan.pending) outcome.ack(row.id)
    else for (const { id, lane } of plan.fresh) if (lane !== undefined) outcome.setLane(id, lane)
    for (const { id, lane } of plan.blocked) outcome.hold(id, 0, HOLD_NEW, lane)
    for (const id of plan.deleted) outcome.ack(id, 'deleted')
    outcome.count('redelivered', plan.retries)
  })
  failExhausted(ctx, target, plan.exhausted)
}

function replyOf(key: string, plan: ReadPlan, options: ReadOptions, nowMs: number): StreamReply {
  const entries = [...plan.pending, ...plan.fresh].map(({ entry }) => entry)
  if (options.claimIdleMs === undefined) return new EntriesReply(key, entries)
  return new DeliveriesReply(key, plan.pending.slice(0, plan.retries), entries.slice(plan.retries), nowMs)
}
