// Applies IDLETTL when a stream's timer runs.

import { idleExpiryMs, isIdle, markIdle } from '../../types/stream/policy/idle.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { awaitsCheck, CHECK_POLL_MS } from './prefix/unchecked.js'
import { heldUntilMs } from './stream-idle-holds.js'
import { EFFECT_FRAMING_BYTES } from './stream-policy.js'

/** Before the timer's other work. Returns whether the stream is gone. */
export function deleteIfIdle(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (!isIdle(stream) || (idleExpiryMs(stream) ?? Infinity) > ctx.nowMs || awaitsCheck(ctx, key)) return false
  if (heldUntilMs(ctx, key, stream) > 0) return false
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
  if (idleExpiryMs(stream) === undefined) {
    ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
    markIdle(stream, ctx.nowMs)
    ctx.effect('XCFGRESTORE', key, 'IDLE', ctx.nowMs)
  }
  const expiryMs = idleExpiryMs(stream) ?? Infinity
  if (expiryMs > ctx.nowMs) return expiryMs
  return Math.max(expiryMs, heldUntilMs(ctx, key, stream), awaitsCheck(ctx, key) ? ctx.nowMs + CHECK_POLL_MS : 0)
}
