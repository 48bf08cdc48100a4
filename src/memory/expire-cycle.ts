// Removes expired keys that nobody looks up, and frees the values that were deleted lazily, in one slice `hz` times a
// second. While a slice leaves work, the next one comes sooner and is longer.

import { Task } from '../base/task.js'
import type { IsOver } from '../base/task.js'
import { BackgroundReads } from '../keyspace/background-reads.js'
import type { DataHost } from './data-host.js'

export interface ExpireCycleHost extends Omit<DataHost, 'store'> {
  /** False while nothing may expire: loading, paused writes, a journal that cannot be written, DEBUG. */
  mayExpire(): boolean
  /** True while checkpoints lag behind. Each removed key takes memory until one has deleted its row. */
  congested?(): boolean
  /** Notes how long a slice took. */
  took(ms: number): void
}

/** Keys or objects between two readings of the clock. */
const BATCH = 32
const SLICE_US_MIN = 1_000
/** With the pause below, a backlog gets up to a third of the main thread. */
const CATCH_UP = { share: 1 / 2, maxUs: 10_000 }
const BACKLOG_PAUSE_MS = 20
/** A slice also refreshes the keyspace's clock and ends a tick, so an idle server still has one this often. */
const IDLE_MS = 1000

export class ExpireCycle {
  /** hz. */
  roundsPerSecond = 10
  readonly #host: ExpireCycleHost
  readonly #limits = { minUs: SLICE_US_MIN, catchUp: CATCH_UP }
  readonly #task: Task
  readonly #reads = new BackgroundReads(() => this.#task.isPending && this.#task.wake())
  #nextDatabase = 0
  /** The keyspace's clock after the last slice. Commands and other background work move it. */
  #lastSliceMs = NaN
  #idleUntilMs: number | undefined

  constructor(host: ExpireCycleHost) {
    this.#host = host
    this.#task = new Task(host.clock, this.#limits, isOver =>
      !this.isIdle && this.run(isOver) ? BACKLOG_PAUSE_MS : 1000 / this.roundsPerSecond,
    )
  }

  /** active-expire-effort, 1 to 10. */
  set effort(effort: number) {
    this.#limits.minUs = SLICE_US_MIN * effort
  }

  start(): void {
    this.#task.wake(1000 / this.roundsPerSecond)
  }

  stop(): void {
    this.#task.cancel()
  }

  /** Runs one slice. True if it leaves work. */
  run(isOver: IsOver): boolean {
    if (this.#host.congested?.() === true) return true
    const { clock } = this.#host
    const keyspace = this.#host.keyspace()
    const startUs = clock.monotonicUs()
    // The end of a fetch starts the next slice.
    const mustStop = (): boolean => this.#reads.isFetching || isOver()
    let more = false
    this.#host.background(() => {
      if (this.#host.mayExpire()) more = this.#expire(mustStop)
      while (keyspace.lazyFreePending > 0 && keyspace.lazyFreeSome(BATCH, this.#reads)) {
        if (mustStop()) return void (more = true)
      }
    })
    this.#lastSliceMs = keyspace.nowMs
    this.#idleUntilMs = undefined
    this.#host.took((clock.monotonicUs() - startUs) / 1000)
    return more
  }

  /** Whether a slice would find nothing to do, and nothing has happened since the last one. */
  get isIdle(): boolean {
    const keyspace = this.#host.keyspace()
    if (keyspace.nowMs !== this.#lastSliceMs || keyspace.lazyFreePending > 0) return false
    const nowMs = this.#host.clock.nowMs()
    // Until the clock has moved on, a command could add a deadline without moving the keyspace's clock.
    if (nowMs <= this.#lastSliceMs) return false
    this.#idleUntilMs ??= keyspace.databases.reduce(
      (ms, db) => Math.min(ms, db.expirer.soonestExpiryMs),
      this.#lastSliceMs + IDLE_MS,
    )
    return nowMs < this.#idleUntilMs
  }

  /** Goes round the databases, so that a busy one does not starve the others. */
  #expire(mustStop: () => boolean): boolean {
    const { databases } = this.#host.keyspace()
    for (let visited = 0; visited < databases.length; visited++) {
      const db = databases[this.#nextDatabase % databases.length]
      // If the slice ends in this database, the next slice begins with another.
      this.#nextDatabase = (this.#nextDatabase + 1) % databases.length
      if (db.expirer.expiringCount > 0) {
        while (db.expirer.expireSome(BATCH, this.#reads).more) if (mustStop()) return true
      }
      if (db.expirer.expiringFieldsCount > 0) {
        while (db.expirer.expireFieldsSome(BATCH, this.#reads)) if (mustStop()) return true
      }
    }
    return false
  }
}
