// Clients that are heard in the middle of a script that runs for longer than busy-reply-threshold. Only commands that
// are allowed then (SCRIPT KILL, FUNCTION KILL, SHUTDOWN NOSAVE, those of connection and transaction state) run, inside
// the script's own command; all others are answered -BUSY.
//
// Invariants: (1) what runs here touches no key and records nothing; (2) the running command finds its context as it
// left it; (3) a reply leaves at once only if nothing of its client waits to leave before it.

import type { Mutable } from 'millrace-shared/mutable'
import { Flag } from '../../commands/table/spec.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { Request } from '../../resp/request.js'
import type { ClientSession } from './session.js'
import { closeIfHttp } from './http-guard.js'
import type { Executor } from '../executor.js'

export class BusyClients {
  /** A script is being waited for. */
  readonly active: boolean = false
  /** What clients are answered then. */
  #text = ''
  readonly #host: Executor

  constructor(host: Executor) {
    this.#host = host
  }

  /** Hears clients: `look` brings their requests to execute(). `client` is the one whose command runs. */
  hear(this: Mutable<BusyClients>, client: ClientSession, text: string, poll: () => void): void {
    const { tick } = this.#host
    const { context } = this.#host.runner
    // Those answered in this tick before the script began must not wait for its end. What it has recorded already
    // cannot be cut from what would be written.
    if (!context.recordIsOpen) tick.flush(client)
    const { session, reply, request, db, isTopLevel } = context
    tick.interruptRun()
    this.active = true
    this.#text = text
    try {
      poll()
    } finally {
      this.active = false
      Object.assign(context, { session, reply, request, db, isTopLevel })
    }
  }

  execute(session: ClientSession, request: Request): void {
    const host = this.#host
    const atOnce = session.outputIsEmpty
    const position = session.reply.position
    host.tick.enlist(session)
    const command = host.table.lookup(request)
    if (command === undefined || (command.flags & Flag.Internal) !== 0) {
      if (closeIfHttp(host.runner.server, session, request)) return
      host.refuse(session, undefined, host.table.unknownText(request))
    } else {
      const refusal =
        host.refusal(session, command, request) ?? ((command.flags & Flag.AllowBusy) === 0 ? this.#text : undefined)
      if (refusal !== undefined) host.refuse(session, command, refusal)
      else this.#run(command, session, request)
    }
    // CLIENT REPLY OFF and SKIP hold for these answers too.
    if (session.replyMode !== 'on') session.reply.truncate(position)
    if (session.replyMode === 'skip') session.replyMode = 'on'
    if (atOnce && !session.closing) session.sendNow()
  }

  #run(command: CommandEntry, session: ClientSession, request: Request): void {
    const { context } = this.#host.runner
    if (session.multi !== undefined && !command.unqueued) {
      session.multi.add(command, request)
      session.reply.status('QUEUED')
      return
    }
    context.session = session
    context.reply = session.reply
    context.isTopLevel = false
    this.#host.runner.callInside(command, session, request)
  }
}
