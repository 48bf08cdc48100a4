// Slows writers to the speed of checkpoints. The room for new changes is handed out gradually while a checkpoint runs,
// so writers wait many times for a moment instead of once for the whole checkpoint.

import type { Clock } from 'millrace-shared/clock'

/** The share of the room that is available as soon as a checkpoint starts. */
const BURST = 0.25
const POLL_MS = 2
const EXPECTED_US_MIN = 50_000

export interface ThrottleHost {
  readonly clock: Clock
  /** Called repeatedly while writers wait; it should call update(). */
  poll(): void
  release(): void
}

export class WriteThrottle {
  /** Writes should wait. */
  active = false
  totalUs = 0
  readonly #host: ThrottleHost
  #startedUs = 0
  #expectedUs = EXPECTED_US_MIN
  #activeSinceUs = 0
  #timer: NodeJS.Timeout | undefined

  constructor(host: ThrottleHost) {
    this.#host = host
  }

  checkpointStarted(expectedUs: number): void {
    this.#startedUs = this.#host.clock.monotonicUs()
    this.#expectedUs = Math.max(expectedUs, EXPECTED_US_MIN)
  }

  /** Whether changes that take `ratio` of the room are ahead of the running checkpoint. Always true from 1 on. */
  isAhead(ratio: number): boolean {
    if (ratio <= BURST) return false
    const progress = (this.#host.clock.monotonicUs() - this.#startedUs) / this.#expectedUs
    // Three quarters at the expected end; the rest lasts however late the checkpoint is.
    return ratio > 1 - (1 - BURST) / (1 + progress + progress * progress)
  }

  update(active: boolean): void {
    if (active === this.active) return
    this.active = active
    const nowUs = this.#host.clock.monotonicUs()
    if (active) {
      this.#activeSinceUs = nowUs
      this.#timer = setInterval(() => this.#host.poll(), POLL_MS)
      return
    }
    this.totalUs += nowUs - this.#activeSinceUs
    clearInterval(this.#timer)
    this.#host.release()
  }
}
