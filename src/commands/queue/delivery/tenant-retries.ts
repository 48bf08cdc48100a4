// Chooses the entries that XTENANT PURGE … RETRIES removes besides the undelivered ones.

import { PURGED_RETRIES_MAX } from 'millrace-client/shared/policy-options'
import type { StreamId } from '../../../base/stream-id.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import type { TenantSurvey } from '../../../types/queue/scheduler/tenant-survey.js'

/** Twice as many entries are listed as are purged, since readers may take some while the survey yields. */
export const RETRIES_LISTED = 2 * PURGED_RETRIES_MAX

/**
 * The listed entries that still wait for a retry. Undefined if the survey must be repeated: unlisted entries remain,
 * but a reply below PURGED_RETRIES_MAX would tell the client that none do.
 */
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
