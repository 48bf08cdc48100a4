// The file of effects that could not be replayed, as commands for `redis-cli --pipe`. See docs/format/journal.md.
//
// It is named after the checkpoint that the journal follows. So a second replay of the same journal rewrites it, and
// nothing does once that journal is gone.

import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { FILE_MODE, syncPath } from '../base/durable-file.js'
import { effectAsCommands } from '../commands/queue/redis-effects.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import { argumentsOf, journaledForm } from '../exec/staged-arguments.js'

export class RejectedEffects {
  readonly #dir: string
  #checkpoints: number
  #fd: number | undefined
  #database = -1

  /** The first add() creates the file. @param checkpoints how many the directory has had */
  constructor(dir: string, checkpoints: number) {
    this.#dir = dir
    this.#checkpoints = checkpoints
  }

  get path(): string {
    return join(this.#dir, `set-aside-${this.#checkpoints}.resp`)
  }

  /** @throws the system's error */
  add(request: Request, database: number): void {
    this.#fd ??= openSync(this.path, 'w', FILE_MODE)
    if (database !== this.#database) writeFileSync(this.#fd, requestOf(['SELECT', database]).buffer)
    this.#database = database
    const commands = effectAsCommands(request) ?? [journaledForm(argumentsOf(request), undefined)]
    for (const command of commands) writeFileSync(this.#fd, requestOf(command).buffer)
  }

  /** Call after the last effect, before the journal can be deleted. @throws the system's error */
  finish(): void {
    this.sync()
    this.#close()
  }

  /** Call before a checkpoint during replay. @throws the system's error */
  sync(): void {
    if (this.#fd === undefined) return
    fsyncSync(this.#fd)
    syncPath(this.#dir)
  }

  /** That checkpoint was committed: later effects go to its own file. */
  checkpointed(): void {
    this.#close()
    this.#checkpoints++
  }

  #close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd)
    this.#fd = undefined
    this.#database = -1
  }
}
