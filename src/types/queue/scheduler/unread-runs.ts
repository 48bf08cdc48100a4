// Where the entries lie that indexed groups have yet to deliver.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { isAmong, someSchedulingGroups } from '../../stream/groups/many-groups.js'
import type { Among } from '../../stream/groups/many-groups.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { deliveryOf, policyOf } from '../accessors.js'
import type { Backlog } from './backlog.js'

/** Whether the group has yet to look at this ID. */
export function isAheadOf(group: StreamGroup, id: StreamId): boolean {
  return group.isIndexed ? deliveryOf(group)!.scheduler.backlog.isAhead(id) : compareIds(id, group.lastDeliveredId) > 0
}

/** The first rank from `rank` on that is not in a run of entries which one backlog holds. O(log² n) per backlog. */
export function skipUnread(stream: StreamValue, rank: number, among: Among = 'all'): number {
  if (policyOf(stream)?.hasIndexedGroups !== true) return rank
  for (const group of someSchedulingGroups(stream)) {
    const backlog = deliveryOf(group)?.scheduler.backlog
    if (backlog !== undefined && backlog.count > 0 && isAmong(among, group)) rank += runLength(stream, backlog, rank)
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
