// Counts commands for INFO, LATENCY and SLOWLOG.

import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { WaitingCommand } from './clients/waiting-command.js'
import type { Latency } from '../metrics/latency.js'
import type { ClientSession } from './clients/session.js'
import type { SlowlogList } from '../metrics/slowlog.js'
import type { ServerStats } from '../metrics/stats.js'

export class Accounting {
  /** latency-tracking. */
  trackLatency = true
  readonly #stats: ServerStats
  readonly #slowlog: SlowlogList
  readonly #latency: Latency

  constructor(stats: ServerStats, slowlog: SlowlogList, latency: Latency) {
    this.#stats = stats
    this.#slowlog = slowlog
    this.#latency = latency
  }

  called(command: CommandEntry, us: number, failed: boolean): void {
    const stat = this.#stats.of(command.index, command.name)
    this.#stats.commandsProcessed++
    stat.calls++
    stat.usec += us
    if (this.trackLatency) stat.histogram.record(us)
    if (failed) stat.failedCalls++
  }

  /** Adds the time of a blocked command that was served. Its call was counted when it began. */
  served(session: ClientSession, command: WaitingCommand, us: number, failed: boolean, nowMs: number): void {
    const row = command.command
    const stat = this.#stats.of(row.index, row.name)
    stat.usec += us
    if (failed) stat.failedCalls++
    if (command.us + us >= this.slowUs) this.noteIfSlow(row, session, command.request, command.us + us, nowMs)
  }

  /** No command that takes fewer microseconds is noted by noteIfSlow(). */
  get slowUs(): number {
    const { slowerThanUs } = this.#slowlog
    const { thresholdMs } = this.#latency
    return Math.min(slowerThanUs < 0 ? Infinity : slowerThanUs, thresholdMs === 0 ? Infinity : thresholdMs * 1000)
  }

  noteIfSlow(command: CommandEntry, session: ClientSession, request: Request, us: number, nowMs: number): void {
    if (this.#latency.thresholdMs !== 0) {
      const event = (command.flags & Flag.Fast) !== 0 ? 'fast-command' : 'command'
      this.#latency.sample(event, us / 1000, nowMs)
    }
    const { slowerThanUs } = this.#slowlog
    if (us < slowerThanUs || slowerThanUs < 0 || (command.flags & Flag.SkipSlowlog) !== 0) return
    this.#stats.of(command.index, command.name).countSlow(us)
    this.#slowlog.add(request, us, nowMs, session, command.spec.secrets?.(request))
  }
}
