// Dispatches client requests: looks the command up, then refuses, postpones or queues it, or hands it to the command
// runner. Owns the state that clients share. Replies leave at the end of the event-loop iteration (tick.ts).

import type { Server } from '../commands/table/server.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandTable, CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { EffectSink } from '../storage/wal/effects.js'
import { Admission } from './admission.js'
import { BusyClients } from './clients/busy-clients.js'
import type { CommandClock } from './command-clock.js'
import { CommandRunner } from './command-runner.js'
import { Deadlines } from './scheduler/deadlines.js'
import type { ExecutorParts } from './executor-parts.js'
import type { ClientMemory } from './clients/client-memory.js'
import { LargeRequests } from './scheduler/large-requests.js'
import { lookAhead } from './scheduler/lookahead.js'
import type { MemoryGuard } from '../memory/memory-guard.js'
import { Monitors } from './clients/monitors.js'
import { Pause } from './clients/pause.js'
import { PubSub } from './clients/pubsub.js'
import { ReplyStreams } from './scheduler/reply-streams.js'
import type { ReplyBudget } from './clients/reply-budget.js'
import type { ClientSession } from './clients/session.js'
import { WAIT_RULES } from './clients/session-wait.js'
import { Tick } from './tick.js'
import { Tracking } from './clients/tracking.js'
import { CommandScheduler } from './scheduler/command-scheduler.js'
import { closeIfHttp } from './clients/http-guard.js'
import { onlyReads } from './failures.js'

/** A longer reply is checked against the output limits when its command ends, a shorter one when it is sent. */
const OUTPUT_CHECK_BYTES = 16_384
/** A reply below this size, or below that of its request, never makes the client's next command wait. */
const SHORT_REPLY_BYTES = 128
const COMMANDS_PER_BUDGET_CHECK = 32
/** Each command may change a few pages, so a disk with little room needs the check sooner. */
const DISK_BYTES_PER_COMMAND = 128 << 10
const STEP_POLL_MS = 100

export class Executor {
  readonly runner: CommandRunner
  readonly server: Server
  readonly tracking: Tracking
  readonly deadlines: Deadlines
  readonly pause: Pause
  readonly tick: Tick
  readonly scheduler: CommandScheduler
  readonly large = new LargeRequests(this)
  readonly pubsub = new PubSub()
  readonly busyClients: BusyClients
  readonly monitors: Monitors
  readonly memory: MemoryGuard
  readonly streams = new ReplyStreams(this)
  /** The data is being loaded, so only commands with Flag.Loading run. */
  loading = false
  /** The store is being reopened, so every command waits. */
  held = false
  /** The user that new clients begin as. */
  readonly defaultUser: Server['users']['default']
  /** New clients must authenticate first. */
  passwordRequired = false

  readonly #clock: CommandClock
  readonly table: CommandTable
  readonly renames: CommandTable['renames']
  readonly parts: ExecutorParts
  readonly admission: Admission
  readonly #clientMemory: ClientMemory
  readonly #replies: ReplyBudget
  readonly #exec: CommandEntry | undefined
  #untilBudgetCheck = COMMANDS_PER_BUDGET_CHECK

