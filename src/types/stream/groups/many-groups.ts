// Questions about all groups of a stream. A few groups are simply loaded. Among many, their figures answer, and only
// the groups that matter are read.

import { compareIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import type { Stream } from '../stream.js'
import type { GroupFilter } from './group-figures.js'
import { reachOf } from './unread.js'

/** So many groups are loaded, searched and changed in one go. A packed stream has fewer. */
export const GROUPS_AT_ONCE = 64

export function hasManyGroups(stream: StreamValue): stream is Stream {
  return stream.groupCount > GROUPS_AT_ONCE
}

/** Among many groups, one step loads and changes at most so many of those that a question has singled out. */
export const CHOSEN_MAX = 256
const OPENED_AT_ONCE = 512

/**
 * At least the groups that `filter` lets pass, loaded. Undefined if those are more than CHOSEN_MAX.
 * @throws PageMiss, as do all of these
 */
export function fewGroupsWhere(stream: StreamValue, filter: GroupFilter): readonly StreamGroup[] | undefined {
  if (!hasManyGroups(stream)) return stream.groups()
  const numbers = stream.groupTable.numbersWhere(filter)
  return numbers.length > CHOSEN_MAX ? undefined : stream.groupTable.withNumbers(numbers)
}

/** For an estimate or a shortcut: at least the groups that are scheduling, or a few of them if they are many. */
export function someSchedulingGroups(stream: StreamValue): readonly StreamGroup[] {
  if (!hasManyGroups(stream)) return stream.groups()
  const numbers = stream.isExtended ? stream.groupTable.numbersWhere(figures => figures.isScheduling) : []
  return stream.groupTable.withNumbers(numbers.length > CHOSEN_MAX ? numbers.slice(0, GROUPS_AT_ONCE) : numbers)
}

/**
 * One step of the first use of a stream's groups, for background work that reads with blocking. True when it is over.
 * @param turn counts the calls. Each does more, so that the work ends even if the stream is unloaded now and then.
 */
export function openSomeGroups(stream: StreamValue, turn: number): boolean {
  return !hasManyGroups(stream) || stream.groupTable.openSome(OPENED_AT_ONCE + turn)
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
export function eachExtendedGroup(
  stream: StreamValue,
  visit: (group: StreamGroup) => void,
  filter: GroupFilter = figures => figures.isExtended,
): void {
  if (!hasManyGroups(stream)) for (const group of stream.groups()) visit(group)
  else {
    const { groupTable, rows } = stream
    groupTable.open()
    rows.misses.disarm()
    groupTable.visitWhere(filter, visit)
  }
}

export function hasPendingEntries(stream: StreamValue): boolean {
  if (!hasManyGroups(stream)) return stream.groups().some(group => group.pendingCount > 0)
  stream.groupTable.countPending()
  return stream.groupTable.numbersWhere(figures => figures.pendingAtMost > 0).length > 0
}

/** The groups that a question is about: all, or those that hold retention back. */
export type Among = 'all' | 'holding'

export function isAmong(among: Among, group: Pick<StreamGroup, 'holdsBack'>): boolean {
  return among === 'all' || group.holdsBack
}

/** Whether `test` holds for a group. Among many, it reads none. */
export function someGroup(
  stream: StreamValue,
  test: (holdsBack: boolean, mayHavePending: boolean) => boolean,
): boolean {
  if (!hasManyGroups(stream)) return stream.groups().some(group => test(group.holdsBack, group.pendingCount > 0))
  let isFound = false
  stream.groupTable.eachFigures(figures => (isFound ||= test(figures.holdsBack, figures.pendingAtMost > 0)))
  return isFound
}

/** The last ID that all groups have looked at; ID_MAX without groups. */
export function lowestReach(stream: StreamValue, among: Among = 'all'): StreamId {
  let lowest = ID_MAX
  const lower = (id: StreamId): void => void (compareIds(id, lowest) < 0 && (lowest = id))
  if (hasManyGroups(stream))
    stream.groupTable.eachFigures(
      figures => figures.isBefore(lowest) && isAmong(among, figures) && lower(figures.reach),
    )
  else for (const group of stream.groups()) if (isAmong(among, group)) lower(reachOf(group))
  return lowest
}

/** The lowest last delivered ID; ID_MAX without groups. */
export function lowestDelivered(stream: StreamValue): StreamId {
  let lowest = ID_MAX
  const lower = (id: StreamId): void => void (compareIds(id, lowest) < 0 && (lowest = id))
  if (!hasManyGroups(stream)) for (const group of stream.groups()) lower(group.lastDeliveredId)
  else stream.groupTable.eachFigures(figures => figures.isBefore(lowest) && lower(figures.lastDeliveredId))
  return lowest
}

/** At least so many entries at the front are needed by no group. Reads no group. */
export function finishedAtLeast(stream: Stream, among: Among = 'all'): number {
  const { firstId } = stream
  let [delivered, pending] = [ID_MAX, ID_MAX]
  stream.groupTable.eachFigures(figures => {
    if (!isAmong(among, figures)) return
    if (figures.isBefore(delivered)) delivered = figures.lastDeliveredId
    if (pending === ID_MIN || !figures.mayHavePending(firstId, pending)) return
    const { pendingFrom } = figures
    if (compareIds(pendingFrom, pending) < 0) pending = compareIds(pendingFrom, firstId) <= 0 ? ID_MIN : pendingFrom
  })
  return Math.min(stream.length - stream.countAfter(delivered), stream.rank(pending))
}
