// Spaces the fetches of a work loop that keeps up with a steady flow. Each request then carries several confirms and
// messages, and the loop never finds the queue empty, so it needs no wake-up.
//
// Invariant: a fetch is delayed only after one that took several messages and left none. So neither a lone message nor
// a backlog waits.

import { pause } from '../common/waiting.js'
import type { DeliveredMessage } from './queue-backend.js'

const INTERVAL_MS = 2
/** The flow has stopped if a fetch's newest message is older than this. */
const FRESH_US = 1000
const RESTS_MAX = 256

export class FetchPace {
  /** Whether the next fetch should wait for `pause`. */
  isBusy = false
  #fetchedAtMs = 0
  #hasPaused = false
  /** The chances to pause that are passed over, now and after the next pause that is in vain. */
  #rests = 0
  #nextRests = 1

  /** @param countMax the most messages that a fetch takes, whatever it asks for */
  constructor(
    private readonly countMax: number,
    private readonly nowMs: () => number,
  ) {}

  /** The time that the handlers have taken counts towards the interval. */
  async pause(): Promise<void> {
    const leftMs = Math.round(this.#fetchedAtMs + INTERVAL_MS - this.nowMs())
    this.isBusy = false
    this.#hasPaused = leftMs > 0
    if (this.#hasPaused) await pause(Math.min(leftMs, INTERVAL_MS))
  }

  fetched(asked: number, deliveries: readonly { readonly message: DeliveredMessage }[]): void {
    const newest = deliveries.at(-1)?.message
    const isFlowing = deliveries.length > 1 && newest!.receiptUs - newest!.enqueuedUs <= FRESH_US
    const isFull = deliveries.length >= Math.min(asked, this.countMax)
    if (this.#hasPaused && isFlowing) this.#nextRests = 1
    else if (this.#hasPaused && !isFull) {
      // Producers that wait for the handlers' answers send nothing during a pause, which only slows them.
      this.#rests = this.#nextRests
      this.#nextRests = Math.min(2 * this.#nextRests, RESTS_MAX)
    }
    this.#hasPaused = false
    this.isBusy = isFlowing && !isFull && this.#rests-- <= 0
    this.#fetchedAtMs = this.nowMs()
  }
}
