// The reply of a running transaction. A command in it may leave a long reply, which shows the data of that moment and
// is sent later. What the following commands write then waits behind it.

import { BytesReply, JoinedReply, ShortReply } from '../commands/shared/long-reply.js'
import type { LongReply } from '../commands/shared/long-reply.js'
import type { ClientReply } from './clients/client-reply.js'
import type { ClientSession } from './clients/session.js'
import type { ReplyAdmission } from './reply-admission.js'

export class TransactionReply {
  readonly #session: ClientSession
  readonly #admission: ReplyAdmission
  readonly #own: ClientReply
  readonly #parts: LongReply[] = []

  constructor(session: ClientSession, admission: ReplyAdmission) {
    this.#session = session
    this.#admission = admission
    this.#own = session.reply
  }

  /** After the command that has left `rest`. */
  add(rest: LongReply): void {
    const session = this.#session
    const { protocol, position } = session.reply
    this.#admission.queuedBytes += position + rest.cost.ownBytes
    if (session.reply === this.#own) session.reply = session.newReply()
    else this.#parts.push(new BytesReply(session.reply.take()))
    session.protocol = protocol
    this.#parts.push(this.#switchTo(protocol), rest)
  }

  /** Gives the client its output back. Returns what follows that output, if anything. */
  end(): LongReply | undefined {
    if (this.#parts.length === 0) return undefined
    const session = this.#session
    const { reply } = session
    session.reply = this.#own
    this.#admission.queuedBytes = 0
    return new JoinedReply([...this.#parts, new BytesReply(reply.take()), this.#switchTo(reply.protocol)])
  }

  /** A transaction may contain HELLO. */
  #switchTo(protocol: 2 | 3): LongReply {
    return new ShortReply(() => void (this.#session.protocol = protocol))
  }
}
