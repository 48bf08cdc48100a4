// A binary heap whose items know their place, so that any of them can be removed.

import { assert } from '../base/assert.js'

export interface HeapItem {
  readonly rank: number
  /** The item's index, while it is in a heap. */
  at: number
}

export class MinHeap<T extends HeapItem> {
  /** The first has the lowest rank. */
  readonly items: T[] = []

  has(item: T): boolean {
    return item.at < this.items.length && this.items[item.at] === item
  }

  add(item: T): void {
    item.at = this.items.push(item) - 1
    this.#settle(item)
  }

  delete(item: T): void {
    assert(this.has(item), 'an item knows its place in the heap')
    const last = this.items.pop()!
    if (last === item) return
    last.at = item.at
    this.#settle(last)
  }

  /** Adds the items up to this rank to `found`, without visiting the others. */
  collect(rankMax: number, found: T[], at = 0): void {
    if (at >= this.items.length || this.items[at].rank > rankMax) return
    found.push(this.items[at])
    this.collect(rankMax, found, 2 * at + 1)
    this.collect(rankMax, found, 2 * at + 2)
  }

  /** Stores the item at `item.at`, and moves it up or down to where its rank belongs. */
  #settle(item: T): void {
    const { items } = this
    for (;;) {
      const { at, rank } = item
      items[at] = item
      const parent = (at - 1) >> 1
      const left = 2 * at + 1
      const child = left + 1 < items.length && items[left + 1].rank < items[left].rank ? left + 1 : left
      if (at > 0 && items[parent].rank > rank) item.at = parent
      else if (child < items.length && items[child].rank < rank) item.at = child
      else return
      items[at] = items[item.at]
      items[at].at = at
    }
  }
}
