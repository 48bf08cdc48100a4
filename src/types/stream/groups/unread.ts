// Which entries a group still needs, for deletions that must spare them. An indexed group has finished some of the
// entries after its last delivered ID, and may never need others.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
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
