// The pending entries of a group that keeps up with its stream. They are usually acknowledged within milliseconds, and
// then never reach the two trees of the PEL. Any other use of the PEL moves them there first.
//
// Invariants while it holds entries: (1) the trees are empty, so a flush reads nothing; (2) the records of the group
// and of the owners are dirty in the current epoch, so they are neither unloaded nor encoded.

import type { StreamIdList } from '../../../base/stream-id-list.js'
import { compareIds, equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { WriteBuffer } from '../../../storage/checkpoint/write-buffers.js'
import type { EntryRun } from '../entries/entry-run.js'
import type { Consumer } from '../groups/consumer.js'
import type { Pel } from './pel.js'

/** The trees take larger batches faster, a page at a time. */
export const BUFFERED_DELIVERIES_MAX = 32

interface Delivery {
  readonly id: StreamId
  readonly owner: Consumer
  readonly deliveredMs: number
}

export class DeliveryBuffer implements WriteBuffer {
  /** Ascending by ID. */
  readonly #deliveries: Delivery[] = []

  constructor(readonly close: () => void) {}

  get count(): number {
    return this.#deliveries.length
  }

  endsBefore(id: StreamId): boolean {
    return this.count === 0 || compareIds(this.#deliveries[this.count - 1].id, id) < 0
  }

  add(runs: readonly EntryRun[], owner: Consumer, deliveredMs: number): void {
    for (const { page, index, entries } of runs) {
      for (let i = 0; i < entries; i++) this.#deliveries.push({ id: page.keyAt(index + i), owner, deliveredMs })
      owner.bufferedCount += entries
    }
  }

  /** Returns how many of `ids` were pending. */
  removeAll(ids: StreamIdList): number {
    const deliveries = this.#deliveries
    const before = deliveries.length
    for (let i = ids.count - 1; i >= 0; i--) {
      const id = ids.at(i)
      let at = deliveries.length - 1
      while (at >= 0 && !equalIds(deliveries[at].id, id)) at--
      if (at < 0) continue
      deliveries[at].owner.bufferedCount--
      while (++at < deliveries.length) deliveries[at - 1] = deliveries[at]
      deliveries.pop()
    }
    return before - deliveries.length
  }

  moveTo(pel: Pel): void {
    for (const { id, owner, deliveredMs } of this.#deliveries.splice(0)) {
      owner.bufferedCount--
      pel.set(id, owner, deliveredMs, 1)
    }
  }
}
