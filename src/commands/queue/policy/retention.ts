// Applies a stream's retention policy, for its timer or after an acknowledgement. Each step is journaled as XTRIM, XDEL
// and XACK, so replay and replicas decide nothing.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import {
  exceedsLimitsAtMs,
  finishedExcess,
  hasRetention,
  planRetention,
} from '../../../types/queue/policy/retention.js'
import type { RetentionStep } from '../../../types/queue/policy/retention.js'
import { RETENTION_DELAY_MS } from '../../../types/queue/policy/stream-policy.js'
import type { StreamPolicy, StreamSettings } from '../../../types/queue/policy/stream-policy.js'
import { mayBeCold, preloadDeletion } from '../../../types/stream/preload.js'
import type { Stream, StreamGroup, StreamValue, Trim } from '../../../types/stream/stream-api.js'
import { noteRemoval } from '../../stream/forms.js'
import type { CommandContext } from '../../table/context.js'
import { advanceAging } from '../clock/stream-aging.js'
import { HeldEntries } from '../delivery/deleted-entries.js'
import { awaitsCheck, CHECK_POLL_MS } from '../prefix/unchecked.js'
import { addToCounter, EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES } from './policies.js'

/** A pass is followed by a pause in proportion to the work that the next one repeats. */
const SPARED_PER_PAUSE_MS = 50
const GROUPS_PER_PAUSE_MS = 10
const UNREAD_MIN = 4096
/** A delayed sweep starts once the backlog has stood still for this long, and at the latest after DELAY_MS_MAX. */
const STILL_MS = 500
const DELAY_MS_MAX = 60_000

/** Runs one step. Returns when to run again, in Unix ms. */
export function runRetention(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  const trimMs = hasRetention(policy.limits) && stream.length > 0 ? trimSome(ctx, key, stream, policy) : Infinity
  return Math.min(trimMs, advanceAging(ctx, key, stream))
}

function trimSome(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  const { nowMs } = ctx
  if (nowMs < policy.retentionPausedUntilMs) return policy.retentionPausedUntilMs
  const dueMs = policy.retentionPass === undefined ? exceedsLimitsAtMs(stream, policy.limits) : 0
  if (dueMs > nowMs) return Math.max(dueMs, nowMs + RETENTION_DELAY_MS)
  if (awaitsCheck(ctx, key)) return nowMs + CHECK_POLL_MS
  const pass = (policy.retentionPass ??= { cursor: undefined, spared: 0, writes: policy.writes })
  const isDelayed = delaysSweep(stream, policy, nowMs)
  const step = planRetention(stream, policy.limits, { nowMs, steps: ctx.server.timers!.steps }, pass.cursor, isDelayed)
  if (step.prefix + step.holes.length > 0) apply(ctx, key, stream, step)
  pass.cursor = step.cursor
  pass.spared += step.spared
  if (step.more) return nowMs
  if (isDelayed) return (policy.retentionPausedUntilMs = nowMs + RETENTION_DELAY_MS)
  policy.retentionPass = policy.sweepDelay = undefined
  const pauseMs = Math.floor(pass.spared / SPARED_PER_PAUSE_MS + stream.groupCount / GROUPS_PER_PAUSE_MS)
  policy.retentionPausedUntilMs = pauseMs > 0 ? nowMs + pauseMs : 0
  // An entry behind the cursor may have been acknowledged during the pass.
  const isStale = pass.cursor !== undefined && pass.writes !== policy.writes
  return Math.max(isStale ? 0 : step.nextExpiryMs, nowMs + RETENTION_DELAY_MS)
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
  const unread = stream.groups().reduce((max, group) => Math.max(max, scatteredBacklog(group)), 0)
  if (unread < UNREAD_MIN) return false
  const delay = (policy.sweepDelay ??= { sinceMs: nowMs, unread, changedMs: -Infinity })
  if (unread !== delay.unread) [delay.unread, delay.changedMs] = [unread, nowMs]
  // The clock may have stepped back.
  return Math.abs(nowMs - delay.changedMs) < STILL_MS && Math.abs(nowMs - delay.sinceMs) < DELAY_MS_MAX
}

/** The unread entries of a group whose policy now delivers out of order. */
function scatteredBacklog(group: StreamGroup): number {
  const scheduler = deliveryOf(group)?.scheduler
  if (scheduler === undefined) return 0
  return scheduler.backlog.count > 0 || scheduler.heldCount === 0 ? scheduler.backlog.count : group.lag()
}

/**
 * Removes the finished entries at the front that exceed a limit. Call as a command's last change. The entries are left
 * to the timer if the trim would read the store, or if the journal has no room.
 */
export function trimFinished(ctx: CommandContext, key: string, stream: StreamValue, limits: StreamSettings): void {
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

/** A redriven entry has its own copy, and one in flight holds its ORDERBY value until its delivery ends. */
function staysPending(group: StreamGroup, id: StreamId): boolean {
  const delivery = deliveryOf(group)
  if (delivery === undefined) return false
  const { scheduler } = delivery
  return scheduler.payloadOf(id) !== undefined || (scheduler.isOrdered(id) && scheduler.holdOf(id) === undefined)
}

function apply(ctx: CommandContext, key: string, stream: StreamValue, step: RetentionStep): void {
  const { prefix, holes, unfinished } = step
  const pending = step.pending
    .map(({ group, ids }) => ({ group, ids: ids.filter(id => !staysPending(group, id)) }))
    .filter(({ ids }) => ids.length > 0)
  const effectBytes = (ids: number): number => EFFECT_FRAMING_BYTES + key.length + ids * ID_ARGUMENT_BYTES
  const ackBytes = pending.reduce((bytes, { group, ids }) => bytes + group.name.length + effectBytes(ids.length), 0)
  ctx.reserveEffects(3 * effectBytes(0) + effectBytes(holes.length) + ackBytes)
  const held = unfinished > 0 ? HeldEntries.of(ctx, key, stream) : undefined
  if (holes.length > 0) preloadDeletion(stream, holes, 'keep')
  if (prefix > 0) {
    // Reads the page that the trim cuts.
    if (prefix < stream.length) stream.idAtRank(prefix)
    trimFront(ctx, key, stream, prefix)
  }
  if (holes.length > 0) {
    stream.deleteAll(holes)
    ctx.effect('XDEL', key, holes.map(formatId))
  }
  for (const { group, ids } of pending) {
    group.ackAll(group.pendingAmong(ids))
    ctx.effect('XACK', key, group.name, ids.map(formatId))
  }
  noteTrimmed(ctx, key, stream, prefix + holes.length, unfinished)
  held?.releaseSkipped()
}

function noteTrimmed(ctx: CommandContext, key: string, stream: StreamValue, count: number, unfinished: number): void {
  noteRemoval(ctx, key, stream)
  addToCounter(ctx, key, stream, 'trimmed', count)
  addToCounter(ctx, key, stream, 'dropped-unfinished', unfinished)
  ctx.signalModified(key)
  ctx.notify('t', 'xtrim', key)
}
