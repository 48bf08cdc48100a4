// Runs admitted commands and background work against the keyspace: binds the context, journals the effects, turns
// errors into replies and counts the calls.

import { assert } from '../base/assert.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import { Followers } from '../commands/stream/follow/followers.js'
import type { Server } from '../commands/table/server.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import type { EffectSink } from '../storage/wal/effects.js'
import { CommandEnd } from '../storage/cache/command-buffers.js'
import { PageMiss } from '../storage/cache/page-misses.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { Accounting } from './accounting.js'
import { BlockedClients } from './clients/blocked-clients.js'
import { ExecContext } from './context.js'
import { ColdReads } from './scheduler/cold-reads.js'
import { ColdWakeups } from './scheduler/cold-wakeups.js'
import { preloadDeclared, requestRecords } from './scheduler/declared-keys.js'
import { StepDriver } from './scheduler/step-driver.js'
import { CommandClock } from './command-clock.js'
import { Failures } from './failures.js'
import { keyspaceNotifier } from './clients/keyspace-events.js'
import type { Monitors } from './clients/monitors.js'
import type { Pause } from './clients/pause.js'
import { fenceIfTorn, refuseQuarantined } from './quarantine.js'
import { ReplyAdmission } from './reply-admission.js'
import { Removals } from './removals.js'
import type { ReplyStreams } from './scheduler/reply-streams.js'
import type { ClientSession } from './clients/session.js'
import type { ServerStats } from '../metrics/stats.js'
import type { Tick } from './tick.js'
import type { Tracking } from './clients/tracking.js'
import { Transactions } from './transactions.js'
import type { CommandScheduler } from './scheduler/command-scheduler.js'
import { WatchedKeys } from './clients/watched-keys.js'
import { BlockedCommands } from './blocked-commands.js'
import type { Notifier } from './clients/keyspace-events.js'
import type { Executor } from './executor.js'
import type { NodeLimitsJournal } from './node-limits-journal.js'

/** Stands for a command that has paused after a step. */
const NEXT_STEP = new PageMiss([])

export class CommandRunner {
  readonly server: Server
  readonly stats: ServerStats
  readonly clock: CommandClock
  readonly tick: Tick
  readonly preamble: NodeLimitsJournal
  readonly scheduler: CommandScheduler
  readonly streams: ReplyStreams
  readonly replies: ReplyAdmission
  readonly tracking: Tracking
  readonly watched = new WatchedKeys()
  readonly blocked: BlockedClients<ClientSession>
  readonly waits = new BlockedCommands(this)
  readonly followers: Followers
  readonly transactions: Transactions
  readonly accounting: Accounting
  readonly removals = new Removals(this)
  readonly failures: Failures
  readonly cold = new ColdReads(this)
  readonly steps = new StepDriver(this)
  readonly wakeups = new ColdWakeups(this)
  keyspace!: Keyspace
  sink!: EffectSink
  context!: ExecContext
  /** Keyspace notifications; undefined while notify-keyspace-events is empty. */
  notifier: Notifier | undefined
  /** A command is running, so that expired keys join its record. */
  running = false
  /** An invariant is broken, or memory differs from the journal, so nothing more may run. */
  dead = false

  readonly #services: Executor
  readonly #monitors: Monitors
  readonly #pause: Pause
  /** notify-keyspace-events. */
  #events = ''
  /** Whose command is running; a script has a session of its own. */
  #client: ClientSession | undefined

  constructor(services: Executor) {
    const { parts } = services
    this.#services = services
    this.stats = parts.stats
    this.#monitors = services.monitors
    this.#pause = services.pause
    this.server = parts.server
    this.clock = new CommandClock(parts.clock)
    this.tick = services.tick
    this.preamble = parts.preamble
    this.scheduler = services.scheduler
    this.streams = services.streams
    this.replies = new ReplyAdmission(this, parts.replies)
    this.tracking = services.tracking
    this.blocked = new BlockedClients(services.deadlines, due => this.background(() => this.blocked.makeDue(due)))
    this.followers = new Followers({
      isLoading: () => services.held || services.loading,
      wake: ({ owner, waitKey }) => this.blocked.signalModified(owner.databaseIndex, waitKey),
      resized: ({ owner }) => services.noteMemory(owner as ClientSession),
      corrupt: (error, key) => parts.corrupt(error, 'xreadfollowed', requestOf(['XLEN', key])),
    })
    this.transactions = new Transactions(this, services.admission)
    this.accounting = new Accounting(parts.stats, parts.slowlog, parts.latency)
    this.failures = new Failures(this, parts)
  }

