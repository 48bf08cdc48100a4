// Finds the group with the most unread and pending entries, which MAXBACKLOG limits.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import type { Stream } from '../../stream/stream.js'
import type { StreamPolicy } from './stream-policy.js'

/** So many are loaded anyway, and the first name among equals can be told. */
const LOADED_MAX = 1024

export interface SlowestGroup {
  /** Undefined if no group has a backlog. */
  readonly name: string | undefined
  readonly backlog: number
}

const NOBODY: SlowestGroup = { name: undefined, backlog: 0 }

function backlogOf(group: StreamGroup): number {
  return group.lag() + group.pendingCount
}

/** @throws PageMiss */
export function slowestGroup(stream: StreamValue): SlowestGroup {
  if (stream.groupCount > LOADED_MAX) return slowestScheduling(stream as Stream, slowestByFigures(stream as Stream))
  let { name, backlog } = NOBODY
  for (const group of stream.groups()) {
    const own = backlogOf(group)
    if (own > backlog) [name, backlog] = [group.name, own]
  }
  return { name, backlog }
}

/** Visits only the scheduling groups that may be slower than those before them. None lags more than a plain one. */
function slowestScheduling(stream: Stream, slowest: SlowestGroup): SlowestGroup {
  let { name, backlog } = slowest
  let [lastId, lag]: [StreamId | undefined, number] = [undefined, 0]
  const candidates: { number: number; bound: number }[] = []
  stream.groupTable.eachFigures(figures => {
    if (!figures.isScheduling || stream.length + figures.pendingAtMost <= backlog) return
    const id = figures.lastDeliveredId
    if (lastId === undefined || compareIds(id, lastId) !== 0) [lastId, lag] = [id, stream.countAfter(id)]
    candidates.push({ number: figures.number, bound: lag + figures.pendingAtMost })
  })
  for (const { number, bound } of candidates.sort((a, b) => b.bound - a.bound)) {
    if (bound <= backlog) break
    stream.groupTable.visit(number, group => {
      const own = backlogOf(group)
      if (own > backlog) [name, backlog] = [group.name, own]
    })
  }
  return { name, backlog }
}

/** Of the groups that are not scheduling. It counts the lag only of a group that is behind all with more pending. */
function slowestByFigures(stream: Stream): SlowestGroup {
  const { groupTable } = stream
  groupTable.countPending()
  const lastByPending = new Map<number, { readonly id: StreamId; readonly number: number }>()
  groupTable.eachFigures(figures => {
    const last = lastByPending.get(figures.pendingAtMost)
    if (!figures.isScheduling && (last === undefined || figures.isBefore(last.id)))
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
  if (stream.object === undefined) return slowestGroup(stream)
  const known = policy.slowest
  if (known !== undefined && known.backlog <= enough) return known
  const group = known?.name === undefined ? undefined : stream.group(known.name)
  if (group !== undefined && backlogOf(group) === known!.backlog) return known!
  return (policy.slowest = slowestGroup(stream))
}
