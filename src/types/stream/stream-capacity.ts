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

export class GroupSums {
  groups = 0
  consumers = 0
  pending = 0
  deliveryBytes = 0

  add(consumers: number, pending: number, bytes: number): void {
    this.groups++
    this.consumers += consumers
    this.pending += pending
    this.deliveryBytes += bytes
  }
}

export function capacityOf(
  stream: { readonly length: number; readonly entryBytes: number },
  payloadBytesCached: number,
  { groups, consumers, pending, deliveryBytes }: GroupSums,
): StreamCapacity {
  return {
    payloadEntries: stream.length,
    payloadBytes: stream.entryBytes,
    /** Of payloadBytes, those in pages that are in memory. */
    payloadBytesCached,
    groups,
    consumers,
    pending,
    deliveryBytes,
  }
}
