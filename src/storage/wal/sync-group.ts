// When the next sync of the journal begins, in `always`. A sync costs the device about the same for one record as for
// a thousand, and clients answered together send their next commands together. A sync that began with the first of
// them would leave the others to the one after it: two syncs, each for half of the clients, for ever. So the next one
// is put off until about as many clients wait for it as can be expected, but never for long.
// Where half of them take longer to come than half a sync, two halves are better: one is executed while the other is
// synced.
// Of a light load there is little to execute meanwhile, and handing the sync to a thread costs more than that gains: it
// is made by the main thread, and where the device is quick nobody is waited for (docs/internals/durability.md).
//
// Invariant: whoever waits is put off only for as long as others join, each within GATHER_MS of the one before, and not
// at all when nobody came for GATHER_MS after the last sync.

import type { Clock } from '../../base/clock.js'

/** How long clients may wait for company. Expectations that fail are lowered, so it is rarely spent twice. */
const GATHER_MS = 1
/** Records of one sync and the next that are executed in about the time of a quick one. */
export const LIGHT_BYTES_MAX = 32 * 1024
const FADING = 7 / 8
/** A sync that takes less is over before company has come. */
export const QUICK_US_MAX = 1500
/** For longer ones the event loop is not held. */
export const BLOCKING_US_MAX = 8000
/** By this factor each sync moves the typical time towards its own: single ones stall on any device. */
const TYPICAL_STEP = 1.2
const TYPICAL_US_MIN = 100

export class SyncGroup {
  readonly #begin: () => void
  readonly #clock: Clock
  /** Clients that the running sync covers, or the last one did; that wait for the next. */
  #covered = 0
  #waiting = 0
  /** Clients worth waiting for; 0 when the next sync may begin at once. */
  #expected = 0
  /** When the running sync began; from when on half of those expected are enough. */
  #startedUs = 0
  #halfFromUs = 0
  /** Of the records that wait; the most that a sync has covered lately, since a heavy load has its small ones too. */
  #waitingBytes = 0
  #recentBytes = 0
  /** About the median of what the last syncs took. */
  #typicalUs = QUICK_US_MAX
  #timer: NodeJS.Timeout | undefined

  /** @param begin starts a sync; called when the time to gather is over and somebody waits */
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

  /** Whether the next sync is better made by the main thread. */
  get light(): boolean {
    return this.#typicalUs <= BLOCKING_US_MAX && this.#recentBytes + this.#waitingBytes <= LIGHT_BYTES_MAX
  }

  /** Whether those who wait are company enough for a sync of their own. */
  get complete(): boolean {
    if (this.#waiting >= this.#expected) return true
    return 2 * this.#waiting >= this.#expected && this.#clock.monotonicUs() > this.#halfFromUs
  }

  syncStarted(): void {
    this.#startedUs = this.#clock.monotonicUs()
    this.#covered = this.#waiting
    this.#recentBytes = Math.max(this.#waitingBytes, Math.floor(this.#recentBytes * FADING))
    this.#waiting = 0
    this.#waitingBytes = 0
    this.#stopGathering()
  }

  /** Those it covered are about to be answered, and come again if they have more to say. */
  syncEnded(): void {
    const nowUs = this.#clock.monotonicUs()
    const tookUs = nowUs - this.#startedUs
    const step = tookUs > this.#typicalUs ? TYPICAL_STEP : 1 / TYPICAL_STEP
    this.#typicalUs = Math.max(this.#typicalUs * step, TYPICAL_US_MIN)
    this.#halfFromUs = nowUs + tookUs / 2
    const both = this.#covered + this.#waiting
    this.#covered = 0
    // A few may have nothing more to say.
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
