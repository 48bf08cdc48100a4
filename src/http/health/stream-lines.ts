// Gathers the diagnoses of a stream's groups into its lines: one for each of its queues, and up to three for its
// other groups. Those stand for the worst, the one with the most lag, and the one that has waited longest.

import type { ReadyQueue } from '../../types/queue/prefix/ready-queue.js'
import { furthestBehind, steadyForMs, worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import { addLine, NO_QUEUE } from './lines.js'
import type { Pools } from './pools.js'

const ORDERS = [worstFirst, furthestBehind('lag'), furthestBehind('age')]

export class StreamLines {
  /** No group so far has an unread or a pending entry. */
  isIdle = true
  readonly #pools: Pools
  readonly #stuckMs: number
  readonly #lines: number[] = []
  /** The first in each of ORDERS. */
  readonly #leaders: Diagnosis[] = []
  #steadyMs = Infinity

  constructor(pools: Pools, stuckMs: number) {
    this.#pools = pools
    this.#stuckMs = stuckMs
  }

  add(diagnosis: Diagnosis, queues: readonly ReadyQueue[]): void {
    const stuckMs = this.#stuckMs
    this.isIdle &&= diagnosis.observation.lag + diagnosis.observation.pending === 0
    for (const queue of queues) {
      const { number, isAlive } = this.#pools.enrol(diagnosis.observation.db, queue, stuckMs)
      addLine(this.#lines, number, diagnosis, steadyForMs(diagnosis, stuckMs, isAlive))
    }
    if (queues.length > 0) return
    this.#steadyMs = Math.min(this.#steadyMs, steadyForMs(diagnosis, stuckMs))
    for (let i = 0; i < ORDERS.length; i++) {
      if (ORDERS[i](diagnosis, (this.#leaders[i] ??= diagnosis)) < 0) this.#leaders[i] = diagnosis
    }
  }

  /** @param isRanked without it, only queues have lines */
  end(isRanked: boolean): number[] {
    for (const [i, leader] of isRanked ? this.#leaders.entries() : []) {
      if (this.#leaders.indexOf(leader) === i) addLine(this.#lines, NO_QUEUE, leader, this.#steadyMs)
    }
    return this.#lines
  }
}
