// GROUPTTL: how long each group of a stream has gone unused. The stream's timer advances a *group clock* by the time
// that the server has been serving, and marks each group with a reading of it. A use of the group removes its mark.
// See docs/internals/delivery.md#idle-groups.

import { PackedStream } from '../../stream/packed/packed-stream.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { jobsOf, membershipOf, policiesOf, policyOf, policyRecordOf } from '../accessors.js'
import type { Profile } from '../prefix/membership.js'
import { PrefixRegistry } from '../prefix/prefix-registry.js'
import { RETENTION_DELAY_MS } from './stream-policy.js'
import type { StreamSettings } from './stream-policy.js'

/** A value in the state of a group's policy. */
export const UNUSED_SINCE = 'unused-since'
/** Counters in the state of the stream's policy. */
const COUNTERS = { readingMs: 'group-clock', validFromMs: 'group-clock-from', atMs: 'group-clock-at' } as const

const ROUNDS_PER_TTL = 16
/** A restart loses the time since the last round. */
const PERIOD_MS_MAX = 3_600_000
/** Limits the share of time that goes into looking at very many groups. */
const GROUPS_PER_MS = 10

export interface GroupClock {
  readonly readingMs: number
  /** An earlier mark is void, because the group may have been used without losing it. */
  readonly validFromMs: number
  /** The Unix ms of the reading; 0 before the first. */
  readonly atMs: number
}

function countersIn(stream: StreamValue): Pick<NonNullable<ReturnType<typeof policyOf>>, 'counter' | 'setCounter'> {
  return (stream instanceof PackedStream ? policiesOf(stream) : policyOf(stream))!
}

/** The stream must have a policy, as for the next two. */
export function groupClockOf(stream: StreamValue): GroupClock {
  const counters = countersIn(stream)
  const read = (part: keyof GroupClock): number => counters.counter(COUNTERS[part])
  return { readingMs: read('readingMs'), validFromMs: read('validFromMs'), atMs: read('atMs') }
}

export function setGroupClock(stream: StreamValue, clock: GroupClock): void {
  for (const [part, name] of Object.entries(COUNTERS))
    countersIn(stream).setCounter(name, clock[part as keyof GroupClock])
}

/** Has the time of all groups begin again. The result depends only on the stream, so replay needs no effect. */
export function voidMarks(stream: StreamValue): void {
  const { readingMs, atMs } = groupClockOf(stream)
  if (atMs > 0) setGroupClock(stream, { readingMs: readingMs + 1, validFromMs: readingMs + 1, atMs: 0 })
}

/** The reading from which the group has gone unused; undefined without a valid mark. */
export function unusedSinceMs(group: StreamGroup, { validFromMs }: GroupClock): number | undefined {
  const sinceMs = Number(policyRecordOf(group)?.value(UNUSED_SINCE))
  return sinceMs >= validFromMs ? sinceMs : undefined
}

/** The groups that the stream's prefixes define. */
export function prefixGroupsOf(stream: StreamValue): Profile['groups'] | undefined {
  if (stream instanceof PackedStream) return policiesOf(stream)?.base?.groups
  const membership = membershipOf(stream)
  return membership && PrefixRegistry.of(stream.rows).profiles.get(membership.profile)?.groups
}

/** When the timer next looks at the groups, in Unix ms. Reads no page. */
export function groupRoundDueMs(stream: StreamValue, { groupttl }: StreamSettings, nowMs: number): number {
  if (groupttl === undefined || jobsOf(stream) !== undefined) return Infinity
  if (stream.groupCount <= (prefixGroupsOf(stream)?.size ?? 0)) return Infinity
  const atMs = countersIn(stream).counter(COUNTERS.atMs)
  const pauseMs = Math.max(RETENTION_DELAY_MS, stream.groupCount / GROUPS_PER_MS)
  const periodMs = Math.ceil(Math.max(Math.min(groupttl / ROUNDS_PER_TTL, PERIOD_MS_MAX), pauseMs))
  // The wall clock may have stepped back.
  return atMs === 0 || atMs > nowMs + periodMs ? nowMs : atMs + periodMs
}
