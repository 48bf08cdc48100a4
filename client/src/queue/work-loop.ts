// The loop behind `queue.work`: runs handlers, renews their leases, settles their messages and waits out outages.

import { UsageError } from 'millrace-shared/usage-error'
import { asError } from '../common/events.js'
import { HandlerTimeoutError, withTimeout } from '../common/handler-timeout.js'
import { doubledMs, pause } from '../common/waiting.js'
import { Delivery } from './delivery.js'
import { checkAtLeast, checkChoice, checkDelay } from './option-checks.js'
import { heartbeatMs } from './prefetcher.js'
import type { Prefetcher } from './prefetcher.js'
import { isTransient } from './queue-errors.js'
import type { StorageHost } from './storage-host.js'

export type MessageHandler = (delivery: Delivery) => unknown

export interface WorkOptions {
  readonly signal?: AbortSignal
  /** How many handlers run at a time (1). */
  readonly concurrency?: number
  /** How many messages are fetched at once (as many as handlers are free). */
  readonly prefetch?: number
  /** How often an empty queue is polled (1,000). */
  readonly pollMs?: number
  /** What becomes of a message whose handler failed: 'release' (default) or 'drop'. */
  readonly onError?: 'release' | 'drop'
  /** The delay before a failed message is delivered again (100, doubling up to 30,000). */
  readonly backoffMs?: number | ((deliveryCount: number) => number)
  /** A message is dropped after this many deliveries without success (no limit). */
  readonly maxDeliveries?: number
  /** A handler that takes longer has failed with HandlerTimeoutError (no limit). */
  readonly handlerTimeoutMs?: number
}

const defaultBackoffMs = (deliveryCount: number): number => doubledMs(deliveryCount, 100, 30_000)
const retryMs = (attempt: number): number => doubledMs(attempt, 20, 1000)

export class WorkLoop {
  /** Deliveries from the start of their handler until they are settled. */
  readonly #running = new Set<Delivery>()
  /** The running deliveries whose handler has ended, and whose confirm is sent no later than the next fetch. */
  readonly #confirming = new Set<Delivery>()
  readonly #extending = new Set<Delivery>()
  #onSlotFreed: (() => void) | undefined
  #heartbeat: NodeJS.Timeout | undefined
  #heartbeatMs = 0

  /** @throws UsageError */
  constructor(
    private readonly prefetcher: Prefetcher,
    private readonly handler: MessageHandler,
    private readonly options: WorkOptions,
    private readonly queue: string,
    private readonly host: StorageHost,
  ) {
    const { concurrency, maxDeliveries, handlerTimeoutMs, backoffMs = 0, onError } = options
    if (typeof handler !== 'function') throw new UsageError('the handler must be a function')
    checkAtLeast(1, { concurrency, maxDeliveries, handlerTimeoutMs })
    checkChoice('onError', onError, ['release', 'drop'])
    if (typeof backoffMs !== 'function') checkDelay('backoffMs', backoffMs)
  }

