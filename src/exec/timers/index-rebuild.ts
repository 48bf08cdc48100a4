// Refills an emptied timer index by visiting every stream. Streams that move meanwhile register themselves.

import { unlessDamaged } from '../../base/errors.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import { reindexTimer } from '../../types/stream/prefix/counting.js'
import type { Stream, StreamValue } from '../../types/stream/stream-api.js'

const KEYS_PER_STEP = 16

/** Each step runs between commands. @param databaseOf the database that has a slot now */
export function* rebuildTimerIndex(
  keyspace: Keyspace,
  databaseOf: (slot: number) => Database | undefined,
): Generator<void, void, undefined> {
  const { timers } = keyspace
  const { resets } = timers
  const slots = [...keyspace.allDatabases()].filter(db => db.size > 0).map(db => db.slotNumber)
  for (const slot of slots) {
    let cursor = 0n
    do {
      const db = databaseOf(slot)
      if (db === undefined) break
      const found = db.look(cursor, KEYS_PER_STEP)
      for (const { name, isPacked } of found.entries.filter(key => key.type === 'stream')) {
        unlessDamaged(() => {
          if (!isPacked) db.indexStream(name, db.held(name)!.value as Stream)
          else if (db.hasOwnPolicies || db.prefixes?.covers(name) === true) {
            reindexTimer(db, name, db.held(name)!.value as StreamValue)
          }
        }, undefined)
      }
      cursor = found.cursor
      yield
    } while (cursor !== 0n)
  }
  if (timers.resets === resets) timers.markComplete()
}
