// Which entries a group still needs, for deletions that must spare them. An indexed group has finished some of the
// entries after its last delivered ID, and may never need others.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { eachAmong } from '../id-order.js'
import type { StreamGroup } from '../stream-value.js'

/** The last ID that the group has looked at. */
export function reachOf(group: StreamGroup): StreamId {
  return group.isIndexed ? group.extension!.reach : group.lastDeliveredId
}

/** The group needs every entry after it. */
export function needsAllAfter(group: StreamGroup): StreamId {
  return group.isIndexed ? group.extension!.needsAllAfter : group.lastDeliveredId
}

/** Whether the group has yet to deliver an entry with this ID for the first time. */
export function isUnread(group: StreamGroup, id: StreamId): boolean {
  return compareIds(id, group.lastDeliveredId) > 0 && (!group.isIndexed || group.extension!.isUnread(id))
}

/** True only if neededAmong() would give nothing. It reads nothing, and costs far less. */
export function needsNoneOf(group: StreamGroup, ids: readonly StreamId[]): boolean {
  return !group.isIndexed && !group.mayHavePending(ids[0], ids[ids.length - 1])
}

/** Those of `ids`, which ascend, that are pending, or unread in an indexed group. */
export function neededAmong(group: StreamGroup, ids: readonly StreamId[]): StreamIdList {
  const pending = group.pendingAmong(ids)
  if (!group.isIndexed) return pending
  const isPending = eachAmong(ids, pending)
  const needed = new StreamIdList()
  for (const [i, id] of ids.entries()) if (isPending[i] || isUnread(group, id)) needed.push(id)
  return needed
}
