// Estimates which unread entries an indexed group delivers in its coming rounds. The estimate only decides what is
// cached, so it may be wrong or out of date.

import { compareIds, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Rows } from '../../../storage/rows.js'
import { tenantOf } from './route.js'
import type { Scheduler } from './scheduler.js'

/** The limits are found anew after this share of the turns that they cover. */
const RENEWED_SHARE = 1 / 3

export class Horizon {
  /** For each sub-queue, its first member beyond the horizon. */
  readonly #limits = new Map<string, StreamId>()
  #turnsTaken = 0

  constructor(
    private readonly scheduler: Scheduler,
    private readonly rows: Rows,
  ) {}

  advance(turns: number): void {
    this.#turnsTaken += turns
  }

  /** Whether a member of the sub-queue is likely to be among the next `turns`. Reads nothing from the store. */
  includes(subQueue: string, id: StreamId, turns: number): boolean {
    if (Math.max(this.#turnsTaken, this.#limits.size) > turns * RENEWED_SHARE) {
      this.#limits.clear()
      this.#turnsTaken = 0
    }
    let limit = this.#limits.get(subQueue)
    if (limit === undefined) this.#limits.set(subQueue, (limit = this.#limitOf(subQueue, turns)))
    return compareIds(id, limit) < 0
  }

  #limitOf(subQueue: string, turns: number): StreamId {
    const { tenants, weights, subQueues } = this.scheduler
    const rounds = Math.ceil(turns / Math.max(tenants.readyCount, 1))
    return (
      this.rows.misses.ifResident(() => subQueues.idAt(subQueue, rounds * weights.of(tenantOf(subQueue)))) ?? ID_MAX
    )
  }
}
