// What PAUSE, RATE and the limits of the tenants leave to one command. It changes nothing in the group.

import type { StreamId } from '../../../base/stream-id.js'
import type { GroupDelivery } from '../delivery/group-delivery.js'
import { subQueueOf, tenantOf } from './route.js'
import type { Tenant } from './tenant.js'
import { tokensLeft } from './token-bucket.js'

export interface TenantShare {
  readonly tenant: Tenant
  tokens: number
  /** Entries that may enter flight. */
  room: number
}

export class Allowance {
  /** Deliveries left to the whole group. */
  tokens: number
  #shares: Map<string, TenantShare> | undefined

  /** @param noAck its deliveries do not stay in flight */
  constructor(
    private readonly delivery: GroupDelivery,
    private readonly nowMs: number,
    private readonly noAck = false,
  ) {
    this.tokens = delivery.tokensLeft(nowMs)
  }

  shareOf(key: string): TenantShare {
    const shares = (this.#shares ??= new Map())
    let share = shares.get(key)
    if (share === undefined) {
      const { tenants, limits } = this.delivery.scheduler
      const [tenant, { pausedUntil = 0, rate, maxPending = Infinity }] = [tenants.peek(key), limits.of(key)]
      const tokens = pausedUntil > this.nowMs ? 0 : rate === undefined ? Infinity : tokensLeft(tenant, rate, this.nowMs)
      shares.set(key, (share = { tenant, tokens, room: maxPending - tenant.inFlight }))
    }
    return share
  }

  /** Counts a delivery if it is allowed. @param entersFlight false when it has an owner already */
  take(share: TenantShare | undefined, entersFlight: boolean): boolean {
    if (this.tokens < 1) return false
    if (share !== undefined) {
      if (share.tokens < 1 || (entersFlight && share.room < 1)) return false
      share.tokens--
      if (entersFlight && !this.noAck) share.room--
    }
    this.tokens--
    return true
  }

  /** As take(), for a pending entry. */
  takePending(id: StreamId, entersFlight: boolean): boolean {
    const subQueue = this.delivery.limitsTenants ? subQueueOf(this.delivery.scheduler.routeOf(id)) : ''
    return this.take(subQueue === '' ? undefined : this.shareOf(tenantOf(subQueue)), entersFlight)
  }
}
