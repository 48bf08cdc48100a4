// What changes keys without a command: the expire cycle, the timers of stream policies and eviction. Builds the first
// two, and says when each may run.

import { TimerDriver } from '../exec/timers/timer-driver.js'
import { ExpireCycle } from '../memory/expire-cycle.js'
import type { Dataset } from './dataset.js'
import type { MemoryControl } from './memory-control.js'
import type { ServerParts } from './parts.js'

interface AutonomousParts extends ServerParts {
  readonly dataset: Dataset
  readonly memory: MemoryControl
  readonly clusterNode?: { readonly writable: boolean }
}

export class AutonomousChanges {
  readonly expireCycle: ExpireCycle
  readonly timers: TimerDriver
  readonly #server: AutonomousParts

  constructor(server: AutonomousParts) {
    this.#server = server
    this.expireCycle = this.#newExpireCycle()
    const mayRun = (): boolean => this.mayWrite && !server.replication.isReplica
    this.timers = new TimerDriver(server.executor, mayRun, ms => server.took('stream-timers', ms))
  }

  get mayEvict(): boolean {
    const { config, replication } = this.#server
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
    const { clusterNode, executor, dataset } = this.#server
    if (clusterNode?.writable === false) return false
    const { held, loading, pause } = executor
    return !held && !loading && pause.mode === undefined && dataset.store.writeFault === undefined
  }

  #newExpireCycle(): ExpireCycle {
    const server = this.#server
    const { stats, clock, dataset, executor, memory, took } = server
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
