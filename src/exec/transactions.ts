// What MULTI, EXEC, DISCARD, WATCH and UNWATCH do for the session whose command is running. EXEC runs its commands one
// after another inside its own: one frozen clock, one journal record, and nobody is served in between.

import { ReplyError, replyErrors } from '../base/errors.js'
import { requireEntries } from '../base/working-memory.js'
import { Denied } from '../commands/acl/acl-selector.js'
import type { Transaction } from '../commands/table/context.js'
import { Flag } from '../commands/table/spec.js'
import type { Admission } from './admission.js'
import { TransactionQueue } from './multi.js'
import type { QueuedCommand } from './multi.js'
import type { ClientSession } from './clients/session.js'
import type { CommandRunner } from './command-runner.js'
import { callsOf, heldReplyBytes } from './scheduler/declared-keys.js'
import { TransactionReply } from './transaction-reply.js'

export const EXEC_ABORT = 'EXECABORT Transaction discarded because of previous errors.'

const RULES_CHANGED =
  'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is ' +
  'no longer allowed for the following reason: '
const DENIED_AT_EXEC: Record<number, string> = {
  [Denied.Command]: 'no permission to execute the command or subcommand',
  [Denied.Key]: 'no permission to touch the specified keys',
  [Denied.Channel]: 'no permission to access one of the channels used as arguments',
}

export class Transactions implements Transaction {
  readonly #host: CommandRunner
  readonly #admission: Admission

  constructor(host: CommandRunner, admission: Admission) {
    this.#admission = admission
    this.#host = host
  }

  begin(): void {
    const session = this.#session
    if (session.multi !== undefined) throw new ReplyError('ERR MULTI calls can not be nested')
    session.multi = new TransactionQueue()
  }

  discard(): void {
    const session = this.#session
    if (session.multi === undefined) throw new ReplyError('ERR DISCARD without MULTI')
    this.forget(session)
  }

  /** Ends `session`'s transaction, if any, with nothing run. */
  forget(session: ClientSession): void {
    session.multi = undefined
    this.#host.watched.unwatch(session)
  }

  watch(keys: readonly string[]): void {
    const session = this.#session
    if (session.multi !== undefined) throw new ReplyError('ERR WATCH inside MULTI is not allowed')
    const db = this.#host.context.db
    requireEntries(this.#host.watched.size, keys.length)
    for (const key of keys) this.#host.watched.watch(session, db.index, key, db.peek(key) !== undefined)
  }

  unwatch(): void {
    this.#host.watched.unwatch(this.#session)
  }

  exec(): void {
    const session = this.#session
    const multi = session.multi
    if (multi === undefined) throw new ReplyError('ERR EXEC without MULTI')
    // A watched key whose time has come is removed by the look, which marks its watchers.
    for (const { database, key } of session.watchedKeys) this.#host.keyspace.database(database).peek(key)
    const broken = session.watchBroken
    if (multi.aborted || broken) {
      this.forget(session)
      if (multi.aborted) throw new ReplyError(EXEC_ABORT)
      session.reply.nullArray()
      return
    }
    this.#requireMemory(multi, session)
    this.#reserveReply(session)
    this.#host.watched.unwatch(session)
    this.#run(multi, session)
  }

  /** Discards a transaction whose requests alone would not fit. @throws ReplyError */
  #requireMemory(multi: TransactionQueue, session: ClientSession): void {
    const { context } = this.#host
    try {
      if (!context.replaying) context.memory.requireQueued(multi.effectBytes, multi.indexBytes)
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error
      this.forget(session)
      throw new ReplyError(`EXECABORT Transaction discarded because of: ${error.message.replace(/^ERR /, '')}`)
    }
  }

  /** A transaction cannot wait once it has begun. @throws PageMiss */
  #reserveReply(session: ClientSession): void {
    const { keyspace, context, replies } = this.#host
    if (replies.budget.keepers.size === 0 || !keyspace.rows.misses.armed) return
    const calls = callsOf(keyspace, session, replies.command!, context.request, Infinity)
    replies.reserve(calls.reduce((sum, call) => sum + heldReplyBytes(call), 0))
  }

  #run(multi: TransactionQueue, session: ClientSession): void {
    const { context, stats, replies } = this.#host
    const { request, db, isTopLevel } = context
    const uncaught = stats.totalErrorReplies - context.caughtErrors
    session.reply.array(multi.commands.length)
    context.enterGroup()
    context.isTopLevel = false
    context.output.queuedBytes = multi.bytes
    multi.isRunning = true
    const whole = new TransactionReply(session, replies)
    for (const queued of multi.commands) {
      context.output.queuedBytes -= queued.request.to - queued.request.from
      context.reply = session.reply
      if (session.reply.exhaustsMemory()) session.reply.error((context.output.refusal = replyErrors.noMemory))
      else if (this.#mayStillRun(queued, session)) this.#host.callInside(queued.command, session, queued.request)
      const rest = context.takeRest()
      if (rest !== undefined) whole.add(rest)
    }
    const rest = whole.end()
    context.reply = session.reply
    context.leaveGroup()
    // Commands inside may have failed; EXEC has not.
    context.caughtErrors = stats.totalErrorReplies - uncaught
    context.isTopLevel = isTopLevel
    context.request = request
    context.db = db
    // What the queued commands did is recorded; EXEC itself did nothing.
    context.begin()
    session.multi = undefined
    session.lastCommand = 'exec'
    if (rest !== undefined) this.#host.streams.begin(session, rest, request.detach(), (multi.flags & Flag.Write) !== 0)
  }

  /**
   * Answers with an error if the user's rules have changed since the command was queued. So it does for a write after
   * a command that did not fit on the disk or in memory. That write might otherwise delete the source of a copy that
   * was never made, or a value that was never sent.
   */
  #mayStillRun({ command, request }: QueuedCommand, session: ClientSession): boolean {
    const { refusal } = this.#host.context.output
    if (refusal !== undefined && (this.#admission.flagsOf(command, request) & (Flag.Write | Flag.MayReplicate)) !== 0) {
      session.reply.error(refusal)
      return false
    }
    const denial = this.#admission.denial(session, command, request, 'multi')
    if (denial === undefined) return true
    session.reply.error(`${RULES_CHANGED}${DENIED_AT_EXEC[denial.reason]}`)
    return false
  }

  get #session(): ClientSession {
    return this.#host.context.session
  }
}
