// The keys that a command names, each with its database, and which of them it may change.

import { keysOf } from '../commands/table/table.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'

export interface NamedKey {
  /** As the command has it: possibly no number of a database. */
  readonly database: number
  readonly name: string
  /** If the command changes anything. */
  readonly written: boolean
}

/** @param database the selected one */
export function namedKeys(command: CommandEntry, request: Request, database: number): NamedKey[] {
  const specs = command.spec.keys
  // XREADGROUP says of its keys that it only reads them, as in Redis.
  const allRead = specs.every(({ flags }) => flags.includes('RO'))
  const keys = specs.flatMap(spec =>
    (keysOf({ keys: [spec] }, request) ?? []).map(at => ({
      database,
      name: request.text(at),
      written: allRead || !spec.flags.includes('RO'),
    })),
  )
  // Key specifications know nothing of other databases.
  if (command.name === 'move') keys.push({ ...keys[0], database: Number(request.text(2)) })
  for (let i = 4; command.name === 'copy' && i < request.argc; i++) {
    if (request.is(i - 1, 'DB')) keys[1].database = Number(request.text(i))
  }
  return keys
}
