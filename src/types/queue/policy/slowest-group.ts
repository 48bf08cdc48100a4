// Finds the group with the most unread and pending entries, which MAXBACKLOG limits. HOLD NO exempts a group.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import type { Stream } from '../../stream/stream.js'
import type { Candidate, SlowestSearch, StreamPolicy } from './stream-policy.js'

/** So many are loaded anyway, and the first name among equals can be told. */
const LOADED_MAX = 1024
/** In about microseconds. */
const EFFORT = { AT_ONCE: 2000, COUNT: 1, VISIT: 30 } as const

export interface SlowestGroup {
  /** Undefined if no group has a backlog. */
  readonly name: string | undefined
  readonly backlog: number
}

const NOBODY: SlowestGroup = { name: undefined, backlog: 0 }

function backlogOf(group: StreamGroup): number {
  return group.holdsBack ? group.lag() + group.pendingCount : 0
}

/** Among many groups that change meanwhile, its backlog may be only an upper bound. @throws PageMiss */
export function slowestGroup(stream: StreamValue, policy: StreamPolicy | undefined): SlowestGroup {
  if (stream.groupCount > LOADED_MAX) {
    const slowest = searchSlowest(stream as Stream, policy)
    if (policy !== undefined) policy.slowestAttempts = 0
    return slowest
  }
  let { name, backlog } = NOBODY
  for (const group of stream.groups()) {
    const own = backlogOf(group)
    if (own > backlog) [name, backlog] = [group.name, own]
  }
  return { name, backlog }
}

/** No group has a larger backlog than the result. The policy keeps the progress for all who ask. @throws PageMiss */
function searchSlowest(stream: Stream, policy: StreamPolicy | undefined): SlowestGroup {
  // Only a stream with a policy has scheduling groups.
  if (policy === undefined) return slowestByFigures(stream)
  if (policy.slowestSearch === undefined) {
    policy.slowestSearch = beginSearch(stream)
    policy.slowestAttempts++
  }
  const search = policy.slowestSearch
  // Each further attempt does more at once, so that steady changes cannot keep it from ending.
  while (!searchSome(stream, search, EFFORT.AT_ONCE * 2 ** policy.slowestAttempts)) stream.rows.misses.yield()
  policy.slowestSearch = undefined
  return { name: search.name, backlog: search.backlog }
}

function beginSearch(stream: Stream): SlowestSearch {
  const { name, backlog } = slowestByFigures(stream)
  const candidates: Candidate[] = []
  stream.groupTable.eachFigures(figures => {
    const { number, isScheduling, pendingAtMost } = figures
    if (isScheduling && figures.holdsBack && stream.length + pendingAtMost > backlog)
      candidates.push({ number, pendingAtMost, lastDeliveredId: figures.lastDeliveredId })
  })
  return { name, backlog, candidates, lengthUntrimmed: stream.length }
}

/** Visits only the groups that may be slower than those before them: none lags more than a plain one. True if done. */
function searchSome(stream: Stream, search: SlowestSearch, effort: number): boolean {
  const { candidates } = search
  // An entry that has gone since the search began may have become pending before.
  const removed = search.lengthUntrimmed - stream.length
  for (let left = effort; candidates.length > 0; candidates.pop()) {
    if ((left -= EFFORT.COUNT) < 0) return false
    const { number, pendingAtMost, lastDeliveredId } = candidates.at(-1)!
    if (stream.countAfter(lastDeliveredId) + pendingAtMost + removed <= search.backlog) continue
    left -= EFFORT.VISIT
    stream.groupTable.visit(number, group => {
      const own = backlogOf(group)
      if (own > search.backlog) [search.name, search.backlog] = [group.name, own]
    })
  }
  return true
}

/** Of the groups that are not scheduling. It counts the lag only of a group that is behind all with more pending. */
function slowestByFigures(stream: Stream): SlowestGroup {
  const { groupTable } = stream
  groupTable.countPending()
  const lastByPending = new Map<number, { readonly id: StreamId; readonly number: number }>()
  groupTable.eachFigures(figures => {
    const last = lastByPending.get(figures.pendingAtMost)
    if (!figures.isScheduling && figures.holdsBack && (last === undefined || figures.isBefore(last.id)))
      lastByPending.set(figures.pendingAtMost, { id: figures.lastDeliveredId, number: figures.number })
  })
  let [slowest, backlog] = [0, 0]
  let lowestId: StreamId | undefined
  for (const [pending, { id, number }] of [...lastByPending].sort(([a], [b]) => b - a)) {
    if (lowestId !== undefined && compareIds(id, lowestId) >= 0) continue
    lowestId = id
    const own = stream.countAfter(id) + pending
    if (own > backlog) [slowest, backlog] = [number, own]
  }
  let name: string | undefined
  if (backlog > 0) groupTable.visit(slowest, group => void (name = group.name))
  return { name, backlog }
}

/**
 * As slowestGroup(), for each addition. Only an addition, or a change that the policy hears of, raises a backlog. So
 * the slowest group stays the slowest until its own backlog falls.
 * @param enough a result up to this may be only an upper bound
 */
export function knownSlowestGroup(stream: StreamValue, policy: StreamPolicy, enough = -1): SlowestGroup {
  if (stream.object === undefined) return slowestGroup(stream, policy)
  if (holds(stream, policy.slowest, enough)) return policy.slowest!
  if (stream.groupCount <= LOADED_MAX) return (policy.slowest = slowestGroup(stream, policy))
  // Only a search without a pause is sure to be exact.
  if (policy.slowestSearch !== undefined) policy.slowest = searchSlowest(stream as Stream, policy)
  if (!holds(stream, policy.slowest, enough)) policy.slowest = searchSlowest(stream as Stream, policy)
  policy.slowestAttempts = 0
  return policy.slowest!
}

function holds(stream: StreamValue, known: SlowestGroup | undefined, enough: number): boolean {
  if (known === undefined) return false
  if (known.backlog <= Math.max(enough, 0)) return true
  const group = known.name === undefined ? undefined : stream.group(known.name)
  return group !== undefined && backlogOf(group) === known.backlog
}
