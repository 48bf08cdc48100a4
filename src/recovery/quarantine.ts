// Handles an effect that cannot be replayed because it needs corrupt data. The effect is saved in a file, the keys that
// it writes are quarantined, and replay goes on. See docs/internals/storage.md#recovery.
//
// Invariant: meetsQuarantine() decides for both clients and replay, so a command that was acknowledged after a startup
// has the same result in the next replay.

import type { Log } from '../base/log.js'
import type { CommandEntry } from '../commands/table/table.js'
import { shownKey } from '../exec/corruption-log.js'
import { namedKeys } from '../exec/named-keys.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { Request } from '../resp/request.js'
import type { RejectedEffects } from './rejected-effects.js'

/** @param why a sentence, for the log */
export type Quarantine = (command: CommandEntry, request: Request, database: number, why: string) => void

export interface QuarantineParts {
  readonly keyspace: Keyspace
  readonly log: Log
  /** Deferred records can quarantine a key after the recovery's last step. */
  readonly onQuarantined: (what: string) => void
}

export function quarantineInto(file: RejectedEffects, { keyspace, log, onQuarantined }: QuarantineParts): Quarantine {
  return (command, request, database, why) => {
    // Quarantining a key saves its deferred effects, which must precede this one in the file.
    for (const key of namedKeys(command, request, database)) {
      if (!key.written || !keyspace.database(key.database).quarantine(key.name)) continue
      const what = `key ${shownKey(key.name)} of database ${key.database} is quarantined`
      log.warning(`The ${what}, and its changes from here on are set aside in ${file.path}. ${why}`)
      onQuarantined(what)
    }
    file.add(request, database)
  }
}
