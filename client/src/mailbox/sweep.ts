// The background sweep. Reads and writes remove a mailbox's expired days, so an idle user keeps theirs without it.

import { pause } from '../common/waiting.js'
import type { Mailbox } from './mailbox-backend.js'
import { MailboxError, Malformed } from './mailbox-error.js'
import { checkOptions } from './options.js'

export interface SweepOptions {
  readonly signal?: AbortSignal
  /** The pause before the next pass. Without it, there is one pass. */
  readonly everyMs?: number
  /** The pause after each step of about 250 keys; 10. */
  readonly stepPauseMs?: number
  /** Gets the error of a mailbox or of a pass, and the sweep goes on. Without it, the sweep rejects with the error. */
  readonly onError?: (error: unknown) => void
}

/** Removes the expired days of all mailboxes under the back end's prefix. Resolves with the number of visits. */
export async function sweepIdleUsers({ store }: Mailbox, options: SweepOptions = {}): Promise<number> {
  checkOptions(options, ['signal', 'everyMs', 'stepPauseMs', 'onError'])
  const { signal, everyMs, stepPauseMs = 10, onError = rethrow } = options
  if (!(stepPauseMs >= 0 && (everyMs ?? 0) >= 0)) throw new Malformed('the pauses of a sweep must not be negative')
  let visits = 0
  while (!signal?.aborted) {
    try {
      for await (const places of store.placesToSweep?.() ?? []) {
        for (const found of await Promise.allSettled(places.map(place => store.promote(place)))) {
          if (found.status === 'fulfilled') visits++
          else if (found.reason instanceof MailboxError) onError(found.reason)
          else throw found.reason
        }
        await pause(stepPauseMs, signal)
        if (signal?.aborted) break
      }
    } catch (error) {
      onError(error)
    }
    if (everyMs === undefined) break
    await pause(everyMs, signal)
  }
  return visits
}

function rethrow(error: unknown): never {
  throw error
}
