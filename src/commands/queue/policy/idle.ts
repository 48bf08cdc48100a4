// Applies IDLETTL when a stream's timer runs.

import { limitsOf } from '../../../types/queue/accessors.js'
import { idleExpiryMs, isIdle, markIdle } from '../../../types/queue/policy/idle.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { awaitsCheck, CHECK_POLL_MS } from '../prefix/unchecked.js'
import { isHeld } from './idle-holds.js'
import { changeState, EFFECT_FRAMING_BYTES } from './policies.js'

/** The shortest time between two checks of a stream that is kept beyond its IDLETTL. */
const HELD_MS_MIN = 1000

/** Before the timer's other work. Returns whether the stream is gone. */
export function deleteIfIdle(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (!isIdle(stream) || (expiryOf(ctx, stream) ?? Infinity) > ctx.nowMs || awaitsCheck(ctx, key)) return false
  if (isHeld(ctx, key, stream)) return false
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
  return Math.max(expiryOf(ctx, stream) ?? Infinity, awaitsCheck(ctx, key) ? ctx.nowMs + CHECK_POLL_MS : 0)
}

function expiryOf(ctx: CommandContext, stream: StreamValue): number | undefined {
  return idleExpiryMs(stream, ctx.server.timers!.steps.timeline)
}

export function setIdleSince(ctx: CommandContext, key: string, stream: StreamValue, sinceMs: number): void {
  changeState(ctx, key, ['IDLE', sinceMs], () => markIdle(stream, sinceMs))
}
