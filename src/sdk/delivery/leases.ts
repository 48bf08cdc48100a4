// Extends the deliveries that a worker holds. Revokes a delivery that has ended, or whose extensions get no answer.

import { byStreamAndNumber } from './answers.js'
import type { Answers } from './answers.js'
import type { Delivery } from './entry.js'
import type { Runs } from './runs.js'

/** With three extensions per ACKWAIT, a delivery survives one failed extension. */
const EXTENSIONS_PER_ACK_WAIT = 3
/** Bounds the time until a handler learns of a cancellation. */
const TICK_MAX_MS = 1000
/** How long an extension may go unanswered before a lease expires, so that a pause of this process ends no lease. */
const ANSWER_MS = 500

interface Lease {
  /** When the lease was last renewed, by the monotonic clock. The server's ACKWAIT runs from about that time. */
  renewedMs: number
  /** The ticks since the first unconfirmed extension. Undefined if all extensions are confirmed. */
  overdueTicks: number | undefined
  isExtending: boolean
}

export class Leases {
  readonly #leases = new WeakMap<Delivery, Lease>()
  #ackWaitMs = Infinity
  #tickMs = Infinity
  #ticksPerExtension = 1
  #ticks = 0
  #timer: NodeJS.Timeout | undefined

  /** @param extendMs undefined to follow ACKWAIT */
  constructor(
    private readonly answers: Answers,
    private readonly runs: Runs,
    private readonly extendMs: number | undefined,
  ) {}

  follow(ackWaitMs: number): void {
    this.#ackWaitMs = ackWaitMs
    const periodMs = this.extendMs ?? Math.min(Math.ceil(ackWaitMs / EXTENSIONS_PER_ACK_WAIT), TICK_MAX_MS)
    if (periodMs === Infinity) return
    this.#ticksPerExtension = Math.ceil(periodMs / TICK_MAX_MS)
    const tickMs = Math.floor(periodMs / this.#ticksPerExtension)
    if (tickMs === this.#tickMs) return
    this.#tickMs = tickMs
    clearInterval(this.#timer)
    this.#timer = setInterval(() => this.#tick(), tickMs)
    this.#tick()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #tick(): void {
    const nowMs = performance.now()
    const isTime = ++this.#ticks % this.#ticksPerExtension === 0
    const due: Delivery[] = []
    for (const delivery of this.runs.held()) {
      const lease = this.#leaseOf(delivery)
      const isUnanswered = lease.overdueTicks !== undefined && ++lease.overdueTicks * this.#tickMs >= ANSWER_MS
      const hasExpired = isUnanswered && nowMs - lease.renewedMs > this.#ackWaitMs
      // Only a numbered delivery can be in doubt: without a number, the server cannot tell it from a later delivery.
      if (hasExpired && !delivery.isInDoubt) this.runs.revoke(delivery, 'lost', delivery.number > 0)
      else if (!lease.isExtending && (isTime || lease.overdueTicks !== undefined)) due.push(delivery)
    }
    this.answers.commands.current.pipelined(() => {
      for (const alike of byStreamAndNumber(due)) void this.#extend(alike, nowMs)
    })
  }

  #leaseOf(delivery: Delivery): Lease {
    let lease = this.#leases.get(delivery)
    if (lease === undefined) {
      lease = { renewedMs: delivery.receivedMs, overdueTicks: undefined, isExtending: false }
      this.#leases.set(delivery, lease)
    }
    return lease
  }

  async #extend(alike: readonly Delivery[], sentMs: number): Promise<void> {
    const leases = alike.map(delivery => this.#leaseOf(delivery))
    for (const lease of leases) {
      lease.isExtending = true
      lease.overdueTicks ??= 0
    }
    const replies = await this.answers.extend(alike).catch(this.answers.report)
    leases.forEach((lease, i) => {
      lease.isExtending = false
      if (replies === undefined) return
      lease.renewedMs = sentMs
      lease.overdueTicks = undefined
      this.runs.extended(alike[i], replies[i])
    })
  }
}
