// The waiters that need a gauge of one key to reach a level. Each gauge has a min-heap ordered by level, so finding the
// waiters whose level is reached does not visit the other waiters.

import type { Gauges } from '../../commands/table/session.js'
import { MinHeap } from '../min-heap.js'
import type { HeapItem } from '../min-heap.js'

type Item<W> = HeapItem & { readonly waiter: W; readonly gauge: number }

export class Thresholds<W> {
  readonly #items = new Map<W, Item<W>>()
  readonly #heaps = new Map<number, MinHeap<Item<W>>>()

  get size(): number {
    return this.#items.size
  }

  /** Replaces the waiter's earlier threshold. */
  set(waiter: W, gauge: number, level: number): void {
    this.delete(waiter)
    const item = { rank: level, at: 0, waiter, gauge }
    this.#items.set(waiter, item)
    this.#heaps.getOrInsertComputed(gauge, () => new MinHeap()).add(item)
  }

  delete(waiter: W): void {
    const item = this.#items.get(waiter)
    if (item === undefined) return
    this.#items.delete(waiter)
    const heap = this.#heaps.get(item.gauge)!
    heap.delete(item)
    if (heap.items.length === 0) this.#heaps.delete(item.gauge)
  }

  /** The waiters whose level is at or below their gauge. Removes no waiter. */
  reached(gauges: Gauges): W[] {
    const found: Item<W>[] = []
    for (const [gauge, heap] of this.#heaps) heap.collect(gauges(gauge), found)
    return found.map(({ waiter }) => waiter)
  }
}
