// Extends a consumer's deliveries, and tells each delivery what has become of its lease.

import type { Mutable } from 'millrace-shared/mutable'
import type { Answers } from './answers.js'
import { unwatchComputations, watchComputations } from './between-computations.js'
import { streamAndNumberOf } from './consumer-commands.js'
import { grouped } from './delivery.js'
import type { Delivery } from './delivery.js'
import { isPassing } from './error-kinds.js'
import { untraced } from './tracing.js'

/** With three extensions per ACKWAIT, a delivery survives one failed extension. */
const EXTENSIONS_PER_ACK_WAIT = 3
/** Bounds the time until a handler learns of a cancellation. */
const PERIOD_MAX_MS = 1000
/** A failed extension is repeated at the next tick. */
const TICKS_PER_PERIOD = 4
const TICK_MIN_MS = 10
/** How long an extension may go unanswered before a lease is doubted, so that a pause of this process ends no lease. */
const ANSWER_MS = 500

/** The extensions of a delivery since the last confirmed one. */
interface Unanswered {
  ticks: number
  inFlight: number
}

export class Leases {
  readonly #unanswered = new WeakMap<Delivery, Unanswered>()
  /** As of the last follow(). */
  readonly ackWaitMs: number = Infinity
  #periodMs = Infinity
  #tickMs = Infinity
  /** When all deliveries are extended next, by the monotonic clock. */
  #dueMs = 0
  #timer: NodeJS.Timeout | undefined
  #isWatching = false

  /** @param extendMs undefined to follow ACKWAIT; Infinity to extend only deliveries with an unconfirmed outcome */
  constructor(
    private readonly answers: Answers,
    private readonly extendMs: number | undefined,
  ) {}

  get extendsHandlers(): boolean {
    return this.extendMs !== Infinity
  }

  follow(this: Mutable<Leases>, ackWaitMs: number): void {
    this.ackWaitMs = ackWaitMs
    const usualMs = Math.min(Math.ceil(ackWaitMs / EXTENSIONS_PER_ACK_WAIT), PERIOD_MAX_MS)
    const periodMs = this.extendsHandlers ? (this.extendMs ?? usualMs) : usualMs
    if (periodMs === this.#periodMs) return
    this.#periodMs = periodMs
    const shareMs = Math.floor(Math.min(periodMs, PERIOD_MAX_MS) / TICKS_PER_PERIOD)
    this.#tickMs = Math.min(Math.max(shareMs, TICK_MIN_MS), periodMs)
    clearInterval(this.#timer)
    this.#timer = setInterval(() => this.#tick(), this.#tickMs).unref()
    this.#dueMs = 0
    if (this.#isWatching) watchComputations(this.#extendIfLate)
    this.#tick()
  }

  /**
   * Call when deliveries arrive. Handlers that resume one after another keep every timer from running, so a hook
   * checks the time after each continuation of a promise.
   */
  watchHandlers(): void {
    if (!this.extendsHandlers || this.#isWatching || this.#timer === undefined) return
    this.#isWatching = true
    watchComputations(this.#extendIfLate)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#stopWatching()
  }

  /** Asks the server whether waiting deliveries are still the consumer's. Without a reply they are doubted. */
  async confirm(deliveries: readonly Delivery[]): Promise<void> {
    const confirm = async (alike: Delivery[]): Promise<void> => {
      const error = await this.#extend(alike, performance.now())
      if (error === undefined || !isPassing(error)) return
      for (const delivery of alike) if (delivery.state === 'waiting') delivery.revoke('doubted')
    }
    const held = deliveries.filter(({ lease }) => lease === 'held')
    await Promise.all(grouped(held, streamAndNumberOf).map(confirm))
  }

  #stopWatching(): void {
    this.#isWatching = false
    unwatchComputations(this.#extendIfLate)
  }

  readonly #extendIfLate = (nowMs: number): number => {
    if (nowMs >= this.#dueMs + this.#tickMs) {
      this.#dueMs = nowMs + this.#periodMs
      this.answers.flush()
      // No reply can be read until the computations end, so the extensions in flight do not count.
      untraced(() => this.#extendAll(this.#leased(nowMs), nowMs))
    }
    return this.#dueMs + this.#tickMs
  }

  /** A handler may go on for ever after its delivery was lost or cancelled, and then nothing is left to extend. */
  #hasLease(): boolean {
    for (const { lease } of this.answers.ledger.current()) if (lease !== 'lost' && lease !== 'cancelled') return true
    return false
  }

  #tick(): void {
    const nowMs = performance.now()
    const isTime = nowMs > this.#dueMs - this.#tickMs / 2
    if (isTime) this.#dueMs = nowMs + this.#periodMs
    if (this.#isWatching && !this.#hasLease()) this.#stopWatching()
    const due = this.#leased(nowMs).filter(delivery => {
      const unanswered = this.#unanswered.get(delivery)
      if (unanswered === undefined) return isTime
      const isLate = ++unanswered.ticks * this.#tickMs >= ANSWER_MS && nowMs - delivery.renewedMs > this.ackWaitMs
      if (isLate) delivery.revoke('doubted')
      return unanswered.inFlight === 0
    })
    this.#extendAll(due, nowMs)
  }

  /** The deliveries that must not time out, without those that will have ended or started in a moment. */
  #leased(nowMs: number): Delivery[] {
    return [...this.answers.ledger.current()].filter(({ state, lease, holder, isOverdue, receivedMs }) => {
      if (lease === 'lost' || lease === 'cancelled') return false
      if (state === 'waiting') return this.extendsHandlers && nowMs - receivedMs >= this.#tickMs
      if (state === 'running') return this.extendsHandlers && nowMs <= (holder?.deadlineMs ?? Infinity)
      return isOverdue
    })
  }

  #extendAll(deliveries: readonly Delivery[], nowMs: number): void {
    if (deliveries.length === 0) return
    this.answers.commands.connection.current.pipelined(() => {
      for (const alike of grouped(deliveries, streamAndNumberOf)) void this.#extend(alike, nowMs)
    })
  }

  /** Resolves with the error if the extension fails. */
  async #extend(alike: readonly Delivery[], sentMs: number): Promise<Error | undefined> {
    const [{ number }] = alike
    const records = alike.map(delivery => {
      const unanswered = this.#unanswered.getOrInsert(delivery, { ticks: 0, inFlight: 0 })
      unanswered.inFlight++
      return unanswered
    })
    const replies = await this.answers.commands.extend(alike).catch((error: Error) => error)
    for (const unanswered of records) unanswered.inFlight--
    if (!Array.isArray(replies)) {
      this.answers.report(replies)
      return replies
    }
    alike.forEach((delivery, i) => {
      this.#unanswered.delete(delivery)
      // A success may have taken over a later delivery meanwhile.
      if (delivery.number === number) delivery.extended(replies[i], sentMs)
    })
    return undefined
  }
}
