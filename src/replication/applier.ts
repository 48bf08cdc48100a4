// Runs a primary's effects on the live keyspace and journals them. They run as in recovery, with their record's clock
// and no expiry, but wake blocked clients and reach WATCH, tracking, notifications and MONITOR.

import { setTimeout as sleep } from 'node:timers/promises'
import { assert, stopIfInvariantBroken } from '../base/assert.js'
import { DiskLevel } from '../base/disk-headroom.js'
import { ReplyError } from '../base/errors.js'
import { nextSlice } from '../base/task.js'
import { PreparedCopies } from '../commands/keys/prepared-copies.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import { STAGE_COMMAND, STAGED_COMMAND } from '../commands/server/staged.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { ExecContext } from '../exec/context.js'
import { fenceIfTorn, refuseQuarantined } from '../exec/quarantine.js'
import { SinkReply } from '../recovery/sink-reply.js'
import type { Request } from '../resp/request.js'
import { CommandEnd } from '../storage/cache/command-buffers.js'
import type { RowRef } from '../storage/cache/page-misses.js'
import { BackgroundRun, runToEnd } from '../storage/cache/step-run.js'
import type { Epoch } from '../storage/wal/history.js'
import { settingsEffect } from './apply-state.js'
import type { ReplicationParts } from './parts.js'
import { StagedCopy } from './staged-copy.js'

/** The stream cannot be continued from here; only a full sync helps. */
export class DivergedError extends Error {}

/** A Redis primary has sent a command or an RDB file that cannot be applied here, and may well do so again. */
export class RejectedError extends DivergedError {}

const EFFECTS_PER_CHECK = 32
const SLICE_US = 2000
const WAIT_MS = 2
const FETCH_POLL_MS = 200
const DATABASES_MAX = 1 << 24

/** Bound to one connection and to the keyspace that was open when it was made. */
export class Applier {
  readonly staged: StagedCopy
  /** No effect may fail, even on a server that takes writes of its own. */
  strict = false
  /** Its effects are small and may be what frees space, so they run however little is left. */
  ignoresHeadroom = false
  readonly #parts: ReplicationParts
  readonly #signal: AbortSignal
  readonly #context: ExecContext
  readonly #reply = new SinkReply()
  readonly #copies: PreparedCopies
  #preparation: BackgroundRun | undefined
  /** The records that the preparation waits for. */
  #missed: readonly RowRef[] | undefined
  #recordOpen = false
  #recordIsEmpty = true
  /** The journal's next sequence number after the last record written here. */
  #nextSequence = 0
  #untilCheck = 0
  /** Time spent applying since the last yield. */
  #busyUs = SLICE_US
  #lackedKeyRoom = false

