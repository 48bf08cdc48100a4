// Applies GROUPTTL. Every mark, and the removal of one, is journaled, so no crash or failover forgets a use.

import { unlessCorrupt } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { quotedName } from '../../../rdb/rdb-loader.js'
import { limitsOf, policiesOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { STEP_MS } from '../../../types/queue/policy/clock-steps.js'
import {
  groupClockOf,
  groupRoundDueMs,
  prefixGroupsOf,
  setGroupClock,
  UNUSED_SINCE,
  unusedSinceMs,
} from '../../../types/queue/policy/group-clock.js'
import type { GroupClock } from '../../../types/queue/policy/group-clock.js'
import { GROUPS_AT_ONCE } from '../../../types/stream/groups/many-groups.js'
import { hasManyGroups, PackedStream, Stream } from '../../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { destroyGroup } from '../../stream/groups/lifecycle.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { queuesOf } from '../queues-of.js'
import { changeState, EFFECT_FRAMING_BYTES } from './policies.js'
import { pausedUntilMs, postponedUntilMs } from './postponement.js'

interface Round {
  readonly ctx: CommandContext
  readonly key: string
  readonly stream: StreamValue
}

/** Call before a command reads entries of the group's stream, which may move. @throws ReplyError */
export function noteUse(ctx: CommandContext, target: KeyedGroup): void {
  const { stream, group } = target
  if (limitsOf(stream)?.groupttl === undefined || ctx.replaying || prefixGroupsOf(stream)?.has(group.name)) return
  if (policyRecordOf(group)?.value(UNUSED_SINCE) === undefined) return
  const unmark = (): void => {
    setMark(ctx, target, undefined)
    // A command that changes nothing else saves no policy.
    if (stream instanceof PackedStream) policiesOf(stream)!.save()
  }
  ctx.db.fenced(target.key, () => ctx.asSideEffects(unmark))
}

function setMark(ctx: CommandContext, target: KeyedGroup, sinceMs: number | undefined): void {
  PolicyOutcome.record(ctx, target, outcome => outcome.setValue(UNUSED_SINCE, sinceMs?.toString()))
}

/** For the stream's timer. Among many groups it takes one step. Returns when to run again, in Unix ms. */
export function expireGroups(ctx: CommandContext, key: string, stream: StreamValue): number {
  const { longWork } = ctx.server.timers!
  const round = { ctx, key, stream }
  const dueMs = dueMsOf(round)
  if (stream instanceof Stream) {
    if (dueMs === Infinity) longWork.end(stream.groupTable)
    else if (longWork.has(stream.groupTable, [key])) return longWork.advance(stream.groupTable) ?? ctx.nowMs
  }
  if (dueMs > ctx.nowMs) return dueMs
  if (hasManyGroups(stream)) {
    longWork.begin(stream.groupTable, [key], stream.object, goRound(round, stream))
    return ctx.nowMs
  }
  const groups = stream.groups()
  visitGroups(round, visit => groups.forEach(visit))
  return dueMsOf(round)
}

function dueMsOf({ ctx, stream }: Round): number {
  return groupRoundDueMs(stream, limitsOf(stream) ?? {}, ctx.nowMs)
}

function* goRound(round: Round, { groupTable }: Stream): Steps<number> {
  const numbers = yield* step(() => groupTable.numbersWhere(() => true))
  const visitSome = (visit: (group: StreamGroup) => void): void => {
    // A corrupt group must not keep the others.
    for (const number of numbers.splice(-GROUPS_AT_ONCE)) unlessCorrupt(() => groupTable.visit(number, visit), false)
  }
  while (numbers.length > 0 && (yield* step(() => visitGroups(round, visitSome))));
  return dueMsOf(round)
}

/** Advances the clock, and then marks or destroys the groups that `each` shows. False if no group needs a visit. */
function visitGroups(round: Round, each: (visit: (group: StreamGroup) => void) => void): boolean {
  const { ctx, key, stream } = round
  const ttlMs = limitsOf(stream)!.groupttl!
  const isPaused = pausedUntilMs(ctx) !== undefined
  const clock = advanceClock(round, isPaused)
  if (isPaused) return false
  const kept = new Set(prefixGroupsOf(stream)?.keys())
  for (const { reader } of ctx.waitsOn(key)) if (reader !== undefined) kept.add(reader.group)
  // Readers get time to reconnect after a start or a promotion.
  const waitMs = postponedUntilMs(ctx, key) ?? ctx.server.timers!.workerTime.graceEndMs(ttlMs, ctx.nowMs)
  const expired = new Map<string, number>()
  each(group => {
    const sinceMs = unusedSinceMs(group, clock)
    if (kept.has(group.name)) return void (sinceMs !== undefined && setMark(ctx, { key, stream, group }, undefined))
    if (sinceMs === undefined) setMark(ctx, { key, stream, group }, clock.readingMs)
    else if (clock.readingMs - sinceMs >= ttlMs && waitMs === undefined) expired.set(group.name, group.pendingCount)
  })
  for (const [name, pending] of expired) destroy(round, name, pending)
  return true
}

/** A restored backup does not know who has used its groups since, so their time begins again */
function advanceClock({ ctx, key, stream }: Round, isPaused: boolean): GroupClock {
  const { nowMs, server, keyspace } = ctx
  const { workerTime, steps } = server.timers!
  const before = groupClockOf(stream)
  const takeovers = [server.replication.promotedAtMs, keyspace.scope?.acquiredAtMs ?? 0]
  const starts = [before.atMs || nowMs, ...takeovers.filter(ms => ms <= nowMs + STEP_MS)]
  const servedMs = workerTime.servedSince(Math.max(...starts.map(ms => steps.timeline.translate(ms))), nowMs)
  const isRestored = queuesOf(keyspace).retentionPause?.beganPaused === true && before.atMs < workerTime.servingSinceMs
  const beginsAgain = isPaused || isRestored
  const readingMs = before.readingMs + (beginsAgain ? 1 : servedMs)
  const clock = { readingMs, validFromMs: beginsAgain ? readingMs : before.validFromMs, atMs: nowMs }
  changeState(ctx, key, ['GROUPCLOCK', readingMs, clock.validFromMs, nowMs], () => setGroupClock(stream, clock))
  return clock
}

function destroy({ ctx, key, stream }: Round, name: string, pending: number): void {
  const unread = unlessCorrupt<number | string>(() => stream.group(name)!.lag(), 'unknown')
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + name.length)
  destroyGroup(ctx, key, stream, name, () => ctx.effect('XGROUP', 'DESTROY', key, name))
  const [group, of] = [name, key].map(quotedName)
  ctx.server.log?.notice(
    `Destroyed the group ${group} of the stream ${of} in database ${ctx.db.index}, ` +
      `unused for its GROUPTTL of ${limitsOf(stream)!.groupttl} ms, ` +
      `with ${unread} unread and ${pending} pending entries`,
  )
}
