// Compares the samples that Millrace and its peer gave for one row.

import { median, spreadOf } from '../harness/figures.js'
import type { Sample } from './sample.js'
import type { Sampled } from './sampling.js'

export interface RowFigures {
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
  readonly peer: RowFigures
  readonly millrace: RowFigures
  /** Millrace / peer, the median of the rounds; above 1 is better for the throughput, below 1 for the CPU. */
  readonly throughputRatio: number
  /** Undefined where the peer's process cannot be looked into. */
  readonly cpuRatio: number | undefined
  /** How far apart the ratios of single rounds lie, (highest - lowest) / median. */
  readonly throughputRatioSpread: number
  readonly cpuRatioSpread: number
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

function figures(samples: readonly Sample[]): RowFigures {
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
