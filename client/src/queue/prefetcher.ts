// Feeds a consumer loop: waits for messages, and holds those fetched ahead of their turn.
//
// Invariants: (1) a delivery is handed out with nearly its whole lease ahead; (2) a stalled loop keeps nothing from
// other consumers for longer than a third of the lease; (3) what was never handed out does not count as delivered.

import { TIMER_MAX_MS } from '../common/waiting.js'
import type { Arrivals } from './arrivals.js'
import { Delivery } from './delivery.js'
import type { SettleOutcome } from './queue-backend.js'

export interface FetchedBatch {
  readonly deliveries: Delivery[]
  readonly leaseMs: number
  /** Until the first delayed message is due; Infinity when there is none. */
  readonly dueInMs: number
  /** Arrivals.version when the fetch was sent. */
  readonly version: number
  /** The outcome of each confirm that was sent with the fetch. */
  readonly confirmed: SettleOutcome[] | undefined
}

export interface MessageSource {
  readonly arrivals: Arrivals
  fetch(count: () => number): Promise<FetchedBatch>
  nowMs(): number
}

/** The share of its lease that a delivery may have used up when it is handed out. */
const FRESH_SHARE = 0.05

export function heartbeatMs(leaseMs: number): number {
  return Math.min(Math.max(leaseMs / 3, 1), TIMER_MAX_MS)
}

export class Prefetcher {
  /** The queue's lease at the last fetch. */
  leaseMs = Infinity
  #ahead: Delivery[] = []
  #fetchedAtMs = 0
  #timer: NodeJS.Timeout | undefined
  #releasing: Promise<unknown> | undefined

  constructor(
    private readonly source: MessageSource,
    private readonly pollMs: number,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /** Whether the next delivery needs a fetch. */
  get isEmpty(): boolean {
    return this.#ahead.length === 0
  }

  /** The next delivery, or undefined once the signal is aborted. @param count how many to fetch when none is held */
  async next(count: () => number): Promise<Delivery | undefined> {
    if (this.#ahead.length > 0 && this.source.nowMs() - this.#fetchedAtMs > this.leaseMs * FRESH_SHARE) {
      this.#releaseAhead()
    }
    while (this.#ahead.length === 0 && !this.signal?.aborted) await this.#refill(count)
    return this.signal?.aborted ? undefined : this.#ahead.shift()
  }

  async close(): Promise<void> {
    this.#releaseAhead()
    await this.#releasing
  }

  async #refill(count: () => number): Promise<void> {
    clearTimeout(this.#timer)
    // Released messages are back in their places first, which keeps the order.
    await this.#releasing
    const { deliveries, leaseMs, dueInMs, version } = await this.source.fetch(count)
    this.#ahead = deliveries
    this.#fetchedAtMs = this.source.nowMs()
    this.leaseMs = leaseMs
    if (deliveries.length > 1) this.#timer = setTimeout(() => this.#releaseAhead(), heartbeatMs(leaseMs)).unref()
    if (deliveries.length === 0) await this.source.arrivals.wait(version, Math.min(this.pollMs, dueInMs), this.signal)
  }

  #releaseAhead(): void {
    clearTimeout(this.#timer)
    // A failure was reported as an event; the lease returns what could not be released.
    if (this.#ahead.length > 0) this.#releasing = Promise.allSettled(this.#ahead.splice(0).map(Delivery.releaseUnseen))
  }
}
