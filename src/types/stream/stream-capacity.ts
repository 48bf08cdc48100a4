// What a stream keeps for replay, and what for deliveries.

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

type Group = { readonly consumerCount: number; readonly pendingCount: number; memoryUsage(): number }

export function capacityOf(
  stream: { readonly length: number; readonly entryBytes: number; groups(): readonly Group[] },
  payloadBytesCached: number,
): StreamCapacity {
  const groups = stream.groups()
  const sum = (of: (group: Group) => number): number => groups.reduce((all, group) => all + of(group), 0)
  return {
    payloadEntries: stream.length,
    payloadBytes: stream.entryBytes,
    payloadBytesCached,
    groups: groups.length,
    consumers: sum(group => group.consumerCount),
    pending: sum(group => group.pendingCount),
    deliveryBytes: sum(group => group.memoryUsage()),
  }
}
