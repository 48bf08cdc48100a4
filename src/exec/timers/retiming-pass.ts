// Visits every stream with a policy after a step of the clock, to correct the stream's deadlines. No pass runs unless
// the clock has stepped. See docs/internals/delivery.md#timers.

import { CorruptionError, ReplyError } from '../../base/errors.js'
import { visitKey, visitPrefixes } from '../../commands/queue/clock/retiming-visits.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { CommandContext } from '../../commands/table/context.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import { SKEW_MS } from '../../types/queue/policy/clock-steps.js'
import type { ClockSteps } from '../../types/queue/policy/clock-steps.js'

const KEYS_PER_STEP = 16
/** The streams of up to this many timers are visited first, since their periods may be shorter than the pass. */
const URGENT_MAX = 1024
/** The delay before the pass retries keys that could not be read or changed. */
const RETRY_MS = 1000

export interface PassHost {
  /** The database that currently holds the generation. */
  databaseOf(generation: number): Database | undefined
  /** Runs `work` between commands, as one journal record. */
  run(db: Database, work: (ctx: CommandContext) => void): void
}

/** Yields after each bounded step; yielding true pauses the pass for RETRY_MS. */
type Steps = Generator<boolean, void, undefined>

export class RetimingPass {
  readonly #steps: ClockSteps
  readonly #keyspace: Keyspace
  readonly #host: PassHost
  #pass: Steps | undefined
  /** ClockSteps.count and TimerIndex.latestMs at the start of the pass. */
  #began = { count: 0, latestMs: 0 }
  #restedAtMs: number | undefined

  constructor(steps: ClockSteps, keyspace: Keyspace, host: PassHost) {
    this.#steps = steps
    this.#keyspace = keyspace
    this.#host = host
  }

  /** Decides whether a pass is needed. A pass after a backward step also ends once the clock has caught up. */
  check(nowMs: number): void {
    const steps = this.#steps
    const isBehind = nowMs + SKEW_MS < Math.max(queuesOf(this.#keyspace).timers.latestMs, steps.highestMs)
    if (steps.count !== this.#began.count || (isBehind && !steps.isBehind)) this.#pass = this.#restedAtMs = undefined
    steps.isBehind = isBehind
    if (steps.isPending || this.#pass === undefined) return
    this.#pass = this.#restedAtMs = undefined
    steps.settle()
  }

  hasWork(nowMs: number): boolean {
    return this.#steps.isPending && (this.#restedAtMs === undefined || Math.abs(nowMs - this.#restedAtMs) >= RETRY_MS)
  }

  step(nowMs: number): void {
    const [steps, { timers }] = [this.#steps, queuesOf(this.#keyspace)]
    if (this.#pass === undefined) {
      this.#began = { count: steps.count, latestMs: timers.latestMs }
      steps.cursors.clear()
      steps.missed = []
      this.#pass = this.#visitAll()
    }
    const { done, value: rests } = this.#pass.next()
    this.#restedAtMs = rests === true ? nowMs : undefined
    if (done !== true) return
    this.#pass = undefined
    // A slot move may have brought deadlines from a clock that is ahead.
    const hasLater = timers.latestMs > Math.max(this.#began.latestMs, nowMs + SKEW_MS)
    if (hasLater || steps.count !== this.#began.count) return
    timers.resetTime(nowMs)
    steps.settle()
  }

  *#visitAll(): Steps {
    const steps = this.#steps
    const databases = (): Database[] => [...this.#keyspace.allDatabases()]
    const defined = (): Database[] => databases().filter(db => queuesOf(db).prefixes !== undefined)
    while (!defined().every(db => this.#attempt(db, visitPrefixes))) yield true
    steps.hasPrefixesChecked = true
    if (steps.isBehind) yield* this.#visitUrgent()
    for (const generation of databases().flatMap(db => (db.size > 0 ? [db.generationNumber] : []))) {
      yield* this.#visitDatabase(generation)
    }
    while (steps.missed.length > 0) {
      for (const { generation, key } of steps.missed.splice(0)) yield* this.#visit(generation, key)
      if (steps.missed.length > 0) yield true
    }
  }

  *#visitUrgent(): Steps {
    const { timers } = queuesOf(this.#keyspace)
    const next = timers.due(Infinity, URGENT_MAX, Math.max(timers.latestMs - SKEW_MS, 1)).timers
    for (const timer of next) {
      const location = timers.locationOf(timer)
      if (location !== undefined) yield* this.#visit(location.generation, location.key)
    }
  }

  *#visitDatabase(generation: number): Steps {
    let cursor = 0n
    do {
      const db = this.#host.databaseOf(generation)
      if (db === undefined) return
      const mayBePacked = (name: string): boolean => queuesOf(db).isTracked({ name, isPacked: true })
      const { streamCount, incomplete } = queuesOf(this.#keyspace).timers
      if (streamCount === 0 && !incomplete && !queuesOf(db).mayTrack) return
      const found = db.scanner.scanAll(cursor, KEYS_PER_STEP)
      const keys = found.entries.filter(
        ({ name, type, isPacked }) => type === 'stream' && (!isPacked || mayBePacked(name)),
      )
      cursor = found.cursor
      for (const key of keys.map(({ name }) => name)) yield* this.#visit(generation, key)
      yield false
    } while (cursor !== 0n)
  }

  *#visit(generation: number, key: string): Steps {
    for (let isDone = false; !isDone; yield false) {
      const db = this.#host.databaseOf(generation)
      if (db === undefined) return
      const visit = (ctx: CommandContext): void => void (isDone = visitKey(ctx, key))
      if (db.mayChange(key) && this.#attempt(db, visit)) continue
      if (db.info(key) !== undefined) this.#steps.missed.push({ generation, key })
      return
    }
  }

  /** False when the journal has no room, or a read has failed. */
  #attempt(db: Database, work: (ctx: CommandContext) => void): boolean {
    let hasRun = false
    this.#host.run(db, ctx => {
      try {
        work(ctx)
        hasRun = true
      } catch (error) {
        if (!(error instanceof ReplyError || error instanceof CorruptionError)) throw error
      }
    })
    return hasRun
  }
}
