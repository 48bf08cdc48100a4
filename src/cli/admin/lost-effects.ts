// Which effects of the journal a repair must set aside: those that name a corrupt key, or a key that one of those would
// have changed. They can only be done again on the values that they were done on.
//
// A name stands for its keys in all databases: MOVE and SWAPDB are not followed.

import { basename } from 'node:path'
import { commandTable } from '../../commands/all-commands.js'
import { STAGE_COMMAND, STAGED_COMMAND } from '../../commands/server/staged.js'
import { namedKeys } from '../../exec/named-keys.js'
import { viewCommand } from '../../recovery/replay.js'
import type { RejectedEffects } from '../../recovery/rejected-effects.js'
import { StagedArguments } from '../../exec/staged-arguments.js'
import { Request } from '../../resp/request.js'
import { quoted } from '../../integrity/finding-text.js'

export class LostEffects {
  readonly #table = commandTable()
  readonly #staged = new StagedArguments()
  readonly #request = new Request()
  /** Keys that are not what they were, and how many changes of each are lost. */
  readonly #lost: Map<string, number>
  readonly #rejected: RejectedEffects
  #unreadable = 0

  constructor(corruptKeys: Iterable<string>, rejected: RejectedEffects) {
    this.#rejected = rejected
    this.#lost = new Map(Array.from(corruptKeys, key => [key, 0]))
  }

  /** To be shown each effect once, in their order; true when it must leave the journal. */
  take(effect: Buffer, database: number): boolean {
    if (this.#lost.size === 0) return false
    const request = this.#commandOf(effect)
    const command = request && this.#table.lookup(request)
    if (request === undefined || !command?.takes(request.argc)) {
      this.#unreadable++
      return true
    }
    const keys = namedKeys(command, request, database)
    if (!keys.some(({ name }) => this.#lost.has(name))) return false
    this.#rejected.add(request, database)
    const changed = new Set(keys.filter(key => key.written).map(key => key.name))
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
    const file = basename(this.#rejected.path)
    for (const [key, count] of this.#lost) {
      if (count > 0) yield `journal: of key ${quoted(key)} the last changes are set aside in ${file} (${count})`
    }
    if (this.#unreadable > 0) yield `journal: what is no command of this version is lost (${this.#unreadable})`
  }
}
