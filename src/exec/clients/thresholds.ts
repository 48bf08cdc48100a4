// The waiters that need a gauge of one key to reach a level. Each gauge has a min-heap ordered by level, so finding the
// waiters whose level is reached does not visit the other waiters.

import { assert } from '../../base/assert.js'
import type { Gauges } from '../../commands/table/session.js'

interface Item<W> {
  readonly waiter: W
  readonly gauge: number
  readonly level: number
  /** The item's index in its heap. */
  at: number
}

export class Thresholds<W> {
  readonly #items = new Map<W, Item<W>>()
  readonly #heaps = new Map<number, Item<W>[]>()

  get size(): number {
    return this.#items.size
  }

  /** Replaces the waiter's earlier threshold. */
  set(waiter: W, gauge: number, level: number): void {
    this.delete(waiter)
    let heap = this.#heaps.get(gauge)
    if (heap === undefined) this.#heaps.set(gauge, (heap = []))
    const item = { waiter, gauge, level, at: heap.length }
    this.#items.set(waiter, item)
    heap.push(item)
    settle(heap, item)
  }

  delete(waiter: W): void {
    const item = this.#items.get(waiter)
    if (item === undefined) return
    this.#items.delete(waiter)
    const heap = this.#heaps.get(item.gauge)!
    assert(heap[item.at] === item, 'an item knows its place in the heap')
    const last = heap.pop()!
    if (heap.length === 0) this.#heaps.delete(item.gauge)
    if (last === item) return
    last.at = item.at
    settle(heap, last)
  }

  /** The waiters whose level is at or below their gauge. Removes no waiter. */
  reached(gauges: Gauges): W[] {
    const found: W[] = []
    for (const [gauge, heap] of this.#heaps) collect(heap, 0, gauges(gauge), found)
    return found
  }
}

function collect<W>(heap: readonly Item<W>[], at: number, reading: number, found: W[]): void {
  if (at >= heap.length || heap[at].level > reading) return
  found.push(heap[at].waiter)
  collect(heap, 2 * at + 1, reading, found)
  collect(heap, 2 * at + 2, reading, found)
}

/** Stores the item at `item.at`, and moves it up or down to where its level belongs. */
function settle<W>(heap: Item<W>[], item: Item<W>): void {
  for (;;) {
    const { at, level } = item
    heap[at] = item
    const [parent, left] = [(at - 1) >> 1, 2 * at + 1]
    const child = left + 1 < heap.length && heap[left + 1].level < heap[left].level ? left + 1 : left
    if (at > 0 && heap[parent].level > level) item.at = parent
    else if (child < heap.length && heap[child].level < level) item.at = child
    else return
    heap[at] = heap[item.at]
    heap[at].at = at
  }
}
