// Maintains age marks, which tell MAXAGE the age of entries whose IDs lie in the future after the clock stepped back.

import { equalIds } from '../../../base/stream-id.js'
import { limitsOf, policyOf } from '../../../types/queue/accessors.js'
import { ageMarkArguments, ageMarksOf, setAgeMarks, timeOf } from '../../../types/queue/policy/aging.js'
import type { AgeMark } from '../../../types/queue/policy/aging.js'
import { SKEW_MS } from '../../../types/queue/policy/clock-steps.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { queuesOf } from '../queues-of.js'

/**
 * Sets an age mark after the clock has stepped back. An ID later than any time that the clock has shown was chosen by a
 * client, and gets no mark.
 */
export function startAging(ctx: CommandContext, key: string, stream: StreamValue): void {
  const { nowMs } = ctx
  const { lastId } = stream
  const lastMs = timeOf(lastId)
  const marks = ageMarksOf(policyOf(stream)!)
  const past = marks.filter(({ atMs }) => atMs <= nowMs + SKEW_MS)
  const isAhead = lastMs > nowMs + SKEW_MS && lastMs <= queuesOf(ctx.keyspace).timers.latestMs + SKEW_MS
  const isMarked = marks.length > 0 && timeOf(marks.at(-1)!.id) === lastMs
  if (isAhead && !isMarked && limitsOf(stream)?.maxage !== undefined) {
    store(ctx, key, stream, [...past.slice(-1), { id: lastId, atMs: nowMs }])
  } else if (past.length < marks.length) store(ctx, key, stream, [...past, { id: marks.at(-1)!.id, atMs: nowMs }])
}

/** Updates a non-empty stream's age marks before a step of retention. Returns when to run again, in Unix ms. */
export function advanceAging(ctx: CommandContext, key: string, stream: StreamValue, maxAgeMs: number): number {
  const { nowMs } = ctx
  const { lastId } = stream
  const marks = ageMarksOf(policyOf(stream)!)
  if (marks.length === 0) return Infinity
  const { steps } = ctx.server.timers!
  const dueMs = marks.map(({ atMs }) => steps.after(maxAgeMs, atMs) + 1).find(ms => ms > nowMs)
  if (dueMs !== undefined) return dueMs
  const latest = marks.at(-1)!
  const markedMs = timeOf(latest.id)
  if (steps.after(maxAgeMs, markedMs) < nowMs || timeOf(stream.firstId) > markedMs) store(ctx, key, stream, [])
  else if (timeOf(lastId) === markedMs && !equalIds(lastId, latest.id)) {
    store(ctx, key, stream, [latest, { id: lastId, atMs: nowMs }])
    return nowMs + maxAgeMs + 1
  }
  return Infinity
}

function store(ctx: CommandContext, key: string, stream: StreamValue, marks: readonly AgeMark[]): void {
  ctx.reserveEffects(2 * EFFECT_FRAMING_BYTES + key.length)
  ctx.keyspace.rows.misses.disarm()
  setAgeMarks(policyOf(stream)!, marks)
  ctx.effect('XCFGRESTORE', key, ageMarkArguments(marks))
}
