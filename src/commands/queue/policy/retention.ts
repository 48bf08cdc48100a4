// Applies a stream's retention policy, for its timer or after an acknowledgement. Each step is journaled as XTRIM, XDEL
// and XACK, so replay and replicas decide nothing. A pass that needs more than one step is long work of the timer.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import {
  exceedsLimitsAtMs,
  finishedExcess,
  hasWorkUnder,
  planRetention,
} from '../../../types/queue/policy/retention.js'
import type { RetentionStep } from '../../../types/queue/policy/retention.js'
import { RETENTION_DELAY_MS } from '../../../types/queue/policy/stream-policy.js'
import type { StreamPolicy, StreamSettings } from '../../../types/queue/policy/stream-policy.js'
import { hasManyGroups, someSchedulingGroups } from '../../../types/stream/groups/many-groups.js'
import { ReferenceSearch } from '../../../types/stream/groups/reference-search.js'
import { mayBeCold, preloadDeletion } from '../../../types/stream/preload.js'
import type { Stream, StreamGroup, StreamValue, Trim } from '../../../types/stream/stream-api.js'
import { noteRemoval } from '../../stream/forms.js'
import type { CommandContext } from '../../table/context.js'
import { advanceAging } from '../clock/stream-aging.js'
import { HeldEntries } from '../delivery/deleted-entries.js'
import { reviewCut } from '../prefix/total-limit.js'
import { Dropping } from './dropping.js'
import { countMissed, Missed } from './missed.js'
import { addToCounter, EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES } from './policies.js'
import { pausedUntilMs, postponedUntilMs } from './postponement.js'

/** A pass is followed by a pause in proportion to the work that the next one repeats. */
const SPARED_PER_PAUSE_MS = 50
const GROUPS_PER_PAUSE_MS = 10
const UNREAD_MIN = 4096
/** A delayed sweep starts once the backlog has stood still for this long, and at the latest after DELAY_MS_MAX. */
const STILL_MS = 500
const DELAY_MS_MAX = 60_000

/** The driver ends a pass when its stream has another key or other limits. */
interface Pass {
  readonly ctx: CommandContext
  readonly key: string
  readonly stream: StreamValue
  readonly policy: StreamPolicy
}

interface Planned extends RetentionStep {
  /** See delaysSweep(). */
  readonly isDelayed: boolean
}

/** Runs one step. Returns when to run again, in Unix ms. */
export function runRetention(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  if (countMissed(ctx, key, stream)) return ctx.nowMs
  const dueMs = Math.min(advancePass({ ctx, key, stream, policy }), advanceAging(ctx, key, stream))
  return Missed.isLeft(ctx, key, stream) ? ctx.nowMs : dueMs
}

function advancePass(pass: Pass): number {
  const { ctx, key, stream, policy } = pass
  const { nowMs } = ctx
  const { longWork } = ctx.server.timers!
  const { limits } = policy
  reviewCut(ctx, key, stream)
  const dueMs = hasWorkUnder(stream, limits) && stream.length > 0 ? dueMsOf(pass) : Infinity
  if (dueMs > nowMs) {
    longWork.end(policy)
    return dueMs
  }
  const postponedMs = postponedUntilMs(ctx, key)
  if (postponedMs !== undefined) return postponedMs
  if (longWork.has(policy, [key, limits])) return longWork.advance(policy) ?? nowMs
  const first = trimSome(pass, undefined, undefined)
  if (!first.more && first.dropped.length === 0) return endPass(pass, first, first.spared, false)
  const rest = finishPass(pass, first)
  if (stream.object === undefined) return longWork.runToEnd(rest)
  longWork.begin(policy, [key, limits], stream.object, rest)
  return nowMs
}

function dueMsOf({ ctx: { nowMs }, stream, policy }: Pass): number {
  if (nowMs < policy.retentionPausedUntilMs) return policy.retentionPausedUntilMs
  const dueMs = exceedsLimitsAtMs(stream, policy.limits)
  if (dueMs <= nowMs) return dueMs
  policy.sweepDelay = undefined
  return Math.max(dueMs, nowMs + RETENTION_DELAY_MS)
}

