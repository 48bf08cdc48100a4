// The life of a blocking command after its first run: it waits for keys, then is served, times out or is unblocked.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../base/assert.js'
import { requireEntries } from '../base/working-memory.js'
import { logDenial } from '../commands/acl/log-denial.js'
import type { Denial } from '../commands/acl/acl-selector.js'
import { describeDenial } from '../commands/shared/denial-text.js'
import { isSetKey } from '../commands/stream/follow/follow-set.js'
import type { SharedResult, Wait } from '../commands/table/context.js'
import type { Gauges } from '../commands/table/session.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import { PageMiss } from '../storage/cache/page-misses.js'
import type { Served } from './clients/blocked-clients.js'
import { FREE_REPLY_BYTES } from './clients/reply-budget.js'
import type { ClientSession } from './clients/session.js'
import { Waiter } from './clients/wait-queue.js'
import { WaitingCommand } from './clients/waiting-command.js'
import { NO_REQUEST } from './context.js'
import { fenceIfTorn } from './quarantine.js'
import type { CommandRunner } from './command-runner.js'

const UNBLOCKED = 'UNBLOCKED client unblocked via CLIENT UNBLOCK'

export class BlockedCommands {
  /** The wait that the running command has asked for. */
  readonly requested: Wait | undefined = undefined
  readonly #host: CommandRunner
  readonly #shared: SharedResult = { value: undefined }

  constructor(host: CommandRunner) {
    this.#host = host
  }

  /** The running command asks to block once it returns. */
  request(this: Mutable<BlockedCommands>, wait: Wait): void {
    requireEntries(this.#host.blocked.keyCount, wait.keys.length)
    assert(this.requested === undefined, 'a command waits once')
    this.requested = wait
  }

  /** @param us what the command's first run took */
  block(
    this: Mutable<BlockedCommands>,
    session: ClientSession,
    command: CommandEntry,
    request: Request,
    us: number,
  ): void {
    const wait = this.requested!
    this.requested = undefined
    const waiter = new Waiter(session, wait, session.databaseIndex, new WaitingCommand(command, request, us))
    session.beginWait({ kind: 'keys', waiter })
    this.#host.blocked.add(waiter, this.#timeOut, this.#beforeTimeout)
  }

  readonly #beforeTimeout = (waiter: Waiter<ClientSession>): 'later' | void =>
    this.#host.server.cluster?.router.isHandingOver ? 'later' : this.#host.wakeups.flushFor(waiter)

  serveReady(): void {
    this.#host.blocked.serveReady(this.#serve, this.#gaugesOf)
    this.#shared.value = undefined
  }

  readonly #gaugesOf = ({ wait, database }: Waiter<ClientSession>): Gauges =>
    wait.threshold!.gaugesIn(this.#host.keyspace.database(database))

  /** False when the client was not blocked. */
  unblock(session: ClientSession, how: 'timeout' | 'error', error = UNBLOCKED): boolean {
    const { blocked, accounting, clock } = this.#host
    const waiter = session.waiter
    if (waiter === undefined) return false
    blocked.remove(waiter)
    if (how === 'timeout') {
      this.#timeOut(waiter)
      return true
    }
    const position = session.reply.position
    session.reply.error(error)
    accounting.served(session, waiter.command, 0, true, clock.nowMs)
    this.#resume(session, position)
    return true
  }

  readonly #serve = (waiter: Waiter<ClientSession>, key: string): Served => {
    const host = this.#host
    if (host.dead) return false
    // Time alone can wake a reader, for a retry or a claim, and serving it is a write.
    const writes = (waiter.command.command.flags & Flag.Write) !== 0
    if (writes && waiter.wait.clearsShared !== true) this.#shared.value = undefined
    waiter.postponed = host.writesWait && writes
    if (waiter.postponed) return false
    if (host.server.cluster?.router.defersWakeup(key)) return 'later'
    const { session, command } = waiter
    // The user's rules may have changed during the wait.
    const denial = session.account.unrestricted ? undefined : session.account.check(command.command, command.request)
    if (denial !== undefined) return this.#refuse(waiter, key, denial)
    if (!host.wakeups.begin(waiter, key)) return 'later'
    const { context, clock } = host
    host.bind(session, waiter.database)
    context.request = NO_REQUEST
    context.isTopLevel = false
    context.isWoken = true
    context.begin()
    const position = session.reply.position
    const startUs = clock.lastUs
    const errors = this.#host.stats.totalErrorReplies
    session.isWritingReply = true
    let served: Served = true
    let failed = false
    host.running = true
    host.keyspace.lookups.begin()
    try {
      served = waiter.wait.serve(context, key, this.#shared)
      const miss = host.keyspace.rows.attempt.takeSuspension()
      if (miss !== undefined) throw miss
    } catch (error) {
      if (error instanceof PageMiss) {
        served = 'later'
        session.reply.truncate(position)
        host.keyspace.lookups.rollBack()
        host.wakeups.missed(waiter.database, key, error)
      } else {
        failed = true
        context.takeRest()?.close()
        host.failures.answer(error, session, position, command.command.name, command.request)
        fenceIfTorn(host.keyspace, error, command.command, command.request, waiter.database)
      }
    }
    context.isWoken = false
    host.keyspace.rows.misses.disarm()
    host.keyspace.lookups.commit()
    context.settle(failed)
    host.running = false
    const us = clock.read() - startUs
    if (served === true) {
      const failedCall = this.#host.stats.totalErrorReplies > errors
      host.accounting.served(session, command, us, failedCall, context.nowMs)
      this.#resume(session, position)
      const rest = context.takeRest()
      if (rest !== undefined) host.streams.begin(session, rest, command.request)
      if (rest !== undefined || session.reply.position > FREE_REPLY_BYTES) host.replies.budget.note(session)
    }
    session.endReply()
    return served
  }

  /** As in Redis, only a key of the awaited type ends the wait, or any change to the key of a group's reader. */
  #refuse({ session, wait, database, command }: Waiter<ClientSession>, key: string, denial: Denial): boolean {
    const { server, keyspace } = this.#host
    const endsAlways = wait.reader !== undefined || isSetKey(key)
    if (!endsAlways && keyspace.database(database).info(key)?.type !== wait.kind) return false
    const { command: row, request } = command
    const username = session.account.name
    logDenial(server, session, 'toplevel', { denial, command: row, request, username })
    this.#host.stats.of(row.index, row.name).rejectedCalls++
    const position = session.reply.position
    session.reply.error(`NOPERM ${describeDenial(denial, row, username)}`)
    this.#resume(session, position)
    return true
  }

  readonly #timeOut = (waiter: Waiter<ClientSession>): void => {
    this.#host.beginTick()
    const position = waiter.session.reply.position
    waiter.wait.onTimeout(waiter.session.reply)
    this.#resume(waiter.session, position)
  }

  #resume(session: ClientSession, position: number): void {
    session.endWait('keys')
    this.#host.tick.answered(session, position)
  }
}
