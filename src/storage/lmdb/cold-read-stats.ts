// Counts the server's reads of the store since it was opened.

import { quantileOf } from '../../base/quantile.js'

/** Upper bounds of the latency histogram's buckets. One more bucket takes the rest. */
export const COLD_READ_BOUNDS_US: readonly number[] = [
  50, 100, 200, 400, 800, 1600, 3200, 6400, 12_800, 25_600, 51_200, 102_400, 409_600,
]

export class ColdReadStats {
  /** Rows that the kernel's cache had. They are not cold reads, and no other figure includes them. */
  cached = 0
  /** Cold reads on the reader threads, and those for which the main thread waited. */
  fetched = 0
  blocking = 0
  inFlight = 0
  /** Of the rows, uncompressed. */
  bytes = 0
  /** From the request of each read to its end, so time in the queue is included. */
  totalUs = 0
  /** Reads in each bucket, not cumulative. */
  readonly buckets = new Float64Array(COLD_READ_BOUNDS_US.length + 1)

  /** @param result a length, or below zero for a read that gave nothing */
  record(result: number, us: number): void {
    let bucket = 0
    while (bucket < COLD_READ_BOUNDS_US.length && us > COLD_READ_BOUNDS_US[bucket]) bucket++
    this.buckets[bucket]++
    this.bytes += Math.max(result, 0)
    this.totalUs += us
  }

  /** 0 before the first read. */
  quantileUs(quantile: number): number {
    return Math.round(quantileOf(COLD_READ_BOUNDS_US, this.buckets, quantile) ?? 0)
  }
}
