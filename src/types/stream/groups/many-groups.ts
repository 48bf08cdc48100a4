// Questions about all groups of a stream. A few groups are simply loaded. Among many, their figures answer, and only
// the groups that matter are read.

import { compareIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import type { Stream } from '../stream.js'
import type { GroupFigures } from './group-figures.js'
import { reachOf } from './unread.js'

/** So many groups are loaded, searched and changed in one go. A packed stream has fewer. */
export const GROUPS_AT_ONCE = 64

export function hasManyGroups(stream: StreamValue): stream is Stream {
  return stream.groupCount > GROUPS_AT_ONCE
}

/** At least those whose extension is scheduling, loaded. @throws PageMiss, as do all of these */
export function maybeSchedulingGroups(stream: StreamValue): readonly StreamGroup[] {
  if (!hasManyGroups(stream)) return stream.groups()
  return stream.isExtended ? stream.groupTable.where(figures => figures.isScheduling) : []
}

/** Whether `test` holds for one of at least those with an extension. It must not keep the group. */
export function someExtendedGroup(stream: StreamValue, test: (group: StreamGroup) => boolean): boolean {
  if (!hasManyGroups(stream)) return stream.groups().some(test)
  const { groupTable } = stream
  let holds = false
  for (const number of groupTable.numbersWhere(figures => figures.isExtended)) {
    groupTable.visit(number, group => void (holds = test(group)))
    if (holds) break
  }
  return holds
}

/** As someExtendedGroup(), to the end. `visit` may change the group, so the command is not retried afterwards. */
export function eachExtendedGroup(stream: StreamValue, visit: (group: StreamGroup) => void): void {
  if (!hasManyGroups(stream)) for (const group of stream.groups()) visit(group)
  else {
    const { groupTable, rows } = stream
    groupTable.open()
    rows.misses.disarm()
    groupTable.visitWhere(figures => figures.isExtended, visit)
  }
}

export function hasPendingEntries(stream: StreamValue): boolean {
  if (!hasManyGroups(stream)) return stream.groups().some(group => group.pendingCount > 0)
  stream.groupTable.countPending()
  return stream.groupTable.numbersWhere(figures => figures.pendingAtMost > 0).length > 0
}

/** The last ID that all groups have looked at; ID_MAX without groups. */
export function lowestReach(stream: StreamValue): StreamId {
  let lowest = ID_MAX
  const lower = (figures: GroupFigures): void => {
    if (!figures.isScheduling && figures.isBefore(lowest)) lowest = figures.lastDeliveredId
  }
  if (hasManyGroups(stream)) stream.groupTable.eachFigures(lower)
  for (const group of maybeSchedulingGroups(stream)) if (compareIds(reachOf(group), lowest) < 0) lowest = reachOf(group)
  return lowest
}

/** At least so many entries at the front are needed by no group. Reads no group. */
export function finishedAtLeast(stream: Stream): number {
  const { firstId } = stream
  let [delivered, pending] = [ID_MAX, ID_MAX]
  stream.groupTable.eachFigures(figures => {
    if (figures.isBefore(delivered)) delivered = figures.lastDeliveredId
    if (pending === ID_MIN || !figures.mayHavePending(firstId, pending)) return
    const { pendingFrom } = figures
    if (compareIds(pendingFrom, pending) < 0) pending = compareIds(pendingFrom, firstId) <= 0 ? ID_MIN : pendingFrom
  })
  return Math.min(stream.length - stream.countAfter(delivered), stream.rank(pending))
}
