// Applies IDLETTL when a stream's timer runs.

import { unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf, jobsOf, limitsOf, policiesOf, policyOf } from '../../../types/queue/accessors.js'
import { PAUSED_UNTIL } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { idleExpiryMs, isIdle, markIdle } from '../../../types/queue/policy/idle.js'
import { ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import { inherit, letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import { PackedStream, someExtendedGroup } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { idempotenceDefaults } from '../../stream/write/idempotence.js'
import type { CommandContext } from '../../table/context.js'
import { waitingLetters } from '../delivery/letter-count.js'
import { profileOf } from '../prefix/adoption.js'
import { queuesOf } from '../queues-of.js'
import { changeState, EFFECT_FRAMING_BYTES } from './policies.js'
import { postponedUntilMs } from './postponement.js'

/** The shortest time between two checks of a stream that is kept beyond its IDLETTL. */
const HELD_MS_MIN = 1000

/** Before the timer's other work. Returns whether the stream is gone. */
export function deleteIfIdle(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (!isIdle(stream) || (expiryOf(ctx, stream) ?? Infinity) > ctx.nowMs) return false
  if (postponedUntilMs(ctx, key) !== undefined || isHeld(ctx, key, stream)) return false
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
  ctx.db.preloadRemoval(ctx.db.findEvenExpired(key)!)
  ctx.db.remove(key)
  ctx.effect('DEL', key)
  ctx.signalModified(key)
  ctx.notify('g', 'del', key)
  return true
}

/** After the timer's other work. Returns when to run again, in Unix ms. */
export function noteIfIdle(ctx: CommandContext, key: string, stream: StreamValue): number {
  if (!isIdle(stream)) return Infinity
  const expiryMs = expiryOf(ctx, stream)
  if (expiryMs === undefined) setIdleSince(ctx, key, stream, ctx.nowMs)
  else if (expiryMs <= ctx.nowMs && isHeld(ctx, key, stream)) {
    // A stream is not notified when its letters are trimmed, so IDLETTL restarts and the check is repeated later.
    setIdleSince(ctx, key, stream, ctx.nowMs + Math.max(HELD_MS_MIN - limitsOf(stream)!.idlettl!, 0))
  }
  return Math.max(expiryOf(ctx, stream) ?? Infinity, postponedUntilMs(ctx, key) ?? 0)
}

function expiryOf(ctx: CommandContext, stream: StreamValue): number | undefined {
  return idleExpiryMs(stream, ctx.server.timers!.steps.timeline)
}

export function setIdleSince(ctx: CommandContext, key: string, stream: StreamValue, sinceMs: number): void {
  changeState(ctx, key, ['IDLE', sinceMs], () => markIdle(stream, sinceMs))
}

/**
 * Whether an idle stream is kept beyond its IDLETTL, because deleting it would lose a pause, the use of a rate limit,
 * the IDs that detect a resend, or the ability to redrive its dead letters. Reads cold pages synchronously.
 */
function isHeld(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (ctx.keyspace.rows.misses.blocking(() => expectsResend(ctx, stream))) return true
  if (stream instanceof PackedStream && policiesOf(stream)?.isEmpty === true) return false
  const inherited = profileOf(ctx, stream)?.groups
  return ctx.keyspace.rows.misses.blocking(() =>
    someExtendedGroup(stream, group => {
      const [delivery, defaults] = [deliveryOf(group), inherited?.get(group.name)]
      if (delivery === undefined) return false
      return hasPause(ctx, delivery) || delivery.lacksTokens(ctx.nowMs) || hasOwnLetters(ctx, key, delivery, defaults)
    }),
  )
}

/** Whether it knows idempotent IDs of XADD or XSCHEDULE, or the replies to commands with a ONCE token. */
function expectsResend(ctx: CommandContext, stream: StreamValue): boolean {
  if (stream.idempotence.figures(ctx.nowMs, idempotenceDefaults(ctx)).ids > 0) return true
  if (stream instanceof PackedStream) return false
  const receiptsMs = new ScheduleReceipts(policyOf(stream)!).nextForgetMs
  return Math.min(receiptsMs, jobsOf(stream)?.receipts.expiryMs ?? Infinity) < Infinity
}

/** Ignores the pause of a prefix, which is not stored in the stream and also applies to a recreated stream. */
function hasPause({ nowMs, server }: CommandContext, { record, scheduler }: GroupDelivery): boolean {
  // After a step of the clock, a pause that seems to have ended may be about to be corrected.
  const lasts = (untilMs = 0): boolean => untilMs > nowMs || server.timers!.steps.hasSkipped(untilMs, nowMs)
  if (lasts(record.counter(PAUSED_UNTIL))) return true
  for (const { pausedUntil } of scheduler.limits.all()) if (lasts(pausedUntil)) return true
  return false
}

/** Whether the group has letters in a dead-letter stream that a recreated group would not inherit from a prefix. */
function hasOwnLetters({ db }: CommandContext, key: string, delivery: GroupDelivery, defaults?: GroupPolicy): boolean {
  const target = waitingLetters(delivery) === 0 ? undefined : letterTargetOf(queuesOf(db), key, delivery.policy)
  if (target === undefined || target === letterTargetOf(queuesOf(db), key, inherit({}, defaults))) return false
  const entry = db.peek(target)
  if (entry?.type !== 'stream') return false
  return entry.quarantined || unlessCorrupt(() => (entry.value as StreamValue).length > 0, true)
}
