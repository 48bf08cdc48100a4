// Applies IDLETTL when a stream's timer runs.

import { unlessCorrupt } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { deliveryOf, jobsOf, limitsOf, policiesOf, policyOf } from '../../../types/queue/accessors.js'
import { PAUSED_UNTIL } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { idleExpiryMs, isIdle, markIdle } from '../../../types/queue/policy/idle.js'
import { ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import { inherit, letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import type { GroupFigures } from '../../../types/stream/groups/group-figures.js'
import { GroupRound } from '../../../types/stream/groups/group-round.js'
import { hasManyGroups, PackedStream } from '../../../types/stream/stream-api.js'
import type { Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { idempotenceDefaults } from '../../stream/write/idempotence.js'
import type { CommandContext } from '../../table/context.js'
import { waitingLetters } from '../delivery/letter-count.js'
import { profileOf } from '../prefix/adoption.js'
import { queuesOf } from '../queues-of.js'
import { changeState, EFFECT_FRAMING_BYTES } from './policies.js'
import { postponedUntilMs } from './postponement.js'

/** The shortest time between two checks of a stream that is kept beyond its IDLETTL. */
const HELD_MS_MIN = 1000
/** See GroupVisitor.visit(). */
const CHECK_EFFORT = 10

/** Before the timer's other work. Returns whether the stream is gone. */
export function deleteIfIdle(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  // The last step of a search must come in the run that deletes.
  const holders = hasManyGroups(stream) ? searchHolder(ctx, key, stream) : 0
  if (holders === undefined || !hasExpired(ctx, key, stream)) return false
  if (holders > 0) restartIdleness(ctx, key, stream)
  if (holders > 0 || isHeld(ctx, key, stream)) return false
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
  ctx.db.preloadRemoval(ctx.db.findEvenExpired(key)!)
  ctx.db.remove(key)
  ctx.effect('DEL', key)
  ctx.signalModified(key)
  ctx.notify('g', 'del', key)
  return true
}

function hasExpired(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (!isIdle(stream) || (expiryOf(ctx, stream) ?? Infinity) > ctx.nowMs) return false
  return postponedUntilMs(ctx, key) === undefined
}

/** Takes a step of the search for a group that holds an expired stream. After the last, gives 1 if there is one. */
function searchHolder(ctx: CommandContext, key: string, stream: Stream): number | undefined {
  const { longWork } = ctx.server.timers!
  if (!longWork.has(stream, [key])) {
    if (!hasExpired(ctx, key, stream)) return undefined
    longWork.begin(stream, [key], stream.object, holderSearch(ctx, key, stream))
  }
  return longWork.has(stream, [key]) ? longWork.advance(stream) : undefined
}

function* holderSearch(ctx: CommandContext, key: string, stream: Stream): Steps<number> {
  const visitor = {
    isSatisfied: false,
    matters: (figures: GroupFigures): boolean => figures.isExtended,
    visit(group: StreamGroup): number {
      visitor.isSatisfied ||= holdsStream(ctx, key, stream, group)
      return CHECK_EFFORT
    },
  }
  using round = new GroupRound(stream, visitor)
  const goOn = (): boolean => {
    round.refill()
    return round.run()
  }
  round.keep()
  yield* step(() => round.begin())
  while (!(yield* step(goOn)));
  return Number(visitor.isSatisfied)
}

/** A stream is not notified when its letters are trimmed, so IDLETTL restarts and the check is repeated later. */
function restartIdleness(ctx: CommandContext, key: string, stream: StreamValue): void {
  setIdleSince(ctx, key, stream, ctx.nowMs + Math.max(HELD_MS_MIN - limitsOf(stream)!.idlettl!, 0))
}

/** After the timer's other work. Returns when to run again, in Unix ms. */
export function noteIfIdle(ctx: CommandContext, key: string, stream: StreamValue): number {
  if (hasManyGroups(stream) && ctx.server.timers!.longWork.has(stream, [key])) return ctx.nowMs
  if (!isIdle(stream)) return Infinity
  const expiryMs = expiryOf(ctx, stream)
  if (expiryMs === undefined) setIdleSince(ctx, key, stream, ctx.nowMs)
  else if (expiryMs <= ctx.nowMs && isHeld(ctx, key, stream)) restartIdleness(ctx, key, stream)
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
 * Many groups are left to searchHolder().
 */
function isHeld(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (ctx.keyspace.rows.misses.blocking(() => expectsResend(ctx, stream))) return true
  if (stream instanceof PackedStream && policiesOf(stream)?.isEmpty === true) return false
  if (hasManyGroups(stream)) return false
  return ctx.keyspace.rows.misses.blocking(() => stream.groups().some(group => holdsStream(ctx, key, stream, group)))
}

function holdsStream(ctx: CommandContext, key: string, stream: StreamValue, group: StreamGroup): boolean {
  const delivery = deliveryOf(group)
  if (delivery === undefined) return false
  const defaults = profileOf(ctx, stream)?.groups.get(group.name)
  return hasPause(ctx, delivery) || delivery.lacksTokens(ctx.nowMs) || hasOwnLetters(ctx, key, delivery, defaults)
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
