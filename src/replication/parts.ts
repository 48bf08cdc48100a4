// What replication needs of the server, and the events that the open data directory sends it.

import type { Clock } from 'millrace-shared/clock'
import type { Log } from '../base/log.js'
import type { Config } from '../config/config.js'
import type { SessionRegistry } from '../exec/clients/session-registry.js'
import type { Executor } from '../exec/executor.js'
import type { NodeLimitsJournal } from '../exec/node-limits-journal.js'
import type { Integrity } from '../integrity/integrity.js'
import type { MemoryBudget } from '../memory/memory-budget.js'
import type { RetentionPause } from '../keyspace/retention-pause.js'
import type { Store } from '../storage/store.js'
import type { SyncWatch } from '../storage/sync-watch.js'
import type { ApplyState } from './apply-state.js'
import type { ChangeFeed } from './change-feed.js'

export interface DatasetObserver {
  /** The journal was written, at the end of an event-loop iteration. */
  committed(): void
  /** A checkpoint of the present state begins. */
  snapshotPoint(): void
  /** Before DEBUG RELOAD closes the store. Resolves when nothing uses it. */
  reloading(): Promise<void>
  reloaded(): void
}

export interface ReplicationParts {
  readonly config: Config
  readonly log: Log
  readonly clock: Clock
  readonly executor: Executor
  readonly sessions: SessionRegistry
  readonly budget: Pick<MemoryBudget, 'enforce' | 'withReserved'>
  readonly dataset: {
    readonly store: Store
    readonly feed: ChangeFeed
    readonly nodeLimits: NodeLimitsJournal
    readonly applyState: ApplyState
    readonly integrity: Pick<Integrity, 'corruption' | 'requestScrub' | 'report'>
    readonly syncWatch: SyncWatch
    readonly retentionPause: RetentionPause
    observer: DatasetObserver | undefined
    replace(): Promise<void>
    purgeForCopy(signal: AbortSignal): Promise<void>
  }
}

/** By INFO field. */
export const INITIAL_STATS = {
  sync_full: 0,
  sync_partial_ok: 0,
  sync_partial_err: 0,
  total_net_repl_input_bytes: 0,
  total_net_repl_output_bytes: 0,
}

export interface LinkParts extends ReplicationParts {
  readonly stats: typeof INITIAL_STATS
}

/** Whole seconds since a reading of the monotonic clock. */
export function secondsSince(clock: Clock, us: number): number {
  return Math.floor((clock.monotonicUs() - us) / 1e6)
}