  constructor(parts: ReplicationParts, session: ClientSession, signal: AbortSignal) {
    this.#parts = parts
    this.#signal = signal
    this.staged = new StagedCopy(parts)
    const context = (this.#context = parts.executor.runner.replayContext())
    context.replaying = context.live = true
    context.session = session
    context.reply = this.#reply
    context.settings = parts.dataset.applyState.carried.settings
    this.#copies = new PreparedCopies(context)
    parts.dataset.applyState.inUse = true
    parts.dataset.store.backlog.enable()
  }

  /**
   * Calls `step` until it returns false, in time slices and no faster than checkpoints allow. Only a step may call the
   * other methods. Rejects with DivergedError when a step throws.
   */
  async run(step: () => boolean): Promise<void> {
    const { executor, clock, budget } = this.#parts
    for (let more = true; more;) {
      if (this.#missed !== undefined) await this.#fetch(this.#missed)
      if (this.#busyUs >= SLICE_US) {
        await nextSlice(clock, SLICE_US)
        this.#busyUs = 0
      }
      while (!this.#signal.aborted && this.#mustWait) await sleep(WAIT_MS)
      this.#signal.throwIfAborted()
      const startUs = clock.monotonicUs()
      if (this.#preparation === undefined && !this.#copies.isEmpty && this.#copies.addLost()) this.#beginPreparation()
      more = this.#runBatch(this.#preparation === undefined ? step : this.#prepareSome)
      budget.enforce()
      this.#busyUs += clock.monotonicUs() - startUs
    }
    executor.tick.endIfDue()
  }

  /**
   * For an effect that may be long. If this returns true, the step must end its record without that effect, and return
   * true. The next step comes when the effect can run in the next record without a pause.
   */
  prepare(database: number, request: Request): boolean {
    if (database >= DATABASES_MAX || !this.#copies.add(database, request)) return false
    this.#beginPreparation()
    this.#untilCheck = 0
    return true
  }

  /** @param epoch the primary's, if the record keeps its sequence number; otherwise it becomes a local record */
  begin(nowMs: number, epoch?: Epoch): void {
    assert(!this.#recordOpen, 'records do not nest')
    assert(this.#context.keyspace.replaying, 'only a step of run() applies records')
    const { store } = this.#parts.dataset
    const { journal } = store.sink
    if (epoch === undefined) journal.ownEpoch()
    else if (epoch !== journal.epoch) journal.followEpoch(epoch)
    this.#context.nowMs = this.#context.keyspace.nowMs = nowMs
    store.sink.begin(nowMs)
    this.#recordOpen = this.#recordIsEmpty = true
    if (epoch === undefined && this.#nextSequence !== journal.nextSequence) this.#journalSettings()
  }

  effect(database: number, request: Request): void {
    assert(this.#recordOpen, 'an effect is inside a record')
    if (request.is(0, STAGE_COMMAND)) {
      if (this.staged.addChunks(request)) this.#journal(database, request)
    } else if (request.is(0, STAGED_COMMAND)) {
      const { command, journaled } = this.staged.resolve(request)
      this.#write(database, command, journaled)
      // A checkpoint that was put off can start before the next argument does.
      this.#untilCheck = 0
      this.#busyUs = SLICE_US
    } else this.#write(database, request, request)
  }

  end(): void {
    assert(this.#recordOpen, 'only an open record ends')
    const { store } = this.#parts.dataset
    // A record without effects would not take its sequence number.
    if (this.#recordIsEmpty) this.#journalSettings()
    store.sink.end()
    this.#recordOpen = false
    this.#nextSequence = store.sink.journal.nextSequence
    if (this.#preparation === undefined && !this.#copies.isEmpty) this.#dropCopies()
  }

  /** False when `request` is neither PUBLISH nor SPUBLISH. */
  publish(request: Request): boolean {
    if (request.argc !== 3 || !(request.is(0, 'PUBLISH') || request.is(0, 'SPUBLISH'))) return false
    this.#perform(this.#parts.executor.table.lookup(request)!, 0, request)
    return true
  }

  #beginPreparation(): void {
    this.#preparation ??= new BackgroundRun(this.#copies.steps(), this.#context.keyspace.rows.attempt)
    this.#signal.addEventListener('abort', this.#dropCopies)
  }

  /** One step for each batch, because a step dirties as much as a batch does. */
  readonly #prepareSome = (): boolean => {
    assert(!this.#recordOpen, 'no record is open during a pause')
    const [run, { buffers }] = [this.#preparation!, this.#context.keyspace.rows]
    this.#untilCheck = 0
    buffers.open(false)
    try {
      this.#missed = run.runSlice(() => true)
    } finally {
      buffers.close(this.#missed === undefined ? CommandEnd.Done : CommandEnd.Suspended)
    }
    if (run.isDone) this.#preparation = undefined
    return true
  }

  readonly #dropCopies = (): void => {
    this.#signal.removeEventListener('abort', this.#dropCopies)
    this.#preparation?.[Symbol.dispose]()
    this.#preparation = undefined
    this.#copies.clear()
  }

  /** A store that is closed drops the fetches in flight. */
  async #fetch(rows: readonly RowRef[]): Promise<void> {
    this.#missed = undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    using _timer = setTimeout(resolve, FETCH_POLL_MS)
    if (!this.#signal.aborted) void this.#context.keyspace.rows.fetch(rows).then(resolve)
    await promise
  }

  get #mustWait(): boolean {
    const { executor } = this.#parts
    const { store } = this.#parts.dataset
    if (executor.held || executor.runner.dead || executor.pause.mode !== undefined) return true
    if (store.congested || store.writeFault !== undefined) return true
    // A slot move refuses new keys itself, and its deletions are what frees the memory.
    if (!this.strict && this.#lacksKeyRoom()) return true
    // It goes further than a primary's consumers can, since the stream may bring the deletions that free space.
    return (
      (store.disk.headroom.level >= DiskLevel.Spent && !this.ignoresHeadroom) ||
      (!store.checkpoints.lastOk && store.disk.refusal('growth', 0) !== undefined)
    )
  }

  /** A replica cannot refuse a key, so it stops after the batch that overdrew the directory's memory. */
  #lacksKeyRoom(): boolean {
    const { executor, log } = this.#parts
    const lacks = !executor.keyspace.directoryMemory.hasRoomFor(0)
    if (lacks && !this.#lackedKeyRoom) log.warning('Replication is paused: no memory is left for new keys')
    return (this.#lackedKeyRoom = lacks)
  }

  #runBatch(step: () => boolean): boolean {
    const { executor, dataset } = this.#parts
    const { runner, keyspace } = executor
    let more = true
    let failure: Error | undefined
    if (runner.wakeups.pending.size > 0) runner.wakeups.flush()
    runner.background(() => {
      const { nowMs } = keyspace
      keyspace.replaying = true
      this.#context.session.lastInteractionMs = nowMs
      this.#untilCheck = EFFECTS_PER_CHECK
      try {
        do more = step()
        while (more && --this.#untilCheck > 0 && !runner.blocked.hasReady)
      } catch (error) {
        stopIfInvariantBroken(error)
        failure = error as Error
        this.#closeAsDiverged()
        this.#dropCopies()
      }
      keyspace.replaying = false
      keyspace.nowMs = nowMs
      dataset.applyState.carried.settings = this.#context.settings
      dataset.nodeLimits.isDue = true
    })
    if (failure !== undefined) throw failure instanceof DivergedError ? failure : new DivergedError(failure.message)
    return more
  }

  /** What ran of a failed record is journaled in a local epoch, so that not even a restart can resume after it. */
  #closeAsDiverged(): void {
    if (!this.#recordOpen) return
    this.#parts.dataset.store.sink.journal.ownEpoch()
    this.end()
  }

  #write(database: number, command: Request, journaled: Request): void {
    const { executor, dataset } = this.#parts
    const row = executor.table.lookup(command)
    if (row === undefined || (row.flags & Flag.Write) === 0 || !row.takes(command.argc) || database >= DATABASES_MAX) {
      throw new Error(`unsupported command '${command.text(0).slice(0, 64)}'`)
    }
    dataset.store.sink.reserve(journaled.to - journaled.from)
    try {
      this.#perform(row, database, command)
    } catch (error) {
      // Conflicts are expected on a replica that takes writes or evicts keys.
      const { replication, config } = executor.server
      const strict = this.strict || (replication.holdsExpiry && config.values.replicaIgnoreMaxmemory)
      if (error instanceof ReplyError && !strict) return
      throw new Error(`${row.name} failed: ${(error as Error).message}`)
    }
    this.#journal(database, journaled)
  }

  #perform(command: CommandEntry, database: number, request: Request): void {
    const { runner, monitors } = this.#parts.executor
    const context = this.#context
    const { keyspace, session } = context
    if (keyspace.hasQuarantined) refuseQuarantined(keyspace, command, request, database)
    context.db = keyspace.database(database)
    context.request = request
    session.databaseIndex = database
    this.#reply.clear()
    context.begin()
    try {
      const steps = command.perform(context, request)
      if (steps !== undefined) runToEnd(steps, keyspace.rows.attempt)
    } catch (error) {
      fenceIfTorn(keyspace, error, command, request, database)
      throw error
    } finally {
      context.settlePrefixes()
      if (queuesOf(keyspace).timers.written.length > 0) queuesOf(keyspace).timers.noteTime(context.nowMs)
    }
    if (this.#reply.failure !== undefined) throw new ReplyError(this.#reply.failure)
    if ((command.flags & Flag.Internal) !== 0) return
    session.lastCommand = command.name
    const startUs = runner.clock.lastUs
    runner.accounting.called(command, runner.clock.read() - startUs, false)
    if (monitors.size > 0) monitors.after(session, command, request)
  }

  #journalSettings(): void {
    this.#journal(0, settingsEffect(this.#context.settings))
  }

  #journal(database: number, request: Request): void {
    this.#parts.dataset.store.sink.add(database, [request.encoded()])
    if (!this.#recordIsEmpty) this.#untilCheck--
    this.#recordIsEmpty = false
  }
}
