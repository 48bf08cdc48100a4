// Gathers the diagnoses of a stream's groups into its lines: one for each of its queues, and one for the worst of its
// other groups.

import type { ReadyQueue } from '../../types/queue/prefix/ready-queue.js'
import { steadyForMs, worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import { addLine, NO_QUEUE } from './lines.js'
import type { Pools } from './pools.js'

export class StreamLines {
  /** No group so far has an unread or a pending entry. */
  isIdle = true
  readonly #pools: Pools
  readonly #stuckMs: number
  readonly #lines: number[] = []
  #worst: Diagnosis | undefined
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
    if (this.#worst === undefined || worstFirst(diagnosis, this.#worst) < 0) this.#worst = diagnosis
  }

  /** @param isRanked without it, only queues have lines */
  end(isRanked: boolean): number[] {
    if (this.#worst !== undefined && isRanked) addLine(this.#lines, NO_QUEUE, this.#worst, this.#steadyMs)
    return this.#lines
  }
}
