// The child process that encodes a checkpoint for a Redis replica or a SYNC client.

import { OWN_DIALECT } from '../rdb/rdb-dialect.js'
import { exportRdb, lossesIn } from '../rdb/rdb-export.js'
import { NEEDS_REDIS_8_8 } from '../rdb/stream-rdb.js'
import { placesIn } from '../storage/data-directory.js'
import { decodePosition, POSITION_KEY } from '../storage/lmdb/store-position.js'
import { UncachedEnvironment } from '../storage/lmdb/uncached-environment.js'
import { Table } from '../storage/row.js'
import { childMain } from '../runtime/child-process.js'
import { LossRefusal } from './redis-dialect.js'
import type { SnapshotJob } from './snapshot-rdb.js'

await childMain<SnapshotJob>(async ({ dir, sequence, dialect, functionsOnly, onLoss, nowMs }, { write, warn }) => {
  const environment = UncachedEnvironment.open(placesIn(dir).store)
  try {
    const position = environment.read(Table.Server, POSITION_KEY)
    if (position === undefined || decodePosition(position).sequence !== sequence) {
      throw new Error('the checkpoint was replaced before it was opened')
    }
    write(Buffer.of(0))
    const lost = new Map<string, string>()
    for (const { what, where } of functionsOnly ? [] : lossesIn(environment, dialect, nowMs)) {
      if (onLoss === 'refuse') return write(Buffer.from(`-${LossRefusal.of({ what, where }).message}`))
      if (onLoss === 'own-format') {
        dialect = OWN_DIALECT
        break
      }
      lost.set(what, where)
    }
    exportRdb(environment, { dialect, functionsOnly, write, onLoss: (what, where) => lost.set(what, where) })
    for (const [what, where] of lost) {
      if (what === NEEDS_REDIS_8_8) warn(`The ${where} has ${what}. For an older replica, set repl-redis-version.`)
      else warn(`The replica's RDB version cannot hold ${what}, such as in ${where}. See docs/guides/migration.md.`)
    }
  } finally {
    await environment.close()
  }
})
