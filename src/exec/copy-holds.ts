// Makes writes wait for a copy that cannot catch up with its source otherwise.
//
// Invariant: a copy that holds others never waits for a hold, so copies cannot deadlock.

import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { Hold } from '../keyspace/running-copies.js'
import type { Request } from '../resp/request.js'
import type { ClientSession } from './clients/session.js'
import { namedKeys } from './named-keys.js'
import { callsOf } from './scheduler/declared-keys.js'

export function isHeldByCopy(
  keyspace: Keyspace,
  session: ClientSession,
  command: CommandEntry,
  request: Request,
): boolean {
  if (keyspace.copies.holding.size === 0 || (session.multi !== undefined && command.name !== 'exec')) return false
  const holding = [...keyspace.copies.holding]
  if (holding.some(({ owner }) => owner === session)) return false
  return callsOf(keyspace, session, command, request, Infinity).some(call => {
    const { flags, runsCommands } = call.command
    if ((flags & Flag.Write) === 0 && (!runsCommands || (flags & Flag.ReadOnly) !== 0)) return false
    const keys = namedKeys(call.command, call.request, call.db.index).filter(({ written }) => written)
    return holding.some(
      ({ hold, database, key }) => hold === Hold.All || keys.some(one => one.name === key && one.database === database),
    )
  })
}
