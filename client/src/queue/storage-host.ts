// What a storage tells, and what it gives to its queues and distributions.

import type { Metrics } from '../common/metrics.js'
import type { Delivery } from './delivery.js'
import type { QueueBackend, StoredMessage } from './queue-backend.js'
import type { Refusal, StorageFailure } from './queue-errors.js'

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

export const QUEUE_METRICS = {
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

export interface StorageHost {
  readonly backend: QueueBackend
  readonly storage: string
  readonly metrics: Metrics<keyof typeof QUEUE_METRICS>
  tell<Name extends keyof StorageEvents>(name: Name, event: StorageEvents[Name]): void
  nowMs(): number
  /** Runs a request; tells and rethrows its failure. */
  request<T>(run: () => Promise<T>): Promise<T>
  failed(error: Error): void
  /** Leases have passed. */
  returned(queue: string, count: number): void
  isPublishing(): boolean
  /** Ends leases, applies the policy. Reports its own failures. */
  upkeep(signal: AbortSignal): Promise<void>
}
