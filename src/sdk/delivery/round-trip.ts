// Estimates the network's round trip to a primary as the shortest recent request, which has waited least in queues.

const WINDOW_MS = 5000

export class RoundTrip {
  #sinceMs = -Infinity
  #currentMs = Infinity
  #previousMs = Infinity

  /** Infinity before the first reply. */
  get ms(): number {
    return Math.min(this.#currentMs, this.#previousMs)
  }

  note(sentMs: number, nowMs: number): void {
    if (nowMs - this.#sinceMs > WINDOW_MS) {
      this.#sinceMs = nowMs
      this.#previousMs = this.#currentMs
      this.#currentMs = Infinity
    }
    this.#currentMs = Math.min(this.#currentMs, nowMs - sentMs)
  }
}
