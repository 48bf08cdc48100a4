// Which effects of the journal a repair must give up: those that name a damaged key, or a key that one of those would
// have changed. They can only be done again on the values that they were done on. Used by: repair.
//
// A name stands for its keys in all databases: MOVE and SWAPDB are not followed.

import { commandTable } from '../commands/all-commands.js'
import { STAGE_COMMAND, STAGED_COMMAND } from '../commands/staged.js'
import { keysOf } from '../commands/table.js'
import { viewCommand } from '../exec/replay.js'
import { StagedArguments } from '../exec/staged-arguments.js'
import { Request } from '../resp/request.js'
import { quoted } from './finding-text.js'

export class LostEffects {
  readonly #table = commandTable()
  readonly #staged = new StagedArguments()
  readonly #request = new Request()
  /** Keys that are not what they were, and how many changes of each are lost. */
  readonly #lost: Map<string, number>
  #unreadable = 0

  constructor(damagedKeys: Iterable<string>) {
    this.#lost = new Map(Array.from(damagedKeys, key => [key, 0]))
  }

  /** To be asked once about each effect, in their order. */
  isLost(effect: Buffer): boolean {
    if (this.#lost.size === 0) return false
    const request = this.#commandOf(effect)
    const specs = request && this.#table.lookup(request)?.spec.keys
    if (request === undefined || specs === undefined) {
      this.#unreadable++
      return true
    }
    const namesOf = (keys: typeof specs) => (keysOf({ keys }, request) ?? []).map(at => request.text(at))
    if (!namesOf(specs).some(name => this.#lost.has(name))) return false
    // XREADGROUP says of its keys that it only reads them, as in Redis.
    const written = specs.filter(({ flags }) => !flags.includes('RO'))
    const changed = new Set(namesOf(written.length > 0 ? written : specs))
    for (const name of changed) this.#lost.set(name, (this.#lost.get(name) ?? 0) + 1)
    return true
  }

  #commandOf(effect: Buffer): Request | undefined {
    const request = this.#request
    if (!viewCommand(request, effect)) return undefined
    if (request.is(0, STAGE_COMMAND) && !this.#staged.take(request)) return undefined
    return request.is(0, STAGED_COMMAND) ? this.#staged.command(request) : request
  }

  *sentences(): Generator<string> {
    for (const [key, count] of this.#lost) {
      if (count > 0) yield `journal: of key ${quoted(key)} the last changes are lost (${count})`
    }
    if (this.#unreadable > 0) yield `journal: what is no command of this version is lost (${this.#unreadable})`
  }
}
