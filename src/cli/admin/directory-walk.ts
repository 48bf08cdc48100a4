// The keys of a store that is only read: each row of the directory with the database it belongs to. Used by: stats,
// stream-dump. Damaged rows are passed over: millrace check names them.

import { CorruptionError } from '../../base/errors.js'
import type { Environment } from '../../storage/lmdb/environment.js'
import { Table } from '../../storage/row.js'
import { DatabaseMap } from '../../keyspace/database-map.js'
import { decodeDirectoryRow, DIRECTORY_KEY, encodeDirectoryKey } from '../../keyspace/directory-row.js'
import type { DirectoryRow } from '../../keyspace/directory-row.js'
import type { ReadRows } from '../../storage/read-rows.js'

export interface WalkedKey extends DirectoryRow {
  readonly database: number
}

function mapOf(rows: ReadRows): DatabaseMap {
  const map = new DatabaseMap(rows, 0)
  map.load(0)
  return map
}

/** Every key of every database, those of flushed databases left out. */
export function* walkDirectory(environment: Environment, rows: ReadRows): Iterable<WalkedKey> {
  const databaseOf = mapOf(rows).reverseLookup()
  for (const { key, value } of environment.scanAll(Table.Directory)) {
    if (value instanceof CorruptionError || key.length < DIRECTORY_KEY.NAME) continue
    const slot = key.readUInt32BE(DIRECTORY_KEY.SLOT)
    const database = databaseOf(slot)
    if (database === undefined) continue
    yield { ...decodeDirectoryRow(key, value), database }
  }
}

/** One key; undefined when there is none. @throws CorruptionError when its row is damaged */
export function findKey(rows: ReadRows, database: number, name: string): DirectoryRow | undefined {
  const slot = mapOf(rows).peekSlot(database)
  if (slot === undefined) return undefined
  const key = encodeDirectoryKey(slot, name)
  const value = rows.read(Table.Directory, key)
  return value === undefined ? undefined : decodeDirectoryRow(key, value)
}
