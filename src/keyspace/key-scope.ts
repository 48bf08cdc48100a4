// Which keys a cluster node answers for. During a slot move it also stores others: a partial copy, or keys that it has
// handed over. Those are hidden from clients, and no background work changes them.

import type { ExpiryHeap } from './expiry.js'
import { NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'

export interface KeyScope {
  ownsSlot(hashSlot: number): boolean
  /** Whether expiry, eviction and other background work may change the key now. */
  mayChange(key: string): boolean
  /** When the node last took over slots, in Unix ms; 0 if never. */
  readonly acquiredAtMs: number
  /** Whether a plan has yet to move slots to or from this primary. */
  readonly isResharding: boolean
}

const VISITS_MAX = 4096
const HEAP_ARITY = 4

/** Finds due keys in an expiry heap whose earliest ones may have to stay. */
export class DueSearch {
  /** Heap positions that a depth-first pass has yet to visit. The next pass finds what has moved meanwhile. */
  readonly #stack: number[] = []

  /** NO_RECORD when a bounded number of steps finds none. */
  next(heap: ExpiryHeap, isDue: (atMs: number) => boolean, accepts: (ref: RecordRef) => boolean): RecordRef {
    const stack = this.#stack
    if (stack.length === 0) stack.push(0)
    for (let visits = 0; visits < VISITS_MAX && stack.length > 0; visits++) {
      const position = stack[stack.length - 1]
      const ref = heap.at(position)
      const due = ref !== NO_RECORD && isDue(heap.get(ref))
      if (due && accepts(ref)) return ref
      stack.pop()
      if (due) for (let child = 1; child <= HEAP_ARITY; child++) stack.push(position * HEAP_ARITY + child)
    }
    return NO_RECORD
  }
}
