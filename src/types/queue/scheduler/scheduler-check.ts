// Derives the lanes, the queues, the sub-queues and the tenants of a group from its holds and routes, and asserts that
// the scheduler matches the result. The headers of scheduler.ts and tenants.ts state the invariants.

import { assert } from '../../../base/assert.js'
import { equalIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup } from '../../stream/stream-value.js'
import { deliveryOf } from '../accessors.js'
import { Queue } from './hold.js'
import { isValueKey, laneOf, subQueueOf, tenantOf } from './route.js'
import { laneSectionOf, sectionOf } from './scheduler.js'
import type { EntryState, Scheduler } from './scheduler.js'
import { Limit, Tenant } from './tenant.js'
import type { Tenants } from './tenants.js'

/** Call between two commands, on a group that is in memory. @param entriesMax a larger group is not checked */
export function verifyScheduler(group: StreamGroup, entriesMax = Infinity): void {
  const delivery = deliveryOf(group)
  if (delivery === undefined) return
  const { scheduler } = delivery
  const { backlog, lanes, subQueues } = scheduler
  assert(scheduler.tenants.isFlushed, 'whoever changes entries flushes the tenants')
  if (group.pendingCount + backlog.count > entriesMax) return
  const counts = { held: 0, queued: 0, ordered: 0, members: 0 }
  const tenants = new Map<string, Tenant>()
  for (const [id, state] of entriesOf(group, scheduler)) {
    const { hold, isUnread, route } = state
    const [lane, subQueue, section] = [laneOf(route), subQueueOf(route), sectionOf(state)]
    assert(!isUnread || !(backlog.isAhead(id) || group.pending(id)), 'the backlog has only indexed, unread entries')
    assert(lane === '' || lanes.has(lane, laneSectionOf(state), id), 'an ordered entry is in its lane')
    counts.ordered += Number(lane !== '')
    const isEligible = lane === '' || equalIds(scheduler.eligibleIn(lane) ?? ID_MIN, id)
    if (hold !== undefined) {
      const isQueued = Object.values(Queue).includes(hold.queue) && scheduler.isQueued(id, hold)
      const awaitsRoute = route === '' && delivery.reindexFrom !== undefined
      assert(isQueued === isEligible || awaitsRoute, 'a held entry is in its queue exactly when it is eligible')
      counts.held++
      counts.queued += Number(isQueued)
    }
    if (subQueue === '') continue
    const key = tenantOf(subQueue)
    const tenant = tenants.getOrInsertComputed(key, () => new Tenant(key, 0))
    tenant[isUnread || hold !== undefined ? 'waiting' : 'inFlight']++
    if (!isEligible || section === undefined) continue
    assert(subQueues.has(subQueue, section, id), 'an entry that awaits its turn is in its sub-queue')
    tenant.level(subQueue[0]).count++
    counts.members++
  }
  const queued = Object.values(Queue).reduce((sum: number, queue) => sum + scheduler.length(queue), 0)
  assert(counts.held === scheduler.heldCount, 'only pending entries without an owner are held')
  assert(counts.queued === queued, 'only eligible entries are in the queues of their holds')
  assert(counts.ordered === lanes.count, 'only ordered entries are in lanes')
  assert(counts.members === subQueues.count, 'only entries that await a turn are in sub-queues')
  verifyTenants(scheduler.tenants, tenants)
}

/** The group's indexed unread entries and pending entries. */
function* entriesOf(group: StreamGroup, scheduler: Scheduler): Generator<[StreamId, EntryState]> {
  for (const { id, route } of scheduler.backlog.routesFrom(ID_MIN))
    yield [id, { route, hold: undefined, isUnread: true }]
  for (const { id, owner } of group.pendingRange(ID_MIN, ID_MAX)) {
    yield [id, { route: scheduler.routeOf(id), hold: owner ? undefined : scheduler.holdOf(id), isUnread: false }]
  }
}

function verifyTenants(tenants: Tenants, derived: ReadonlyMap<string, Tenant>): void {
  const countsOf = ({ waiting, inFlight, levels }: Tenant): string =>
    [waiting, inFlight, ...levels.flatMap(({ level, count }) => (count > 0 ? [level + count] : [])).sort()].join()
  let [ready, refills] = [0, 0]
  const byLimit = [0, 0, 0, 0]
  for (const key of new Set([...derived.keys(), ...tenants.keysFrom('', Infinity)])) {
    const [stored, expected = new Tenant(key, 0)] = [tenants.get(key), derived.get(key)]
    assert(isValueKey(key) && countsOf(stored) === countsOf(expected), 'a tenant counts its entries')
    assert(stored.used >= 0 && stored.used < Infinity && stored.limit in byLimit, 'a tenant has a valid state')
    assert(stored.refillMs === 0 || tenants.hasRefill(stored), 'a tenant that waits for a time is refreshed then')
    refills += Number(stored.refillMs > 0)
    byLimit[stored.limit]++
    for (const level of stored.levels) {
      const isReady = level.count > 0 && stored.limit === Limit.None
      assert(
        isReady ? tenants.isPlaced(stored, level) : level.storedPlace === '',
        'a sub-queue is ready exactly when it has members and its tenant is within its limits',
      )
      ready += Number(isReady)
    }
  }
  assert(ready === tenants.readyCount && refills === tenants.refillCount, 'only tenants are ready or refreshed')
  for (const limit of [Limit.InFlight, Limit.Rate, Limit.Pause]) {
    assert(byLimit[limit] === tenants.limitedCount(limit), 'the tenants at a limit are counted')
  }
}
