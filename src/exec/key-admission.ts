// Refuses commands that may create a key while the machine has no room for the key directory to grow. Commands on
// existing keys still run.

import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import { KEY_BYTES_MAX } from '../keyspace/key-directory.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { Request } from '../resp/request.js'
import type { TransactionQueue } from './multi.js'
import { namedKeys } from './named-keys.js'

export const NO_ROOM_FOR_KEYS = 'OOM no memory is left for new keys'

/** These create a key name although `maxmemory` admits them. */
const OTHER_CREATORS: ReadonlySet<string> = new Set(['smove', 'rename', 'renamenx'])

/** Even if each argument were a new key. Not for a request in chunks. */
export function fitsDirectory({ directoryMemory }: Keyspace, { from, to, argc }: Request): boolean {
  return directoryMemory.hasRoomFor(to - from + argc * KEY_BYTES_MAX)
}

/** Why this write command is refused; undefined when it may run. */
export function newKeyRefusal(
  keyspace: Keyspace,
  database: number,
  command: CommandEntry,
  request: Request,
): string | undefined {
  if (request.large === undefined && fitsDirectory(keyspace, request)) return undefined
  return refusalOf(keyspace, newKeyBytes(keyspace, database, command, request))
}

/** A transaction runs whole or not at all. */
export function transactionNewKeyRefusal(
  keyspace: Keyspace,
  database: number,
  queue: TransactionQueue,
): string | undefined {
  let upperBound = queue.bytes
  for (const { request } of queue.commands) upperBound += request.argc * KEY_BYTES_MAX
  if (keyspace.directoryMemory.hasRoomFor(upperBound)) return undefined
  let bytes = 0
  let selected = database
  for (const { command, request } of queue.commands) {
    if (command.name !== 'select') bytes += newKeyBytes(keyspace, selected, command, request)
    else if (keyspace.hasDatabase(Number(request.text(1)))) selected = Number(request.text(1))
  }
  return refusalOf(keyspace, bytes)
}

function refusalOf(keyspace: Keyspace, bytes: number): string | undefined {
  return bytes === 0 || keyspace.directoryMemory.hasRoomFor(bytes) ? undefined : NO_ROOM_FOR_KEYS
}

/** What the key directory grows by if the command creates all the keys that it may. */
export function newKeyBytes(keyspace: Keyspace, database: number, command: CommandEntry, request: Request): number {
  if ((command.flags & Flag.DenyOom) === 0 && !OTHER_CREATORS.has(command.name)) return 0
  let bytes = 0
  for (const key of namedKeys(command, request, database)) {
    if (!key.written || !keyspace.hasDatabase(key.database)) continue
    if (keyspace.database(key.database).info(key.name) === undefined) bytes += KEY_BYTES_MAX + key.name.length
  }
  return bytes
}
