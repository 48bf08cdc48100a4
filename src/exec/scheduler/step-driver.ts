// Runs the commands that are generators (base/steps.ts). A client's own command pauses between its steps, and each step
// passes through the executor like a retried command. In a transaction or script, the command runs to its end.
//
// Invariants: (1) a command that has changed something is never answered with an error that says it has not; (2)
// reserveMemory() refuses a command only before its first change.

import { assert } from '../../base/assert.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Steps } from '../../base/steps.js'
import { fitsInHeap } from '../../base/working-memory.js'
import { runToEnd, StepRun } from '../../storage/cache/step-run.js'
import type { Wait } from '../../storage/cache/step-run.js'
import type { ClientSession } from '../clients/session.js'
import type { CommandRunner } from '../command-runner.js'
import type { ExecContext } from '../context.js'

/** A client's command between two of its steps. */
export class LongCommand extends StepRun {
  /** From then on it is not admitted again, and an error says that it has been cut off. */
  hasChanged = false

  constructor(
    steps: Steps,
    readonly context: ExecContext,
  ) {
    super(steps, context.keyspace.rows.attempt)
  }

  /** The reply for an error that ends the command. */
  errorText(reason: string): string {
    return this.hasChanged ? cutOffText(reason) : reason
  }
}

function cutOffText(reason: string): string {
  return `UNCONFIRMED The command has made only part of its changes: ${reason}`
}

/** See CommandContext.reserveMemory(). @throws ReplyError OOM */
export function reserveMemory(context: ExecContext, bytes: number): void {
  const mayRefuse = !context.isTopLevel && !context.replaying && !context.hasChanged
  if (mayRefuse && !fitsInHeap(bytes)) throw new ReplyError(replyErrors.noMemory)
}

export class StepDriver {
  readonly #host: CommandRunner

  constructor(host: CommandRunner) {
    this.#host = host
  }

  /** Runs the first step of the running command. True if the command has paused. @throws PageMiss, and its errors */
  begin(session: ClientSession, steps: Steps): boolean {
    const { context } = this.#host
    // A session that applies a primary's commands goes on during a wait, and its replies are discarded.
    if (!context.isTopLevel || session.wait !== undefined) {
      this.#runToEnd(steps)
      return false
    }
    const command = (session.longCommand = new LongCommand(steps, context))
    return this.#pauses(session, command, command.begin())
  }

  /** Whether the session's command can go on. If not, it starts over. @throws ReplyError if it can do neither */
  mayResume(session: ClientSession): boolean {
    const { context, hasChanged } = session.longCommand!
    if (context === this.#host.context) return true
    if (hasChanged) throw new ReplyError('ERR the data has been loaded again')
    this.end(session)
    return false
  }

  /** As begin(), for the next step. */
  resume(session: ClientSession): boolean {
    const command = session.longCommand!
    return this.#pauses(session, command, command.advance())
  }

  /** The session's command gets no further step. */
  end(session: ClientSession): void {
    const command = session.longCommand
    session.longCommand = undefined
    command?.[Symbol.dispose]()
  }

  #runToEnd(steps: Steps): void {
    const { context, keyspace } = this.#host
    let hasChanged = false
    try {
      runToEnd(steps, keyspace.rows.attempt, () => {
        hasChanged = context.hasChanged
        context.nextStep()
      })
    } catch (error) {
      throw hasChanged && error instanceof ReplyError ? new ReplyError(cutOffText(error.message)) : error
    }
  }

  #pauses(session: ClientSession, command: LongCommand, wait: Wait): boolean {
    command.hasChanged ||= command.context.hasChanged
    if (!command.isDone && !(wait instanceof Promise)) return true
    session.longCommand = undefined
    if (wait instanceof Promise) this.#await(session, command, wait)
    return false
  }

  #await(session: ClientSession, command: LongCommand, promise: Promise<unknown>): void {
    session.beginWait({ kind: 'task' })
    promise.then(
      value => this.#answer(session, command, () => command.resume(value)),
      (error: unknown) => this.#answer(session, command, () => command.fail(asReplyError(error))),
    )
  }

  #answer(session: ClientSession, command: LongCommand, resume: () => void): void {
    const host = this.#host
    session.endWait('task')
    if (session.closed || host.dead) return command[Symbol.dispose]()
    const { position } = session.reply
    host.background(() => {
      try {
        resume()
        assert(command.isDone, 'a command only replies after a promise')
      } catch (error) {
        host.failures.answer(error, session, position, session.lastCommand, host.context.request)
      }
    })
    host.tick.answered(session, position)
  }
}

function asReplyError(error: unknown): ReplyError {
  if (error instanceof ReplyError) return error
  return new ReplyError(`ERR ${error instanceof Error ? error.message : String(error)}`)
}
