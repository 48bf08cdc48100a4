// Runs the due timers of stream policies between commands, in short slices. Each run is one journal record. A timer
// that needs cold pages steps aside while they are fetched. See docs/internals/delivery.md#timers.

import { isAllocationFailure } from '../../base/allocation.js'
import { assert } from '../../base/assert.js'
import { CorruptionError, ReplyError } from '../../base/errors.js'
import { Task } from '../../base/task.js'
import type { IsOver, SliceLimits } from '../../base/task.js'
import { adoptSome, mayAdopt } from '../../commands/queue/prefix/adoption-pass.js'
import { mayRecheck, recheckSome } from '../../commands/queue/prefix/retuning.js'
import { cutSome, mayCut } from '../../commands/queue/prefix/total-limit.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { runTimer } from '../../commands/queue/timer.js'
import type { CommandContext } from '../../commands/table/context.js'
import type { PolicyTimers } from '../../commands/table/server.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import { addon } from '../../native/addon.js'
import { PageMiss } from '../../storage/cache/page-misses.js'
import { Retry } from '../../storage/cache/retry.js'
import { ClockSteps } from '../../types/queue/policy/clock-steps.js'
import type { Timer } from '../../types/queue/policy/timer-index.js'
import { NO_TRANSPORT } from '../clients/no-transport.js'
import { ClientSession } from '../clients/session.js'
import { NO_REQUEST } from '../context.js'
import type { Executor } from '../executor.js'
import { Pins } from '../scheduler/cold-reads.js'
import { BusyTimers, timerName } from './busy-timers.js'
import { IndexRebuild } from './index-rebuild.js'
import { RetimingPass } from './retiming-pass.js'
import { ServiceTime } from './service-time.js'
import type { Service } from './service-time.js'
import { TimerWork } from './timer-work.js'

/** A slice may last as long as clients took since the one before, within these bounds. */
const SLICES: SliceLimits = { minUs: 1000, catchUp: { share: 1, maxUs: 5000 } }
/** The longest sleep. It bounds how late a clock step, a reload or a promotion is noticed. */
const POLL_MS = 100
const CONGESTED_POLL_MS = 5
const RETRY_MS = 1000
const STEP_LOG_PAUSE_US = 600_000_000
const BATCH = 32
/** Timers that fell due within this time do not queue behind a backlog of older ones. */
const RECENT_MS = 250
const ADOPTED_PER_STEP = 32
/** Each cut wakes a timer, and a batch of timers must keep up. */
const CUT_PER_STEP = BATCH / 2
const RETIMED_PER_STEP = 8
const COLD_RUNS_MAX = 64
const CACHED_GENERATIONS_MAX = 4096

/** A run that has missed pages. */
interface ColdRun {
  readonly retry: Retry
  readonly pins: Pins
}

export class TimerDriver implements PolicyTimers {
  /** While true, timers run only through runDue(). */
  manual = false
  readonly counters: Map<string, number>
  readonly workerTime = new ServiceTime()
  readonly longWork = new TimerWork({
    attempt: () => this.#executor.keyspace.rows.attempt,
    nowUs: () => this.#executor.runner.clock.lastUs,
  })
  readonly #executor: Executor
  readonly #mayRun: () => boolean
  readonly #took: (ms: number) => void
  readonly #steps = new ClockSteps(() => addon.suspendedMs())
  #stepLoggedUs = -Infinity
  #retiming: RetimingPass | undefined
  /** Stands for no client, so that CLIENT TRACKING NOLOOP hides a timer's changes from nobody. */
  readonly #session: ClientSession
  readonly #cold = new Map<string, ColdRun>()
  readonly #busy = new BusyTimers()
  /** Undefined for a flushed generation. */
  readonly #databases = new Map<number, Database | undefined>()
  /** Due timers that wait for no fetch. One that has moved meanwhile only runs early. */
  #ready: Timer[] = []
  #keyspace: Keyspace | undefined
  #rebuild: IndexRebuild | undefined
  #adoptionSteps = 0
  #started = false
  #timeout: NodeJS.Timeout | undefined
  readonly #task: Task
  /** Unix ms of the next slice. */
  #wakeMs = Infinity
  /** The longest sleep that was begun since the last observation. */
  #sleepMs = 0

  /** @param mayRun false while loading, paused, a replica, or unable to write the journal */
  constructor(executor: Executor, mayRun: () => boolean, took: (ms: number) => void) {
    this.#executor = executor
    this.#mayRun = mayRun
    this.#took = took
    this.counters = executor.parts.stats.delivery
    this.#task = new Task(executor.parts.clock, SLICES, isOver => this.#slice(isOver))
    this.#session = new ClientSession(0, NO_TRANSPORT, executor)
  }

