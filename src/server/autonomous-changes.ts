// What changes keys without a command: the expire cycle, the timers of stream policies and eviction. Builds the first
// two, and says when each may run.

import type { Server } from '../commands/table/server.js'
import type { CorruptionLog } from '../exec/corruption-log.js'
import type { Executor } from '../exec/executor.js'
import { TimerDriver } from '../exec/timers/timer-driver.js'
import { ExpireCycle } from '../memory/expire-cycle.js'
import type { ServerStats } from '../metrics/stats.js'
import { addon } from '../native/addon.js'
import type { Dataset } from './dataset.js'
import type { MemoryControl } from './memory-control.js'

export interface AutonomousParts {
  readonly server: Server & { readonly stats: ServerStats; readonly clusterNode?: { readonly writable: boolean } }
  readonly dataset: Dataset
  readonly executor: Executor
  readonly memory: MemoryControl
  readonly corruptionLog: CorruptionLog
  /** Records a LATENCY sample. */
  readonly took: (event: string, ms: number) => void
}

export class AutonomousChanges {
  readonly expireCycle: ExpireCycle
  readonly timers: TimerDriver
  readonly #parts: AutonomousParts

  constructor(parts: AutonomousParts) {
    const { server, dataset, executor, memory, corruptionLog, took } = (this.#parts = parts)
    this.expireCycle = this.#newExpireCycle()
    this.timers = new TimerDriver({
      clock: server.clock,
      executor,
      counters: server.stats.delivery,
      mayRun: () => this.mayWrite && !server.replication.isReplica,
      congested: () => dataset.store.congested,
      suspendedMs: () => addon.suspendedMs(),
      enforceBudget: () => void memory.budget.enforce(),
      onCorruption: error => void corruptionLog.refuse(error, 'stream timer', undefined),
      took: ms => took('stream-timers', ms),
    })
  }

  get mayEvict(): boolean {
    const { config, replication } = this.#parts.server
    return this.mayWrite && !(replication.isReplica && config.values.replicaIgnoreMaxmemory)
  }

  start(): void {
    this.expireCycle.start()
    this.timers.start()
  }

  stop(): void {
    this.expireCycle.stop()
    this.timers.stop()
  }

  /** False while the server is loading or paused, or cannot write its journal. */
  get mayWrite(): boolean {
    const { server, executor, dataset } = this.#parts
    if (server.clusterNode?.writable === false) return false
    const { held, loading, pause } = executor
    return !held && !loading && pause.mode === undefined && dataset.store.writeFault === undefined
  }

  #newExpireCycle(): ExpireCycle {
    const { server, dataset, executor, memory, took } = this.#parts
    const { stats, clock } = server
    return new ExpireCycle({
      clock,
      keyspace: () => dataset.keyspace,
      background: work => {
        const { expiredKeys, expiredFields } = stats
        executor.runner.background(work)
        stats.cycleExpiredKeys += stats.expiredKeys - expiredKeys
        stats.cycleExpiredFields += stats.expiredFields - expiredFields
      },
      congested: () => dataset.store.congested || executor.held || executor.loading,
      mayExpire: () => server.activeExpire && this.mayWrite && !server.replication.holdsExpiry,
      took: ms => {
        took('expire-cycle', ms)
        stats.expireCycleMs += ms
        // Sampled here, because another timer would wake an idle server more often.
        stats.rates.sample(clock.monotonicUs())
        memory.notePeak()
      },
    })
  }
}
