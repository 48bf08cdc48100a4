// The one rule that keeps both clients and journal replay away from quarantined keys, and the quarantine of the keys
// that a failed write has left half changed.

import { CorruptionError } from '../base/errors.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import { QUARANTINED } from '../keyspace/key-entry.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { namedKeys } from './named-keys.js'

/** Their outcome depends on nothing of the key. Of one in quarantine not even whether it exists is known. */
const REMOVALS = new Set(['del', 'unlink'])

/** Whether the command would go by a key in quarantine. */
export function meetsQuarantine(
  keyspace: Keyspace,
  command: CommandEntry,
  request: Request,
  database: number,
): boolean {
  if (!keyspace.hasQuarantined || REMOVALS.has(command.name)) return false
  return namedKeys(command, request, database).some(
    key => keyspace.hasDatabase(key.database) && keyspace.database(key.database).findEvenExpired(key.name)?.quarantined,
  )
}

/** @throws CorruptionError when meetsQuarantine() */
export function refuseQuarantined(keyspace: Keyspace, command: CommandEntry, request: Request, database: number): void {
  if (meetsQuarantine(keyspace, command, request, database)) throw new CorruptionError(QUARANTINED)
}

/** After a command has failed with `error`: as Database.fenceIfTorn(), for all keys that the command may write. */
export function fenceIfTorn(
  keyspace: Keyspace,
  error: unknown,
  command: CommandEntry,
  request: Request,
  database: number,
): void {
  const { attempt } = keyspace.rows
  if (!(error instanceof CorruptionError) || !attempt.changes.hasUnjournaled || (command.flags & Flag.Write) === 0)
    return
  for (const key of namedKeys(command, request, database)) {
    if (key.written && keyspace.hasDatabase(key.database)) keyspace.database(key.database).fence(key.name, error)
  }
  attempt.changes.journaled()
}
