// What a stream keeps for replay, and what for deliveries.

/** Bytes are those of encoded pages and records, whether they are in memory or on the disk. */
export type StreamCapacity = Readonly<ReturnType<typeof capacityOf>>

type Group = { readonly consumerCount: number; readonly pendingCount: number; memoryUsage(): number }

export function capacityOf(
  stream: { readonly length: number; readonly entryBytes: number; groups(): readonly Group[] },
  payloadBytesCached: number,
) {
  const groups = stream.groups()
  const sum = (of: (group: Group) => number): number => groups.reduce((all, group) => all + of(group), 0)
  return {
    payloadEntries: stream.length,
    payloadBytes: stream.entryBytes,
    /** Of payloadBytes, those in pages that are in memory. */
    payloadBytesCached,
    groups: groups.length,
    consumers: sum(group => group.consumerCount),
    pending: sum(group => group.pendingCount),
    deliveryBytes: sum(group => group.memoryUsage()),
  }
}
