// The queue features of a keyspace or a database, which those know only as their extensions.

import type { Database } from '../../keyspace/database.js'
import type { Keyspace } from '../../keyspace/keyspace.js'
import type { KeyspaceExtension } from '../../keyspace/stream-keys.js'
import type { RetentionPause } from '../../keyspace/retention-pause.js'
import { TimerIndex } from '../../types/queue/policy/timer-index.js'
import { PrefixRegistry } from '../../types/queue/prefix/prefix-registry.js'
import { QueueDatabase } from './queue-database.js'

export interface KeyspaceQueues extends KeyspaceExtension {
  readonly timers: TimerIndex
  readonly prefixes: PrefixRegistry
  /** The server sets it. */
  retentionPause?: RetentionPause
  /** After a flush. Nothing opens its packed streams, so their timers would stay until they are due. */
  dropPackedTimers(): void
}

export function queuesOf(keyspace: Keyspace): KeyspaceQueues
export function queuesOf(db: Database): QueueDatabase
export function queuesOf({ extension }: Keyspace | Database): unknown {
  return extension
}

/** For KeyspaceOptions.extend. */
export function withQueues(keyspace: Keyspace): KeyspaceQueues {
  const timers = TimerIndex.attach(keyspace.rows, () => keyspace.nowMs)
  const prefixes = PrefixRegistry.attach(keyspace.rows)
  return {
    timers,
    prefixes,
    ofDatabase: db => new QueueDatabase(db, keyspace, timers, prefixes),
    load() {
      timers.load()
      prefixes.load()
    },
    onSwapped: (a, b) => prefixes.swap(a, b),
    *purge() {
      yield* timers.purge(({ generation, key }) => keyspace.databaseOf(generation)?.info(key) !== undefined)
      for (const queue of prefixes.queues.values()) yield* queue.purge()
      for (const total of prefixes.totals.values()) yield* total.purge()
    },
    dropPackedTimers() {
      if (timers.timerCount === 0 || [...keyspace.allDatabases()].some(db => db.size > 0)) return
      timers.reset()
      timers.markComplete()
    },
  }
}
