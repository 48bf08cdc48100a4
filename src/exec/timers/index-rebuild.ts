// Refills an emptied timer index by visiting every stream. Streams that move meanwhile register themselves.

import { unlessCorrupt } from '../../base/errors.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import { reindexTimer } from '../../types/queue/prefix/counting.js'
import type { Stream, StreamValue } from '../../types/stream/stream-api.js'

const KEYS_PER_STEP = 16

/** Each step runs between commands. @param databaseOf the database that has a generation now */
export function* rebuildTimerIndex(
  keyspace: Keyspace,
  databaseOf: (generation: number) => Database | undefined,
): Generator<void, void, undefined> {
  const { timers } = queuesOf(keyspace)
  const { resets } = timers
  const generations = [...keyspace.allDatabases()].filter(db => db.size > 0).map(db => db.generationNumber)
  for (const generation of generations) {
    let cursor = 0n
    do {
      const db = databaseOf(generation)
      if (db === undefined) break
      const queues = queuesOf(db)
      const found = db.scanner.scanAll(cursor, KEYS_PER_STEP)
      for (const { name, isPacked } of found.entries.filter(key => key.type === 'stream')) {
        unlessCorrupt(() => {
          if (!isPacked) queues.indexStream(name, db.findEvenExpired(name)!.value as Stream)
          else if (queues.isTracked({ name, isPacked })) {
            reindexTimer(queues, name, db.findEvenExpired(name)!.value as StreamValue)
          }
        }, undefined)
      }
      cursor = found.cursor
      yield
    } while (cursor !== 0n)
  }
  if (timers.resets === resets) timers.markComplete()
}
