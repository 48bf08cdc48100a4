// Which entries a group still needs, for deletions that must spare them. An indexed group has finished some of the
// entries after its last delivered ID, and never needs those that its FILTER excludes.

import { compareIds, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { eachAmong } from '../id-order.js'
import type { Backlog } from '../../queue/scheduler/backlog.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'

/** The last ID that the group has looked at. */
export function reachOf(group: StreamGroup): StreamId {
  return group.isIndexed ? group.delivery!.scheduler.backlog.reach : group.lastDeliveredId
}

/** Whether the group has yet to look at this ID. */
export function isAheadOf(group: StreamGroup, id: StreamId): boolean {
  return group.isIndexed ? group.delivery!.scheduler.backlog.isAhead(id) : compareIds(id, group.lastDeliveredId) > 0
}

/** The group needs every entry after it. */
export function needsAllAfter(group: StreamGroup): StreamId {
  return group.delivery?.policy.filter === undefined ? reachOf(group) : ID_MAX
}

/** Whether the group has yet to deliver an entry with this ID for the first time. */
export function isUnread(group: StreamGroup, id: StreamId): boolean {
  const { delivery } = group
  if (compareIds(id, group.lastDeliveredId) <= 0) return false
  if (delivery?.isIndexed !== true) return true
  const { backlog } = delivery.scheduler
  if (!backlog.isAhead(id)) return backlog.has(id)
  const entry = group.entry(id)
  return entry === undefined || delivery.router.accepts(entry)
}

/** True only if neededAmong() would give nothing. It reads nothing, and costs far less. */
export function needsNoneOf(group: StreamGroup, ids: readonly StreamId[]): boolean {
  return !group.isIndexed && !group.mayHavePending(ids[0], ids[ids.length - 1])
}

/** Those of `ids`, which ascend, that are pending, or unread in an indexed group. */
export function neededAmong(group: StreamGroup, ids: readonly StreamId[]): StreamIdList {
  const pending = group.pendingAmong(ids)
  if (group.delivery?.isIndexed !== true) return pending
  const isPending = eachAmong(ids, pending)
  const needed = new StreamIdList()
  for (const [i, id] of ids.entries()) if (isPending[i] || isUnread(group, id)) needed.push(id)
  return needed
}

/** The first rank from `rank` on that is not in a run of entries which one backlog holds. O(log² n) per backlog. */
export function skipUnread(stream: StreamValue, rank: number): number {
  if (stream.policy?.hasIndexedGroups !== true) return rank
  for (const { delivery } of stream.groups()) {
    const backlog = delivery?.scheduler.backlog
    if (backlog !== undefined && backlog.count > 0) rank += runLength(stream, backlog, rank)
  }
  return rank
}

function runLength(stream: StreamValue, backlog: Backlog, rank: number): number {
  if (rank >= stream.length) return 0
  const first = stream.idAtRank(rank)
  if (!backlog.has(first)) return 0
  const start = backlog.rank(first)
  const isRun = (length: number): boolean =>
    rank + length < stream.length && backlog.rank(stream.idAtRank(rank + length)) - start >= length
  let [low, step] = [0, 1]
  for (; isRun(low + step); step *= 2) low += step
  for (; step >= 1; step /= 2) if (isRun(low + step)) low += step
  return low
}