  /** Works on this keyspace and journal from now on: at the start, and after a reload. */
  adopt(keyspace: Keyspace, sink: EffectSink): void {
    this.keyspace = keyspace
    this.sink = sink
    this.context = new ExecContext(this, this.transactions)
    this.stats.countLookupsOf(keyspace)
    this.tracking.flush()
    this.publishEvents(this.#events)
  }

  /** A context of its own for the replay, so that clients are answered meanwhile. */
  replayContext(): ExecContext {
    return new ExecContext(this, this.transactions)
  }

  /** Applies notify-keyspace-events. Hooks that slow lookups are installed only for events that are wanted. */
  publishEvents(letters: string): void {
    this.#events = letters
    this.notifier = keyspaceNotifier(letters, this.#services.pubsub)
    const wanted = this.notifier === undefined ? '' : letters
    this.keyspace.hooks = {
      reserveExpiry: (key, fields) => this.removals.reserve(key, fields),
      onExpired: (db, key) => this.removals.expired(db, key),
      onFieldsExpired: (db, key, fields, emptied) => this.removals.fieldsExpired(db, key, fields, emptied),
      onCreated: wanted.includes('n') ? (db, key) => this.context.notify('n', 'new', key, db) : undefined,
      onMissed: wanted.includes('m') ? (db, key) => this.context.notify('m', 'keymiss', key, db) : undefined,
      onRemovingStream: (db, entry) => this.followers.removing(db, entry),
      onRemovingAll: db => this.followers.removingAll(db),
      onHoldsChanged: () => {
        this.tick.interruptRun()
        this.#services.releasePostponed()
      },
      onFenced: (db, key, error) => {
        this.context.signalModifiedByServer(key, db)
        this.#services.parts.fenced?.(db.index, key, error)
      },
    }
  }

  /** Unix ms of the running command, or of now. */
  get nowMs(): number {
    return this.tick.begun ? this.clock.nowMs : this.#services.parts.clock.nowMs()
  }

  /** Runs a command that a client sent, then serves the blocked commands that it made ready. */
  run(session: ClientSession, command: CommandEntry, request: Request): void {
    if (this.wakeups.pending.size > 0 && (this.wakeups.holdsBack(session, command, request) || this.dead)) return
    const { context, keyspace } = this
    const { attempt } = keyspace.rows
    const { retried } = session
    session.isWritingReply = true
    session.replyStart = session.reply.position
    this.replies.command = command
    this.bind(session, session.databaseIndex)
    context.isTopLevel = true
    this.running = true
    keyspace.lookups.begin()
    if (retried === undefined ? session.replyMode === 'on' : this.cold.mayRetry(session))
      attempt.arm(retried?.hasMissed === true ? retried.retry : undefined, command.mayScan)
    const reads = attempt.reads.count
    const startUs = this.clock.lastUs
    const us = this.#call(command, session, request)
    attempt.armed = false
    if (attempt.reads.count !== reads) this.cold.noteReader(session, this.clock.read() - startUs)
    else if (session.readerCommandsLeft > 0) session.readerCommandsLeft--
    keyspace.lookups.commit()
    this.running = false
    if (this.waits.requested !== undefined) this.waits.block(session, command, request, us)
    if (this.blocked.hasReady) this.waits.serveReady()
  }

  /** Runs a command of a transaction inside the running command. */
  callInside(command: CommandEntry, session: ClientSession, request: Request): void {
    this.#bindInside(session)
    this.#call(command, session, request)
  }

  /** As callInside(), for a script, which times and accounts for its commands itself. Returns as #run(). */
  callUntimed(command: CommandEntry, session: ClientSession, request: Request): boolean | PageMiss {
    this.#bindInside(session)
    return this.#run(command, session, request)
  }

  #bindInside(session: ClientSession): void {
    assert(this.context.inGroup, 'a command inside another belongs to its group')
    this.context.db = this.keyspace.database(session.databaseIndex)
  }

  /** The running command's changes can neither be completed nor be undone. */
  abandon(): void {
    this.dead = true
    this.context.abandonRecord()
  }

  bind(session: ClientSession, database: number): void {
    const { context, keyspace } = this
    // Storing a reference costs more than comparing it, and a pipeline has one session.
    if (context.session !== session || context.reply !== session.reply || this.#client !== session) {
      this.#client = context.session = session
      context.reply = session.reply
    }
    context.db = keyspace.databases[database] ?? keyspace.database(database)
    keyspace.nowMs = context.nowMs = this.clock.nowMs
    keyspace.expiryHeld = this.#pause.mode !== undefined || this.server.replication.holdsExpiry
  }

  /** Returns the microseconds it took. */
  #call(command: CommandEntry, session: ClientSession, request: Request): number {
    const { accounting, clock } = this
    const startUs = clock.lastUs
    const failed = this.#run(command, session, request)
    if (typeof failed !== 'boolean') return 0
    const us = clock.read() - startUs
    accounting.called(command, us, failed)
    if (us < accounting.slowUs) return us
    // A blocked command is logged when it is served, with its whole time.
    if (this.waits.requested === undefined) accounting.noteIfSlow(command, session, request, us, this.context.nowMs)
    // A slow handshake counts as activity, because it changes the count of slow commands in INFO.
    if (command.isHandshake) this.tick.noteActivity()
    return us
  }