  start(): void {
    this.#started = true
    const keyspace = this.#follow()
    this.#observe()
    const hasData = [...keyspace.allDatabases()].some(db => db.size > 0)
    this.workerTime.begin(this.#executor.runner.clock.nowMs, hasData)
    this.#wakeAt(this.#steps.isPending ? 0 : queuesOf(keyspace).timers.soonestMs)
  }

  stop(): void {
    this.#started = false
    this.#cancel()
  }

  count(name: string, delta: number): void {
    this.counters.set(name, (this.counters.get(name) ?? 0) + delta)
  }

  /** Runs everything that is due, with blocking reads. For a controlled clock. */
  runDue(isOver: IsOver = () => false): void {
    const { clock } = this.#executor.parts
    this.#forgetRuns()
    this.#readClock()
    const [nowMs, service] = [clock.nowMs(), this.mayRun ? 'serving' : 'suspended'] as const
    this.workerTime.jumpTo(nowMs, clock.monotonicUs() / 1000, service, this.manual ? Infinity : nowMs)
    if (this.mayRun) this.#run(isOver, false)
  }

  get steps(): ClockSteps {
    this.#watchClock()
    return this.#steps
  }

  /** Detects a clock step, from the same clock readings that commands use. */
  #watchClock(): void {
    const { runner, server } = this.#executor
    this.#follow()
    if (runner.clock.nowMs === 0) return
    const stepMs = this.#steps.observe(runner.clock.nowMs, runner.clock.lastUs / 1000)
    if (stepMs !== 0) this.#noteStep(stepMs)
    if (!server.replication.isReplica) return this.#retiming!.check(runner.clock.nowMs)
    this.#steps.forget()
    // A promotion may come at any moment, and workers must then find this server.
    this.workerTime.begin(runner.clock.nowMs, true)
  }

  #noteStep(stepMs: number): void {
    const { runner, server } = this.#executor
    this.workerTime.shift(stepMs)
    if (runner.clock.lastUs - this.#stepLoggedUs < STEP_LOG_PAUSE_US) return
    this.#stepLoggedUs = runner.clock.lastUs
    const step = `${stepMs > 0 ? 'forward' : 'back'} by ${Math.abs(stepMs)} ms`
    server.log?.notice(`The clock has stepped ${step} (step ${this.#steps.count} since the start)`)
  }

