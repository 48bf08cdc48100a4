// The Delivery section of INFO: the timer index, and what stream policies have done since the start.

import { COUNTERS } from '../queue/delivery/policy-outcome.js'
import { STREAM_COUNTERS } from '../queue/policy/policies.js'
import { queuesOf } from '../queue/queues-of.js'
import type { Server } from '../table/server.js'

const NAMES = ['timer-runs', 'timer-errors', 'backlog-refusals', ...STREAM_COUNTERS, ...COUNTERS]
const FIELDS = NAMES.map(name => `delivery_${name.replaceAll('-', '_')}`)
const ZEROS = Object.fromEntries(FIELDS.map(field => [field, 0]))
/** Copying this object is cheaper than adding each field to a new object. */
const NO_COUNTS: Readonly<Record<string, number>> = { ...ZEROS }

export function deliveryFields({ keyspace, timers, clock }: Server): Record<string, number>[] {
  const index = queuesOf(keyspace).timers
  const fields = {
    delivery_streams: index.streamCount + queuesOf(keyspace).prefixes.ownPolicies.streamCount,
    delivery_timers: index.timerCount,
    delivery_timer_lag_ms:
      timers?.mayRun === true && index.soonestMs > 0 ? Math.max(clock.nowMs() - index.soonestMs, 0) : 0,
    delivery_index_rebuilding: index.incomplete ? 1 : 0,
  }
  const counts = { ...NO_COUNTS }
  for (let i = 0; i < NAMES.length; i++) counts[FIELDS[i]] = timers?.counters.get(NAMES[i]) ?? 0
  return [fields, counts]
}
