// The pause before a background pass returns to the streams that it could not read. A device can fail a read and serve
// it later, but a stream may also stay corrupt, so the pause doubles each time.

const PAUSE_MS = { MIN: 1000, MAX: 600_000 } as const

export class PassPause {
  #sinceMs = 0
  #lengthMs = 0

  /** Whether a pass has failed since the last reset. */
  get hasBegun(): boolean {
    return this.#lengthMs > 0
  }

  /** A step of the clock at most doubles it. */
  lasts(nowMs: number): boolean {
    return Math.abs(nowMs - this.#sinceMs) < this.#lengthMs
  }

  begin(nowMs: number): void {
    this.#sinceMs = nowMs
    this.#lengthMs = Math.min(Math.max(2 * this.#lengthMs, PAUSE_MS.MIN), PAUSE_MS.MAX)
  }

  reset(): void {
    this.#lengthMs = 0
  }
}
