// Removes expired keys nobody asks for, and works off what FLUSHALL left behind, in slices bounded by time, `hz` times
// a second. When more is waiting than a slice could do, the next one comes sooner and takes a larger share.

import type { Clock } from '../base/clock.js'
import { BackgroundReads } from '../keyspace/background-reads.js'
import type { Keyspace } from '../keyspace/keyspace.js'

export interface ExpireCycleHost {
  readonly clock: Clock
  /** The present one: a reload brings another. */
  keyspace(): Keyspace
  /** Runs a slice between commands, its effects in one record. */
  background(work: () => void): void
  /** False while nothing may expire: loading, paused writes, a journal that cannot be written, DEBUG. */
  mayExpire(): boolean
  /** True while checkpoints lag behind. Each removed key takes memory until one has deleted its row. */
  congested?(): boolean
  /** Notes how long a slice took. */
  took(ms: number): void
}

/** Keys or objects between two looks at the clock. */
const BATCH = 32
const SLICE_US_MIN = 1_000
/** Longest slice: a part of the pause that commands may see. */
const SLICE_US_MAX = 10_000
/** Rest between slices while more is waiting. */
const HURRY_MS = 20
/** A slice also refreshes the keyspace's clock and ends a tick, so an idle server still has one this often. */
const IDLE_MS = 1000

export class ExpireCycle {
  /** hz. */
  roundsPerSecond = 10
  /** active-expire-effort, 1 to 10. */
  effort = 1
  readonly #host: ExpireCycleHost
  readonly #reads = new BackgroundReads(() => this.#timer !== undefined && this.#schedule(0))
  #timer: NodeJS.Timeout | undefined
  /** Grows while work is left over, shrinks when not. */
  #sliceUs = SLICE_US_MIN
  #nextDatabase = 0
  /** The keyspace's clock after the last slice. Commands and other background work move it. */
  #lastSliceMs = NaN
  #idleUntilMs: number | undefined

  constructor(host: ExpireCycleHost) {
    this.#host = host
  }

  start(): void {
    this.#schedule(1000 / this.roundsPerSecond)
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  /** One slice. Says whether more is waiting. */
  run(): boolean {
    if (this.#host.congested?.() === true) return true
    const { clock } = this.#host
    const keyspace = this.#host.keyspace()
    const startUs = clock.monotonicUs()
    const untilUs = startUs + Math.min(this.#sliceUs * this.effort, SLICE_US_MAX)
    let more = false
    this.#host.background(() => {
      if (this.#host.mayExpire()) more = this.#expire(untilUs)
      while (keyspace.lazyFreePending > 0) {
        if (!keyspace.lazyFreeSome(BATCH, this.#reads)) break
        if (!this.#mustStop(untilUs)) continue
        more = true
        break
      }
    })
    this.#lastSliceMs = keyspace.nowMs
    this.#idleUntilMs = undefined
    this.#sliceUs = more && !this.#reads.isFetching ? Math.min(this.#sliceUs * 2, SLICE_US_MAX) : SLICE_US_MIN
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
      (ms, db) => Math.min(ms, db.soonestExpiryMs),
      this.#lastSliceMs + IDLE_MS,
    )
    return nowMs < this.#idleUntilMs
  }

  /** Goes round the databases, so that a busy one does not starve the others. */
  #expire(untilUs: number): boolean {
    const { databases } = this.#host.keyspace()
    for (let looked = 0; looked < databases.length; looked++) {
      const db = databases[this.#nextDatabase % databases.length]
      // Also when the time is up inside it: the next slice begins with another.
      this.#nextDatabase = (this.#nextDatabase + 1) % databases.length
      if (db.expiringCount > 0) {
        while (db.expireSome(BATCH, this.#reads).more) if (this.#mustStop(untilUs)) return true
      }
      if (db.expiringFieldsCount > 0) {
        while (db.expireFieldsSome(BATCH, this.#reads)) if (this.#mustStop(untilUs)) return true
      }
    }
    return false
  }

  /** The end of a fetch starts the next slice. */
  #mustStop(untilUs: number): boolean {
    return this.#reads.isFetching || this.#host.clock.monotonicUs() >= untilUs
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      const more = !this.isIdle && this.run()
      this.#schedule(more ? HURRY_MS : 1000 / this.roundsPerSecond)
    }, delayMs)
    this.#timer.unref()
  }
}
