// A write-back buffer in front of an item tree. What changes with every job stays in memory until the next checkpoint,
// so an item that comes and goes in between touches no page. All buffers of a store share one budget, and a change that
// does not fit goes straight to its tree.
//
// Invariants: (1) every buffer is empty at a snapshot point, so the stored trees know nothing of buffers; (2) the page
// of a buffered change is dirty, and therefore in memory, so a write-back reads nothing and cannot fail.

import { assert } from '../../../base/assert.js'
import { verifiesCheckpoints } from '../../../storage/checkpoint/snapshot-verifier.js'
import type { Rows } from '../../../storage/rows.js'
import type { ItemTree } from './item-tree.js'

/** Bounds the pause before a checkpoint, at a few microseconds for each write. */
const WRITES_MAX = 8192
const CACHE_SHARE_MAX = 1 / 8
const IS_VERIFYING = verifiesCheckpoints()

interface Budget {
  readonly buffers: Set<TreeBuffer>
  bytes: number
  writes: number
}

const budgets = new WeakMap<Rows, Budget>()

/** Undefined for a store without checkpoints. */
function budgetOf(rows: Rows): Budget | undefined {
  const known = budgets.get(rows)
  if (known !== undefined || rows.beforeSnapshot === undefined) return known
  const budget: Budget = { buffers: new Set(), bytes: 0, writes: 0 }
  budgets.set(rows, budget)
  rows.beforeSnapshot(() => {
    for (const buffer of budget.buffers) buffer.writeBack()
    assert(budget.bytes === 0 && budget.writes === 0, 'every buffer is empty at a snapshot point')
  })
  return budget
}

export abstract class TreeBuffer {
  protected readonly tree: ItemTree
  /** The items that the tree lacks, less those that it has too many. */
  protected extraCount = 0
  readonly #budget: Budget | undefined
  #bytes = 0
  #writes = 0

  constructor(tree: ItemTree) {
    this.tree = tree
    this.#budget = tree.isPaged ? budgetOf(tree.rows) : undefined
  }

  get count(): number {
    return this.tree.count + this.extraCount
  }

  get hasWrites(): boolean {
    return this.#writes > 0
  }

  clear(): void {
    this.tree.clear()
  }

  /** Makes the tree complete and empties the buffer. This does not count as a change by the running command. */
  writeBack(): void {
    const { tree } = this
    if (this.hasWrites) {
      const reads = tree.rows.attempt.reads.count
      tree.catchUp(() => this.write())
      assert(!IS_VERIFYING || tree.rows.attempt.reads.count === reads, 'a write-back reads nothing')
    }
    this.discard()
  }

  /** Empties the buffer without writing anything. */
  discard(): void {
    if (this.#budget === undefined) return
    this.charge(-this.#bytes, -this.#writes)
    this.extraCount = 0
    this.#budget.buffers.delete(this)
    this.tree.buffer = undefined
    this.forget()
  }

  protected get hasMemory(): boolean {
    return this.#budget !== undefined && this.#budget.bytes < this.tree.rows.cache.bytesMax * CACHE_SHARE_MAX
  }

  /** Whether one more write may wait. On a nearly full disk none does, because every byte is accounted for at once. */
  protected get mayDefer(): boolean {
    return this.#budget !== undefined && this.#budget.writes < WRITES_MAX && this.tree.rows.takesDeltas === true
  }

  protected charge(bytes: number, writes: number): void {
    const [budget, { tree }] = [this.#budget!, this]
    if (tree.buffer === undefined) budget.buffers.add((tree.buffer = this))
    this.#bytes += bytes
    this.#writes += writes
    budget.bytes += bytes
    budget.writes += writes
    tree.rows.cache.heldBytes += bytes
  }

  /** Applies the buffered changes to the tree. */
  protected abstract write(): void
  protected abstract forget(): void
}
