// When the extended deliveries of a group began, since XEXTEND overwrites the time in the PEL. A delivery that was
// never extended has no item. Layout: docs/format/delivery.md.

import { getId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { getU48 } from '../../../storage/row.js'
import type { Pending } from '../../stream/pel/pending.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, NUMBER_BYTES, numberKey, TREE } from './keys.js'

export class Starts {
  readonly #tree: ItemTree

  constructor(record: PolicyRecord) {
    this.#tree = record.tree(TREE.STARTS)
  }

  get count(): number {
    return this.#tree.count
  }

  /** Unix ms. The item of an earlier delivery, which a claim leaves behind, does not count. */
  of({ id, deliveries, owner }: Pending): number | undefined {
    const value = this.count === 0 || owner === undefined ? undefined : this.#tree.get(keyOf('', id))
    return value?.latin1Slice(NUMBER_BYTES) === String(deliveries) ? getU48(value, 0) : undefined
  }

  /** Ascending. Nothing may change during the iteration. */
  *ids(): Generator<StreamId, undefined> {
    for (const { key } of this.#tree.from()) yield getId(key, 0)
  }

  set({ id, deliveries }: Pending, startedMs: number): void {
    this.#tree.set(keyOf('', id), numberKey(Math.max(startedMs, 0)) + String(deliveries))
  }

  delete(id: StreamId): void {
    if (this.count > 0) this.#tree.delete(keyOf('', id))
  }
}
