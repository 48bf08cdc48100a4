// Maintains the age marks, which tell retention when the entries arrived whose IDs are no plausible times.

import { compareIds } from '../../../base/stream-id.js'
import { limitsOf, policyOf } from '../../../types/queue/accessors.js'
import { ageMarkArguments, setAgeMarks } from '../../../types/queue/policy/aging.js'
import { markedSpanMs, marksOfStream, needsMark, thinned } from '../../../types/queue/policy/arrival.js'
import { SKEW_MS } from '../../../types/queue/policy/clock-steps.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES } from '../policy/policies.js'

/** Marks the entries that need it, and removes the marks of entries that are gone. Returns when a new mark expires. */
export function advanceAging(ctx: CommandContext, key: string, stream: StreamValue): number {
  const { nowMs } = ctx
  const maxAgeMs = stream.length === 0 ? undefined : limitsOf(stream)?.maxage
  const stored = marksOfStream(stream)
  const spanMs = stream.length === 0 ? undefined : markedSpanMs(stream, maxAgeMs, nowMs)
  const isNeeded = spanMs !== undefined && needsMark(stream, spanMs, nowMs)
  if (!isNeeded && stored.length === 0) return Infinity
  const isAhead = stored.some(({ atMs }) => atMs > nowMs + SKEW_MS)
  const inUse = stream.length === 0 ? [] : stored.filter(({ id }) => compareIds(id, stream.firstId) >= 0)
  if (!isNeeded && !isAhead && inUse.length === stored.length) return Infinity
  const { steps } = ctx.server.timers!
  const past = inUse.map(({ id, atMs }) => ({ id, atMs: Math.min(atMs, nowMs) }))
  const keptMs = maxAgeMs === undefined ? 0 : steps.before(maxAgeMs, nowMs)
  const marks = isNeeded ? thinned([...past, { id: stream.lastId, atMs: nowMs }], spanMs, keptMs) : past
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + 2 * marks.length * ID_ARGUMENT_BYTES)
  ctx.keyspace.rows.misses.disarm()
  setAgeMarks(policyOf(stream)!, marks)
  ctx.effect('XCFGRESTORE', key, ageMarkArguments(marks))
  return maxAgeMs !== undefined && (isNeeded || isAhead) ? nowMs + maxAgeMs + 1 : Infinity
}
