// Corrupt data that commands met: the command is refused by the name of what is corrupt and of the keys it was asked
// for, and everything else goes on. Each piece is logged once, counted for INFO and reported.

import type { CorruptionError } from '../base/errors.js'
import type { Log } from '../base/log.js'
import { keysOf } from '../commands/table/table.js'
import type { CommandTable } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'

/** More pieces than these are counted no further: they would only fill the memory. */
const CHUNKS_MAX = 10_000
const KEYS_NAMED_MAX = 5
const KEY_CHARACTERS_MAX = 100

export class CorruptionLog {
  readonly #table: Pick<CommandTable, 'lookup'>
  readonly #log: Pick<Log, 'warning'>
  readonly #report: (what: string) => void
  /** Messages of the errors met. */
  readonly #chunks = new Set<string>()
  #refusals = 0

  constructor(table: Pick<CommandTable, 'lookup'>, log: Pick<Log, 'warning'>, report: (what: string) => void) {
    this.#report = report
    this.#table = table
    this.#log = log
  }

  /** Notes a refusal and gives the text of its reply. @param request undefined when it is not known any more */
  refuse({ message }: CorruptionError, doing: string, request: Request | undefined): string {
    this.#refusals++
    const keys = this.#keysIn(request)
    if (!this.#chunks.has(message) && this.#chunks.size < CHUNKS_MAX) {
      this.#chunks.add(message)
      this.#log.warning(`'${doing}' met damaged data and was refused${keys}: ${message}`)
    }
    this.#report(message + keys)
    return `CORRUPT ${message}${keys}`
  }

  fenced(database: number, key: string, { message }: CorruptionError): void {
    const what = `key ${shownKey(key)} of database ${database} is quarantined`
    this.#log.warning(`The ${what}, because a write to it failed in the middle: ${message}`)
    this.#report(what)
  }

  #keysIn(request: Request | undefined): string {
    const command = request === undefined || request.argc === 0 ? undefined : this.#table.lookup(request)
    if (request === undefined || command === undefined) return ''
    const names = new Set((keysOf(command.spec, request) ?? []).map(at => shownKey(request.text(at))))
    if (names.size === 0) return ''
    const named = [...names].slice(0, KEYS_NAMED_MAX).join(', ')
    return ` (${names.size === 1 ? 'key' : 'one of the keys'} ${named}${names.size > KEYS_NAMED_MAX ? ', …' : ''})`
  }

  infoFields(): Record<string, number> {
    return { damaged_pieces: this.#chunks.size, damage_refusals: this.#refusals }
  }
}

/** In an error reply, which is one line of text. */
export function shownKey(name: string): string {
  return `'${name.slice(0, KEY_CHARACTERS_MAX).replace(/[^\x20-\x7e]/g, '.')}'`
}
