// Answers that come later: a client waits for work that ends by itself (a checkpoint, a sync).

import { ReplyError } from '../../base/errors.js'
import type { Reply } from '../../resp/reply.js'
import type { ClientSession } from '../clients/session.js'
import type { CommandRunner } from '../command-runner.js'

export class LaterReplies {
  readonly #host: CommandRunner

  constructor(host: CommandRunner) {
    this.#host = host
  }

  /** See Server.later. In a transaction nobody can wait: the answer is that of now. */
  begin(session: ClientSession, work: Promise<unknown>, done: (reply: Reply) => void): void {
    // A session that applies a primary's commands goes on during a wait, and its replies are discarded.
    if (this.#host.context.inGroup || session.wait !== undefined) {
      work.catch(() => undefined)
      done(session.reply)
      return
    }
    session.beginWait({ kind: 'task' })
    work.then(
      () => this.#finish(session, () => done(session.reply)),
      (error: unknown) =>
        this.#finish(session, () => {
          if (error instanceof ReplyError) throw error
          session.reply.error(`ERR ${error instanceof Error ? error.message : String(error)}`)
        }),
    )
  }

  #finish(session: ClientSession, answer: () => void): void {
    const host = this.#host
    session.endWait('task')
    if (session.closed || host.dead) return
    const position = session.reply.position
    host.background(() => {
      try {
        answer()
      } catch (error) {
        host.failures.answer(error, session, position, session.lastCommand, host.context.request)
      }
    })
    if (session.replyMode === 'off') session.reply.truncate(position)
    host.tick.enlist(session)
    host.tick.resume(session)
  }
}
