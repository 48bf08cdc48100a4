// Distribution of a command's run times: an HdrHistogram with two significant digits from one nanosecond to one second.
// LATENCY HISTOGRAM and latencystats of Redis rest on the same, so that their numbers compare.

import { createRequire } from 'node:module'
import type { Float64Histogram } from 'hdr-histogram-js'

// The package's index also loads its compression and WebAssembly code, which takes over 10 MB and 40 ms.
const Histogram: typeof Float64Histogram = createRequire(import.meta.url)(
  'hdr-histogram-js/dist/Float64Histogram.js',
).default
const NS_MAX = 1_000_000_000

export class LatencyHistogram extends Histogram {
  constructor() {
    super(1, NS_MAX, 2)
  }

  /** Of what native/src/runtime/loop_cpu_meter.cc has counted in COUNTERS counters. */
  static of(counts: Uint32Array): LatencyHistogram {
    const histogram = new LatencyHistogram()
    for (let i = 0; i < counts.length; i++) histogram.setCountAtIndex(i, counts[i])
    histogram.establishInternalTackingValues()
    return histogram
  }

  /** The library finds the same index with log2() and pow(), which would make an XACK a tenth dearer. */
  override countsArrayIndex(ns: number): number {
    const shift = Math.max(0, 24 - Math.clz32(ns))
    return (shift << 7) + (ns >> shift)
  }

  /** @param us run time in microseconds */
  record(us: number): void {
    this.recordValue(Math.max(1, us * 1000 > NS_MAX ? NS_MAX : (us * 1000) | 0))
  }

  /** Pairs of an upper bound in whole µs and how many calls took at most so long; only where the count rises. */
  buckets(): [number, number][] {
    const buckets: [number, number][] = []
    for (let bound = 1024, i = 0, sum = 0; sum < this.totalCount && i < COUNTERS; bound = Math.min(2 * bound, NS_MAX)) {
      const before = sum
      for (const last = this.countsArrayIndex(bound); i <= last; i++) sum += this.getCountAtIndex(i)
      if (sum > before) buckets.push([Math.floor(this.highestEquivalentValue(bound) / 1000), sum])
    }
    return buckets
  }

  /** Run time in microseconds that `percent` percent of the calls did not exceed; undefined before the first call. */
  percentile(percent: number): number | undefined {
    return this.totalCount === 0 ? undefined : this.getValueAtPercentile(percent) / 1000
  }
}

export const COUNTERS = new LatencyHistogram().countsArrayIndex(NS_MAX) + 1
