// What a group remembers about a pending entry beyond its PEL record. A mark outlasts the entry's holds and deliveries,
// and is removed when the entry leaves the PEL. Layout: docs/format/delivery.md.

import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../../stream/count.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, TREE } from './keys.js'

/** A mark as stored: CANCELLED, REWOUND, or the decimal number of a delivery that the worker never answered. */
export type Mark = string

/** XCANCEL came while the entry was in flight, so this delivery is its last. */
export const CANCELLED: Mark = 'C'

/** The group was rewound while the entry was in flight, so it starts over after this delivery. */
export const REWOUND: Mark = 'R'

export function unansweredMark(deliveries: Count): Mark {
  return String(deliveries)
}

export class Marks {
  readonly #tree: ItemTree

  constructor(record: PolicyRecord) {
    this.#tree = record.tree(TREE.MARKS)
  }

  get count(): number {
    return this.#tree.count
  }

  of(id: StreamId): Mark | undefined {
    return this.count === 0 ? undefined : this.#tree.text(keyOf('', id))
  }

  /** Whether the entry's delivery with this number ended without an answer from its worker. */
  wasUnanswered(id: StreamId, deliveries: Count): boolean {
    return this.of(id) === unansweredMark(deliveries)
  }

  isCancelled(id: StreamId): boolean {
    return this.of(id) === CANCELLED
  }

  isRewound(id: StreamId): boolean {
    return this.of(id) === REWOUND
  }

  set(id: StreamId, mark: Mark | undefined): void {
    if (mark !== undefined) this.#tree.set(keyOf('', id), mark)
    else if (this.count > 0) this.#tree.delete(keyOf('', id))
  }
}
