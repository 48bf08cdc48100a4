// `XREADGROUP … >` on a group with a delivery policy: carries out a read plan, and tells blocked readers when to look.

import { oneMore } from '../../../types/stream/count.js'
import { HOLD_NEW, Queue } from '../../../types/queue/scheduler/hold.js'
import { Allowance } from '../../../types/queue/scheduler/allowance.js'
import { laneOf } from '../../../types/queue/scheduler/route.js'
import type { Turns } from '../../../types/queue/scheduler/turns.js'
import { idlePolicyOf } from '../../../types/queue/prefix/readiness.js'
import { mayBeCold, preloadEntries, preloadPending } from '../../../types/stream/preload.js'
import { preloadTurns } from '../../../types/queue/scheduler/preload-turns.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { GroupConsumer, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { catchUpWithTimer, reindexPending } from './group-timer.js'
import { jobsToChange } from '../jobs/job-store.js'
import { endRemovedAmong } from '../jobs/removed-jobs.js'
import { attemptsOf, mayHaveOtherAdd, NumberedReply } from '../../stream/read/numbered-reply.js'
import { DeliveriesReply } from '../../stream/groups/claim-read.js'
import { ClaimOutcome, deliverInBatches, journalDelivery } from '../../stream/groups/outcomes.js'
import type { ReadBudget } from '../../stream/read/budget.js'
import { ID_NEW } from '../../stream/read/options.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { EntriesReply } from '../../stream/read/read.js'
import type { StreamReply } from '../../stream/read/read.js'
import { nextRoomMs } from '../../stream/groups/disk-limits.js'
import { failExhausted } from './failures.js'
import { advanceIndex, nextAdvanceMs, STEP_ENTRIES } from './indexing.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { hasDelivery, PolicyOutcome } from './policy-outcome.js'
import type { KeyedGroup } from './policy-outcome.js'
import { bypassesIndex, hasPendingAhead, mayCutPlan, nextTurns, ReadPlan } from './read-plan.js'
import { takeTurns } from './read-turns.js'
import type { ReadTarget } from './read-turns.js'

/** An upper bound for what one entry adds to the journal. */
const ENTRY_JOURNAL_BYTES = 384
const PRELOAD_MAX = 1000
const CLEANUPS_MAX = 1000
/** A read that finds nothing takes so many further steps of indexing. */
const INDEX_STEPS_MAX = 16

