// Estimates what a group keeps retention from removing, for monitoring.

import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { limitsOf } from '../accessors.js'
import { PrefixRegistry } from '../prefix/prefix-registry.js'
import { countBeyondTotals } from '../prefix/shares.js'
import { exceedsLimitsAtMs, excessEntries } from './retention.js'

/**
 * The bytes of the entries beyond a limit that the group has not finished, at the mean size of those beyond it. A limit
 * of 0 makes a work queue, whose backlog is no overdue history. Reads a few pages at most.
 */
export function heldBytesOf(stream: StreamValue, group: StreamGroup, nowMs: number): number {
  const limits = limitsOf(stream)
  if (limits === undefined || limits.drop === 'any' || !group.holdsBack || stream.length === 0) return 0
  const lag = group.lag()
  if (lag + group.pendingCount === 0 || exceedsLimitsAtMs(stream, limits) > nowMs) return 0
  const [maxage, maxlen, maxbytes] = [limits.maxage, limits.maxlen, limits.maxbytes].map(limit => limit || undefined)
  const beyond = Math.max(
    excessEntries(stream, { maxage, maxlen, maxbytes }, nowMs - (maxage ?? Infinity)),
    countBeyondTotals(PrefixRegistry.of(stream.rows), stream),
  )
  if (beyond === 0) return 0
  const read = stream.length - stream.countAfter(group.lastDeliveredId)
  const pending = group.pendingCount === 0 ? 0 : group.countPending(stream.firstId, stream.idAtRank(beyond - 1))
  const held = Math.min(Math.max(Math.min(beyond - read, lag), 0) + pending, beyond)
  return Math.round((stream.bytesBefore(beyond) * held) / beyond)
}
