// Measures how fast a worker's handlers finish entries, and derives how many entries to prefetch.

import type { Mutable } from 'millrace-shared/mutable'

/** How much handler time the prefetch covers. Slower handlers gain little from a saved round trip, and get none. */
const AHEAD_MS = 10
/** A measurement ends after this much busy time, or once as many entries have finished as are prefetched. */
const SAMPLE_MS = 5

export class Pace {
  readonly ahead: number = 0
  #running = 0
  /** Time counts only while a handler runs, so waits for the server do not lower the rate. */
  #busySinceMs = 0
  #busyMs = 0
  #entries = 0
  #runs = 0
  #runMs = 0

  constructor(private readonly aheadMax: number) {}

  started(nowMs: number): void {
    if (this.#running++ === 0) this.#busySinceMs = nowMs
  }

  finished(entries: number, startMs: number, nowMs: number): void {
    this.#running--
    this.#busyMs += nowMs - this.#busySinceMs
    this.#busySinceMs = nowMs
    this.#entries += entries
    this.#runs++
    this.#runMs += nowMs - startMs
    if (this.#busyMs < SAMPLE_MS && this.#entries < this.ahead) return
    const isSlow = this.#runMs / this.#runs >= AHEAD_MS
    const demand = Math.floor((this.#entries * AHEAD_MS) / this.#busyMs)
    // The growth is limited, because a few quick jobs say little about the next thousand.
    this.#restart(isSlow ? 0 : Math.min(demand, this.ahead + this.#entries, this.aheadMax))
  }

  /** Forgets the measurements, which no longer describe the work. */
  reset(): void {
    this.#restart(0)
  }

  #restart(this: Mutable<Pace>, ahead: number): void {
    this.ahead = ahead
    this.#busyMs = this.#entries = this.#runs = this.#runMs = 0
  }
}
