// The Delivery section of INFO: the timer index, and what stream policies have done since the start.

import { COUNTERS } from '../stream/delivery/policy-outcome.js'
import { STREAM_COUNTERS } from '../stream/stream-policy.js'
import type { Server } from '../table/server.js'

const NAMES = ['timer-runs', 'timer-errors', 'backlog-refusals', ...STREAM_COUNTERS, ...COUNTERS]

export function deliveryFields({ keyspace, timers, clock }: Server): Record<string, number> {
  const index = keyspace.timers
  const fields: Record<string, number> = {
    delivery_streams: index.streamCount,
    delivery_timers: index.timerCount,
    delivery_timer_lag_ms:
      timers?.mayRun === true && index.soonestMs > 0 ? Math.max(clock.nowMs() - index.soonestMs, 0) : 0,
    delivery_index_rebuilding: index.incomplete ? 1 : 0,
  }
  for (const name of NAMES) fields[`delivery_${name.replaceAll('-', '_')}`] = timers?.counters.get(name) ?? 0
  return fields
}
