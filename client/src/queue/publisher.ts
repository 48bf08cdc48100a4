// Publishing: calls that come one by one share a `store` script, one of which is under way at a time.
//
// Invariant: a batch keeps its sequence number until it has been answered or given up, so that asking again after a
// lost reply stores nothing twice. Only one batch is under way, hence only the last sequence can be in doubt.

import { GroupCommit } from '../common/group-commit.js'
import { doubledMs, pause } from '../common/waiting.js'
import { storedMessages } from './message-record.js'
import type { StoredMessage, StoreResult } from './queue-backend.js'
import { StorageFailure } from './queue-errors.js'

const BATCH_MESSAGES_MAX = 1000
const BATCH_BYTES_MAX = 4 * 1024 * 1024
const RETRY_FIRST_MS = 20
const RETRY_MAX_MS = 500

export interface PublisherOptions {
  /** One attempt to store a batch under the sequence number. */
  readonly store: (sequence: number, bodies: readonly Buffer[]) => Promise<StoreResult>
  /** For how long a server that cannot be reached is asked again. */
  readonly retryMs: number
  readonly nowMs: () => number
  /** Ends the repetitions at once. */
  readonly signal: AbortSignal
  /** Each time it was in vain. */
  readonly onFailure: (failure: Error) => void
}

/** Its add() resolves with the message as it was stored, or rejects with a StorageFailure. */
export function newPublisher(options: PublisherOptions): GroupCommit<Buffer, StoredMessage> {
  let sequence = 0
  return new GroupCommit(bodies => storeBatch(options, ++sequence, bodies), {
    itemsMax: BATCH_MESSAGES_MAX,
    weightMax: BATCH_BYTES_MAX,
    weigh: body => body.length,
  })
}

async function storeBatch(options: PublisherOptions, sequence: number, bodies: Buffer[]): Promise<StoredMessage[]> {
  const { store, retryMs, nowMs, signal, onFailure } = options
  const giveUpMs = nowMs() + retryMs
  let uncertain = false
  for (let attempt = 1; ; attempt++) {
    try {
      return storedMessages(bodies, await store(sequence, bodies))
    } catch (error) {
      onFailure(error as Error)
      if (!(error instanceof StorageFailure)) throw error
      // A refusal says nothing about an earlier attempt whose outcome is unknown.
      uncertain ||= error.uncertain
      const again = error.code === 'unreachable' || error.code === 'loading'
      if (!again || signal.aborted || nowMs() >= giveUpMs) {
        throw uncertain === error.uncertain ? error : new StorageFailure(error.code, error.operation, error.cause, true)
      }
      await pause(doubledMs(attempt, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
    }
  }
}
