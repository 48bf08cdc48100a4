// How far a group has read, as XINFO GROUPS and XINFO STREAM FULL tell it.

import { ageOfId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { subtractCounts } from '../../../types/stream/count.js'
import type { StreamGroup } from '../../../types/stream/stream-api.js'
import { writeField } from '../../shared/reply-fields.js'
import type { CommandContext } from '../../table/context.js'

/** Of a consumer that was never active. */
export const NEVER = -1

/** What parts of a reply need to know that are written when other commands run. */
export interface InfoFacts {
  readonly nowMs: number
  readonly exactLag: boolean
}

export function factsOf({ nowMs, server }: CommandContext): InfoFacts {
  return { nowMs, exactLag: server.config.values.streamExactLag }
}

/** The lag of a group that was dropped in the middle of a long reply is null. */
export function writeProgress(reply: Reply, group: StreamGroup, { exactLag }: InfoFacts): void {
  const isIndexed = !group.dropped && group.isIndexed
  if (isIndexed) writeField(reply, 'entries-read', subtractCounts(group.stream.entriesAdded, group.lag()))
  else writeField(reply, 'entries-read', exactLag ? group.position : group.entriesRead)
  writeField(reply, 'lag', group.dropped ? undefined : exactLag ? group.lag() : group.estimatedLag())
}

/** In milliseconds, null without such an entry: since a delivery the clock tells, since an addition the entry's ID. */
export function writeAges(reply: Reply, group: StreamGroup, { nowMs }: InfoFacts): void {
  const pendingSinceMs = group.dropped ? undefined : oldestDeliveryMs(group)
  const undelivered = group.dropped ? undefined : group.firstUndeliveredId()
  const pendingAge = pendingSinceMs === undefined ? undefined : Math.max(nowMs - pendingSinceMs, 0)
  writeField(reply, 'oldest-pending-age', pendingAge)
  writeField(reply, 'oldest-undelivered-age', undelivered && ageOfId(undelivered, nowMs))
}

function oldestDeliveryMs(group: StreamGroup): number | undefined {
  return Iterator.from(group.oldestUnheld(Number.MAX_SAFE_INTEGER)).find(row => row.owner !== undefined)?.deliveredMs
}
