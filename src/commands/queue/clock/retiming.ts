// Corrects the deadlines of one stream or group after a step of the clock, in bounded batches. The corrections are
// journaled, so replay and replicas decide nothing.

import { ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf } from '../../../types/queue/accessors.js'
import { PAUSED_FOR, PAUSED_UNTIL, RATE_USED_AT } from '../../../types/queue/delivery/group-delivery.js'
import { SKEW_MS } from '../../../types/queue/policy/clock-steps.js'
import type { ClockSteps, Deadline } from '../../../types/queue/policy/clock-steps.js'
import { IDLE_SINCE, idleExpiryMs, isIdle } from '../../../types/queue/policy/idle.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { moveScheduled } from '../../../types/queue/policy/named-schedules.js'
import {
  decodeScheduled,
  dueMsOf,
  firstItems,
  keyAfter,
  scheduleKey,
  sequenceOf,
  tokenOf,
} from '../../../types/queue/policy/schedule.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { tenantKey } from '../../../types/queue/scheduler/route.js'
import { openSomeGroups } from '../../../types/stream/groups/many-groups.js'
import { hasManyGroups, Stream } from '../../../types/stream/stream-api.js'
import type { Pending, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { setIdleSince } from '../policy/idle.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { trueCronMs } from '../schedule/rules.js'
import { advanceAging } from './stream-aging.js'

const BATCH = 256
const BATCH_GROUPS = 8
const BATCH_BYTES = 1 << 20
/** The most distinct cron rules in one batch. Each rule may take a few milliseconds to evaluate. */
const BATCH_CRON_RULES = 4
/** How long a group that awaits its corrections delivers nothing before it is checked again. */
const HOLD_MS = 5

/** Corrects one batch of a tree. Returns where the next batch begins, or undefined after the last batch. */
type Batch<Cursor> = (from: Cursor | undefined) => Cursor | undefined

/** Call before a group is used. Returns false, and suspends deliveries, while its deadlines may still be early. */
export function retimeInUse(ctx: CommandContext, target: KeyedGroup): boolean {
  const steps = ctx.replaying ? undefined : ctx.server.timers?.steps
  if (steps?.isPending !== true) return true
  const delivery = deliveryOf(target.group)!
  const isReady = retimeGroup(ctx, target) || !steps.isAhead
  const mayBePaused = !steps.hasPrefixesChecked && steps.hasSkipped(delivery.policy.pausedUntil ?? 0, ctx.nowMs)
  delivery.heldUntilMs = isReady && !mayBePaused ? 0 : ctx.nowMs + HOLD_MS
  return isReady
}

/**
 * Corrects a batch of the stream and of some groups, with blocking reads. Returns whether no work remains.
 * @param onRetimed is shown each group with a policy after its last batch
 */
export function retimeAll(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  onRetimed?: (group: StreamGroup) => void,
): boolean {
  const retime = (group: StreamGroup): boolean => {
    if (deliveryOf(group) === undefined) return true
    const isDone = retimeGroup(ctx, { key, stream, group })
    if (isDone) onRetimed?.(group)
    return isDone
  }
  if (!hasManyGroups(stream)) return [retimeStream(ctx, key, stream), ...stream.groups().map(retime)].every(Boolean)
  const { steps } = ctx.server.timers!
  ctx.keyspace.rows.misses.disarm()
  return (
    walk<number>(steps, stream, 'opening', (turn = 0) => (openSomeGroups(stream, turn) ? undefined : turn + 1)) &&
    walk<number[]>(steps, stream, 'groups', numbers => retimeSomeGroups(stream, retime, numbers)) &&
    retimeStream(ctx, key, stream)
  )
}

/** @param numbers of the groups that are left, the next one last */
function retimeSomeGroups(
  { groupTable }: Stream,
  retime: (group: StreamGroup) => boolean,
  numbers = groupTable.numbersWhere(figures => figures.isExtended),
): number[] | undefined {
  let isDone = true
  for (let left = BATCH_GROUPS; left > 0 && isDone && numbers.length > 0; left--) {
    groupTable.visit(numbers.at(-1)!, group => void (isDone = retime(group)))
    if (isDone) numbers.pop()
  }
  return numbers.length > 0 ? numbers : undefined
}

/** As retimeAll(), without the groups. The stream must have a policy. */
export function retimeStream(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  const { steps } = ctx.server.timers!
  const policy = policyOf(stream)!
  ctx.keyspace.rows.misses.disarm()
  const isMarked = isIdle(stream) && idleExpiryMs(stream) !== undefined
  const idleMs = isMarked ? steps.restarted(policy.counter(IDLE_SINCE), ctx.nowMs) : undefined
  if (idleMs !== undefined) setIdleSince(ctx, key, stream, idleMs)
  // A step back may have left IDs and marks in the future.
  if (steps.isBehind) policy.wakeAt(advanceAging(ctx, key, stream))
  return walk<Buffer>(steps, stream, 'schedule', from => retimeScheduled(ctx, key, stream, from))
}

/** As retimeAll(), for one group with a policy. */
export function retimeGroup(ctx: CommandContext, target: KeyedGroup): boolean {
  const { steps } = ctx.server.timers!
  const { stream, group } = target
  ctx.keyspace.rows.misses.disarm()
  return PolicyOutcome.record(ctx, target, outcome => {
    const { record } = outcome.delivery
    const pauseMs = record.counter(PAUSED_FOR)
    const pause = pauseMs === 0 ? undefined : steps.corrected(record.counter(PAUSED_UNTIL), pauseMs, ctx.nowMs)
    if (pause !== undefined) outcome.pauseUntil(pause.dueMs, pause.waitMs)
    if (record.counter(RATE_USED_AT) > ctx.nowMs + SKEW_MS) outcome.refreshRate()
    return [
      walk<string>(steps, stream, `limits ${group.name}`, from => retimeTenantPauses(outcome, steps, from)),
      walk<string>(steps, stream, `tenants ${group.name}`, from => retimeBuckets(outcome, steps, from)),
      walk<StreamId>(steps, stream, `pending ${group.name}`, from => retimePending(outcome, steps, from)),
    ].every(Boolean)
  })
}

/**
 * Runs the next batch of a tree, and returns whether the walk has ended. Progress is stored only for a tree that needs
 * several batches; a smaller tree is simply walked again.
 */
function walk<Cursor>(steps: ClockSteps, stream: StreamValue, tree: string, batch: Batch<Cursor>): boolean {
  if (!(stream instanceof Stream)) {
    for (let from = batch(undefined); from !== undefined;) from = batch(from)
    return true
  }
  const name = `${stream.object.id} ${tree}`
  const from = steps.cursors.get(name) as Cursor | null | undefined
  if (from === null) return true
  const next = batch(from)
  if ((next ?? from) !== undefined) steps.cursors.set(name, next ?? null)
  return next === undefined
}

function retimeScheduled(ctx: CommandContext, key: string, stream: StreamValue, from?: Buffer): Buffer | undefined {
  const policy = policyOf(stream)!
  const cronRules = new Set<string>()
  let next: Buffer | undefined
  for (const item of firstItems(policy.schedule.from(from), BATCH, BATCH_BYTES)) {
    const { rule } = decodeScheduled(item.value)
    if (rule?.cron !== undefined && cronRules.add(rule.zone + rule.cron).size > BATCH_CRON_RULES) break
    next = keyAfter(item.key)
    const { dueMs, waitMs } = correctedEntry(ctx, item) ?? {}
    const to = dueMs === undefined ? undefined : scheduleKey(dueMs, sequenceOf(item.key))
    if (to === undefined || policy.schedule.has(to)) continue
    ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
    moveScheduled(policy, item, to, { waitMs })
    if (waitMs === undefined) ctx.effect('XCFGRESTORE', key, 'REPEAT', tokenOf(item.key), dueMs!)
    else ctx.effect('XCFGRESTORE', key, 'RETIME', tokenOf(item.key), dueMs!, waitMs)
  }
  const [rest] = next === undefined ? [] : policy.schedule.from(next)
  return rest === undefined ? undefined : next
}

/** The corrected deadline of a scheduled entry, or undefined if the entry keeps its time. */
function correctedEntry({ server, nowMs }: CommandContext, { key, value }: Item): Partial<Deadline> | undefined {
  const { steps } = server.timers!
  const { rule, wait } = decodeScheduled(value)
  const dueMs = dueMsOf(key)
  if (dueMs === TIME_MS_MAX) return undefined
  if (rule?.cron !== undefined) return steps.isBehind ? { dueMs: trueCronMs(rule, dueMs, nowMs) } : undefined
  const waitMs = wait?.ms ?? rule?.everyMs
  return waitMs === undefined ? undefined : steps.corrected(dueMs, waitMs, nowMs)
}

function retimeTenantPauses(outcome: PolicyOutcome, steps: ClockSteps, from = ''): string | undefined {
  const batch = firstOf(outcome.delivery.scheduler.limits.all(from))
  for (const own of batch) {
    const { pausedUntil, pausedFor } = own
    const pause = pausedUntil && pausedFor && steps.corrected(pausedUntil, pausedFor, outcome.ctx.nowMs)
    if (pause) outcome.setLimits({ ...own, pausedUntil: pause.dueMs, pausedFor: pause.waitMs })
  }
  return batch.length < BATCH ? undefined : `${tenantKey(batch[BATCH - 1].value)}\0`
}

function retimeBuckets(outcome: PolicyOutcome, steps: ClockSteps, from = ''): string | undefined {
  if (!steps.isBehind) return undefined
  const { tenants } = outcome.delivery.scheduler
  const keys = tenants.keysFrom(from, BATCH)
  outcome.refresh(keys.filter(key => tenants.get(key).usedAtMs > outcome.ctx.nowMs + SKEW_MS))
  return keys.length < BATCH ? undefined : `${keys[BATCH - 1]}\0`
}

function retimePending(outcome: PolicyOutcome, steps: ClockSteps, from = ID_MIN): StreamId | undefined {
  const { hasPolicy, scheduler } = outcome.delivery
  if (!hasPolicy && scheduler.heldCount === 0) return undefined
  const rows = firstOf(outcome.target.group.pendingRange(from, ID_MAX))
  if (hasPolicy) restartDeliveries(outcome, rows)
  for (const { id, owner, deliveries } of rows) {
    const hold = owner === undefined ? scheduler.holdOf(id) : undefined
    if (hold?.waitMs === undefined) continue
    const { nowMs } = outcome.ctx
    const wait = steps.corrected(hold.dueMs, hold.waitMs, nowMs)
    if (wait === undefined && (hold.queue !== Queue.Due || hold.dueMs <= nowMs + SKEW_MS)) continue
    outcome.hold(id, deliveries, { ...hold, ...wait, queue: Queue.Retry }, scheduler.routeOf(id))
  }
  return rows.length < BATCH ? undefined : nextId(rows[BATCH - 1].id)
}

/** Restarts ACKWAIT for the entries among `rows` that were delivered before a clock step. */
export function restartDeliveries(outcome: PolicyOutcome, rows: readonly Pending[]): void {
  const { server, nowMs } = outcome.ctx
  const { steps } = server.timers!
  for (const { id, owner, deliveredMs } of rows) {
    const sinceMs = owner === undefined ? undefined : steps.restarted(deliveredMs, nowMs)
    if (sinceMs !== undefined) outcome.restart(id, sinceMs)
  }
}

function firstOf<T>(items: Iterable<T>): T[] {
  return Iterator.from(items).take(BATCH).toArray()
}
