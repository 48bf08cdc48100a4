// Delivers a group's next entries without a command.

import { ID_MAX, nextId } from '../../src/base/stream-id.js'
import type { GroupConsumer, StreamGroup } from '../../src/types/stream/stream-api.js'

export function deliver(group: StreamGroup, consumer: GroupConsumer, max: number, nowMs: number, noAck: boolean) {
  const start = nextId(group.lastDeliveredId)
  const runs = start === undefined ? [] : group.stream.range(start, ID_MAX, max, 'queue').read()
  if (runs.length > 0) group.deliverRuns(runs, consumer, nowMs, noAck)
  return runs
}
