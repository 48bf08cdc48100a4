// IDLETTL: since when a stream has had no entry, pending entry or scheduled entry. Its timer marks it as idle, and the
// mark holds until the stream's count of activity moves. So no other write has to look after the mark.

import { hasManyGroups, hasPendingEntries } from '../../stream/groups/many-groups.js'
import type { StreamValue } from '../../stream/stream-value.js'
import { limitsOf, policyOf, policyRecordOf } from '../accessors.js'
import { RETENTION_DELAY_MS } from './stream-policy.js'
import type { Timeline } from './timeline.js'

/** Counters in the state of the stream's policy. */
export const IDLE_SINCE = 'idle-since'
export const IDLE_ACTIVITY = 'idle-activity'

/** It rises with whatever ends idleness. */
function activityOf(stream: StreamValue): number {
  let activity = Number(stream.entriesAdded) + policyOf(stream)!.counter('sequence')
  if (hasManyGroups(stream)) stream.groupTable.eachFigures(figures => (activity += figures.redriven))
  else for (const group of stream.groups()) activity += policyRecordOf(group)?.redriven ?? 0
  return activity
}

/** False without IDLETTL. @throws PageMiss */
export function isIdle(stream: StreamValue): boolean {
  if (limitsOf(stream)?.idlettl === undefined || stream.length > 0) return false
  const policy = policyOf(stream)!
  if ((policy.jobs?.count ?? 0) > 0) return false
  return policy.schedule.count === 0 && !hasPendingEntries(stream)
}

/** Of an idle stream: the Unix ms from which it is deleted; undefined until it is marked. */
export function idleExpiryMs(stream: StreamValue, timeline?: Timeline): number | undefined {
  const policy = policyOf(stream)!
  const sinceMs = policy.counter(IDLE_SINCE)
  const isMarked = sinceMs > 0 && policy.counter(IDLE_ACTIVITY) === activityOf(stream)
  return isMarked ? (timeline?.translate(sinceMs) ?? sinceMs) + policy.limits.idlettl! : undefined
}

/** When the timer has to mark or to delete the stream; Infinity for not until it changes. @throws PageMiss */
export function idleDueMs(stream: StreamValue, nowMs: number): number {
  return isIdle(stream) ? (idleExpiryMs(stream) ?? nowMs + RETENTION_DELAY_MS) : Infinity
}

/** The stream must have a policy. @throws PageMiss before any change */
export function markIdle(stream: StreamValue, sinceMs: number): void {
  const activity = activityOf(stream)
  const policy = policyOf(stream)!
  policy.setCounter(IDLE_SINCE, sinceMs)
  policy.setCounter(IDLE_ACTIVITY, activity)
}
