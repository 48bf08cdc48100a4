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
    else this.#stage(session, command, request, staging)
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

  #stage(session: ClientSession, command: CommandEntry, request: LargeRequest, staging: Staging): void {
    const host = this.#host
    const { runner } = host
    const left = Array.from(request.large.values())
    let [id, nextChunk] = [++this.#lastId, 0]
    const writePart = (): void => {
      const chunks = left[0].chunks.slice(nextChunk, nextChunk + CHUNKS_PER_PART)
      runner.context.sideEffect(0, [STAGE_COMMAND, id, nextChunk, ...chunks])
      nextChunk += chunks.length
      if (nextChunk < left[0].chunks.length) return
      left.shift()!.staged = { id, snapshots: staging.snapshots }
      id = ++this.#lastId
      nextChunk = 0
    }
    const work = (): void => {
      const isOver = session.closing || runner.dead || runner.sink.usableStaging !== staging
      const isHeld = host.server.cluster?.router.holds(session, command, request) === true
      if (!isOver && !isHeld && left.length > 0 && host.refusal(session, command, request) === undefined) {
        runner.background(writePart)
        return host.scheduler.add(work)
      }
      session.endWait('task')
      if (!session.closing && !runner.dead) {
        session.beginWait({ kind: 'admission', request })
        session.resume()
      }
      staging.holders--
    }
    session.beginWait({ kind: 'task' })
    staging.holders++
    host.scheduler.add(work)
  }
}
