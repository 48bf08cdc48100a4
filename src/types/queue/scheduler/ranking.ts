// Finds a group's largest and oldest tenants at a cost that grows neither with their number nor with the backlog.

import { compareIds, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Rows } from '../../../storage/rows.js'
import type { GroupDelivery } from '../delivery/group-delivery.js'
import { NO_VALUE, subQueueOf, tenantOf } from './route.js'
import { Section } from './scheduler.js'
import type { Scheduler } from './scheduler.js'
import type { Tenant } from './tenant.js'

/** Up to so many tenants are all compared. Beyond that, those of so many of the oldest entries, and of a sample. */
const COMPARED_MAX = 1000
const SAMPLES = 256

export interface RankedTenant {
  readonly tenant: Tenant
  readonly waiting: number
  /** Undefined when none of its entries waits for its turn. */
  readonly oldestId: StreamId | undefined
}

/** @throws PageMiss */
export function rankTenants(
  delivery: GroupDelivery,
  { misses }: Rows,
  by: 'size' | 'age',
  max: number,
): RankedTenant[] {
  const { scheduler } = delivery
  const { tenants, backlog } = scheduler
  const plain = delivery.unindexedPlain()
  const keys = new Set(tenants.keysFrom('', tenants.count <= COMPARED_MAX ? COMPARED_MAX : max))
  if (tenants.count > COMPARED_MAX && backlog.count > 0) {
    const sample = (i: number): StreamId => backlog.idAt(Math.floor(((i + 0.5) * backlog.count) / SAMPLES))
    misses.gather(SAMPLES, i => void sample(i))
    const ids = [
      ...backlog.idsFrom(backlog.floor, COMPARED_MAX),
      ...Array.from({ length: SAMPLES }, (_, i) => sample(i)),
    ]
    for (const id of ids) keys.add(tenantOf(subQueueOf(backlog.routeOf(id)!)))
  }
  if (plain.unread + plain.retries > 0) keys.add(NO_VALUE)
  const candidates = [...keys]
  const rank = (key: string): RankedTenant => {
    const tenant = tenants.get(key)
    const oldestId = oldestOf(scheduler, tenant)
    if (key !== NO_VALUE) return { tenant, waiting: tenant.waiting, oldestId }
    return { tenant, waiting: tenant.waiting + plain.unread + plain.retries, oldestId: oldestId ?? plain.firstId }
  }
  misses.gather(candidates.length, i => void rank(candidates[i]))
  const byAge = (a: RankedTenant, b: RankedTenant): number => compareIds(a.oldestId ?? ID_MAX, b.oldestId ?? ID_MAX)
  const bySize = (a: RankedTenant, b: RankedTenant): number => b.waiting - a.waiting
  return candidates
    .map(rank)
    .filter(({ tenant, waiting }) => waiting + tenant.inFlight > 0)
    .sort((a, b) => (by === 'age' ? byAge(a, b) || bySize(a, b) : bySize(a, b) || byAge(a, b)))
    .slice(0, max)
}

function oldestOf({ subQueues, backlog }: Scheduler, { key, levels }: Tenant): StreamId | undefined {
  const heads = levels.flatMap(({ level }) => [
    subQueues.open(level + key, Section.Retry).id,
    subQueues.open(level + key, Section.Held).id,
    subQueues.open(level + key, Section.Unread, backlog.floor).id,
  ])
  return heads.filter(id => id !== undefined).sort(compareIds)[0]
}
