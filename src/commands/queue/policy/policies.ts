// What commands share about policies: their records, their counters and the MAXBACKLOG check.

import { DiskLevel } from '../../../base/disk-headroom.js'
import { CorruptionError, ReplyError, unlessCorrupt } from '../../../base/errors.js'
import { STREAM_ID_TEXT_BYTES_MAX } from '../../../base/stream-id.js'
import { isMember, limitsOf, policiesOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import type { PackedPolicies } from '../../../types/queue/packed/packed-policies.js'
import { SECTION } from '../../../types/queue/packed/section.js'
import { createGroupPolicy, openPolicies } from '../../../types/queue/policy/creation.js'
import type { PolicyRecord } from '../../../types/queue/policy/policy-record.js'
import { dueMsOf, scheduleKey } from '../../../types/queue/policy/schedule.js'
import { knownSlowestGroup } from '../../../types/queue/policy/slowest-group.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { enterAlone } from '../../../types/queue/prefix/counting.js'
import { MEMBERSHIP } from '../../../types/queue/prefix/membership.js'
import { PackedStream } from '../../../types/stream/stream-api.js'
import type { ConsumerGroup, Stream, StreamValue } from '../../../types/stream/stream-api.js'
import { diskReaches } from '../../shared/room.js'
import { withRoom } from '../../stream/forms.js'
import { groupOf, streamToWrite } from '../../stream/lookup.js'
import type { FoundGroup, KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'

/** The names are stored. */
export const STREAM_COUNTERS = ['scheduled-added', 'trimmed', 'dropped-unfinished'] as const
/** An upper bound for a journaled command without its key, names and entries. */
export const EFFECT_FRAMING_BYTES = 160
export const ID_ARGUMENT_BYTES = STREAM_ID_TEXT_BYTES_MAX + '$41\r\n\r\n'.length
export const QUOTED_NAME_MAX = 128

/** Makes a small change to a stream's policy, and journals the arguments of XCFGRESTORE that repeat it. */
export function changeState(ctx: CommandContext, key: string, state: (string | number)[], change: () => void): void {
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
  change()
  ctx.effect('XCFGRESTORE', key, state)
}

/** For work that follows a change, which stands despite corruption or a full journal. A timer or a read goes on. */
export function ifPossible(work: () => void): void {
  try {
    work()
  } catch (error) {
    if (!(error instanceof ReplyError || error instanceof CorruptionError)) throw error
  }
}

/** As streamToWrite(), before it may get its first policy. */
export function policyStream(ctx: CommandContext, key: string): StreamValue | undefined {
  const stream = streamToWrite(ctx, key)
  return stream !== undefined && !isMember(stream)
    ? withRoom(ctx, key, stream, SECTION.MEMBERSHIP + MEMBERSHIP.BYTES)
    : stream
}

/** As groupToWrite(), before it may get its first policy. */
export function policyGroup(ctx: CommandContext, key: string, name: string): FoundGroup {
  return groupOf(policyStream(ctx, key), key, name)
}

/** Before the stream gets settings or scheduled entries of its own. */
export function ensureStreamPolicy(ctx: CommandContext, key: string, stream: StreamValue): StreamPolicy {
  if (stream instanceof PackedStream) return ownPolicies(ctx, key, stream).policy
  return queuesOf(ctx.db).ensurePolicy(key, stream as Stream)
}

/** As ensureStreamPolicy(), for one of its groups. */
export function ensureGroupPolicy(ctx: CommandContext, { key, stream, group }: KeyedGroup): PolicyRecord {
  if (stream instanceof PackedStream) ownPolicies(ctx, key, stream).makeOwn(group.name)
  else ensureStreamPolicy(ctx, key, stream)
  return policyRecordOf(group) ?? createGroupPolicy(group as ConsumerGroup).record
}

function ownPolicies(ctx: CommandContext, key: string, stream: PackedStream): PackedPolicies {
  const policies = openPolicies(stream)
  if (policies.hasOwn) return policies
  policies.makeOwn()
  enterAlone(stream)
  queuesOf(ctx.db).countOwnPolicy(1)
  ctx.noteMember(key)
  return policies
}

/** How many of `wanted` more entries MAXBACKLOG admits. @throws PageMiss */
export function backlogRoom(stream: StreamValue, wanted: number): number {
  const policy = policyOf(stream)
  const limit = policy?.limits.maxbacklog
  if (policy === undefined || limit === undefined || stream.groupCount === 0) return wanted
  return Math.min(Math.max(limit - knownSlowestGroup(stream, policy, limit - wanted).backlog, 0), wanted)
}

/** How many due scheduled entries wait for room under MAXBACKLOG. 0 on a full disk, where they may not be added. */
function dueCount({ nowMs, server }: CommandContext, stream: StreamValue): number {
  if (limitsOf(stream)?.maxbacklog === undefined || diskReaches(server, DiskLevel.Full)) return 0
  const { schedule } = policyOf(stream)!
  if (schedule.count === 0) return 0
  return unlessCorrupt(() => (dueMsOf(schedule.first()!.key) > nowMs ? 0 : schedule.rank(scheduleKey(nowMs + 1, 0))), 0)
}

/** The error reply for adding an entry to a stream that is at MAXBACKLOG. Due entries go first. @throws PageMiss */
export function backlogRefusal(ctx: CommandContext, stream: StreamValue): string | undefined {
  const due = dueCount(ctx, stream)
  if (backlogRoom(stream, due + 1) > due) return undefined
  const { name = '', backlog } = knownSlowestGroup(stream, policyOf(stream)!)
  const limit = limitsOf(stream)?.maxbacklog
  const shown = name.slice(0, QUOTED_NAME_MAX)
  if (backlog < limit!) return `BACKLOG scheduled entries are due, and take the room that MAXBACKLOG ${limit} leaves`
  return `BACKLOG group '${shown}' has ${backlog} unread or pending entries; MAXBACKLOG is ${limit}`
}

/** Undefined without a policy. Cheaper than opening the policy of a packed stream. */
export function countersOf(stream: StreamValue | undefined): Pick<PolicyRecord, 'counter' | 'setCounter'> | undefined {
  return stream instanceof PackedStream ? policiesOf(stream) : policyOf(stream)
}

/** Also journals the new value, and counts for INFO. */
export function addToCounter(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  name: (typeof STREAM_COUNTERS)[number],
  delta: number,
): void {
  if (delta === 0) return
  const counters = countersOf(stream)!
  const value = Math.min(counters.counter(name) + delta, Number.MAX_SAFE_INTEGER)
  counters.setCounter(name, value)
  ctx.effect('XCFGRESTORE', key, 'COUNTER', name, value)
  ctx.server.timers?.count(name, delta)
}
