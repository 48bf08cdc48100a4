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

export class Quarantine {
  readonly #keyspace: Keyspace
  readonly #file: RejectedEffects
  readonly #log: Pick<Log, 'warning'>
  readonly #onQuarantined: ((what: string) => void) | undefined

  constructor(
    keyspace: Keyspace,
    file: RejectedEffects,
    log: Pick<Log, 'warning'>,
    onQuarantined?: (what: string) => void,
  ) {
    this.#onQuarantined = onQuarantined
    this.#keyspace = keyspace
    this.#file = file
    this.#log = log
  }

  /** @param why a sentence, for the log */
  take(command: CommandEntry, request: Request, database: number, why: string): void {
    // Quarantining a key saves its deferred effects, which must precede this one in the file.
    for (const key of namedKeys(command, request, database)) {
      if (!key.written || !this.#keyspace.database(key.database).quarantine(key.name)) continue
      this.#log.warning(
        `The key ${shownKey(key.name)} of database ${key.database} is quarantined, and its changes from here on are ` +
          `set aside in ${this.#file.path}. ${why}`,
      )
      this.#onQuarantined?.(`key ${shownKey(key.name)} of database ${key.database} is quarantined`)
    }
    this.#file.add(request, database)
  }
}
