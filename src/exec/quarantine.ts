// The one rule that keeps both clients and journal replay away from quarantined keys.

import { CorruptionError } from '../base/errors.js'
import type { TableRow } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import { QUARANTINED } from '../keyspace/key-entry.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { namedKeys } from './named-keys.js'

/** Their outcome depends on nothing of the key. Of one in quarantine not even whether it exists is known. */
const REMOVALS = new Set(['del', 'unlink'])

/** Whether the command would go by a key in quarantine. */
export function meetsQuarantine(keyspace: Keyspace, row: TableRow, request: Request, database: number): boolean {
  if (!keyspace.hasQuarantined || REMOVALS.has(row.name)) return false
  return namedKeys(row, request, database).some(
    key => keyspace.hasDatabase(key.database) && keyspace.database(key.database).held(key.name)?.quarantined,
  )
}

/** @throws CorruptionError when meetsQuarantine() */
export function refuseQuarantined(keyspace: Keyspace, row: TableRow, request: Request, database: number): void {
  if (meetsQuarantine(keyspace, row, request, database)) throw new CorruptionError(QUARANTINED)
}
