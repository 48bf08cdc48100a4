// Removes what XTENANT PURGE has ended, in bounded steps. It follows the index, which tells the tenant of each entry.

import { compareIds, formatId, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { Backlog } from '../../../types/queue/scheduler/backlog.js'
import { PURGE_BY, PURGE_FROM } from '../../../types/queue/scheduler/purges.js'
import { subQueueOf, tenantOf } from '../../../types/queue/scheduler/route.js'
import type { Scheduler } from '../../../types/queue/scheduler/scheduler.js'
import type { PolicyOutcome } from './policy-outcome.js'

export const PURGE_RUNS = 'TRYAGAIN The group has yet to remove the entries of an earlier XTENANT PURGE'

/** Whether the group cannot move to `id` before a purge has ended. */
export function awaitsPurge(delivery: GroupDelivery | undefined, id: StreamId): boolean {
  const purgedTo = delivery?.scheduler.purges.to
  return purgedTo !== undefined && compareIds(id, purgedTo) < 0
}

/** Looking at an entry costs far less than removing it. */
const SEEN_PER_REMOVED = 4

/** The first ID whose route is not known yet; undefined if there is none. */
function routedEnd(backlog: Backlog): StreamId | undefined {
  // After a change of the routing options, the entries of the gap may have tenants.
  if (backlog.unroutedFrom !== undefined && backlog.gap !== undefined) return ID_MIN
  return backlog.unroutedFrom ?? (backlog.tailCount > 0 ? nextId(backlog.reach) : undefined)
}

export function hasPurgeWork({ purges: { from }, backlog }: Scheduler): boolean {
  if (from === undefined) return false
  const end = routedEnd(backlog)
  return end === undefined || compareIds(from, end) < 0
}

/** Removes up to `max` unread entries, and as many that ORDERBY has set aside. */
export function purgeSome(outcome: PolicyOutcome, max: number): void {
  const { scheduler, policy } = outcome.delivery
  if (!hasPurgeWork(scheduler)) return
  const { purges, backlog } = scheduler
  if (purges.field === undefined && policy.fairBy !== undefined) outcome.setValue(PURGE_BY, policy.fairBy)
  const [from, to] = [purges.from!, purges.to!]
  let next = routedEnd(backlog)
  const select = <T extends { id: StreamId }>(items: Iterable<T>, isPurged: (item: T) => boolean): StreamId[] => {
    const ids: StreamId[] = []
    let seen = 0
    for (const item of items) {
      const { id } = item
      if (compareIds(id, to) > 0 || (next !== undefined && compareIds(id, next) >= 0)) break
      if (ids.length === max || seen++ === SEEN_PER_REMOVED * max) {
        next = id
        break
      }
      if (isPurged(item)) ids.push(id)
    }
    return ids
  }
  const unread = select(backlog.routesFrom(from), ({ id, route }) => purges.covers(tenantOf(subQueueOf(route)), id))
  const heldEntries = scheduler.heldFrom(from).map(id => ({ id }))
  const held = select(heldEntries, ({ id }) => scheduler.isPurged(id))
  outcome.drop(unread)
  for (const id of held) outcome.ack(id)
  if (next === undefined || compareIds(next, to) > 0) outcome.endPurges()
  else outcome.setValue(PURGE_FROM, formatId(next))
}
