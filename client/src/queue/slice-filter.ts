// Runs the application's filter over one slice of stored messages for one queue.

import { asError, isThenable } from '../common/events.js'
import { withTimeout } from '../common/handler-timeout.js'
import { copyMessage } from './message-record.js'
import type { StoredMessage } from './queue-backend.js'
import type { BodyFilter } from './routes.js'

export type MessageFilter = (message: StoredMessage, queue: string) => boolean | Promise<boolean>

export interface FilterOptions {
  /** Whether a queue receives a message; any truthy result accepts. All do when left out. */
  readonly filter?: (...args: Parameters<MessageFilter>) => unknown
  /**
   * In place of `filter`, for a decision that is synchronous and depends only on the body and the queue. It may be
   * called before the message is stored, which saves a round trip when this process publishes.
   */
  readonly bodyFilter?: BodyFilter
  /** A filter that takes longer for one message has failed (60,000). */
  readonly filterTimeoutMs?: number
  /** After a failure the queue waits at that message ('retry', the default), or goes on without it ('skip'). */
  readonly onFilterError?: 'retry' | 'skip'
}

export interface SliceListener {
  readonly signal: AbortSignal
  failed(message: StoredMessage, error: Error): void
  /** Called synchronously unless the filter returns a promise. @param heldAt the first uid without a decision */
  done(accepted: readonly StoredMessage[], heldAt?: number): void
}

export async function filterSlice(
  queue: string,
  messages: readonly StoredMessage[],
  { filter, bodyFilter, filterTimeoutMs = 60_000, onFilterError }: FilterOptions,
  listener: SliceListener,
): Promise<void> {
  if (filter === undefined && bodyFilter === undefined) return listener.done(messages)
  const accepted: StoredMessage[] = []
  for (const message of messages) {
    if (listener.signal.aborted) return
    try {
      const copy = copyMessage(message)
      const answer = bodyFilter === undefined ? filter!(copy, queue) : bodyFilter(copy.body, queue)
      if (isThenable(answer) ? await withTimeout(answer, filterTimeoutMs, false) : answer) accepted.push(message)
    } catch (error) {
      listener.failed(copyMessage(message), asError(error))
      if (onFilterError !== 'skip') return listener.done(accepted, message.uid)
    }
  }
  listener.done(accepted)
}
