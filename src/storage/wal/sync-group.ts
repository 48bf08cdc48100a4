// Group commit: decides when the next sync begins under `always`. See docs/internals/storage.md#the-journal.
//
// A sync costs about the same for one record as for a thousand, and clients that are answered together send their next
// commands together. Syncing as soon as the first arrives would split them into two alternating groups. So a sync is
// delayed, briefly, until about as many clients wait as took part in the last one. There are two exceptions:
// - If half of them take longer than half a sync to arrive, two groups are faster: one runs while the other syncs.
// - Under light load the main thread syncs, which saves a handoff, and on a fast device it does not wait for anyone.
//
// Invariant: a sync is delayed only while further clients arrive, each within GATHER_MS of the last.

import type { Clock } from 'millrace-shared/clock'

/** How long a sync waits for the next client. After a timeout fewer are expected, so it rarely happens twice. */
const GATHER_MS = 1
/** A load is light if two consecutive syncs cover at most this much, which runs in the time of a fast sync. */
export const LIGHT_BYTES_MAX = 32 * 1024
/** For each sync, of the recent peak of bytes. */
const DECAY = 7 / 8
/** A faster sync would be over before further clients arrive. */
export const QUICK_US_MAX = 1500
/** Slower syncs never block the event loop. */
export const BLOCKING_US_MAX = 8000
/** Each sync moves the typical duration towards its own by this factor, so that outliers count little. */
const TYPICAL_STEP = 1.2
const TYPICAL_US_MIN = 100

export class SyncGroup {
  readonly #begin: () => void
  readonly #clock: Clock
  /** Clients that the running sync covers. */
  #covered = 0
  /** Clients that wait for the next sync. */
  #waiting = 0
  /** Clients worth waiting for; 0 when the next sync may begin at once. */
  #expected = 0
  #startedUs = 0
  /** After this time, half of the expected clients are enough. */
  #halfFromUs = 0
  #waitingBytes = 0
  /** The decaying peak of bytes per sync. A heavy load has small syncs too. */
  #recentBytes = 0
  /** Approximates the median duration of recent syncs. */
  #typicalUs = QUICK_US_MAX
  #timer: NodeJS.Timeout | undefined

  /** @param begin starts a sync; called when the delay times out while clients wait */
  constructor(clock: Clock, begin: () => void) {
    this.#clock = clock
    this.#begin = begin
  }

  /** Clients wait for the next sync, with records of so many bytes. */
  add(clients: number, bytes: number): void {
    // A background write has no client, but later replies queue behind its sync.
    this.#waiting += Math.max(clients, 1)
    this.#waitingBytes += bytes
  }

  /** Whether the main thread should run the next sync. */
  get light(): boolean {
    return this.#typicalUs <= BLOCKING_US_MAX && this.#recentBytes + this.#waitingBytes <= LIGHT_BYTES_MAX
  }

  /** Whether enough clients wait to begin a sync. */
  get complete(): boolean {
    if (this.#waiting >= this.#expected) return true
    return 2 * this.#waiting >= this.#expected && this.#clock.monotonicUs() > this.#halfFromUs
  }

  syncStarted(): void {
    this.#startedUs = this.#clock.monotonicUs()
    this.#covered = this.#waiting
    this.#recentBytes = Math.max(this.#waitingBytes, Math.floor(this.#recentBytes * DECAY))
    this.#waiting = 0
    this.#waitingBytes = 0
    this.#stopGathering()
  }

  /** Its clients are about to be answered, and most will send another command. */
  syncEnded(): void {
    const nowUs = this.#clock.monotonicUs()
    const tookUs = nowUs - this.#startedUs
    const step = tookUs > this.#typicalUs ? TYPICAL_STEP : 1 / TYPICAL_STEP
    this.#typicalUs = Math.max(this.#typicalUs * step, TYPICAL_US_MIN)
    this.#halfFromUs = nowUs + tookUs / 2
    const both = this.#covered + this.#waiting
    this.#covered = 0
    // An eighth may not come back.
    this.#expected = this.light && this.#typicalUs <= QUICK_US_MAX ? 0 : both - (both >> 3)
    if (!this.complete) this.#gather()
  }

  #gather(): void {
    const before = this.#waiting
    this.#timer = setTimeout(() => {
      if (this.#waiting > before) return this.#gather()
      this.#stopGathering()
      if (this.#waiting > 0) this.#begin()
    }, GATHER_MS)
  }

  close(): void {
    this.#stopGathering()
  }

  #stopGathering(): void {
    this.#expected = 0
    clearTimeout(this.#timer)
    this.#timer = undefined
  }
}