/** The steps after the first. Returns when to begin the next pass. */
function* finishPass(pass: Pass, first: Planned): Steps<number> {
  const { writes } = pass.policy
  using search = new ReferenceSearch()
  let [last, spared] = [first, first.spared]
  while (last.more || last.dropped.length > 0) {
    const { cursor, dropped } = last
    if (dropped.length > 0) yield* dropAmongMany(pass, dropped)
    if (!last.more) break
    last = yield* step(() => (search.advance(pass.stream) ? trimSome(pass, cursor, search) : searching(last)))
    spared += last.spared
  }
  // An entry behind the cursor may have been acknowledged during the pass.
  return endPass(pass, last, spared, last.cursor !== undefined && writes !== pass.policy.writes)
}

function searching(last: Planned): Planned {
  return { ...last, spared: 0 }
}

function* dropAmongMany({ ctx, key, stream }: Pass, ids: readonly StreamId[]): Steps {
  using dropping = new Dropping(ctx, key, stream, ids)
  const dropSome = (): boolean => {
    if (!dropping.acknowledgeSome()) return false
    drop(ctx, key, stream, dropping)
    return true
  }
  while (!(yield* step(dropSome)));
}

/** The result has `dropped` only if these entries are left to dropAmongMany(). @throws PageMiss */
function trimSome(pass: Pass, cursor: StreamId | undefined, search: ReferenceSearch | undefined): Planned {
  const { ctx, key, stream, policy } = pass
  const { nowMs } = ctx
  const isDelayed = delaysSweep(stream, policy, nowMs)
  const query = { nowMs, steps: ctx.server.timers!.steps, cursor, isFrontOnly: isDelayed, search }
  const plan = planRetention(stream, policy.limits, query)
  if (plan.prefix + plan.holes.length > 0) removeFinished(ctx, key, stream, plan)
  if (plan.dropped.length === 0 || hasManyGroups(stream)) return { ...plan, isDelayed }
  drop(ctx, key, stream, new Dropping(ctx, key, stream, plan.dropped))
  return { ...plan, dropped: [], isDelayed }
}

function endPass({ ctx: { nowMs }, stream, policy }: Pass, last: Planned, spared: number, isStale: boolean): number {
  if (last.isDelayed) return (policy.retentionPausedUntilMs = nowMs + RETENTION_DELAY_MS)
  policy.sweepDelay = undefined
  const pauseMs = Math.floor(spared / SPARED_PER_PAUSE_MS + stream.groupCount / GROUPS_PER_PAUSE_MS)
  policy.retentionPausedUntilMs = pauseMs > 0 ? nowMs + pauseMs : 0
  return Math.max(isStale ? 0 : last.nextExpiryMs, nowMs + RETENTION_DELAY_MS)
}

/**
 * Whether retention trims only the front for now. A group with an index, lanes or retries finishes entries out of
 * order. Sweeping them out one by one rewrites each page many times, although most pages would soon leave at the front,
 * unread. A sweep that has ended resets `policy.sweepDelay`.
 */
function delaysSweep(stream: StreamValue, policy: StreamPolicy, nowMs: number): boolean {
  if (policy.limits.drop === 'any') return false
  const isDiskShort = stream.rows.takesDeltas !== true
  if (isDiskShort || stream.length < UNREAD_MIN) return false
  const unread = someSchedulingGroups(stream).reduce((max, group) => Math.max(max, scatteredBacklog(group)), 0)
  if (unread < UNREAD_MIN) return false
  const delay = (policy.sweepDelay ??= { sinceMs: nowMs, unread, changedMs: -Infinity })
  if (unread !== delay.unread) [delay.unread, delay.changedMs] = [unread, nowMs]
  // The clock may have stepped back.
  return Math.abs(nowMs - delay.changedMs) < STILL_MS && Math.abs(nowMs - delay.sinceMs) < DELAY_MS_MAX
}

/** The unread entries of a group whose policy now delivers out of order. */
function scatteredBacklog(group: StreamGroup): number {
  const scheduler = deliveryOf(group)?.scheduler
  if (scheduler === undefined || !group.holdsBack) return 0
  return scheduler.backlog.count > 0 || scheduler.heldCount === 0 ? scheduler.backlog.count : group.lag()
}

