// The Delivery section of INFO: the timer index, and what stream policies have done since the start.

import { COUNTERS } from '../stream/delivery/policy-outcome.js'
import { STREAM_COUNTERS } from '../stream/stream-policy.js'
import type { Server } from '../table/server.js'

const NAMES = ['timer-runs', 'timer-errors', 'backlog-refusals', ...STREAM_COUNTERS, ...COUNTERS]
const FIELDS = NAMES.map(name => `delivery_${name.replaceAll('-', '_')}`)

export function deliveryFields({ keyspace, timers, clock }: Server): Record<string, number> {
  const index = keyspace.timers
  const fields: Record<string, number> = {
    delivery_streams: index.streamCount + keyspace.prefixes.ownPolicies.streamCount,
    delivery_timers: index.timerCount,
    delivery_timer_lag_ms:
      timers?.mayRun === true && index.soonestMs > 0 ? Math.max(clock.nowMs() - index.soonestMs, 0) : 0,
    delivery_index_rebuilding: index.incomplete ? 1 : 0,
  }
  for (let i = 0; i < NAMES.length; i++) fields[FIELDS[i]] = timers?.counters.get(NAMES[i]) ?? 0
  return fields
}
