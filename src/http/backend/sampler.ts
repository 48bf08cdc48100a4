// Samples the server's figures for the console's plots, so that a new page starts with some history.

import { quantileOf } from '../../base/quantile.js'
import type { Server } from '../../commands/table/server.js'
import { anonymousBytes } from '../../runtime/process-memory.js'
import { COLD_READ_BOUNDS_US } from '../../storage/lmdb/cold-read-stats.js'
import type { Sample } from '../api.js'
import { LATENCY_BOUNDS_US, sharedClockMs } from '../messages.js'

const SAMPLES_MAX = 600

export interface CommandFigures {
  readonly name: string
  readonly calls: number
  readonly failed: number
  readonly rejected: number
  readonly totalUs: number
  /** Calls in each of LATENCY_BOUNDS_US, not cumulative. */
  readonly buckets: readonly number[]
}

/** `buckets` has the calls in each of LATENCY_BOUNDS_US, not cumulative. */
export function commandFigures({ stats, latency }: Server): CommandFigures[] {
  return Array.from(stats.commands, ([name, { calls, usec, failedCalls, rejectedCalls }]) => {
    const buckets = LATENCY_BOUNDS_US.map(() => 0)
    let below = 0
    for (const [boundUs, upTo] of latency.histogram(name)?.buckets ?? []) {
      buckets[Math.round(Math.log2(boundUs))] += upTo - below
      below = upTo
    }
    return { name, calls, failed: failedCalls, rejected: rejectedCalls, totalUs: usec, buckets }
  })
}

export class Sampler {
  readonly samples: Sample[] = []
  readonly #server: Server
  #previous: Totals | undefined

  constructor(server: Server) {
    this.#server = server
  }

  sample(): void {
    const figures = this.#server.durability.figures()
    const [before, now] = [this.#previous, totalsOf(this.#server, figures)]
    this.#previous = now
    if (before === undefined || now.atMs === before.atMs) return
    // CONFIG RESETSTAT or a full sync makes the totals fall.
    const rates = { ...now.counts }
    for (const name of Object.keys(rates) as (keyof typeof rates)[]) {
      rates[name] = (Math.max(now.counts[name] - before.counts[name], 0) * 1000) / (now.atMs - before.atMs)
    }
    const added = (name: 'buckets' | 'coldBuckets'): number[] =>
      now[name].map((count, i) => Math.max(count - before[name][i], 0))
    const [buckets, coldBuckets] = [added('buckets'), added('coldBuckets')]
    if (this.samples.length === SAMPLES_MAX) this.samples.shift()
    this.samples.push({
      atMs: this.#server.clock.nowMs(),
      ...rates,
      latencyP50Us: quantileOf(LATENCY_BOUNDS_US, buckets, 0.5),
      latencyP99Us: quantileOf(LATENCY_BOUNDS_US, buckets, 0.99),
      memoryBytes: anonymousBytes(),
      diskBytes: figures.diskUsedBytes,
      journalBytes: figures.journalBytes,
      storeLiveBytes: figures.storeLiveBytes,
      storeFreeBytes: figures.storeFreeBytes,
      storeReturnedBytes: figures.storeReturnedBytes,
      coldReadP50Us: quantileOf(COLD_READ_BOUNDS_US, coldBuckets, 0.5),
      coldReadP99Us: quantileOf(COLD_READ_BOUNDS_US, coldBuckets, 0.99),
    })
  }
}

interface Totals {
  readonly atMs: number
  readonly counts: {
    commands: number
    adds: number
    reads: number
    acks: number
    errors: number
    coldReads: number
    blockingColdReads: number
    coldReadBytes: number
  }
  readonly buckets: number[]
  readonly coldBuckets: number[]
}

function totalsOf(server: Server, figures: Record<string, number>): Totals {
  const { stats, durability } = server
  const calls = (name: string): number => stats.commands.get(name)?.calls ?? 0
  const commands = commandFigures(server)
  return {
    atMs: sharedClockMs(),
    counts: {
      commands: stats.commandsProcessed,
      adds: calls('xadd') + calls('xjobadd'),
      reads: calls('xread') + calls('xreadgroup'),
      acks: calls('xack') + calls('xackdel') + calls('xjobdone') + calls('xmack'),
      errors: stats.totalErrorReplies,
      coldReads: figures.coldReadsFetched + figures.coldReadsBlocking,
      blockingColdReads: figures.coldReadsBlocking,
      coldReadBytes: figures.coldReadBytes,
    },
    buckets: LATENCY_BOUNDS_US.map((_, i) => commands.reduce((sum, { buckets }) => sum + buckets[i], 0)),
    coldBuckets: durability.coldReadBuckets(),
  }
}
