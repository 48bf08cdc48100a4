// Writes long replies in chunks, as fast as their clients read them, while other clients are served.
//
// A long reply starts once the command's own output was sent, so it is never sent before the journal is durable. Until
// its last chunk, the client runs no command and messages to it wait.
//
// Invariants: (1) between two chunks, the session's own output holds nothing of the reply; (2) the reply releases its
// pages after its last chunk, when its connection breaks, or when the client has read nothing for too long.

import { isAllocationFailure } from '../../base/allocation.js'
import { CorruptionError, ReplyError, StoreError } from '../../base/errors.js'
import type { LongReply } from '../../commands/shared/long-reply.js'
import type { Request } from '../../resp/request.js'
import type { ClientSession } from '../clients/session.js'
import { StallWatch } from '../clients/stall-watch.js'
import type { Executor } from '../executor.js'

/** Bytes handed to a client's socket ahead of what it takes. */
const UNSENT_BYTES_MAX = 256 * 1024
/** The most bytes that one slice writes. */
const TURN_BYTES = 256 * 1024
/** Chunks are collected up to this size for one send, which takes about a slice when they are cold. */
const SEND_BYTES = 64 * 1024
const WRITES_PER_SEND = 64

export class ReplyStreams {
  readonly #host: Executor
  readonly #running = new Set<RunningReply>()
  /** Replies begun ever. */
  started = 0

  constructor(host: Executor) {
    this.#host = host
  }

  get count(): number {
    return this.#running.size
  }

  get pinnedBytes(): number {
    return this.#running.values().reduce((bytes, { reply }) => bytes + reply.cost.pinnedBytes, 0)
  }

  /** The session's command leaves the rest of its answer to `reply`. @param request its own copy */
  begin(session: ClientSession, reply: LongReply, request: Request): void {
    const running = new RunningReply(this.#host, session, reply, request, () => this.#running.delete(running))
    this.#running.add(running)
    this.started++
    session.beginWait({ kind: 'output', reply: running })
  }

  /** After a command with a reply of some size: stops the client's next ones while too much is unsent. */
  waitForReader(session: ClientSession): void {
    if (session.halted || !session.hasTooMuchUnsent()) return
    session.beginWait({ kind: 'reader' })
    session.stallWatch = new StallWatch(this.#host, session)
  }

  /** Ends all, and the connections of their clients: the data they read are about to be closed. */
  endAll(): void {
    for (const { session } of Array.from(this.#running)) session.close('now')
    for (const running of Array.from(this.#running)) running.end()
  }
}

export class RunningReply {
  /** An output that is on its way will start it. */
  awaited = false
  #started = false
  #scheduled = false
  #ended = false

  constructor(
    readonly host: Executor,
    readonly session: ClientSession,
    readonly reply: LongReply,
    readonly request: Request,
    readonly onEnd: () => void,
  ) {}

  /** What the command wrote itself has left. */
  start(): void {
    if (this.#ended) return
    this.#started = true
    this.session.stallWatch = new StallWatch(this.host, this.session)
    this.#schedule()
  }

  /** The client has taken something. */
  drained(): void {
    if (this.#started && !this.#ended) this.#schedule()
  }

  /** Lets go of everything; for a client that is gone. */
  end(): void {
    if (this.#ended) return
    this.#ended = true
    this.reply.close()
    this.session.endWait('output')
    this.onEnd()
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#enqueue()
  }

  #enqueue(): void {
    // A worker that drains a backlog is not a scan.
    if (this.reply.usesWindows === true || this.request.is(0, 'XREADGROUP'))
      this.host.scheduler.addForeground(this.#work)
    else this.host.scheduler.addScan(this.#work, this.session)
  }

  readonly #work = (isOver: () => boolean): void => {
    this.#scheduled = false
    if (this.#ended) return
    this.session.stallWatch?.noteProgress()
    try {
      this.#writeSome(isOver)
    } catch (error) {
      // The reply's header has announced more than can be sent, so only closing the connection tells the client.
      if (error instanceof CorruptionError) {
        this.host.parts.corrupt(error, this.session.lastCommand, this.request)
        return this.session.abandonOutput()
      }
      // Writing a reply changes no data, so the other clients can go on.
      if (error instanceof ReplyError || error instanceof StoreError || isAllocationFailure(error)) {
        this.host.parts.cutOff(this.session, error as Error)
        return this.session.abandonOutput()
      }
      this.host.parts.panic(error, this.session.lastCommand)
      this.session.close('now')
      this.end()
    }
  }

  #writeSome(isOver: () => boolean): void {
    const { session, reply } = this
    const { transport } = session
    if (transport.isOutputLost) return this.finish()
    for (let bytes = 0, isFirst = true; bytes < TURN_BYTES && (isFirst || !isOver()); isFirst = false) {
      if (transport.unsentBytes >= UNSENT_BYTES_MAX) return
      const fetched = reply.fetch()
      if (fetched !== undefined) return this.#continueAfter(fetched)
      let more = true
      // A reply that is still counting its items writes nothing.
      for (let writes = WRITES_PER_SEND; more && writes > 0; writes--) {
        if (session.reply.position >= SEND_BYTES || reply.fetch() !== undefined) break
        more = reply.write(session.reply)
      }
      bytes += session.reply.position
      session.sendChunk()
      if (!more) return this.finish()
    }
    // Others have their turn, also when this client takes everything at once.
    this.#schedule()
  }

  #continueAfter(fetched: Promise<void>): void {
    this.#scheduled = true
    void fetched.then(() => this.#enqueue())
  }

  /** The client goes on, with its whole reply or without output. */
  finish(): void {
    if (this.#ended) return
    this.end()
    this.session.endReply()
    this.host.tick.enlist(this.session)
    this.host.tick.resume(this.session)
  }
}
