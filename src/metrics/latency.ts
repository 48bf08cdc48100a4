// LATENCY: samples of events that took longer than latency-monitor-threshold, and the histograms of all commands.

import type { LatencyMonitor } from '../commands/table/server.js'
import type { ServerStats } from './stats.js'

type Sample = [second: number, ms: number]

interface EventSamples {
  readonly samples: Sample[]
  maxMs: number
}

/** As in Redis: older samples of an event fall out. */
const SAMPLES_MAX = 160

export class Latency implements LatencyMonitor {
  readonly events = new Map<string, EventSamples>()
  /** latency-monitor-threshold in ms; 0 switches sampling off. */
  thresholdMs = 0
  readonly #stats: ServerStats

  constructor(stats: ServerStats) {
    this.#stats = stats
  }

  /** Notes that `event` took `ms` at Unix time `nowMs`, if that is worth noting. One sample per second, the worst. */
  sample(event: string, ms: number, nowMs: number): void {
    if (this.thresholdMs === 0 || ms < this.thresholdMs) return
    const whole = Math.floor(ms)
    const second = Math.floor(nowMs / 1000)
    const entry = this.events.getOrInsert(event, { samples: [], maxMs: 0 })
    entry.maxMs = Math.max(entry.maxMs, whole)
    const last = entry.samples.at(-1)
    if (last?.[0] === second) last[1] = Math.max(last[1], whole)
    else entry.samples.push([second, whole])
    if (entry.samples.length > SAMPLES_MAX) entry.samples.shift()
  }

  reset(events: readonly string[]): number {
    const names = events.length === 0 ? [...this.events.keys()] : events
    return names.filter(event => this.events.delete(event)).length
  }

  histogram(command: string): { calls: number; buckets: [number, number][] } | undefined {
    const stat = this.#stats.commands.get(command)
    if (stat === undefined || stat.histogram.totalCount === 0) return undefined
    return { calls: stat.histogram.totalCount, buckets: stat.histogram.buckets() }
  }

  percentile(command: string, percent: number): number | undefined {
    return this.#stats.commands.get(command)?.histogram.percentile(percent)
  }
}
