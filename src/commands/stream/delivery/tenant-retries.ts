// Chooses the entries that XTENANT PURGE … RETRIES removes besides the undelivered ones.

import { PURGED_RETRIES_MAX } from '../../../base/policy-options.js'
import type { StreamId } from '../../../base/stream-id.js'
import { Queue } from '../../../types/stream/scheduler/hold.js'
import type { TenantSurvey } from '../../../types/stream/scheduler/tenant-survey.js'

/** Readers may take some of the listed entries while a survey yields. */
export const RETRIES_LISTED = 2 * PURGED_RETRIES_MAX

/** The listed entries that still wait; undefined if they are too few for a reply that tells that more remain. */
export function retriesToPurge({
  delivery: { scheduler },
  returningIds,
  returning,
}: TenantSurvey): StreamId[] | undefined {
  const ids: StreamId[] = []
  for (const id of returningIds) {
    const queue = scheduler.holdOf(id)?.queue
    if (queue === undefined || queue === Queue.Dead || scheduler.isSetAside(id)) continue
    if (ids.push(id) === PURGED_RETRIES_MAX) return ids
  }
  return returning > returningIds.length ? undefined : ids
}
