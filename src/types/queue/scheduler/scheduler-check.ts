// Verifying mode: derives the queues, the sub-queues and the ready set of a small group from its holds and routes, and
// asserts that the scheduler and the tenants match the result. The headers of scheduler.ts and tenants.ts state the
// invariants.

import { assert } from '../../../base/assert.js'
import { compareIds, equalIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup } from '../../stream/stream-value.js'
import { deliveryOf } from '../accessors.js'
import { Queue } from './hold.js'
import { laneOf, subQueueOf, tenantOf } from './route.js'
import { sectionOf } from './scheduler.js'
import type { EntryState, Scheduler } from './scheduler.js'
import { Limit } from './tenant.js'

const ENTRIES_MAX = 64

interface Entry extends EntryState {
  readonly id: StreamId
}

/** Call between two commands, on a group that is in memory. */
export function verifyScheduler(group: StreamGroup): void {
  const delivery = deliveryOf(group)
  if (delivery === undefined) return
  const { scheduler } = delivery
  const { backlog, tenants } = scheduler
  assert(tenants.isFlushed, 'whoever changes entries flushes the tenants')
  const hasOutdatedRoutes = (delivery.reindexFrom ?? backlog.unroutedFrom) !== undefined
  if (hasOutdatedRoutes || group.pendingCount + backlog.count > ENTRIES_MAX) return
  const eligible = eligibleAmong(entriesOf(group, scheduler))
  const held = eligible.filter(({ hold }) => hold !== undefined)
  const queued = Object.values(Queue).reduce((sum: number, queue) => sum + scheduler.length(queue), 0)
  assert(held.length === queued, 'only eligible entries are in the queues of their holds')
  for (const { id, hold } of held) assert(scheduler.isQueued(id, hold!), 'an eligible held entry is in its queue')
  const members = eligible.filter(entry => subQueueOf(entry.route) !== '' && sectionOf(entry) !== undefined)
  assert(members.length === scheduler.subQueues.count, 'only entries that await a turn are in sub-queues')
  for (const member of members) {
    const { id } = scheduler.subQueues.open(subQueueOf(member.route), sectionOf(member), member.id)
    assert(id !== undefined && equalIds(id, member.id), 'an entry that awaits its turn is in its sub-queue')
  }
  const names = [...new Set(members.map(({ route }) => subQueueOf(route)))]
  const ready = names.filter(name => tenants.get(tenantOf(name)).limit === Limit.None)
  assert(
    ready.sort().join() === [...tenants.ready()].sort().join(),
    'a sub-queue is ready exactly when it has members and its tenant is within its limits',
  )
}

/** The group's indexed unread entries and pending entries, in ID order. */
function entriesOf(group: StreamGroup, scheduler: Scheduler): Entry[] {
  const entries: Entry[] = []
  for (const { id, route } of scheduler.backlog.routesFrom(ID_MIN)) {
    entries.push({ id, route, hold: undefined, isUnread: true })
  }
  for (const { id } of group.pendingRange(ID_MIN, ID_MAX)) {
    entries.push({ id, route: scheduler.routeOf(id), hold: scheduler.holdOf(id), isUnread: false })
  }
  return entries.sort((a, b) => compareIds(a.id, b.id))
}

function eligibleAmong(entries: readonly Entry[]): Entry[] {
  const waits = ({ hold, isUnread }: Entry): boolean => isUnread || hold !== undefined
  const busyLanes = new Set(entries.filter(entry => !waits(entry)).map(({ route }) => laneOf(route)))
  return entries.filter(waits).filter(({ route }) => {
    const lane = laneOf(route)
    const isEligible = lane === '' || !busyLanes.has(lane)
    busyLanes.add(lane)
    return isEligible
  })
}
