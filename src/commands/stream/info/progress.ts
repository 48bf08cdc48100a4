// How far a group has read, as XINFO GROUPS and XINFO STREAM FULL tell it.

import { ageOfId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { subtractCounts } from '../../../types/stream/count.js'
import type { Count, StreamGroup } from '../../../types/stream/stream-api.js'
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

export interface GroupRow {
  readonly name: string
  readonly consumerCount: number
  readonly pendingCount: number
  readonly lastDeliveredId: StreamId
  readonly entriesRead: Count | undefined
  /** Undefined also for a group that was dropped in the middle of a long reply. */
  readonly lag: Count | undefined
  /** In milliseconds, if there is such an entry: since a delivery the clock tells, since an addition the entry's ID. */
  readonly pendingAge: number | undefined
  readonly undeliveredAge: number | undefined
}

export function groupRowOf(
  group: StreamGroup,
  { exactLag, nowMs }: InfoFacts,
  withAges: boolean,
  pendingCount = group.pendingCount,
): GroupRow {
  const { name, consumerCount, lastDeliveredId, dropped } = group
  const ownRead = exactLag ? group.position : group.entriesRead
  const pendingSinceMs = withAges && !dropped ? oldestDeliveryMs(group) : undefined
  const undelivered = withAges && !dropped ? group.firstUndeliveredId() : undefined
  return {
    name,
    consumerCount,
    pendingCount,
    lastDeliveredId,
    entriesRead: !dropped && group.isIndexed ? subtractCounts(group.stream.entriesAdded, group.lag()) : ownRead,
    lag: dropped ? undefined : exactLag ? group.lag() : group.estimatedLag(),
    pendingAge: pendingSinceMs === undefined ? undefined : Math.max(nowMs - pendingSinceMs, 0),
    undeliveredAge: undelivered && ageOfId(undelivered, nowMs),
  }
}

function oldestDeliveryMs(group: StreamGroup): number | undefined {
  return Iterator.from(group.oldestUnheld(Number.MAX_SAFE_INTEGER)).find(row => row.owner !== undefined)?.deliveredMs
}
