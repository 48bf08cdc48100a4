// Where an entry stands in a group, for XSTATUS and XCANCEL. Nothing here changes the group.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../accessors.js'
import { Queue } from '../scheduler/hold.js'
import { subQueueOf, tenantOf } from '../scheduler/route.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { isAheadOf } from '../scheduler/unread-runs.js'

export type EntryStatus = 'waiting' | 'running' | 'cancelled' | 'ended'

/** A pending entry takes precedence over an unread entry with the same ID. @throws PageMiss */
export function statusOf(stream: StreamValue, group: StreamGroup, id: StreamId): EntryStatus {
  const row = group.pending(id)
  if (row === undefined) return unreadStatusOf(stream, group, id)
  const scheduler = deliveryOf(group)?.scheduler
  if (scheduler?.marks.isCancelled(id) === true) return 'cancelled'
  if (row.owner !== undefined) return 'running'
  const hasEnded = scheduler !== undefined && (scheduler.holdOf(id)?.queue === Queue.Dead || scheduler.isPurged(id))
  return hasEnded || !group.hasEntry(id) ? 'ended' : 'waiting'
}

function unreadStatusOf(stream: StreamValue, group: StreamGroup, id: StreamId): EntryStatus {
  if (compareIds(id, group.lastDeliveredId) <= 0) return 'ended'
  const delivery = deliveryOf(group)
  const isAhead = isAheadOf(group, id)
  const entry = isAhead || delivery!.scheduler.backlog.has(id) ? stream.get(id) : undefined
  if (entry === undefined) return 'ended'
  if (delivery === undefined) return 'waiting'
  const { scheduler, router } = delivery
  if (isAhead && scheduler.skips.has(id)) return 'cancelled'
  if (scheduler.purges.coversByFormerField(id, entry.bytes, entry.from, entry.to)) return 'ended'
  const route = router.routeIfAccepted(entry.bytes, entry.from, entry.to)
  return route === undefined || scheduler.purges.covers(tenantOf(subQueueOf(route)), id) ? 'ended' : 'waiting'
}
