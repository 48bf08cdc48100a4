// Runs requests with very long arguments. Their bytes are journaled first, a part in each iteration, and the command is
// then journaled with a reference to them (commands/server/staged.ts). So other clients wait for one part at most, and
// nothing is copied whole. The client runs nothing else meanwhile.
//
// Invariants: (1) no checkpoint starts between the first part and the command, because it would delete the parts; if
// one did while the command had to wait, the command is journaled whole; (2) replay ignores the parts of a client that
// has closed.

import { ReplyError } from '../../base/errors.js'
import { STAGE_COMMAND } from '../../commands/server/staged.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { LargeArgument } from '../../resp/large-argument.js'
import type { LargeRequest } from '../../resp/large-request.js'
import type { Staging } from '../../storage/wal/effects.js'
import type { ClientSession } from '../clients/session.js'
import type { Executor } from '../executor.js'

/** Chunks in a part: half a MiB is some milliseconds of writing. */
const CHUNKS_PER_PART = 8

export class LargeRequests {
  readonly #host: Executor
  #lastId = 0

  constructor(host: Executor) {
    this.#host = host
  }

  execute(session: ClientSession, request: LargeRequest): void {
    const host = this.#host
    const command = host.table.lookup(request)
    const staging = host.runner.sink.usableStaging
    const alone = session.inMulti || host.busyClients.active || host.monitors.size > 0 || session.replyMode !== 'on'
    if (command?.spec.takesLarge !== true || staging === undefined || alone) return this.#executeWhole(session, request)
    if (host.runner.dead || session.closing) return
    if (host.refusal(session, command, request) !== undefined) return host.execute(session, request)
    if (host.mustWait(session, command, request)) session.beginWait({ kind: 'admission', request })
    else new Stage(host, session, command, request, staging, () => ++this.#lastId).begin()
  }

  #executeWhole(session: ClientSession, request: LargeRequest): void {
    try {
      this.#host.execute(session, request.whole())
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error
      this.#host.refuse(session, undefined, error.message)
      this.#host.enlist(session)
    }
  }
}

class Stage {
  readonly #arguments: LargeArgument[]
  /** Of the first of #arguments. */
  #id: number
  #nextChunk = 0

  constructor(
    readonly host: Executor,
    readonly session: ClientSession,
    readonly command: CommandEntry,
    readonly request: LargeRequest,
    readonly staging: Staging,
    readonly nextId: () => number,
  ) {
    this.#arguments = Array.from(request.large.values())
    this.#id = nextId()
  }

  begin(): void {
    this.session.beginWait({ kind: 'task' })
    this.staging.holders++
    this.host.scheduler.add(this.#work)
  }

  readonly #work = (): void => {
    const { host, session, command, request, staging } = this
    const isOver = session.closing || host.runner.dead || host.runner.sink.usableStaging !== staging
    const isHeld = host.runner.server.cluster?.router.holds(session, command, request) === true
    if (!isOver && !isHeld && this.#arguments.length > 0 && host.refusal(session, command, request) === undefined) {
      host.runner.background(() => this.#writePart(this.#arguments[0]))
      return host.scheduler.add(this.#work)
    }
    session.endWait('task')
    if (!session.closing && !host.runner.dead) {
      session.beginWait({ kind: 'admission', request })
      session.resume()
    }
    staging.holders--
  }

  #writePart(argument: LargeArgument): void {
    const first = this.#nextChunk
    const chunks = argument.chunks.slice(first, first + CHUNKS_PER_PART)
    this.host.runner.context.sideEffect(0, [STAGE_COMMAND, this.#id, first, ...chunks])
    this.#nextChunk += chunks.length
    if (this.#nextChunk < argument.chunks.length) return
    argument.staged = { id: this.#id, snapshots: this.staging.snapshots }
    this.#arguments.shift()
    this.#id = this.nextId()
    this.#nextChunk = 0
  }
}