/** False when the policy has no say in this read, which then takes the ordinary path. */
export function needsPlan(group: StreamGroup, options: ReadOptions, nowMs: number): boolean {
  const { delivery } = group
  if (delivery === undefined) return false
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

/** Whether a read of one packed stream can take the ordinary path, without opening the group's policy. */
export function skipsPolicy({ stream, group, id }: ReadTarget, options: ReadOptions, nowMs: number): boolean {
  const policy = id === ID_NEW && options.claimIdleMs === undefined ? idlePolicyOf(stream, group, nowMs) : undefined
  if (policy === undefined || hasPendingAhead(group)) return false
  return policy.maxPending === undefined || policy.maxPending - group.pendingCount >= options.count
}

/** Fetches the pages of the held entries that are due, and of the next cancelled entry. */
export function preloadHeld(stream: StreamValue, group: StreamGroup, options: ReadOptions, nowMs: number): void {
  const { scheduler } = group.delivery!
  scheduler.skips.isAmongNext(options.count)
  if (scheduler.heldCount === 0) return
  const ids: StreamId[] = []
  for (const queue of [Queue.Due, Queue.Retry, Queue.New]) {
    for (const id of scheduler.due(queue, nowMs)) if (ids.push(id) >= Math.min(options.count, PRELOAD_MAX)) break
  }
  preloadPending(group, ids, group.consumer(options.consumer))
  preloadEntries(stream, ids)
  group.rows.misses.gather(ids.length, i => void scheduler.holdOf(ids[i]))
  if (options.withDelivery) group.rows.misses.gather(ids.length, i => void scheduler.marks.of(ids[i]))
}

/**
 * Before a read in which some group has a policy: applies the timeouts and does the indexing that the timer has not
 * reached yet.
 * @returns the streams to serve, a single one perhaps with its `plan`
 */
export function prepareTargets<T extends ReadTarget>(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly T[],
): readonly T[] {
  for (const target of targets) {
    if (!hasDelivery(target)) continue
    catchUpWithTimer(ctx, target)
    if (target.id !== ID_NEW || !target.group.delivery!.isIndexed) continue
    if (targets.length === 1 && bypassesIndex(ctx, target.group, options)) continue
    catchUpWithIndex(ctx, target, options.count)
    const isAlone = targets.length === 1 && !mayCutPlan(options)
    const turns = !isAlone || ctx.keyspace.rows.misses.isCold ? preloadNextTurns(ctx, target, options) : undefined
    // Claims come first, and use up tokens.
    const decided = options.claimIdleMs === undefined ? turns : undefined
    // Now, while the read can still wait for pages.
    if (isAlone) return [{ ...target, plan: new ReadPlan(ctx, target.group, options, undefined, decided) }]
  }
  return targets.length === 1 || options.noAck ? targets : takeTurns(ctx, options, targets)
}

function catchUpWithIndex(ctx: CommandContext, target: KeyedGroup, wanted: number): void {
  const delivery = target.group.delivery!
  const { backlog } = delivery.scheduler
  const max = Math.min(Math.max(wanted, STEP_ENTRIES), PRELOAD_MAX)
  const isShort = backlog.count > 0 && backlog.count < wanted && delivery.hasPlainTail
  for (let step = 0; step < INDEX_STEPS_MAX; step++) {
    if (delivery.reindexFrom !== undefined) PolicyOutcome.record(ctx, target, reindexPending)
    else if (!isShort && nextAdvanceMs(ctx, target.group) > ctx.nowMs) return
    advanceIndex(ctx, target, max, wanted)
    if (delivery.reindexFrom === undefined && delivery.scheduler.tenants.readyCount > 0) return
  }
}

function preloadNextTurns(ctx: CommandContext, { stream, group }: KeyedGroup, options: ReadOptions): Turns | undefined {
  const delivery = group.delivery!
  return preloadTurns(stream, delivery.scheduler, options.count, count => {
    return nextTurns(ctx, group, { ...options, count }, new Allowance(delivery, ctx.nowMs, options.noAck))
  })
}

/** Whether a read would deliver something, or get closer to it. */
export function canProgress(ctx: CommandContext, group: StreamGroup, options: ReadOptions): boolean {
  if (group.delivery!.tokensLeft(ctx.nowMs) < 1) return false
  if (options.claimIdleMs === undefined && group.delivery!.awaitsMatch) return false
  const needsStep =
    group.delivery!.reindexFrom === undefined && !group.delivery!.isAllPlain && nextAdvanceMs(ctx, group) <= ctx.nowMs
  return needsStep || !ReadPlan.probe(ctx, group, options).isEmpty
}

/** Milliseconds until a blocked reader should look again without being woken; Infinity for never. */
export function nextPollMs(ctx: CommandContext, group: StreamGroup | undefined, options: ReadOptions): number {
  const delivery = group?.delivery
  if (group === undefined || delivery === undefined || delivery.reindexFrom !== undefined) return Infinity
  const tokenMs = delivery.nextTokenMs(ctx.nowMs)
  if (tokenMs > 0) return tokenMs
  if (needsPlan(group, options, ctx.nowMs) && canProgress(ctx, group, options)) return 1
  return Math.min(Math.max(delivery.scheduler.firstDueMs(Queue.Retry) - ctx.nowMs, 1), nextRoomMs(ctx, group))
}

/** Undefined when there is nothing to deliver. */
export function readWithPolicy(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup & { readonly plan?: ReadPlan },
  consumer: GroupConsumer,
  budget: ReadBudget | undefined,
): StreamReply | undefined {
  // Removing an entry may unblock the next one in its lane.
  for (let cleanups = 0; cleanups < CLEANUPS_MAX;) {
    const plan = (cleanups === 0 ? target.plan : undefined) ?? new ReadPlan(ctx, target.group, options, budget)
    if (plan.isEmpty) break
    // The reply is built first, because it needs the entries' marks, which a read with NOACK removes.
    const reply = plan.count > 0 ? replyOf(target, plan, options, ctx.nowMs) : undefined
    carryOut(ctx, options, target, consumer, plan)
    if (reply !== undefined || (options.sliceMs !== undefined && plan.blocked.length > 0)) return reply
    cleanups += plan.cleanups
  }
  return undefined
}

function carryOut(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  consumer: GroupConsumer,
  plan: ReadPlan,
): void {
  const { key, stream, group } = target
  const { nowMs } = ctx
  // All at once: entries that the group has moved past must become pending.
  const entries = plan.count + plan.cleanups
  const nameBytes = key.length + group.name.length + consumer.name.length
  ctx.reserveEffects(entries * ENTRY_JOURNAL_BYTES + Math.ceil(6 + entries / 512) * (nameBytes + 1024))
  const claims = new ClaimOutcome(ctx, key, options, plan.count)
  const fresh = plan.usesIndex ? [] : plan.deliveries.filter(({ row }) => row === undefined)
  const skips = plan.advance > fresh.length
  if (plan.usesIndex) {
    PolicyOutcome.record(ctx, target, outcome => outcome.serve(plan.deliveries, options.noAck))
    if (mayBeCold(stream)) for (const { id } of plan.deliveries) stream.entryCache.delete(id)
  } else if (plan.advance > 0) {
    const read = { group: group.name, consumer: consumer.name, noAck: options.noAck || skips }
    deliverInBatches(group, consumer, plan.advance, nowMs, read.noAck)
    if (!read.noAck) consumer.setActive(nowMs)
    journalDelivery(ctx, key, read, group, plan.advance)
  }
  if (!options.noAck && plan.count > 0) {
    const assigned = plan.usesIndex || skips ? plan.deliveries : plan.deliveries.filter(({ row }) => row !== undefined)
    for (const { id, row } of assigned) {
      const deliveries = oneMore(row?.deliveries ?? 0)
      group.setPending(id, consumer, nowMs, deliveries)
      claims.assigned(id, deliveries)
    }
    group.settlePending()
    consumer.setActive(nowMs)
    claims.journal(nowMs, true)
  }
  PolicyOutcome.record(ctx, target, outcome => {
    for (const { id, row } of plan.deliveries) if (options.noAck && row !== undefined) outcome.ack(id)
    for (const { id, route } of fresh) if (!options.noAck && laneOf(route) !== '') outcome.setRoute(id, route)
    for (const { id, route } of plan.blocked) outcome.hold(id, 0, HOLD_NEW, route)
    for (const id of plan.deleted) outcome.ack(id, 'deleted')
    for (const id of plan.purged) outcome.ack(id)
    outcome.drop(plan.dropped)
    if (plan.advance > 0) outcome.dropStaleSkips()
    outcome.charge(plan.count)
    if (plan.usesIndex) raiseLowWaterMark(outcome)
    outcome.count('redelivered', plan.deliveries.filter(({ isRetry }) => isRetry).length)
    outcome.count('filtered', plan.filtered)
  })
  failExhausted(ctx, target, plan.exhausted)
  const jobs = options.noAck ? jobsToChange(ctx, key, stream, group) : undefined
  if (jobs !== undefined)
    endRemovedAmong(
      ctx,
      jobs,
      plan.deliveries.map(({ id }) => id),
    )
}

function replyOf({ key, group }: KeyedGroup, plan: ReadPlan, options: ReadOptions, nowMs: number): StreamReply {
  const { deliveries } = plan
  if (options.claimIdleMs === undefined) {
    const slices = deliveries.map(({ entry }) => entry)
    if (!options.withDelivery) return new EntriesReply(key, slices)
    return new NumberedReply(key, slices, attemptsOf(group.delivery!, deliveries, options.withAdded))
  }
  const retries = deliveries.flatMap(({ row, entry, isRetry }) => (isRetry ? [{ row: row!, entry }] : []))
  const others = deliveries.flatMap(({ entry, isRetry }) => (isRetry ? [] : [entry]))
  return new DeliveriesReply(key, retries, others, nowMs)
}