  constructor(parts: ExecutorParts, keyspace: Keyspace, sink: EffectSink) {
    this.parts = parts
    this.server = parts.server
    this.defaultUser = parts.server.users.default
    this.table = parts.table
    this.renames = parts.table.renames
    this.memory = parts.memory
    this.#clientMemory = parts.clientMemory
    this.#replies = parts.replies
    this.deadlines = new Deadlines(() => parts.clock.monotonicUs() / 1000)
    this.pause = new Pause(this.deadlines, () => this.releasePostponed())
    this.tracking = new Tracking(parts)
    this.scheduler = new CommandScheduler(parts.clock, () => this.tick.endIfDue())
    this.tick = new Tick(
      parts.clock,
      parts.commit,
      sessions => {
        if (this.tracking.active) this.tracking.endTick()
        if (this.scheduler.throttle.isScanning) this.scheduler.throttle.served(sessions)
      },
      () => parts.server.durability.synced(),
    )
    this.monitors = new Monitors(parts.clock)
    this.#exec = parts.table.byName('exec')
    this.admission = new Admission(this, this.#exec)
    this.runner = new CommandRunner(this)
    this.runner.adopt(keyspace, sink)
    this.#clock = this.runner.clock
    this.busyClients = new BusyClients(this)
  }

  get keyspace(): Keyspace {
    return this.runner.keyspace
  }

  get nowMs(): number {
    return this.runner.nowMs
  }

  /** What holds for all requests of a session in one stable run is decided for the first of them. */
  execute(session: ClientSession, request: Request): void {
    if (this.runner.dead) return
    const { tick } = this
    if (--this.#untilBudgetCheck <= 0 || session.plainInRun !== tick.stableRun || session.retried !== undefined) {
      if (this.busyClients.active) return this.busyClients.execute(session, request)
      if (!this.#enter(session)) return
    }
    session.lastInteractionMs = this.#clock.nowMs
    const before = session.reply.position
    if (session.replyMode === 'on') this.#admit(session, request)
    else this.#admitQuietly(session, request)
    const isPlain = session.plainInRun === tick.stableRun && session.wait === undefined
    if (isPlain && session.longCommand === undefined) session.endReply()
    else this.#leave(session, request)
    const { position } = session.reply
    if (position > OUTPUT_CHECK_BYTES || session.keeper !== undefined || session.wait?.kind === 'output') {
      this.#checkOutput(session, position - before, request)
    }
    if (!isPlain) this.noteMemory(session)
  }

  /** False if the session's request must not run. */
  #enter(session: ClientSession): boolean {
    const { tick, tracking } = this
    if (!tick.begun) this.runner.beginTick()
    if (this.#untilBudgetCheck <= 0 && session.retried === undefined) this.#checkBudget()
    // One step of a long command changes as much as thousands of short commands.
    else if (session.longCommand !== undefined && session.retried?.hasMissed !== true) this.#checkBudget()
    const countsMemory = this.#clientMemory.active
    if (countsMemory && this.#clientMemory.over) this.#clientMemory.enforce()
    if (session.closing) return false
    tick.enlist(session)
    if (tracking.active) tracking.enter(session)
    const isPlain = tick.stableRun !== 0 && !tracking.active && !countsMemory && session.replyMode === 'on'
    session.plainInRun = isPlain ? tick.stableRun : -1
    return true
  }

  #leave(session: ClientSession, request: Request): void {
    const kind = session.wait?.kind
    if (kind === 'records') this.lookAhead(session)
    if (session.closed || (kind !== 'records' && kind !== 'admission')) this.runner.steps.end(session)
    // CLIENT REPLY SKIP silences the command after it, not itself.
    if (session.replyMode === 'skip-next') session.replyMode = 'skip'
    session.endReply()
    if (this.tracking.active) this.tracking.leave(session, request)
  }

  #checkOutput(session: ClientSession, replyBytes: number, request: Request): void {
    if (replyBytes > OUTPUT_CHECK_BYTES || session.waitsFor('output')) session.hadLargeReply = true
    if (session.reply.position > OUTPUT_CHECK_BYTES) this.parts.outputLimits.check(session, this.#clock.nowMs)
    if (replyBytes > Math.max(SHORT_REPLY_BYTES, request.to - request.from)) this.streams.waitForReader(session)
    // A command that waits for records keeps its turn.
    if (session.waitsFor('records')) this.noteUnsent(session)
    else this.#replies.written(session)
  }

  /** Its command waits for the device, and it may have sent more. */
  lookAhead(session: ClientSession): void {
    if (!this.runner.running && !this.runner.dead && !this.loading) lookAhead(this, session)
  }

  #checkBudget(): void {
    const diskBytes = this.server.durability.disk.headroom.usableBytes
    this.#untilBudgetCheck = Math.min(COMMANDS_PER_BUDGET_CHECK, Math.ceil(diskBytes / DISK_BYTES_PER_COMMAND))
    if (!this.held && !this.loading) this.parts.budget?.enforce()
    this.tick.interruptRun()
  }

  /** CLIENT REPLY OFF and SKIP: the command runs, what it wrote is taken back. */
  #admitQuietly(session: ClientSession, request: Request): void {
    session.isWritingReply = true
    const position = session.reply.position
    const before = session.replyMode
    this.#admit(session, request)
    if (session.waitsFor('admission') || session.waitsFor('records')) return
    // CLIENT REPLY ON is itself answered, even when the command before it was SKIP.
    const silenced = before === 'skip' && session.replyMode !== 'on'
    if (silenced || session.replyMode === 'off') session.reply.truncate(position)
    if (before === 'skip' && session.replyMode === 'skip') session.replyMode = 'on'
  }

  #admit(session: ClientSession, request: Request): void {
    const command = this.table.lookup(request)
    if (command?.isHandshake !== true) this.tick.noteActivity()
    if (command === undefined || (command.flags & Flag.Internal) !== 0) return this.#refuseUnknown(session, request)
    if (!this.admission.admitsAtOnce(session, command, request) && !this.#admits(session, command, request)) return
    if (session.readerCommandsLeft > 0 && this.runner.cold.yields(session, command, request)) return
    this.runner.run(session, command, request)
  }

