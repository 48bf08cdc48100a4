// Samples rates, latency, memory and disk for the console's plots, so that a new page starts with some history.

import type { Server } from '../../commands/table/server.js'
import { anonymousBytes } from '../../runtime/process-memory.js'
import type { Sample } from '../api.js'
import { LATENCY_BOUNDS_US, sharedClockMs } from '../messages.js'
import type { CommandFigures } from '../messages.js'

const SAMPLES_MAX = 600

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

interface Totals {
  readonly atMs: number
  readonly counts: Pick<Sample, 'commands' | 'adds' | 'reads' | 'acks' | 'errors'>
  readonly buckets: readonly number[]
}

export class Sampler {
  readonly samples: Sample[] = []
  readonly #server: Server
  #previous: Totals | undefined

  constructor(server: Server) {
    this.#server = server
  }

  sample(): void {
    const [before, now] = [this.#previous, this.#totals()]
    this.#previous = now
    if (before === undefined || now.atMs === before.atMs) return
    // CONFIG RESETSTAT makes the totals fall.
    const rate = (name: keyof Totals['counts']): number =>
      (Math.max(now.counts[name] - before.counts[name], 0) * 1000) / (now.atMs - before.atMs)
    const buckets = now.buckets.map((count, i) => Math.max(count - before.buckets[i], 0))
    const { diskUsedBytes, journalBytes } = this.#server.durability.figures()
    if (this.samples.length === SAMPLES_MAX) this.samples.shift()
    this.samples.push({
      atMs: this.#server.clock.nowMs(),
      commands: rate('commands'),
      adds: rate('adds'),
      reads: rate('reads'),
      acks: rate('acks'),
      errors: rate('errors'),
      latencyP50Us: quantileUs(buckets, 0.5),
      latencyP99Us: quantileUs(buckets, 0.99),
      memoryBytes: anonymousBytes(),
      diskBytes: diskUsedBytes,
      journalBytes,
    })
  }

  #totals(): Totals {
    const { stats } = this.#server
    const calls = (name: string): number => stats.commands.get(name)?.calls ?? 0
    const commands = commandFigures(this.#server)
    return {
      atMs: sharedClockMs(),
      counts: {
        commands: stats.commandsProcessed,
        adds: calls('xadd'),
        reads: calls('xread') + calls('xreadgroup'),
        acks: calls('xack') + calls('xackdel'),
        errors: stats.totalErrorReplies,
      },
      buckets: LATENCY_BOUNDS_US.map((_, i) => commands.reduce((sum, { buckets }) => sum + buckets[i], 0)),
    }
  }
}

/** Interpolates inside the bucket. */
function quantileUs(buckets: readonly number[], quantile: number): number | null {
  let rank = quantile * buckets.reduce((sum, count) => sum + count, 0)
  for (const [i, count] of buckets.entries()) {
    if (count > 0 && rank <= count) return (LATENCY_BOUNDS_US[i] * (1 + rank / count)) / 2
    rank -= count
  }
  return null
}