  /** Whether its reply is an error, or what it has missed: a client's command then waits, and is retried. */
  #run(command: CommandEntry, session: ClientSession, request: Request): boolean | PageMiss {
    const context = this.context
    const stats = this.stats
    const errors = stats.totalErrorReplies - context.caughtErrors
    session.lastCommand = command.name
    context.request = request
    context.begin()
    this.keyspace.releaseCursors()
    const position = session.reply.position
    let miss: PageMiss | undefined
    try {
      miss = this.#perform(command, session, request)
    } catch (error) {
      if (error instanceof PageMiss) miss = error
      else {
        context.takeRest()?.close()
        this.failures.answer(error, session, position, command.name, request)
        fenceIfTorn(this.keyspace, error, command, request, context.db.index)
        context.settle(true)
      }
    }
    this.keyspace.rows.buffers.close(miss === undefined || miss === NEXT_STEP ? CommandEnd.Done : CommandEnd.Suspended)
    if (miss !== undefined) {
      if (session.isScript) session.reply.truncate(position)
      else if (miss === NEXT_STEP) this.cold.pause(session, command, request)
      else this.cold.missed(session, command, request, miss, position)
      return miss
    }
    if (!command.isStable) this.tick.interruptRun()
    if (this.tracking.active) this.tracking.remember(session, command, request)
    if (this.#monitors.size > 0) this.#monitors.after(session, command, request)
    return stats.totalErrorReplies - context.caughtErrors > errors
  }

  /**
   * Runs the command. Returns a miss if the command requested its rows in advance and must wait for them, or if it
   * has a further step.
   * @throws PageMiss if the command reads a cold row without requesting the row first
   */
  #perform(command: CommandEntry, session: ClientSession, request: Request): PageMiss | undefined {
    const { context, keyspace } = this
    const { attempt, misses, buffers } = keyspace.rows
    const unread = misses.isCold && misses.armed ? requestRecords(context.db, command, request) : undefined
    if (unread !== undefined) return unread
    if (command.runsCommands) preloadDeclared(keyspace, session, command, request)
    if (this.#monitors.size > 0) {
      // A monitor would see the commands of an aborted script twice.
      if (command.runsCommands) misses.disarm()
      this.#monitors.before(session, command, request)
    }
    if (keyspace.hasQuarantined) refuseQuarantined(keyspace, command, request, context.db.index)
    if ((command.flags & Flag.Write) !== 0) context.reserveRequest()
    else if (context.inGroup && command.isData) context.admitToGroup(0, 0)
    if (command.isData) buffers.open((command.flags & Flag.ReadOnly) !== 0)
    let isPaused = false
    if (session.longCommand !== undefined && this.steps.mayResume(session)) isPaused = this.steps.resume(session)
    else {
      const steps = command.perform(context, request)
      if (steps !== undefined) isPaused = this.steps.begin(session, steps)
    }
    const miss = attempt.suspension && attempt.takeSuspension()
    if (miss === undefined) {
      if (command.indexCopies > 0) context.output.countIndexCopies(command, request)
      context.settle(false)
    }
    return isPaused ? NEXT_STEP : miss
  }

  /** Runs work that no command asked for, such as the expire cycle; what it changes by side effects is one record. */
  background(work: () => void): void {
    if (this.dead) return
    this.beginTick()
    this.tick.interruptRun()
    this.tick.noteActivity()
    this.context.nowMs = this.clock.nowMs
    this.keyspace.nowMs = this.context.nowMs
    this.keyspace.expiryHeld = this.#pause.mode !== undefined || this.server.replication.holdsExpiry
    assert(!this.running, 'background work runs between commands')
    this.running = true
    this.keyspace.releaseCursors()
    this.keyspace.rows.attempt.changes.journaled()
    work()
    queuesOf(this.keyspace).timers.settleWrites(this.context.nowMs)
    queuesOf(this.keyspace).prefixes.needsSync = false
    this.running = false
    this.context.closeRecord()
    if (this.blocked.hasReady) this.waits.serveReady()
    this.clock.read()
  }

  /** The running command wrote to a stream with FSYNC ALWAYS. */
  syncBeforeReply(): void {
    if (this.server.config.values.appendfsync !== 'always') this.tick.syncFor(this.#client!)
  }

  /** Memory was short when the running command began. */
  get outOfMemory(): boolean {
    return this.#services.parts.memory.full
  }

  /** The store is being reopened, so nothing may be read. */
  get held(): boolean {
    return this.#services.held
  }

  /** No command that writes may run now. */
  get writesWait(): boolean {
    return this.held || this.#pause.mode !== undefined || this.server.durability.writeFault !== undefined
  }

  /** Reads the clock and schedules the journal commit, once per event-loop iteration. */
  beginTick(): void {
    if (this.tick.begun) return
    this.tick.begun = true
    this.clock.beginTick()
    this.cold.tickBegins()
    this.tick.schedule()
  }
}
