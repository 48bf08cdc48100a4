// What a storage tells, and what it gives to its queues and distributions.

import type { Clock } from 'millrace-shared/clock'
import { Metrics } from '../common/metrics.js'
import type { Delivery } from './delivery.js'
import type { QueueBackend, StoredMessage } from './queue-backend.js'
import { StorageFailure } from './queue-errors.js'
import type { Refusal } from './queue-errors.js'

export interface StorageEvents {
  /** The server is gone or refuses; `code` says why. The caller of the request gets the same error. */
  failure: StorageFailure
  /** A filter threw; its queue waits at that message and tries again. */
  filterError: { queue: string; message: StoredMessage; error: Error }
  /** The handler of a `work` loop threw or timed out. */
  handlerError: { queue: string; delivery: Delivery; error: Error }
  /** A `work` loop dropped a message because of `maxDeliveries`. */
  exhausted: { queue: string; delivery: Delivery }
  enqueued: { queue: string; count: number }
  /** Leases that passed: their messages are idle again. */
  returned: { queue: string; count: number }
  /** What the policy removed; `queue` undefined: from the storage itself. */
  expired: { queue: string | undefined; removed: number; undistributed: number }
  refused: { queue: string; step: string; refusals: readonly Refusal[] }
  /** Anything else: a listener or a callback that threw. */
  error: Error
}

const QUEUE_METRICS = {
  millrace_queue_published_total: { type: 'counter', help: 'Messages stored by this process.' },
  millrace_queue_enqueued_total: { type: 'counter', help: 'Messages put into a queue by this process.' },
  millrace_queue_fetched_total: { type: 'counter', help: 'Messages fetched by this process.' },
  millrace_queue_settled_total: { type: 'counter', help: 'Deliveries confirmed, dropped, released or extended.' },
  millrace_queue_refused_total: { type: 'counter', help: 'Steps refused because the delivery was not ours any more.' },
  millrace_queue_returned_total: { type: 'counter', help: 'Leases that passed, found by this process.' },
  millrace_queue_expired_total: { type: 'counter', help: 'Messages removed by the expiration policy.' },
  millrace_queue_failures_total: { type: 'counter', help: 'Requests the server failed or refused, by code.' },
  millrace_queue_filter_errors_total: { type: 'counter', help: 'Filters that threw.' },
  millrace_queue_handler_errors_total: { type: 'counter', help: 'Handlers of work loops that threw.' },
} as const

export class StorageHost {
  readonly metrics: Metrics<keyof typeof QUEUE_METRICS>

  constructor(
    readonly backend: QueueBackend,
    readonly storage: string,
    private readonly clock: Clock,
    readonly tell: <Name extends keyof StorageEvents>(name: Name, event: StorageEvents[Name]) => void,
  ) {
    this.metrics = new Metrics(QUEUE_METRICS, { storage })
  }

  nowMs(): number {
    return this.clock.monotonicUs() / 1000
  }

  /** Runs a request; tells and rethrows its failure. */
  async request<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run()
    } catch (error) {
      this.failed(error as Error)
      throw error
    }
  }

  failed(error: Error): void {
    if (error instanceof StorageFailure) {
      this.metrics.add('millrace_queue_failures_total', 1, { code: error.code })
      this.tell('failure', error)
    } else this.tell('error', error)
  }

  /** Leases have passed. */
  returned(queue: string, count: number): void {
    if (count === 0) return
    this.metrics.add('millrace_queue_returned_total', count, { queue })
    this.tell('returned', { queue, count })
  }
}
