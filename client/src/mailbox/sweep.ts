// The background sweep. Reads and writes remove a mailbox's expired days, so an idle user keeps theirs without it.
// It also removes the mailboxes of earlier epochs that nobody needs, as each owner does for its own shard.

import { pause } from '../common/waiting.js'
import type { Mailbox } from './mailbox-backend.js'
import { MailboxError, Malformed } from './mailbox-error.js'
import { ignoreUnreadable } from './mailbox-scripts.js'
import { lostUpTo } from './mailbox-store.js'
import type { MailboxPlace, MailboxStore, Retention } from './mailbox-store.js'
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
      const steps = removeIdleMailboxes(store)
      while (!signal?.aborted && !(await steps.next()).done) await pause(stepPauseMs, signal)
    } catch (error) {
      onError(error)
    }
    if (everyMs === undefined) break
    await pause(everyMs, signal)
  }
  return visits
}

/**
 * Removes the mailboxes without events, except each user's last one that has lost some. A cursor before a removed one
 * meets that boundary, so it still expires. A trim watermark also stops rebuilds, so only another one replaces it.
 * Each step yields the mailboxes that it found to have events.
 */
export async function* removeIdleMailboxes(store: MailboxStore, shard?: number): AsyncGenerator<MailboxPlace[], void> {
  const { upkeep } = store
  if (upkeep === undefined) return
  const lastEpochs = new Map<string, number>()
  const needless = (place: MailboxPlace, retention: Retention): MailboxPlace | undefined => {
    if (lostUpTo(retention) === undefined) return place
    const key = `${place.shard} ${retention.trimWatermark !== undefined} ${place.user}`
    const other = lastEpochs.get(key) ?? place.epoch
    lastEpochs.set(key, Math.max(other, place.epoch))
    return other === place.epoch ? undefined : { ...place, epoch: Math.min(other, place.epoch) }
  }
  for await (const places of upkeep.places(shard)) {
    const active: MailboxPlace[] = []
    const visit = async (place: MailboxPlace): Promise<void> => {
      const retention = await store.promote(place)
      if (retention.activeDays.length > 0) return void active.push(place)
      const idle = needless(place, retention)
      if (idle !== undefined) await upkeep.removeIfIdle(idle)
    }
    await Promise.all(places.map(place => visit(place).catch(ignoreUnreadable)))
    yield active
  }
}

function rethrow(error: unknown): never {
  throw error
}