  #refuseUnknown(session: ClientSession, request: Request): void {
    if (!closeIfHttp(this.server, session, request)) this.refuse(session, undefined, this.table.unknownText(request))
  }

  /** False if the command was refused, postponed or queued. */
  #admits(session: ClientSession, command: CommandEntry, request: Request): boolean {
    const refusal = this.admission.refusal(session, command, request)
    if (refusal !== undefined) this.refuse(session, command, refusal)
    else if (this.mustWait(session, command, request)) this.#postpone(session, command, request)
    else if (session.multi !== undefined && !command.unqueued) this.#queue(session, command, request)
    else return true
    return false
  }

  #postpone(session: ClientSession, command: CommandEntry, request: Request): void {
    session.lastCommand = command.name
    session.beginWait({ kind: 'admission', request: request.detach() })
    // Nothing announces the end of a write fault.
    if (this.admission.stepWaits(session, command)) this.deadlines.add(STEP_POLL_MS, () => this.tick.resume(session))
  }

  #queue(session: ClientSession, command: CommandEntry, request: Request): void {
    const refused = session.multi!.add(command, request, this.admission.flagsOf(command, request))
    if (refused !== undefined) return this.refuse(session, command, refused)
    session.lastCommand = command.name
    session.reply.status('QUEUED')
  }

  mustWait(session: ClientSession, command: CommandEntry, request: Request): boolean {
    return this.admission.mustWait(session, command, request) || this.tick.gate?.admit(session, command) === false
  }

  /** For a client that is answered while a script runs. */
  refusal(session: ClientSession, command: CommandEntry, request: Request): string | undefined {
    return this.admission.refusal(session, command, request)
  }

  refuse(session: ClientSession, command: CommandEntry | undefined, text: string): void {
    session.lastCommand = command?.name ?? 'NULL'
    if (command !== undefined) this.parts.stats.of(command.index, command.name).rejectedCalls++
    const multi = session.multi
    if (multi !== undefined) multi.aborted = true
    if (command !== undefined && command === this.#exec) {
      this.runner.transactions.forget(session)
      // Cluster clients act on these, so they are not wrapped.
      if (/^(MOVED|CROSSSLOT|CLUSTERDOWN) /.test(text)) return session.reply.error(text)
      session.reply.error(`EXECABORT Transaction discarded because of: ${text.replace(/^ERR /, '')}`)
      return
    }
    session.reply.error(session.longCommand?.errorText(text) ?? text)
  }

  /** Back to the state of a new connection. */
  reset(session: ClientSession): void {
    this.runner.transactions.forget(session)
    this.pubsub.forget(session)
    this.tracking.end(session)
    this.monitors.remove(session)
    if (session.followSet !== undefined) this.runner.followers.discard(session.followSet)
    session.followSet = undefined
  }

  /** The client ends: it waits for nothing any more. */
  stopWaiting(session: ClientSession): void {
    const { wait } = session
    if (wait?.kind === 'keys') this.runner.blocked.remove(wait.waiter)
    if (wait !== undefined && WAIT_RULES[wait.kind].endsAtClose) session.endWait(wait.kind)
  }

  /** Serves a blocked client at once if its keys are ready and its reply waits only for cold data. */
  serveIfWoken({ waiter }: ClientSession): void {
    if (waiter !== undefined && !this.runner.running) this.runner.wakeups.flushFor(waiter)
  }

  /** Whether CLIENT PAUSE or FAILOVER is postponing commands. */
  get isPaused(): boolean {
    return this.pause.mode !== undefined
  }

  closed(session: ClientSession): void {
    this.tick.noteActivity()
    this.stopWaiting(session)
    if (!session.isWritingReply) this.runner.steps.end(session)
    this.reset(session)
    this.#clientMemory.forget(session)
    this.noteUnsent(session)
    this.parts.sessions.remove(session)
  }

  enlist(session: ClientSession): void {
    this.tick.enlist(session)
  }

  countError(text: string): void {
    this.tick.noteActivity()
    this.parts.stats.countError(text)
  }

  /** Whether the session is inside a command that changes nothing, and so may fail at any point. */
  isReading(session: ClientSession): boolean {
    const isWriting = session.isScript || (session.isWritingReply && !session.waitsFor('output'))
    return this.runner.running && isWriting && onlyReads(this.table, session.lastCommand)
  }

  /** What the client holds in memory may have changed. */
  noteMemory(session: ClientSession): void {
    if (this.#clientMemory.active) this.#clientMemory.note(session)
    if (session.keeper !== undefined) this.noteUnsent(session)
  }

  /** The client does not take its output at once. */
  noteUnsent(session: ClientSession): void {
    this.#replies.note(session)
  }

  /** Checks client-output-buffer-limit; true when the client must go. */
  overOutputLimit(session: ClientSession): boolean {
    return this.parts.outputLimits.check(session, this.nowMs, this.passwordRequired && !session.authenticated)
  }

  /** Keeps all commands back, or lets them go on. */
  hold(held: boolean): void {
    this.held = held
    if (!held) this.releasePostponed()
  }

  /** Commands that had to wait are tried again. */
  releasePostponed(): void {
    for (const session of this.parts.sessions) if (session.waitsFor('admission')) this.tick.resume(session)
  }
}
