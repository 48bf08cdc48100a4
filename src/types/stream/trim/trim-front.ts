// The entries at the front that no group needs are counted by rank, so a trim of a long acknowledged backlog lists and
// reads none of them. Only what lies behind the first needed entry is searched.

import { ID_MAX } from '../../../base/stream-id.js'
import { GROUPS_MIN } from '../groups/group-search.js'
import { CHUNK_MAX, findTrimmable, lastFreeId, removableOf } from './trim-search.js'
import type { Trimmable, TrimQuery } from './trim-search.js'

/** As findTrimmable(). @throws PageMiss */
export function findTrimmableFromFront(query: TrimQuery): Trimmable {
  const { stream, from } = query
  const removable = removableOf(query)
  // Among very many groups only the search lets other clients run.
  if (Math.min(removable, stream.length) <= CHUNK_MAX || stream.groupCount >= GROUPS_MIN || stream.rank(from) > 0) {
    return findTrimmable(query)
  }
  const end = lastFreeId(query)
  const candidates = end === undefined ? 0 : Math.min(removable, stream.length - stream.countAfter(end))
  const leading = Math.min(candidates, finishedCount(query))
  if (leading === candidates) return { leading, free: [], removable: removable - leading, end, next: undefined }
  if (leading <= CHUNK_MAX) return findTrimmable(query)
  const next = stream.idAtRank(leading)
  // This search does not yield, because it would begin anew whenever an acknowledgement moved its start.
  return stream.rows.misses.blocking(() => findTrimmable({ ...query, leading, from: next }))
}

/** How many entries precede the first one that a group has pending or has not delivered. */
function finishedCount({ stream }: TrimQuery): number {
  const { firstId } = stream
  let count = stream.length
  for (const group of stream.groups()) {
    // Pending entries that were trimmed earlier do not count.
    const [pending] = group.pendingRange(firstId, ID_MAX)
    if (pending !== undefined) count = Math.min(count, stream.rank(pending.id))
    if (group.isIndexed) count = Math.min(count, stream.length - stream.countAfter(group.lastDeliveredId))
  }
  return count
}
