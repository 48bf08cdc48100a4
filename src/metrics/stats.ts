// Counters of INFO. Plain numbers, changed in place by the executor and the connections; CONFIG RESETSTAT clears them.
// Redis' names stand in commands/info.

import { performance } from 'node:perf_hooks'
import { CommandStat, Counters } from '../commands/table/server.js'
import type { RateName, Stats } from '../commands/table/server.js'
import { LatencyHistogram } from './latency-histogram.js'
import { Rates } from './rates.js'

export class ServerStats extends Counters implements Stats {
  readonly commands = new Map<string, RowStat>()
  /** Counters of INFO delivery. */
  readonly delivery = new Map<string, number>()
  readonly errors = new Map<string, number>()
  readonly rates = new Rates<RateName>(() => ({
    commands: this.commandsProcessed,
    inputBytes: this.netInputBytes,
    outputBytes: this.netOutputBytes,
    loopCycles: this.loopCycles,
    loopUs: this.loopUs,
  }))
  #loopCyclesAtReset = 0
  #loopUsAtReset = 0
  /** As `commands`, by CommandEntry.index, so that the hot path hashes no name. */
  #byIndex: (RowStat | undefined)[] = []
  /** Look-ups are counted where they happen, in the keyspace. */
  #lookups: { hits: number; misses: number } = { hits: 0, misses: 0 }

  get keyspaceHits(): number {
    return this.#lookups.hits
  }
  get keyspaceMisses(): number {
    return this.#lookups.misses
  }

  get loopCycles(): number {
    return performance.nodeTiming.uvMetricsInfo.loopCount - this.#loopCyclesAtReset
  }
  get loopUs(): number {
    return Math.round(performance.eventLoopUtilization().active * 1000) - this.#loopUsAtReset
  }

  countLookupsOf(lookups: { hits: number; misses: number }): void {
    this.#lookups = lookups
  }

  /** The counters of a row; made at the first use, so that INFO lists only what was called. */
  of(index: number, name: string): RowStat {
    const known = this.#byIndex[index]
    if (known !== undefined) return known
    const fresh = new RowStat()
    this.#byIndex[index] = fresh
    this.commands.set(name, fresh)
    return fresh
  }

  /** Counts an error reply by its code: the first word of its text. */
  countError(text: string): void {
    this.totalErrorReplies++
    const space = text.indexOf(' ')
    const code = space < 0 ? text : text.slice(0, space)
    const count = this.errors.get(code)
    // A client can make up codes by redis.error_reply: beyond the limit unknown ones are only counted in the total.
    if (count === undefined && this.errors.size >= ERROR_CODES_MAX) return
    this.errors.set(code, (count ?? 0) + 1)
  }

  reset(): void {
    Object.assign(this, new Counters())
    this.#lookups.hits = 0
    this.#lookups.misses = 0
    this.commands.clear()
    this.errors.clear()
    this.delivery.clear()
    this.#byIndex = []
    this.#loopCyclesAtReset += this.loopCycles
    this.#loopUsAtReset += this.loopUs
    this.rates.reset()
  }
}

const ERROR_CODES_MAX = 128

export class RowStat extends CommandStat {
  readonly histogram = new LatencyHistogram()

  countSlow(us: number): void {
    this.slowCalls++
    this.slowUsec += us
    this.slowUsecMax = Math.max(this.slowUsecMax, us)
  }
}