/**
 * Removes the finished entries at the front that exceed a limit. Call as a command's last change. The entries are left
 * to the timer if the trim would read the store, or if the journal has no room.
 */
export function trimFinished(ctx: CommandContext, key: string, stream: StreamValue, limits: StreamSettings): void {
  if (pausedUntilMs(ctx) !== undefined) return
  const keptMs = limits.maxage === undefined ? 0 : ctx.server.timers!.steps.before(limits.maxage, ctx.nowMs)
  const count = mayBeCold(stream) ? residentExcess(stream, limits, keptMs) : finishedExcess(stream, limits, keptMs)
  if (count === 0 || !ctx.reserveSideEffect(2 * (EFFECT_FRAMING_BYTES + key.length))) return
  ctx.journalRequest()
  trimFront(ctx, key, stream, count)
  noteTrimmed(ctx, key, stream, count, 0)
}

/** As finishedExcess(); 0 unless all that the trim needs is in memory. */
function residentExcess(stream: Stream, limits: StreamSettings, keptMs: number): number {
  const plan = (): number => {
    const count = finishedExcess(stream, limits, keptMs)
    if (count > 0) stream.prepareTrim(trimOf(stream, count), 0)
    if (count > 0 && count < stream.length) stream.idAtRank(count)
    return count
  }
  // The acknowledgement stands, and the timer reports the corruption.
  return unlessCorrupt(() => stream.rows.misses.ifResident(plan), 0) ?? 0
}

function trimOf(stream: StreamValue, count: number): Trim {
  return { by: 'maxlen', length: stream.length - count, approximate: false, limit: 0 }
}

function trimFront(ctx: CommandContext, key: string, stream: StreamValue, count: number): void {
  assert(!ctx.replaying, 'replay finds every trim of retention in the journal')
  const removed = stream.trim(trimOf(stream, count))
  assert(removed === count, 'retention removes the entries that it has chosen')
  ctx.effect('XTRIM', key, 'MAXLEN', '=', stream.length)
}

function removeFinished(ctx: CommandContext, key: string, stream: StreamValue, { prefix, holes }: RetentionStep): void {
  const missed = Missed.of(ctx, key, stream, { prefix, holes })
  ctx.reserveEffects(4 * (EFFECT_FRAMING_BYTES + key.length) + holes.length * ID_ARGUMENT_BYTES)
  if (holes.length > 0) preloadDeletion(stream, holes, 'keep')
  if (prefix > 0) cutFront(ctx, key, stream, prefix)
  if (holes.length > 0) {
    stream.deleteAll(holes)
    ctx.effect('XDEL', key, holes.map(formatId))
  }
  noteTrimmed(ctx, key, stream, prefix + holes.length, 0)
  missed?.count()
}

/** The last step of DROP ANY for some entries. */
function drop(ctx: CommandContext, key: string, stream: StreamValue, dropping: Dropping): void {
  const { count, unfinished, acknowledgements } = dropping.planLastStep()
  if (count === 0) return
  const missed = Missed.of(ctx, key, stream, { prefix: count, holes: [] })
  const ackBytes = acknowledgements.reduce((bytes, one) => bytes + dropping.bytesOf(one), 0)
  ctx.reserveEffects(4 * (EFFECT_FRAMING_BYTES + key.length) + ackBytes)
  const held = unfinished > 0 ? HeldEntries.of(ctx, key, stream) : undefined
  cutFront(ctx, key, stream, count)
  for (const acknowledgement of acknowledgements) dropping.acknowledge(acknowledgement)
  noteTrimmed(ctx, key, stream, count, unfinished)
  held?.releaseSkipped()
  missed?.count()
}

/** As trimFront(), which reads the page that it cuts first. */
function cutFront(ctx: CommandContext, key: string, stream: StreamValue, count: number): void {
  if (count < stream.length) stream.idAtRank(count)
  trimFront(ctx, key, stream, count)
}

function noteTrimmed(ctx: CommandContext, key: string, stream: StreamValue, count: number, unfinished: number): void {
  noteRemoval(ctx, key, stream)
  addToCounter(ctx, key, stream, 'trimmed', count)
  addToCounter(ctx, key, stream, 'dropped-unfinished', unfinished)
  ctx.signalModified(key)
  ctx.notify('t', 'xtrim', key)
}
