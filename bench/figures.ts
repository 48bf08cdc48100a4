// What samples say: medians, ratios, spreads.

import type { Histogram } from 'hdr-histogram-js'
import type { Sample } from './sample.js'
import type { Sampled } from './sampling.js'

export interface Figures {
  readonly perSecond: number
  readonly cpuUs: number
  /** Of a core, by whoever made the load: near 1 the throughput is that of the client. */
  readonly loadShare: number
  /** Of the cores' time, what the host gave to others. */
  readonly stolenShare: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly rssAnonBytes: number
  readonly diskBytes: number
}

export interface Comparison {
  readonly peer: Figures
  readonly millrace: Figures
  /** Millrace / peer, the median of the rounds; above 1 is better for the throughput, below 1 for the CPU. */
  readonly throughputRatio: number
  /** Undefined where the peer's process cannot be looked into. */
  readonly cpuRatio: number | undefined
  /** How far apart the ratios of single rounds lie, (highest - lowest) / median. */
  readonly throughputRatioSpread: number
  readonly cpuRatioSpread: number
}

/** @throws RangeError for no values */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new RangeError('no values have no median')
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
}

/** Nearest-rank percentiles; NaN without values. */
export function percentiles(valuesMs: ArrayLike<number>): Record<'p50Ms' | 'p99Ms' | 'p999Ms' | 'maxMs', number> {
  const sorted = Float64Array.from(valuesMs).sort()
  const at = (share: number): number => sorted[Math.ceil(sorted.length * share) - 1] ?? NaN
  return { p50Ms: at(0.5), p99Ms: at(0.99), p999Ms: at(0.999), maxMs: at(1) }
}

export const TAIL_PERCENTILES = [50, 99, 99.9, 99.99, 100] as const
export const TAIL_HEAD = TAIL_PERCENTILES.map(percent => (percent === 100 ? 'max ms' : `p${percent} ms`))

/** The cells under TAIL_HEAD, from a histogram of microseconds. */
export function tailCells(latencies: Histogram): string[] {
  const us = (percent: number): number =>
    percent === 100 ? latencies.maxValue : latencies.getValueAtPercentile(percent)
  return TAIL_PERCENTILES.map(percent => (us(percent) / 1000).toFixed(2))
}

export function spreadOf(values: readonly number[]): number {
  const middle = median(values)
  return middle === 0 ? 0 : (Math.max(...values) - Math.min(...values)) / middle
}

const rate = (s: Sample) => s.operations / s.seconds
const cpuUs = (s: Sample) => (s.cpuSeconds * 1e6) / s.operations

/** Samples that followed each other, as one; its percentiles are the medians of theirs. */
export function joined(samples: readonly Sample[]): Sample {
  const sum = (name: 'operations' | 'seconds' | 'cpuSeconds' | 'loadCpuSeconds' | 'stolenSeconds') =>
    samples.reduce((all, s) => all + s[name], 0)
  const ms = (name: keyof Sample['latency']) => samples.map(s => s.latency[name])
  return {
    ...samples[samples.length - 1],
    operations: sum('operations'),
    seconds: sum('seconds'),
    cpuSeconds: sum('cpuSeconds'),
    loadCpuSeconds: sum('loadCpuSeconds'),
    stolenSeconds: sum('stolenSeconds'),
    latency: { p50: median(ms('p50')), p95: median(ms('p95')), p99: median(ms('p99')), max: Math.max(...ms('max')) },
  }
}

function figures(samples: readonly Sample[]): Figures {
  const of = (read: (s: Sample) => number) => median(samples.map(read))
  return {
    perSecond: of(rate),
    cpuUs: of(cpuUs),
    loadShare: of(s => s.loadCpuSeconds / s.seconds),
    stolenShare: of(s => s.stolenSeconds / s.seconds),
    p50Ms: of(s => s.latency.p50),
    p99Ms: of(s => s.latency.p99),
    rssAnonBytes: of(s => s.rssAnonBytes),
    diskBytes: of(s => s.diskBytes),
  }
}

export function compare(result: Sampled): Comparison {
  const peer = figures(result.peer)
  const millrace = figures(result.millrace)
  const known = peer.cpuUs > 0
  const perRound = known ? result.millrace.map((s, i) => cpuUs(s) / cpuUs(result.peer[i])) : [1]
  const throughputs = result.millrace.map((s, i) => rate(s) / rate(result.peer[i]))
  return {
    peer,
    millrace,
    throughputRatio: median(throughputs),
    throughputRatioSpread: spreadOf(throughputs),
    cpuRatio: known ? median(perRound) : undefined,
    cpuRatioSpread: spreadOf(perRound),
  }
}
