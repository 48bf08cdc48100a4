// Handles an error that a command has thrown. It replaces the command's reply, or stops the server if its state can no
// longer be trusted.

import { isAllocationFailure } from '../base/allocation.js'
import { CorruptionError, ReplyError, replyErrors, StoreError } from '../base/errors.js'
import type { Request } from '../resp/request.js'
import type { ExecutorParts } from './executor-parts.js'
import type { ClientSession } from './clients/session.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandRunner } from './command-runner.js'

export class Failures {
  readonly #host: CommandRunner
  readonly #parts: Pick<ExecutorParts, 'table' | 'stats' | 'corrupt' | 'panic'>

  constructor(host: CommandRunner, parts: Pick<ExecutorParts, 'table' | 'stats' | 'corrupt' | 'panic'>) {
    this.#host = host
    this.#parts = parts
  }

  /** @param position of the reply before the command wrote to it */
  answer(error: unknown, session: ClientSession, position: number, doing: string, request: Request): void {
    const text = this.#textOf(error, doing, request)
    if (text === undefined) return this.stop(error, doing)
    if (text === replyErrors.noMemory && session.multi?.isRunning === true) this.#host.context.output.refusal = text
    session.reply.truncate(position)
    session.reply.error(error instanceof CorruptionError ? text : (session.longCommand?.errorText(text) ?? text))
  }

  /** Nothing more is executed, and the server ends. */
  stop(error: unknown, doing: string): void {
    this.#host.dead = true
    this.#parts.panic(error, doing)
  }

  #textOf(error: unknown, doing: string, request: Request): string | undefined {
    if (error instanceof ReplyError) return error.message
    if (error instanceof CorruptionError) {
      this.#parts.stats.unexpectedErrorReplies++
      return this.#parts.corrupt(error, doing, request)
    }
    // In the middle of a change the rest of it would be missing, and nothing can take back what was done.
    const unchanged = this.#host.keyspace.rows.misses.armed || onlyReads(this.#parts.table, doing)
    if (unchanged && error instanceof StoreError) return `IOERR ${error.message}`
    return unchanged && isAllocationFailure(error) ? replyErrors.noMemory : undefined
  }
}

/** Whether the named command can be interrupted anywhere without leaving a change half done. */
export function onlyReads(table: ExecutorParts['table'], name: string): boolean {
  return ((table.byName(name)?.flags ?? 0) & Flag.ReadOnly) !== 0 || name.startsWith('command')
}

/** For the log, when `error` ends the server. */
export function stopText(error: unknown, doing: string): string {
  if (error instanceof CorruptionError || error instanceof StoreError)
    return `The server stops in '${doing}': ${error.message}`
  const what = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return `A defect was met while running '${doing}'; the server stops. Please report this: ${what}`
}
