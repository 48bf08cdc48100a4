// Packs the small values that have rows of their own: streams that have drained, and all in a store of an earlier
// format. One checkpoint stores a key's record and deletes its rows, so a crash leaves each key in one form or the
// other.

import type { Clock } from 'millrace-shared/clock'
import { unlessCorrupt } from '../base/errors.js'
import { step } from '../base/steps.js'
import type { Steps } from '../base/steps.js'
import type { Database, Keyspace } from './keyspace.js'

const KEYS_PER_STEP = 64

/** Each step runs between commands, and may give rows to fetch. False if some values were in use, and passed over. */
export function* packSmallValues(keyspace: Keyspace): Steps<boolean> {
  let isComplete = true
  for (const first of [...keyspace.allDatabases()].filter(db => db.size > 0)) {
    const generation = first.generationNumber
    let db: Database | undefined = first
    let cursor = 0n
    do {
      const found = db.scanner.scanAll(cursor, KEYS_PER_STEP)
      for (const { name, isPacked } of found.entries) {
        if (!isPacked && !(yield* packKey(keyspace, db, name))) isComplete = false
      }
      cursor = found.cursor
      yield
      // SWAPDB or FLUSHDB has given it other keys.
      if (db.generationNumber !== generation) [db, isComplete] = [undefined, false]
    } while (db !== undefined && cursor !== 0n)
  }
  return isComplete
}

/** As packSmallValues(), of the streams that have drained a while ago. */
export function* packDrainedStreams(keyspace: Keyspace, clock: Clock): Steps<void> {
  const { drained } = keyspace
  for (let due; (due = drained.firstDue(clock.nowMs())) !== undefined;) {
    const { database, key } = due
    drained.remove(due)
    yield
    const db = keyspace.databases.at(database)
    // A slot move works with the form that it has found.
    if (db?.info(key)?.type === 'stream' && db.mayChange(key)) yield* packKey(keyspace, db, key)
  }
}

/** False if the value is in use. */
function packKey(keyspace: Keyspace, db: Database, name: string): Steps<boolean> {
  return step(() => {
    keyspace.releaseCursors()
    return unlessCorrupt(() => db.pack(name), true)
  })
}
