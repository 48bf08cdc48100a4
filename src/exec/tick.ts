// The end of a tick, which is the commands of one event-loop iteration. They run as they arrive. Then, once for all of
// them, clients that no longer wait are resumed, the journal is written (and synced with `always`), and replies are
// sent.
//
// Invariants: (1) no reply is sent before everything executed before it is as durable as the policy says; (2) a
// client's replies are sent in order, see ClientSession.release.

import type { Clock } from 'millrace-shared/clock'
import type { ClientSession, SealedOutput } from './clients/session.js'
import type { ReplyGate } from './reply-gate.js'

/**
 * Journals what was executed until now. Calls `done` when that is as durable as the policy says, possibly at once, or
 * with a fault if it never will be. `clients` is the number that wait for it.
 */
export type Commit = (done: (fault?: string) => void, clients: number) => void

/** The end of a checkpoint or a pause may release thousands of clients. A tick resumes these, or more in time. */
const RESUMED_AT_ONCE = 8
const RESUMING_US = 2000
/** Never added to. */
const NO_SESSIONS: ClientSession[] = []
const NO_OUTPUTS: readonly Output[] = []

export class Tick {
  readonly #clock: Clock
  readonly #commit: Commit
  readonly #beforeOutput: (sessions: readonly ClientSession[]) => void
  readonly #run = (): void => {
    this.#immediate = undefined
    this.endIfDue()
  }
  /** At most one, or an iteration would end several ticks. */
  #immediate: NodeJS.Immediate | undefined
  #scheduled = false
  /** The reactor is delivering an iteration's input, and will end the tick afterwards. */
  #isReading = false
  #output: ClientSession[] = []
  #resumable: ClientSession[] = []
  /** Sessions whose output of this tick waits for a journal sync, whatever `appendfsync` says. */
  #syncing: Set<ClientSession> | undefined
  readonly #synced: () => Promise<void>
  /** False from the end of a tick to the first command of the next. */
  begun = false
  gate: ReplyGate | undefined = undefined
  /**
   * Sessions with a higher id have connected while reads and writes wait for a stalled disk. Their replies show no
   * data, so they do not wait for the journal.
   */
  lastIdBeforeStall: number | undefined = undefined
  /** Numbers a synchronous run of clients' data commands, in which nothing else happens. 0 outside of one. */
  stableRun = 0
  #runs = 0
  /**
   * Counts the events that can change the server or tell a client of a change: requests other than quick handshakes,
   * error replies, disconnections, work that needs a tick outside a request, and the commits that follow such events.
   */
  activity = 0
  /** There was activity since the last flush. */
  #isActive = false
  /** Commits that have not called back yet. */
  #unfinished = 0

  /** @param beforeOutput called at the end of each tick, while output can still be added */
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

  /** The session has output to send, or wants to close, at the end of the tick. */
  enlist(session: ClientSession): void {
    if (session.enlisted) return
    session.enlisted = true
    // An array that grows begins with room for seventeen.
    if (this.#output.length === 0) this.#output = [session]
    else this.#output.push(session)
    this.schedule()
  }

  /** Lets the session run its next commands at the end of a tick, so that commands never nest. */
  resume(session: ClientSession): void {
    this.#resumable.push(session)
    this.#isActive = true
    this.schedule()
  }

  /** A command that waited has written its reply, from `position` on. */
  answered(session: ClientSession, position: number): void {
    if (session.replyMode === 'off') session.reply.truncate(position)
    this.enlist(session)
    this.resume(session)
  }

  syncFor(session: ClientSession): void {
    this.#syncing ??= new Set()
    this.#syncing.add(session)
  }

  /** Makes sure that the tick ends, even if nobody waits for a reply. */
  schedule(): void {
    if (!this.#isReading) this.noteActivity()
    if (this.#scheduled) return
    this.#scheduled = true
    if (!this.#isReading && this.#immediate === undefined) this.#immediate = setImmediate(this.#run)
  }

  /** A journal record was closed, and needs a commit. */
  recorded(): void {
    this.#isActive = true
    this.schedule()
  }

  noteActivity(): void {
    this.activity++
    this.#isActive = true
  }

  turnBegins(): void {
    this.#isReading = true
    this.stableRun = ++this.#runs
  }

  /** Something other than a data command has happened. */
  interruptRun(): void {
    if (this.stableRun !== 0) this.stableRun = ++this.#runs
  }

  /** All readable sockets were read, so their commands share one write of the journal. */
  turnEnds(): void {
    this.#isReading = false
    this.stableRun = 0
    if (this.#scheduled) this.end()
  }

  /** Ends a tick that background work has begun, so that its replies need not wait for another iteration. */
  endIfDue(): void {
    if (this.#scheduled && !this.#isReading) this.end()
  }

  end(): void {
    if (this.#resumable.length > 0) this.#resumeSome()
    this.#beforeOutput(this.#output)
    this.#scheduled = false
    this.begun = false
    if (this.#isActive || this.#unfinished > 0 || this.gate !== undefined) this.flush()
    else this.#sendIdle()
    if (this.#resumable.length > 0) this.schedule()
  }

  /** A tick without activity has recorded nothing and shown no data, so it needs no commit. */
  #sendIdle(): void {
    const sessions = this.#output
    this.#output = NO_SESSIONS
    const outputs = sealAll(sessions, true)
    for (let i = 0; i < outputs.length; i++) outputs[i].session.release(outputs[i].sealed)
  }

  #resumeSome(): void {
    const resumable = this.#resumable
    const untilUs = this.#clock.monotonicUs() + RESUMING_US
    let done = 0
    while (done < resumable.length && (done < RESUMED_AT_ONCE || this.#clock.monotonicUs() < untilUs)) {
      resumable[done++].resume()
    }
    if (done === resumable.length) this.#resumable = []
    else resumable.splice(0, done)
  }

  /**
   * Commits and sends the replies so far. Call between commands, or inside one that has journaled nothing.
   * @param except the client of that command, whose output stays
   */
  flush(except?: ClientSession): void {
    let sessions = except === undefined ? this.#output : this.#output.filter(session => session !== except)
    this.#output = NO_SESSIONS
    if (except !== undefined) {
      except.enlisted = false
      this.enlist(except)
    }
    this.gate?.beforeCommit(sessions)
    const clients = sessions.length
    const syncing = this.#syncing
    let held: readonly Output[] | undefined
    if (syncing !== undefined) {
      this.#syncing = undefined
      if (except !== undefined && syncing.delete(except)) this.syncFor(except)
      held = sealAll([...syncing], false)
      sessions = sessions.filter(session => !syncing.has(session))
    }
    if (this.lastIdBeforeStall !== undefined) sessions = releaseAbove(this.lastIdBeforeStall, sessions)
    let outputs: readonly Output[] | undefined
    const wasActive = this.#isActive
    this.#isActive = except !== undefined
    this.#unfinished++
    this.#commit(fault => {
      this.#unfinished--
      if (wasActive) this.activity++
      this.gate?.journaled()
      if (held !== undefined) this.#releaseAfterSync(held, fault)
      outputs ??= sealAll(sessions, fault === undefined)
      for (let i = 0; i < outputs.length; i++) {
        const { session, sealed } = outputs[i]
        // A reply must not acknowledge a lost write. A broken connection leaves the outcome open.
        if (fault === undefined) session.release(sealed)
        else session.close('now')
      }
    }, clients)
    outputs ??= sealAll(sessions, false)
    this.gate?.afterCommit()
    this.interruptRun()
  }

  #releaseAfterSync(outputs: readonly Output[], fault: string | undefined): void {
    const release = (): void => {
      this.activity++
      for (const { session, sealed } of outputs) session.release(sealed)
    }
    const disconnect = (): void => outputs.forEach(({ session }) => session.close('now'))
    if (fault === undefined) this.#synced().then(release, disconnect)
    else disconnect()
  }
}

interface Output {
  readonly session: ClientSession
  readonly sealed: SealedOutput
}

/** Sends the output of the sessions with an id above `lastId`, and returns the other sessions. */
function releaseAbove(lastId: number, sessions: readonly ClientSession[]): ClientSession[] {
  for (const session of sessions) {
    if (session.id <= lastId) continue
    const sealed = session.seal()
    // Sending may run commands, which must not precede this tick's commit.
    queueMicrotask(() => session.release(sealed))
  }
  return sessions.filter(({ id }) => id <= lastId)
}

/** Seals all outputs before any is released, which may run commands. With `mayLeave`, sends what it can at once. */
function sealAll(sessions: readonly ClientSession[], mayLeave: boolean): readonly Output[] {
  let outputs: Output[] | undefined
  for (let i = 0; i < sessions.length; i++) {
    const session = sessions[i]
    if (!mayLeave || !session.sendAtOnce()) (outputs ??= []).push({ session, sealed: session.seal() })
  }
  if (mayLeave) for (let i = 0; i < sessions.length; i++) sessions[i].transport.endSends?.()
  return outputs ?? NO_OUTPUTS
}
