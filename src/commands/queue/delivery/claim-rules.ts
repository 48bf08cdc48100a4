// What a delivery policy changes about one XCLAIM, XAUTOCLAIM or history read.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { Allowance } from '../../../types/queue/scheduler/allowance.js'
import type { PelMatches, Pending } from '../../../types/stream/stream-api.js'
import type { ClaimRules } from '../../stream/extension.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { failExhausted, wakeLimitedReaders } from './failures.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { PolicyOutcome } from './policy-outcome.js'

export class PolicyClaim implements ClaimRules {
  #exhausted: Pending[] = []
  readonly #forced: StreamId[] = []
  /** The claims that count against the limits. */
  #charged: StreamId[] = []
  #allowance: Allowance | undefined

  constructor(
    private readonly ctx: CommandContext,
    private readonly target: KeyedGroup,
    private readonly delivery: GroupDelivery,
    private readonly consumer: string,
    private readonly justId: boolean,
  ) {}

  get claimsOnce(): boolean {
    return this.delivery.hasPolicy
  }

  admits(id: StreamId, row: Pending | undefined, setsCount: boolean): boolean {
    const { marks, skips } = this.delivery.scheduler
    if (row === undefined) {
      if (skips.has(id)) return false
      if (this.delivery.policy.orderBy !== undefined || this.delivery.isIndexed) this.#forced.push(id)
      return true
    }
    if (!this.delivery.mayClaim(row, this.ctx.nowMs)) return false
    const renews = this.justId && row.owner?.name === this.consumer
    const isLast = marks.isCancelled(id) || this.delivery.isRewound(id)
    const ends = isLast ? !renews : !this.justId && !setsCount && this.delivery.isExhausted(row)
    if (!ends) return this.#isAllowed(row)
    this.#exhausted.push(row)
    return false
  }

  /** JUSTID only renews or transfers a delivery, unless the entry has no owner. */
  #isAllowed({ id, owner }: Pending): boolean {
    if (this.justId && owner !== undefined) return true
    this.#allowance ??= new Allowance(this.delivery, this.ctx.nowMs)
    if (!this.#allowance.takePending(id, owner === undefined)) return false
    this.#charged.push(id)
    return true
  }

  /** An entry that is deleted in flight keeps its ORDERBY value busy, so its owner can still renew it. */
  renewsDeleted(row: Pending | undefined): boolean {
    return this.justId && row?.owner?.name === this.consumer && this.delivery.scheduler.isOrdered(row.id)
  }

  /** For the same reason, others remove it only once it is idle. */
  keepsDeleted(id: StreamId, minIdleMs: number): boolean {
    if (!this.delivery.scheduler.isOrdered(id)) return false
    return this.target.group.pending(id)?.isIdle(this.ctx.nowMs, minIdleMs) === false
  }

  filter({ claims, deletedIds, next, rowsLeft }: PelMatches, minIdleMs: number): PelMatches {
    const admitted = claims.filter(({ row }) => this.admits(row.id, row, false))
    const last = this.justId ? -1 : admitted.findIndex(({ row }) => this.delivery.isLastAttempt(row.id, row.deliveries))
    const end = last < 0 ? admitted.length : Math.max(last, 1)
    this.#charged = this.#charged.slice(0, end)
    const cut = admitted.at(end)?.row.id
    // The next call deals with all that lies behind the cursor, however far this search has looked.
    const isBefore = (id: StreamId): boolean => cut === undefined || compareIds(id, cut) < 0
    this.#exhausted = this.#exhausted.filter(({ id }) => isBefore(id))
    return {
      claims: admitted.slice(0, end),
      deletedIds: deletedIds.filter(id => isBefore(id) && !this.keepsDeleted(id, minIdleMs)),
      next: cut ?? next,
      rowsLeft,
    }
  }

  rereads(row: Pending): 'shared' | 'alone' | 'never' {
    if (!this.delivery.isSpent(row)) return this.delivery.isLastAttempt(row.id, row.deliveries) ? 'alone' : 'shared'
    this.#exhausted.push(row)
    return 'never'
  }

  after(): void {
    const { ctx, target, delivery } = this
    PolicyOutcome.record(ctx, target, outcome => {
      for (const id of this.#forced) outcome.setRoute(id, delivery.routeFor(target.group.entry(id), false))
      if (this.#forced.length > 0) raiseLowWaterMark(outcome)
      if (delivery.policy.ratePer !== undefined || delivery.scheduler.limits.count > 0)
        outcome.serve(
          this.#charged.map(id => ({ id, route: '' })),
          false,
        )
      outcome.charge(this.#charged.length)
    })
    failExhausted(ctx, target, this.#exhausted)
    wakeLimitedReaders(ctx, target.key, target.group)
  }
}
