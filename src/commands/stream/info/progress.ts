// How far a group has read, as XINFO GROUPS and XINFO STREAM FULL tell it.

import { ageOfId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { subtractCounts } from '../../../types/stream/count.js'
import type { StreamGroup, Count } from '../../../types/stream/stream-api.js'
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
  reply.latin1('entries-read')
  const isIndexed = !group.dropped && group.isIndexed
  if (isIndexed) writeCount(reply, subtractCounts(group.stream.entriesAdded, group.lag()))
  else writeCount(reply, exactLag ? group.position : group.entriesRead)
  reply.latin1('lag')
  if (group.dropped) reply.nullBulk()
  else writeCount(reply, exactLag ? group.lag() : group.estimatedLag())
}

/** In milliseconds, null without such an entry: since a delivery the clock tells, since an addition the entry's ID. */
export function writeAges(reply: Reply, group: StreamGroup, { nowMs }: InfoFacts): void {
  const pendingSinceMs = group.dropped ? undefined : oldestDeliveryMs(group)
  const undelivered = group.dropped ? undefined : group.firstUndeliveredId()
  reply.latin1('oldest-pending-age')
  writeCount(reply, pendingSinceMs === undefined ? undefined : Math.max(nowMs - pendingSinceMs, 0))
  reply.latin1('oldest-undelivered-age')
  writeCount(reply, undelivered && ageOfId(undelivered, nowMs))
}

function oldestDeliveryMs(group: StreamGroup): number | undefined {
  for (const row of group.oldestUnheld(Number.MAX_SAFE_INTEGER)) if (row.owner !== undefined) return row.deliveredMs
  return undefined
}

function writeCount(reply: Reply, count: Count | undefined): void {
  if (count === undefined) reply.nullBulk()
  else reply.integer(count)
}
