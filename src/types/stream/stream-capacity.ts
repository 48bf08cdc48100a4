// What a stream keeps for replay, and what for deliveries. Used by: stream, exec/capacity-survey.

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
