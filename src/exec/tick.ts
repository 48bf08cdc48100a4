// The end of a tick. All commands that arrived in one turn of the event loop are executed as they come; then, once:
// clients that no longer wait go on, the journal is written (and synced in `always`), and only then the replies leave.
//
// Invariants: (1) a reply never leaves before everything executed before it is as durable as the policy says; (2) the
// replies of a client leave in order, see ClientSession.release.

import type { Clock } from '../base/clock.js'
import type { ClientSession, SealedOutput } from './clients/session.js'
import type { ReplyGate } from './reply-gate.js'

/**
 * Writes what was executed until now; `done` is called when it is as durable as the policy says, at once when nothing
 * is to be waited for; with a reason when it never will be. `clients`: how many wait for it.
 */
export type Commit = (done: (fault?: string) => void, clients: number) => void

/** The end of a checkpoint or a pause may set thousands free: so many go on at once, and more while there is time. */
const RESUMED_AT_ONCE = 8
const RESUMING_US = 2000

export class Tick {
  readonly #clock: Clock
  readonly #commit: Commit
  readonly #beforeOutput: (sessions: readonly ClientSession[]) => void
  readonly #run = (): void => {
    this.#immediate = undefined
    this.endIfDue()
  }
  /** One at most: each more would end another tick in the same turn of the event loop. */
  #immediate: NodeJS.Immediate | undefined
  #scheduled = false
  /** What arrived in a turn of the event loop is being handled: the tick ends with it. */
  #turning = false
  #output: ClientSession[] = []
  readonly #resumable: ClientSession[] = []
  /** Sessions whose output of this tick waits for a journal sync, whatever `appendfsync` says. */
  #syncing: Set<ClientSession> | undefined
  readonly #synced: () => Promise<void>
  /** False from the end of a tick to the first command of the next. */
  begun = false
  gate: ReplyGate | undefined = undefined
  /** Numbers a synchronous run of clients' data commands, in which nothing else happens. 0 outside of one. */
  stableRun = 0
  #runs = 0

  /** @param beforeOutput may add to it; called at the end of each tick */
  constructor(
    clock: Clock,
    commit: Commit,
    beforeOutput: (sessions: readonly ClientSession[]) => void = () => undefined,
    synced: () => Promise<void> = () => Promise.resolve(),
  ) {
    this.#synced = synced
    this.#clock = clock
    this.#commit = commit
    this.#beforeOutput = beforeOutput
  }

  /** The session has output, or wants to end: it is seen to at the end of the tick. */
  enlist(session: ClientSession): void {
    if (session.enlisted) return
    session.enlisted = true
    this.#output.push(session)
    this.schedule()
  }

  /** The session may parse on; at the end of a tick, so that commands never run inside one another. */
  resume(session: ClientSession): void {
    this.#resumable.push(session)
    this.schedule()
  }

  syncFor(session: ClientSession): void {
    this.#syncing ??= new Set()
    this.#syncing.add(session)
  }

  /** Something is to be committed, even if nobody waits for a reply. */
  schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    if (!this.#turning && this.#immediate === undefined) this.#immediate = setImmediate(this.#run)
  }

  turnBegins(): void {
    this.#turning = true
    this.stableRun = ++this.#runs
  }

  /** Something other than a data command has happened. */
  interruptRun(): void {
    if (this.stableRun !== 0) this.stableRun = ++this.#runs
  }

  /** All sockets that were readable in this turn have been heard, so that they share one write of the journal. */
  turnEnds(): void {
    this.#turning = false
    this.stableRun = 0
    if (this.#scheduled) this.end()
  }

  /** What was answered beside a turn need not wait for the next. */
  endIfDue(): void {
    if (this.#scheduled && !this.#turning) this.end()
  }

  end(): void {
    if (this.#resumable.length > 0) this.#resumeSome()
    this.#beforeOutput(this.#output)
    this.#scheduled = false
    this.begun = false
    this.flush()
    if (this.#resumable.length > 0) this.schedule()
  }

  #resumeSome(): void {
    const resumable = this.#resumable
    const untilUs = this.#clock.monotonicUs() + RESUMING_US
    let done = 0
    while (done < resumable.length && (done < RESUMED_AT_ONCE || this.#clock.monotonicUs() < untilUs)) {
      resumable[done++].resume()
    }
    resumable.splice(0, done)
  }

  /**
   * Sends off what was answered until now. Between commands, or in the middle of one that has recorded nothing: then
   * without the output of its own client, whose place in it the command knows.
   */
  flush(except?: ClientSession): void {
    let sessions = except === undefined ? this.#output : this.#output.filter(session => session !== except)
    this.#output = []
    if (except !== undefined) {
      except.enlisted = false
      this.enlist(except)
    }
    this.gate?.beforeCommit(sessions)
    const clients = sessions.length
    const syncing = this.#syncing
    let held: Output[] | undefined
    if (syncing !== undefined) {
      this.#syncing = undefined
      if (except !== undefined && syncing.delete(except)) this.syncFor(except)
      held = sealAll([...syncing], false)
      sessions = sessions.filter(session => !syncing.has(session))
    }
    let outputs: Output[] | undefined
    this.#commit(fault => {
      this.gate?.journaled()
      if (held !== undefined) this.#releaseAfterSync(held, fault)
      outputs ??= sealAll(sessions, fault === undefined)
      for (const { session, sealed } of outputs) {
        // A reply must not claim what was lost; the client sees a broken connection and knows nothing, as it should.
        if (fault === undefined) session.release(sealed)
        else session.close('now')
      }
    }, clients)
    outputs ??= sealAll(sessions, false)
    this.gate?.afterCommit()
    this.interruptRun()
  }

  #releaseAfterSync(outputs: readonly Output[], fault: string | undefined): void {
    const release = (): void => outputs.forEach(({ session, sealed }) => session.release(sealed))
    const disconnect = (): void => outputs.forEach(({ session }) => session.close('now'))
    if (fault === undefined) this.#synced().then(release, disconnect)
    else disconnect()
  }
}

interface Output {
  readonly session: ClientSession
  readonly sealed: SealedOutput
}

/** All before any is released, which may run commands. @param mayLeave what can is sent instead */
function sealAll(sessions: readonly ClientSession[], mayLeave: boolean): Output[] {
  const outputs: Output[] = []
  for (const session of sessions) {
    if (!mayLeave || !session.sendAtOnce()) outputs.push({ session, sealed: session.seal() })
  }
  if (mayLeave) for (const { transport } of sessions) transport.endSends?.()
  return outputs
}
