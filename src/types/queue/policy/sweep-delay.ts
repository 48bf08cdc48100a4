// A group with an index, lanes or retries finishes entries out of order. Sweeping them out one by one rewrites each
// page many times, although most pages would soon leave at the front, unread. Retention therefore delays the sweep
// during a backlog.

import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { deliveryOf } from '../accessors.js'
import type { StreamPolicy } from './stream-policy.js'

const UNREAD_MIN = 4096
/** The sweep starts once the backlog has stood still for this long, and at the latest after DELAY_MS_MAX. */
const STILL_MS = 500
const DELAY_MS_MAX = 60_000

/** Whether retention trims only the front for now. A sweep that has ended resets `policy.sweepDelay`. */
export function delaysSweep(stream: StreamValue, policy: StreamPolicy, nowMs: number): boolean {
  if (policy.limits.drop === 'any') return false
  const isDiskShort = stream.rows.takesDeltas !== true
  if (isDiskShort || stream.length < UNREAD_MIN) return false
  const unread = stream.groups().reduce((max, group) => Math.max(max, scatteredBacklog(group)), 0)
  if (unread < UNREAD_MIN) return false
  const delay = (policy.sweepDelay ??= { sinceMs: nowMs, unread, changedMs: -Infinity })
  if (unread !== delay.unread) [delay.unread, delay.changedMs] = [unread, nowMs]
  // The clock may have stepped back.
  return Math.abs(nowMs - delay.changedMs) < STILL_MS && Math.abs(nowMs - delay.sinceMs) < DELAY_MS_MAX
}

/** The unread entries of a group whose policy now delivers out of order. */
function scatteredBacklog(group: StreamGroup): number {
  const scheduler = deliveryOf(group)?.scheduler
  if (scheduler === undefined) return 0
  return scheduler.backlog.count > 0 || scheduler.heldCount === 0 ? scheduler.backlog.count : group.lag()
}