  async run(): Promise<void> {
    const { concurrency = 1, prefetch, signal } = this.options
    const count = (): number => prefetch ?? Math.max(concurrency - this.#occupiedSlots(), 1)
    try {
      while (!signal?.aborted) {
        const delivery = await this.#retrying(async attempt => {
          if (attempt > 1) await this.#renewAfterOutage()
          return this.prefetcher.next(count)
        })
        if (delivery === undefined) break
        this.#scheduleHeartbeat()
        void this.#process(delivery)
        while (this.#occupiedSlots() >= concurrency) await this.#slotFreed()
      }
    } finally {
      await this.prefetcher.close()
      while (this.#running.size > 0) await this.#slotFreed()
      clearInterval(this.#heartbeat)
    }
  }

  /**
   * A slot whose confirm is pending counts as free only if the next delivery needs a fetch, because the server settles
   * the confirm before that fetch.
   */
  #occupiedSlots(): number {
    return this.#running.size - (this.prefetcher.isEmpty ? this.#confirming.size : 0)
  }

  #slotFreed(): Promise<void> {
    return new Promise(resolve => (this.#onSlotFreed = resolve))
  }

  async #process(delivery: Delivery): Promise<void> {
    this.#running.add(delivery)
    const settle = await this.#runHandler(delivery)
    // A refusal or a permanent failure was reported as an event, and the lease decides.
    if (!delivery.ended) await this.#retrying(settle).catch(() => undefined)
    this.#running.delete(delivery)
    this.#confirming.delete(delivery)
    this.#onSlotFreed?.()
  }

  async #confirm(delivery: Delivery): Promise<void> {
    // A confirm must wait for an extension in flight. Until then the slot is not free, or a fetch could overtake it.
    await Delivery.idle(delivery)
    this.#confirming.add(delivery)
    this.#onSlotFreed?.()
    try {
      await delivery.confirm()
    } catch (error) {
      this.#confirming.delete(delivery)
      throw error
    }
  }

  /** @returns the request that settles the delivery */
  async #runHandler(delivery: Delivery): Promise<() => Promise<void>> {
    const { handler, queue, host } = this
    const { maxDeliveries = Infinity, handlerTimeoutMs = Infinity, onError } = this.options
    const giveUp = (): Promise<void> => delivery.drop().then(() => host.tell('exhausted', { queue, delivery }))
    if (delivery.deliveryCount > maxDeliveries) return giveUp
    try {
      await withTimeout(handler(delivery), handlerTimeoutMs)
      return () => this.#confirm(delivery)
    } catch (thrown) {
      const error = asError(thrown)
      if (error instanceof HandlerTimeoutError) Delivery.abort(delivery, error)
      host.metrics.add('millrace_queue_handler_errors_total', 1, { queue })
      host.tell('handlerError', { queue, delivery, error })
      if (onError === 'drop') return () => delivery.drop()
      if (delivery.deliveryCount >= maxDeliveries) return giveUp
      // Any delay puts the message behind those that wait.
      const delayMs = Math.max(this.#backoffMs(delivery.deliveryCount), 1)
      return () => delivery.release({ delayMs })
    }
  }

  #backoffMs(deliveryCount: number): number {
    const { backoffMs = defaultBackoffMs } = this.options
    try {
      return checkDelay('backoffMs', typeof backoffMs === 'function' ? backoffMs(deliveryCount) : backoffMs)
    } catch (error) {
      this.host.tell('error', asError(error))
      return defaultBackoffMs(deliveryCount)
    }
  }

  /** Repeats `request` while it fails transiently. @returns undefined when the signal ended the attempts */
  async #retrying<T>(request: (attempt: number) => Promise<T>): Promise<T | undefined> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await request(attempt)
      } catch (error) {
        if (!isTransient(error)) throw error
        if (this.options.signal?.aborted) return undefined
        await pause(retryMs(attempt))
      }
    }
  }

  /** Comes before the next fetch, which would end the leases that ran out meanwhile. @throws while the outage lasts */
  async #renewAfterOutage(): Promise<void> {
    for (const result of await Promise.allSettled([...this.#running].map(Delivery.renewIfHeld))) {
      if (result.status === 'rejected' && isTransient(result.reason)) throw result.reason
    }
  }

  #scheduleHeartbeat(): void {
    const intervalMs = heartbeatMs(this.prefetcher.leaseMs)
    if (intervalMs === this.#heartbeatMs) return
    this.#heartbeatMs = intervalMs
    this.#extendRunning()
    clearInterval(this.#heartbeat)
    this.#heartbeat = setInterval(() => this.#extendRunning(), intervalMs)
  }

  #extendRunning(): void {
    for (const delivery of this.#running) {
      if (delivery.ended || this.#extending.has(delivery)) continue
      this.#extending.add(delivery)
      const done = (): void => void this.#extending.delete(delivery)
      delivery.extend().then(done, done)
    }
  }
}
