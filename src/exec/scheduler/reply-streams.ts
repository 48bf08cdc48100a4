// Writes long replies in chunks, as fast as their clients read them, while other clients are served.
//
// A long reply starts once the command's own output was sent, so it is never sent before the journal is durable. Until
// its last chunk, the client runs no command and messages to it wait.
//
// Invariants: (1) between two chunks, the session's own output holds nothing of the reply; (2) the reply releases its
// pages after its last chunk, or when its client is closed.

import { isAllocationFailure } from '../../base/allocation.js'
import { CorruptionError, ReplyError, StoreError } from '../../base/errors.js'
import type { ReadCost } from '../../base/read-cost.js'
import type { LongReply } from '../../commands/shared/long-reply.js'
import type { Request } from '../../resp/request.js'
import { isReadError } from '../../storage/lmdb/row-reader.js'
import type { ReplyWait } from '../clients/reply-budget.js'
import type { ClientSession } from '../clients/session.js'
import type { Executor } from '../executor.js'

/** Bytes handed to a client's socket ahead of what it takes, and the size of a piece, while memory is plentiful. */
const UNSENT_BYTES_MAX = 256 * 1024
/** The size of a piece otherwise, which a client may keep without a turn. */
const SMALL_PIECE_BYTES = 16 * 1024
/** The most bytes that one slice writes. */
const TURN_BYTES = 256 * 1024
/** Chunks are collected up to this size for one send, which takes about a slice when they are cold. */
const SEND_BYTES = 64 * 1024
const WRITES_PER_SEND = 64
/** So many replies are read and written at a time. A short command's cold read then queues behind only those. */
const ACTIVE_MAX = 8

export class ReplyStreams {
  readonly #host: Executor
  readonly #running = new Set<RunningReply>()
  readonly #active = new Set<RunningReply>()
  /** Those that could go on, in the order of their turns. */
  readonly #ready = new Set<RunningReply>()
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

  /**
   * The session's command leaves the rest of its answer to `reply`.
   * @param request its own copy
   * @param isOnlyCopy as LongReply.isOnlyCopy
   */
  begin(session: ClientSession, reply: LongReply, request: Request, isOnlyCopy = reply.isOnlyCopy === true): void {
    const running = new RunningReply(this.#host, session, reply, request, isOnlyCopy)
    this.#running.add(running)
    this.started++
    session.beginWait({ kind: 'output', reply: running })
  }

  /** Calls run() in the reply's turn, which lasts until rest(). */
  wake(running: RunningReply): void {
    this.#ready.add(running)
    this.#activate()
  }

  rest(running: RunningReply): void {
    this.#active.delete(running)
    this.#activate()
  }

  ended(running: RunningReply): void {
    this.#running.delete(running)
    this.#ready.delete(running)
    this.rest(running)
  }

  #activate(): void {
    for (const running of this.#ready) {
      if (this.#active.size >= ACTIVE_MAX) return
      this.#ready.delete(running)
      if (!running.isScan) this.#active.add(running)
      running.run()
    }
  }

  /** After a command with a reply of some size: stops the client's next ones while too much is unsent. */
  waitForReader(session: ClientSession): void {
    if (!session.halted && session.hasTooMuchUnsent()) session.beginWait({ kind: 'reader' })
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
  /** That of the reply, when it was last renewed or had a turn. */
  cost: ReadCost
  #started = false
  /** It has a turn, or waits for one or for memory. */
  #scheduled = false
  #ended = false

  constructor(
    readonly host: Executor,
    readonly session: ClientSession,
    readonly reply: LongReply,
    readonly request: Request,
    readonly isOnlyCopy: boolean,
  ) {
    this.cost = reply.cost
  }

  /** A worker that drains a backlog is not a scan. */
  get isScan(): boolean {
    return this.reply.usesWindows !== true && !this.request.is(0, 'XREADGROUP')
  }

  /** What the command wrote itself has left. */
  start(): void {
    if (this.#ended) return
    this.#started = true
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
    this.host.streams.ended(this)
  }

  /** See OpenRead.renew(). */
  renew(bytesMax: number): void {
    try {
      this.reply.renew?.(bytesMax)
    } catch (error) {
      // The reply meets the same error when it gets there.
      if (!isReadError(error)) throw error
    }
    this.cost = this.reply.cost
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.host.streams.wake(this)
  }

  run(): void {
    if (this.isScan) this.host.scheduler.addScan(this.#work, this.session)
    else this.host.scheduler.addForeground(this.#work)
  }

  readonly #work = (isOver: () => boolean): void => {
    if (this.#ended) return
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
    const { session, reply, host } = this
    const [{ transport }, budget] = [session, host.parts.replies]
    for (let bytes = 0, isFirst = true; bytes < TURN_BYTES && (isFirst || !isOver()); isFirst = false) {
      if (transport.isOutputLost) return this.finish()
      const isPlentiful = budget.room >= 2 * UNSENT_BYTES_MAX
      if (transport.unsentBytes >= (isPlentiful ? UNSENT_BYTES_MAX : 1)) return this.#rest()
      const wait = budget.take(session, 'output', reply.nextBytes ?? 0)
      if (wait !== undefined) return this.#waitForMemory(wait)
      const fetched = reply.fetch?.()
      if (fetched !== undefined) return void fetched.then(() => this.run())
      const more = this.#writePiece(isPlentiful ? UNSENT_BYTES_MAX : SMALL_PIECE_BYTES)
      bytes += session.reply.position
      session.sendChunk()
      budget.written(session)
      if (!more) return this.finish()
    }
    // Others have their turn, also when this client takes everything at once.
    this.#rest()
    this.#schedule()
  }

  /** A reply that is still counting its items writes nothing. */
  #writePiece(bytesMax: number): boolean {
    const { reply, session } = this
    const sendBytes = Math.min(bytesMax, SEND_BYTES)
    for (let writes = 1; reply.write(session.reply, bytesMax); writes++) {
      const isFull = writes === WRITES_PER_SEND || session.reply.position + (reply.nextBytes ?? 0) > sendBytes
      if (isFull || reply.fetch?.() !== undefined) return true
    }
    return false
  }

  #rest(): void {
    this.cost = this.reply.cost
    this.#scheduled = false
    this.host.streams.rest(this)
    this.host.parts.replies.written(this.session)
  }

  #waitForMemory(wait: ReplyWait): void {
    this.cost = this.reply.cost
    this.host.streams.rest(this)
    this.host.parts.replies.wait(this.session, wait, () => this.#ended || this.host.streams.wake(this))
  }

  /** The client goes on, with its whole reply or without output. */
  finish(): void {
    if (this.#ended) return
    this.end()
    this.host.noteUnsent(this.session)
    this.session.endReply()
    this.host.tick.enlist(this.session)
    this.host.tick.resume(this.session)
  }
}
