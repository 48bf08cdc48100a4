// `XREADGROUP … >` on a group with a delivery policy: turns its choice into a plan, and tells blocked readers when to
// look.

import { deliveryOf, isQuiet } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { timeOf } from '../../../types/queue/policy/aging.js'
import { letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import { oneMore } from '../../../types/stream/count.js'
import { HOLD_NEW, Queue } from '../../../types/queue/scheduler/hold.js'
import { Allowance } from '../../../types/queue/scheduler/allowance.js'
import { laneOf } from '../../../types/queue/scheduler/route.js'
import type { Turns } from '../../../types/queue/scheduler/turns.js'
import { forgetKept, preloadDelivery, preloadEntries, preloadPending } from '../../../types/stream/preload.js'
import { preloadTurns } from '../../../types/queue/scheduler/preload-turns.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamValue, StreamGroup, WireSlice } from '../../../types/stream/stream-api.js'
import { pagedGroup } from '../../stream/forms.js'
import type { Attempt, Attempts } from '../../stream/read/numbered-reply.js'
import { EntriesReply } from '../../stream/read/replies.js'
import type { StreamReply } from '../../stream/read/replies.js'
import type { KeyedGroup, ReadTarget } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'
import { nextRoomMs } from './disk-limits.js'
import { catchUpWithTimer, reindexPending } from './group-timer.js'
import { jobsToChange } from '../jobs/job-store.js'
import { endRemovedAmong } from '../jobs/removed-jobs.js'
import { AFTER_UNANSWERED, LAST_ATTEMPT, NumberedReply } from '../../stream/read/numbered-reply.js'
import { DeliveriesReply } from '../../stream/groups/claim-read.js'
import { DeliveryPlan } from '../../stream/groups/delivery-plan.js'
import type { ChosenTarget } from '../../stream/groups/delivery-plan.js'
import type { ReadBudget } from '../../stream/read/budget.js'
import { ID_NEW } from '../../stream/read/options.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { failExhausted } from './failures.js'
import { advanceIndex, nextAdvanceMs, STEP_ENTRIES } from './indexing.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { hasDelivery, PolicyOutcome } from './policy-outcome.js'
import { idlePolicyFor, mayCutPlan, mayHaveOtherAdd, readPathOf } from './read-path.js'
import { nextTurns, ReadPlan } from './read-plan.js'
import type { Planned } from './read-plan.js'
import { takeTurns } from './read-turns.js'

/** An upper bound for what one entry adds to the journal. */
const ENTRY_JOURNAL_BYTES = 384
const PRELOAD_MAX = 1000
const LIMITED_POLL_MS = 100
const CLEANUPS_MAX = 1000
/** A read that finds nothing takes so many further steps of indexing. */
const INDEX_STEPS_MAX = 16

/** A single target may come with its choice. */
type PlannedTarget = ReadTarget & { readonly choice?: ReadPlan }

/** See CommandExtension.choose(). */
export function choose(
  ctx: CommandContext,
  options: ReadOptions,
  found: readonly ReadTarget[],
): readonly ChosenTarget[] {
  const letterKeys = found.length > 1 ? new Set(found.map(target => letterKeyOf(ctx, target))) : undefined
  // A dead letter promotes its stream, which must not happen while the read holds that.
  const targets = found.map(target =>
    letterKeys?.has(target.key) === true ? { ...target, ...pagedGroup(ctx, target.key, target.group.name) } : target,
  )
  if (targets.some(mayHaveColdHolds))
    ctx.keyspace.rows.misses.gather(targets.length, i => preloadHeld(targets[i], options, ctx.nowMs))
  const prepared = prepareTargets(ctx, options, targets)
  const keys = letterKeys && new Set<string>()
  return (prepared ?? targets).map((target: PlannedTarget): ChosenTarget => {
    const { key, group } = target
    // The plan of an earlier stream may change this one.
    const mayChange = letterKeys?.has(key) === true || keys?.has(key) === true
    keys?.add(key)
    if (target.id !== ID_NEW) return target
    const isChosen =
      target.choice !== undefined ||
      (prepared !== undefined && readPathOf(ctx, group, options) !== 'plain') ||
      (mayChange && hasDelivery(target))
    return isChosen ? { ...target, plan: (read, budget) => planWithPolicy(ctx, read, target, budget) } : target
  })
}

function letterKeyOf(ctx: CommandContext, { key, group }: ReadTarget): string | undefined {
  return letterTargetOf(queuesOf(ctx.db), key, deliveryOf(group)?.policy)
}

function mayHaveColdHolds({ id, stream, group }: ReadTarget): boolean {
  return id === ID_NEW && stream.mayBeCold && !isQuiet(stream) && (!group.isIndexed || group.extension!.isAllPlain)
}

/** Fetches the pages of the held entries that are due, and of the next cancelled entry. */
function preloadHeld(target: ReadTarget, options: ReadOptions, nowMs: number): void {
  const { stream, group } = target
  const scheduler = mayHaveColdHolds(target) ? deliveryOf(group)?.scheduler : undefined
  if (scheduler === undefined) return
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

/** Applies the timeouts and does the indexing that the timer has not reached yet. Undefined if all read plainly. */
export function prepareTargets(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly ReadTarget[],
): readonly PlannedTarget[] | undefined {
  const isSingle = targets.length === 1
  if (isSingle && targets[0].id === ID_NEW && idlePolicyFor(targets[0].group, options, ctx.nowMs) !== undefined) {
    return readPathOf(ctx, targets[0].group, options) === 'plain' ? undefined : targets
  }
  if (!targets.some(hasDelivery)) return undefined
  for (const target of targets) {
    if (!hasDelivery(target)) continue
    catchUpWithTimer(ctx, target)
    if (target.id !== ID_NEW || !target.group.isIndexed) continue
    const path = isSingle ? readPathOf(ctx, target.group, options) : 'index'
    if (path !== 'index') return path === 'plain' ? undefined : targets
    catchUpWithIndex(ctx, target, options.count)
    const isAlone = isSingle && !mayCutPlan(options)
    const turns = !isAlone || ctx.keyspace.rows.misses.isCold ? preloadNextTurns(ctx, target, options) : undefined
    // Claims come first, and use up tokens.
    const decided = options.claimIdleMs === undefined ? turns : undefined
    // Now, while the read can still wait for pages.
    if (isAlone) return [{ ...target, choice: new ReadPlan(ctx, target.group, options, undefined, decided) }]
  }
  return isSingle || options.noAck ? targets : takeTurns(ctx, options, targets)
}

function catchUpWithIndex(ctx: CommandContext, target: KeyedGroup, wanted: number): void {
  const delivery = deliveryOf(target.group)!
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
  const delivery = deliveryOf(group)!
  return preloadTurns(stream, delivery.scheduler, options.count, count => {
    return nextTurns(ctx, group, { ...options, count }, new Allowance(delivery, ctx.nowMs, options.noAck))
  })
}

export function canProgress(ctx: CommandContext, group: StreamGroup, options: ReadOptions): boolean | undefined {
  if (readPathOf(ctx, group, options) === 'plain') return undefined
  const delivery = deliveryOf(group)!
  if (delivery.tokensLeft(ctx.nowMs) < 1) return false
  if (options.claimIdleMs === undefined && delivery.awaitsMatch) return false
  const needsStep = delivery.reindexFrom === undefined && !delivery.isAllPlain && nextAdvanceMs(ctx, group) <= ctx.nowMs
  return needsStep || !ReadPlan.probe(ctx, group, options).isEmpty
}

export function nextPollMs(ctx: CommandContext, group: StreamGroup, options: ReadOptions, claimMs = Infinity): number {
  const delivery = deliveryOf(group)
  if (delivery === undefined) return claimMs
  // An idle entry that a limit holds back stays due, and is not worth frequent checks.
  const isLimited = claimMs < LIMITED_POLL_MS && (delivery.limitsTenants || delivery.tokensLeft(ctx.nowMs) < 1)
  return Math.min(policyPollMs(ctx, delivery, group, options), isLimited ? LIMITED_POLL_MS : claimMs)
}

function policyPollMs(ctx: CommandContext, delivery: GroupDelivery, group: StreamGroup, options: ReadOptions): number {
  if (delivery.reindexFrom !== undefined) return Infinity
  const tokenMs = delivery.nextTokenMs(ctx.nowMs)
  if (tokenMs > 0) return tokenMs
  if (canProgress(ctx, group, options) === true) return 1
  return Math.min(Math.max(delivery.scheduler.firstDueMs(Queue.Retry) - ctx.nowMs, 1), nextRoomMs(ctx, group))
}

/** See ChosenTarget.plan. @param cleanups the entries that earlier plans of this read have disposed of */
export function planWithPolicy(
  ctx: CommandContext,
  options: ReadOptions,
  target: PlannedTarget,
  budget: ReadBudget | undefined,
  cleanups = 0,
): DeliveryPlan {
  const { key, stream, group } = target
  const choice = (cleanups === 0 ? target.choice : undefined) ?? new ReadPlan(ctx, group, options, budget)
  const plan = new DeliveryPlan(target, options)
  if (choice.isEmpty) return plan
  const { deliveries, usesIndex, advance } = choice
  const fresh = usesIndex ? [] : deliveries.filter(({ row }) => row === undefined)
  const skips = advance > fresh.length
  plan.unread = usesIndex ? 0 : advance
  plan.noAck ||= skips
  if (!options.noAck) {
    const assigned = usesIndex || skips ? deliveries : deliveries.filter(({ row }) => row !== undefined)
    plan.claims = assigned.map(({ id, row }) => ({ id, deliveries: oneMore(row?.deliveries ?? 0) }))
  }
  if (stream.mayBeCold) preloadCommit(stream, plan)
  // All at once: entries that the group has moved past must become pending.
  const entries = choice.count + choice.cleanups
  const nameBytes = key.length + group.name.length + options.consumer.length
  plan.extension = {
    journalBytes: entries * ENTRY_JOURNAL_BYTES + Math.ceil(6 + entries / 512) * (nameBytes + 1024),
    before() {
      if (!usesIndex) return
      PolicyOutcome.record(ctx, target, outcome => outcome.serve(deliveries, options.noAck))
      forgetKept(stream, deliveries)
    },
    after: () => finish(ctx, options, target, choice, fresh),
  }
  plan.writesElsewhere = choice.exhausted.length > 0
  const done = cleanups + choice.cleanups
  if (choice.count > 0) plan.reply = replyOf(target, choice, options, ctx.nowMs)
  // Removing an entry may unblock the next one in its lane.
  else if (done < CLEANUPS_MAX && (options.sliceMs === undefined || choice.blocked.length === 0))
    plan.next = () => planWithPolicy(ctx, options, target, budget, done)
  return plan
}

/** Reads the pages of the PEL that the plan changes. */
function preloadCommit(
  stream: StreamValue,
  { target: { group }, recipient, unread, noAck, claims }: DeliveryPlan,
): void {
  const consumer = group.consumer(recipient.consumer)
  if (unread > 0) preloadDelivery(stream, group, consumer, { count: unread, noAck })
  const ids = claims.map(({ id }) => id)
  preloadPending(group, ids, consumer)
}

/** What the policy changes once the entries are delivered. @param fresh the new entries among them */
function finish(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  plan: ReadPlan,
  fresh: readonly Planned[],
): void {
  const { key, stream, group } = target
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
  if (jobs === undefined) return
  const ids = plan.deliveries.map(({ id }) => id)
  endRemovedAmong(ctx, jobs, ids)
}

function replyOf({ key, group }: KeyedGroup, plan: ReadPlan, options: ReadOptions, nowMs: number): StreamReply {
  const { deliveries } = plan
  if (options.claimIdleMs === undefined) {
    const slices = deliveries.map(({ entry }) => entry)
    if (!options.withDelivery) return new EntriesReply(key, slices)
    return new NumberedReply(key, slices, attemptsOf(deliveryOf(group)!, deliveries, options.withAdded))
  }
  const retries = deliveries.flatMap(({ row, entry, isRetry }) => (isRetry ? [{ row: row!, entry }] : []))
  const others = deliveries.flatMap(({ entry, isRetry }) => (isRetry ? [] : [entry]))
  return new DeliveriesReply(key, retries, others, nowMs)
}

/** What WITHDELIVERY tells. Call before the entries are delivered. */
function attemptsOf(delivery: GroupDelivery, planned: readonly Planned[], withAdded: boolean): Attempts {
  const attempts = new Map<WireSlice, Attempt>()
  const { mayAllowOnlyOne } = delivery
  for (const { id, entry, row } of planned) {
    const storedMs = withAdded && mayHaveOtherAdd(delivery, id) ? delivery.jobOf(id)?.addedMs : undefined
    const addedMs = storedMs === timeOf(id) ? undefined : storedMs
    if (row === undefined && !mayAllowOnlyOne && addedMs === undefined) continue
    const before = row?.deliveries ?? 0
    const wasUnanswered = row !== undefined && delivery.scheduler.marks.wasUnanswered(row.id, before)
    const flags = (delivery.isLastAttempt(id, before) ? LAST_ATTEMPT : 0) | (wasUnanswered ? AFTER_UNANSWERED : 0)
    attempts.set(entry, { number: oneMore(before), flags, addedMs })
  }
  return attempts
}
