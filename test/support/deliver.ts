// Delivers a group's next entries without a command.

import type { GroupConsumer, StreamGroup } from '../../src/types/stream/stream-api.js'

export function deliver(group: StreamGroup, consumer: GroupConsumer, max: number, nowMs: number, noAck: boolean) {
  const runs = group.nextEntries(max)
  if (runs.length > 0) group.deliverRuns(runs, consumer, nowMs, noAck)
  return runs
}
