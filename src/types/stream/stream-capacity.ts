// What a stream keeps for replay, and what for deliveries.

import type { Entries } from './entries/entries.js'
import type { ConsumerGroup } from './groups/group.js'

/** Bytes are those of encoded pages and records, whether they are in memory or on the disk. */
export interface StreamCapacity {
  readonly payloadEntries: number
  readonly payloadBytes: number
  /** Of payloadBytes, those in pages that are in memory. */
  readonly payloadBytesCached: number
  readonly groups: number
  readonly consumers: number
  readonly pending: number
  readonly deliveryBytes: number
}

export function capacityOf(entries: Entries, groups: readonly ConsumerGroup[]): StreamCapacity {
  const sum = (of: (group: ConsumerGroup) => number): number => groups.reduce((all, group) => all + of(group), 0)
  return {
    payloadEntries: entries.count,
    payloadBytes: entries.bodyBytes,
    payloadBytesCached: entries.residentBytes(),
    groups: groups.length,
    consumers: sum(group => group.consumerCount),
    pending: sum(group => group.pendingCount),
    deliveryBytes: sum(group => group.memoryUsage()),
  }
}
