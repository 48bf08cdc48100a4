// Answers that come later: a client waits for work that ends by itself (a checkpoint, a sync).

import { ReplyError } from '../../base/errors.js'
import type { Reply } from '../../resp/reply.js'
import type { ClientSession } from '../clients/session.js'
import type { CommandRunner } from '../command-runner.js'

/** See Server.later. In a transaction nobody can wait: the answer is that of now. */
export function replyLater(
  runner: CommandRunner,
  session: ClientSession,
  work: Promise<unknown>,
  done: (reply: Reply) => void,
): void {
  // A session that applies a primary's commands goes on during a wait, and its replies are discarded.
  if (runner.context.inGroup || session.wait !== undefined) {
    work.catch(() => undefined)
    return done(session.reply)
  }
  session.beginWait({ kind: 'task' })
  const fail = (error: unknown): void => {
    if (error instanceof ReplyError) throw error
    session.reply.error(`ERR ${error instanceof Error ? error.message : String(error)}`)
  }
  work.then(
    () => finish(runner, session, () => done(session.reply)),
    error => finish(runner, session, () => fail(error)),
  )
}

function finish(runner: CommandRunner, session: ClientSession, answer: () => void): void {
  session.endWait('task')
  if (session.closed || runner.dead) return
  const position = session.reply.position
  runner.background(() => {
    try {
      answer()
    } catch (error) {
      runner.failures.answer(error, session, position, session.lastCommand, runner.context.request)
    }
  })
  runner.tick.answered(session, position)
}
