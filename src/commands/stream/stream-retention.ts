// Applies a stream's retention policy in the background, and journals each step as XTRIM, XDEL and XACK.

import { formatId, STREAM_ID_TEXT_BYTES_MAX } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { exceedsLimitsAtMs, hasRetention, planRetention } from '../../types/stream/policy/retention.js'
import type { RetentionStep } from '../../types/stream/policy/retention.js'
import { RETENTION_DELAY_MS } from '../../types/stream/policy/stream-policy.js'
import type { StreamPolicy } from '../../types/stream/policy/stream-policy.js'
import { preloadDeletion } from '../../types/stream/preload.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { advanceAging } from './clock/stream-aging.js'
import { HeldEntries } from './delivery/deleted-entries.js'
import { awaitsCheck, CHECK_POLL_MS } from './prefix/unchecked.js'
import { noteRemoval } from './stream-arguments.js'
import { addToCounter, EFFECT_FRAMING_BYTES } from './stream-policy.js'

/** A pass is followed by a pause in proportion to the work that the next one repeats. */
const SPARED_PER_PAUSE_MS = 50
const GROUPS_PER_PAUSE_MS = 10
const ID_ARGUMENT_BYTES = STREAM_ID_TEXT_BYTES_MAX + '$41\r\n\r\n'.length

/** Runs one step. Returns when to run again, in Unix ms. */
export function runRetention(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  if (!hasRetention(policy.limits) || stream.length === 0) return Infinity
  const { maxage } = policy.limits
  const marksMs = maxage === undefined ? Infinity : advanceAging(ctx, key, stream, maxage)
  return Math.min(marksMs, trimSome(ctx, key, stream, policy))
}

function trimSome(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  const { nowMs } = ctx
  if (nowMs < policy.retentionPausedUntilMs) return policy.retentionPausedUntilMs
  const dueMs = policy.retentionPass === undefined ? exceedsLimitsAtMs(stream, policy.limits) : 0
  if (dueMs > nowMs) return Math.max(dueMs, nowMs + RETENTION_DELAY_MS)
  if (awaitsCheck(ctx, key)) return nowMs + CHECK_POLL_MS
  const pass = (policy.retentionPass ??= { cursor: undefined, spared: 0, writes: policy.writes })
  const step = planRetention(stream, policy.limits, { nowMs, steps: ctx.server.timers!.steps }, pass.cursor)
  if (step.prefix + step.holes.length > 0) apply(ctx, key, stream, policy, step)
  pass.cursor = step.cursor
  pass.spared += step.spared
  if (step.more) return nowMs
  policy.retentionPass = undefined
  const pauseMs = Math.floor(pass.spared / SPARED_PER_PAUSE_MS + stream.groupCount / GROUPS_PER_PAUSE_MS)
  policy.retentionPausedUntilMs = pauseMs > 0 ? nowMs + pauseMs : 0
  // An entry behind the cursor may have been acknowledged during the pass.
  const isStale = pass.cursor !== undefined && pass.writes !== policy.writes
  return Math.max(isStale ? 0 : step.nextExpiryMs, nowMs + RETENTION_DELAY_MS)
}

/** A redriven entry has its own copy, and one in flight holds its ORDERBY value until its delivery ends. */
function staysPending({ delivery }: StreamGroup, id: StreamId): boolean {
  if (delivery === undefined) return false
  const { scheduler } = delivery
  return scheduler.payloadOf(id) !== undefined || (scheduler.isOrdered(id) && scheduler.holdOf(id) === undefined)
}

function apply(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy, step: RetentionStep): void {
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
    stream.trim({ by: 'maxlen', length: stream.length - prefix, approximate: false, limit: 0 })
    ctx.effect('XTRIM', key, 'MAXLEN', '=', stream.length)
  }
  if (holes.length > 0) {
    stream.deleteAll(holes)
    ctx.effect('XDEL', key, holes.map(formatId))
  }
  for (const { group, ids } of pending) {
    group.ackAll(group.pendingAmong(ids))
    ctx.effect('XACK', key, group.name, ids.map(formatId))
  }
  noteRemoval(ctx, key, stream)
  addToCounter(ctx, key, policy, 'trimmed', prefix + holes.length)
  addToCounter(ctx, key, policy, 'dropped-unfinished', unfinished)
  ctx.signalModified(key)
  ctx.notify('t', 'xtrim', key)
  held?.releaseSkipped()
}