  #readClock(): void {
    this.#executor.runner.clock.beginTick()
    this.#watchClock()
  }

  get mayRun(): boolean {
    return !this.#executor.runner.dead && this.#mayRun()
  }

  get #service(): Service {
    if (!this.mayRun) return 'suspended'
    return this.#executor.server.durability.congested ? 'congested' : 'serving'
  }

  /** The current keyspace; a reload or a full synchronization replaces it. */
  #follow(): Keyspace {
    const { keyspace } = this.#executor
    if (keyspace === this.#keyspace) return keyspace
    this.#keyspace = keyspace
    this.#rebuild = new IndexRebuild(keyspace, generation => this.#databaseOf(keyspace, generation))
    this.#retiming = new RetimingPass(this.#steps, keyspace, {
      databaseOf: generation => this.#databaseOf(keyspace, generation),
      run: (db, work) => this.#runPass(keyspace, db, 'the correction of deadlines', work),
    })
    this.#forgetRuns()
    this.longWork.endAll()
    this.#databases.clear()
    const { timers } = queuesOf(keyspace)
    timers.onSooner = () => this.#wakeAt(timers.soonestMs)
    keyspace.producerExpiry.onExpired = (db, key, nowMs) => {
      const { context } = this.#executor.runner
      if (this.mayRun && context.reserveSideEffect(key.length))
        context.sideEffect(db.index, ['XIDMPEXPIRE', key, nowMs])
    }
    return keyspace
  }

  #cancel(): void {
    clearTimeout(this.#timeout)
    this.#task.cancel()
  }

  #wakeAt(unixMs: number): void {
    if (!this.#started || unixMs > this.#wakeMs || this.#task.isPending) return
    const nowMs = this.#executor.parts.clock.nowMs()
    const delayMs = Math.min(unixMs - nowMs, POLL_MS)
    this.#cancel()
    this.#wakeMs = nowMs + delayMs
    this.#sleepMs = Math.max(this.#sleepMs, delayMs)
    if (delayMs <= 0) this.#task.wake()
    else this.#timeout = setTimeout(this.#wake, delayMs).unref()
  }

  /** The sockets are polled before the slice, so that an acknowledgement which has arrived beats its timeout. */
  readonly #wake = (): void => {
    this.#observe()
    this.#task.wake()
  }

  #observe(): void {
    const { clock } = this.#executor.runner
    this.#readClock()
    if (!this.manual) this.workerTime.observe(clock.nowMs, clock.lastUs / 1000, this.#service, this.#sleepMs)
    this.#sleepMs = 0
  }

  #slice(isOver: IsOver): void {
    this.#observe()
    const { clock } = this.#executor.parts
    const keyspace = this.#follow()
    this.longWork.endAbandoned()
    this.#wakeMs = -Infinity
    let nextMs = this.#hasScan(keyspace) ? 0 : queuesOf(keyspace).timers.soonestMs
    if (this.manual || !this.mayRun) {
      this.#forgetRuns()
      nextMs = Infinity
    } else if (nextMs <= clock.nowMs() || this.#ready.length > 0) {
      if (this.#executor.server.durability.congested) nextMs = clock.nowMs() + CONGESTED_POLL_MS
      else {
        const startUs = clock.monotonicUs()
        nextMs = this.#run(isOver, true)
        this.#took((clock.monotonicUs() - startUs) / 1000)
      }
    }
    this.#wakeMs = Infinity
    this.#wakeAt(nextMs)
    this.#executor.tick.endIfDue()
  }

  /** Returns when to go on, in Unix ms. */
  #run(isOver: IsOver, mayFetch: boolean): number {
    const { runner } = this.#executor
    const keyspace = this.#follow()
    // A tick that is under way may have read the clock before the timer was due.
    this.#readClock()
    do {
      const timer = this.#ready.shift()
      if (timer !== undefined) {
        runner.background(() => this.#fire(keyspace, timer, mayFetch))
        continue
      }
      const nextMs = this.#refill(keyspace)
      if (this.#ready.length === 0 && !this.#hasScan(keyspace)) return nextMs
    } while (!runner.dead && !isOver())
    return 0
  }

  /** Whether a pass over the keys has work. */
  #hasScan(keyspace: Keyspace): boolean {
    const { nowMs, lastUs } = this.#executor.runner.clock
    if (keyspace.producerExpiry.hasWork(nowMs)) return true
    return this.#retiming!.hasWork(nowMs) || this.#rebuild!.hasWork(lastUs) || this.#adopting(keyspace) !== undefined
  }

  /** Runs a step of a pass over the keys as one journal record. */
  #runPass(keyspace: Keyspace, db: Database, doing: string, work: (ctx: CommandContext) => void): void {
    const { runner } = this.#executor
    runner.background(() => {
      this.#bind(keyspace, db)
      try {
        work(runner.context)
      } catch (error) {
        runner.context.abandonRecord()
        runner.failures.stop(error, doing)
      }
    })
  }

  /** Databases take turns, since the definitions of one may never stop changing. */
  #adopting(keyspace: Keyspace): Database | undefined {
    const { server, runner } = this.#executor
    const indexes: number[] = []
    for (const [index, space] of queuesOf(keyspace).prefixes.spaces) {
      const hasWork =
        mayRecheck(server, space) || mayAdopt(server, space) || mayCut(keyspace, space, runner.clock.nowMs)
      if (hasWork && keyspace.hasDatabase(index)) indexes.push(index)
    }
    return indexes.length === 0 ? undefined : keyspace.database(indexes[this.#adoptionSteps % indexes.length])
  }

  #adoptSome(keyspace: Keyspace, db: Database): void {
    this.#runPass(keyspace, db, 'a pass over the streams of prefixes', context => {
      this.#adoptionSteps++
      const space = queuesOf(db).prefixes!
      if (mayAdopt(context.server, space)) adoptSome(context, ADOPTED_PER_STEP)
      if (mayRecheck(context.server, space)) recheckSome(context, ADOPTED_PER_STEP)
      if (mayCut(keyspace, space, context.nowMs)) cutSome(context, CUT_PER_STEP)
    })
  }

  /** Queues a batch of due timers. Returns when the one after them is due. */
  #refill(keyspace: Keyspace): number {
    const { runner } = this.#executor
    const index = queuesOf(keyspace).timers
    this.#executor.parts.budget?.enforce()
    if (this.#rebuild!.hasWork(runner.clock.lastUs)) runner.background(() => this.#rebuild!.step(runner.clock.lastUs))
    for (let i = 0; i < RETIMED_PER_STEP && this.#retiming!.hasWork(runner.clock.nowMs); i++) {
      this.#retiming!.step(runner.clock.nowMs)
    }
    const { producerExpiry } = keyspace
    if (producerExpiry.hasWork(runner.clock.nowMs)) runner.background(() => producerExpiry.step())
    const adopting = this.#adopting(keyspace)
    if (adopting !== undefined) this.#adoptSome(keyspace, adopting)
    const { nowMs } = runner.clock
    const busy = this.#busy.take(nowMs, BATCH / 2)
    this.#ready = []
    this.#enqueue(busy.timers, BATCH)
    // The end of a fetch wakes the driver.
    if (this.#cold.size + BATCH > COLD_RUNS_MAX) return busy.nextMs
    const max = BATCH + this.#cold.size
    const { timers, nextMs } = index.due(nowMs, max)
    if (nextMs < nowMs - RECENT_MS) this.#enqueue(index.due(nowMs, max, nowMs - RECENT_MS).timers, BATCH / 2)
    this.#enqueue(timers, BATCH)
    return nextMs
  }

  /** Skips timers that are queued or wait for a fetch. */
  #enqueue(timers: readonly Timer[], lengthMax: number): void {
    const queued = new Set(this.#ready.map(timerName))
    for (const timer of timers) {
      if (this.#ready.length >= lengthMax) return
      const name = timerName(timer)
      if (!this.#cold.has(name) && !queued.has(name)) this.#ready.push(timer)
    }
  }

  /** Their timers are still in the index. */
  #forgetRuns(): void {
    this.#ready = []
    this.#busy.clear()
    for (const name of this.#cold.keys()) this.#endCold(name)
  }

  #fire(keyspace: Keyspace, timer: Timer, mayFetch: boolean): void {
    const { context, failures } = this.#executor.runner
    const { attempt, misses } = keyspace.rows
    const { timers } = queuesOf(keyspace)
    const name = timerName(timer)
    const cold = this.#cold.get(name)
    let found: { db: Database; key: string } | undefined
    assert(!context.recordIsOpen, 'each run of a timer is a journal record of its own')
    timers.noteTime(context.nowMs)
    const delayMs = keyspace.copies.timerDelayMs(timer.streamId)
    if (delayMs > 0) {
      timers.move(timer, timer.dueMs, context.nowMs + delayMs)
      return this.#endCold(name)
    }
    if (mayFetch && cold?.retry.mayMiss !== false) attempt.arm(cold?.retry)
    try {
      found = this.#locate(keyspace, timer)
      if (found !== undefined) this.#bind(keyspace, found.db)
      const nextMs = found && runTimer(context, found.key, timer)
      if (nextMs === undefined) timers.move(timer, timer.dueMs, Infinity)
      else this.#busy.ran(timer, nextMs, context.nowMs)
      this.count('timer-runs', 1)
    } catch (error) {
      if (error instanceof PageMiss) return this.#fetch(keyspace, timer, error, found)
      found?.db.fenceIfTorn(error, found.key)
      if (error instanceof CorruptionError) this.#executor.parts.corrupt(error, 'stream timer', undefined)
      else if (!(error instanceof ReplyError || (misses.armed && isAllocationFailure(error)))) {
        context.abandonRecord()
        return failures.stop(error, 'a stream timer')
      }
      this.count('timer-errors', 1)
      timers.move(timer, timer.dueMs, context.nowMs + RETRY_MS)
    } finally {
      misses.disarm()
    }
    if (found !== undefined) context.settlePrefixes()
    this.#endCold(name)
  }

  #bind(keyspace: Keyspace, db: Database): void {
    const { context } = this.#executor.runner
    context.session = this.#session
    context.reply = this.#session.reply
    context.request = NO_REQUEST
    context.db = db
    context.isTopLevel = false
    context.begin()
    keyspace.expiryHeld = false
  }

  #fetch(keyspace: Keyspace, timer: Timer, miss: PageMiss, found?: { db: Database; key: string }): void {
    const name = timerName(timer)
    const cold = this.#cold.get(name) ?? { retry: new Retry(), pins: new Pins() }
    this.#cold.set(name, cold)
    // A miss without rows is a yield, after progress that the pins keep.
    if (miss.rows.length === 0) cold.retry.runs--
    cold.pins.release()
    if (found !== undefined) cold.pins.add(found.db, found.key, true)
    cold.retry.fetch(keyspace.rows, miss.rows, () => {
      if (this.#cold.get(name) !== cold) return
      this.#ready.push(timer)
      this.#wakeAt(0)
    })
  }

  #endCold(name: string): void {
    this.#cold.get(name)?.pins.release()
    this.#cold.delete(name)
  }

  #locate(keyspace: Keyspace, timer: Timer): { db: Database; key: string } | undefined {
    const location = queuesOf(keyspace).timers.locationOf(timer)
    const db = location && this.#databaseOf(keyspace, location.generation)
    return location && db && { db, key: location.key }
  }

  #databaseOf(keyspace: Keyspace, generation: number): Database | undefined {
    const cached = this.#databases.get(generation)
    if (cached === undefined ? this.#databases.has(generation) : cached.generationNumber === generation) return cached
    if (this.#databases.size >= CACHED_GENERATIONS_MAX) this.#databases.clear()
    const db = keyspace.databaseOf(generation)
    this.#databases.set(generation, db)
    return db
  }
}
