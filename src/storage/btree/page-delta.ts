// The changes of one page since its own record was written. While a page has few of them, each checkpoint writes only
// the new ones, as a run in a shared block, and the page may leave memory at any time. Why: docs/internals/storage.md.
//
// Invariants: (1) changes are only appended, so a view of them never changes; (2) applying them to a page that has
// them already changes nothing, since a failed checkpoint may write both; (3) a run is in memory until it is stored.

import { RUN_OBJECT_BYTES, RunImage, RunRow } from '../deltas/run-row.js'
import { numberedKey } from '../row.js'
import type { StoreObject } from '../row.js'

export const DELTA_BYTES_MAX = 3900
/** Reading a page reads a block for each. */
export const DELTA_RUNS_MAX = 8
const FIRST_CAPACITY = 192
const NO_BYTES = Buffer.alloc(0)

/** The node of its page. */
export interface DeltaHolder {
  readonly tree: { readonly id: number; readonly owner: StoreObject }
  readonly pageNo: number
  readonly what: string
  run: DeltaRun | undefined
}

/** The changes of one page in one epoch. One that is `removed` stands for the end of the whole delta. */
export class DeltaRun extends RunRow {
  /** The changes are bytes[0, length). */
  bytes: Buffer = NO_BYTES
  length = 0
  /** The run before, while that is not stored either. */
  #previous: DeltaRun | undefined
  readonly #node: DeltaHolder

  /** @param offset where it begins in the delta */
  constructor(
    node: DeltaHolder,
    readonly offset: number,
  ) {
    super()
    this.#node = node
    this.#previous = node.run
  }

  get owner(): StoreObject {
    return this.#node.tree.owner
  }

  override get partOf(): number {
    return this.#node.tree.id
  }

  override get partNumber(): number {
    return this.#node.pageNo
  }

  /** The changes of the delta that are not stored yet: its last ones. */
  get unstored(): Buffer {
    const own = this.bytes.subarray(0, this.length)
    return this.#previous === undefined ? own : Buffer.concat([this.#previous.unstored, own])
  }

  /** Makes room for `bytes` more; whoever writes them raises `length`. Returns the memory that this took. */
  reserve(bytes: number): number {
    const needed = this.length + bytes
    const before = this.bytes
    if (needed <= before.length) return 0
    this.bytes = Buffer.allocUnsafe(Math.max(needed, FIRST_CAPACITY, Math.min(3 * before.length, DELTA_BYTES_MAX)))
    if (this.length > 0) before.copy(this.bytes, 0, 0, this.length)
    // What it has outgrown stays too, in a slab of Node's pool with other runs.
    return this.bytes.length + (before === NO_BYTES ? RUN_OBJECT_BYTES : 0)
  }

  /** After markDirty(). */
  remove(): void {
    this.removed = true
    this.bytes = NO_BYTES
    this.length = 0
    this.#previous = undefined
  }

  rowKey(): Buffer {
    return numberedKey(this.#node.tree.id, this.#node.pageNo)
  }

  override imageRow(): RunImage {
    return new RunImage(this.bytes, this.length, this.offset)
  }

  rowBytes(): number {
    return this.bytes.length
  }

  override onClean(): void {
    const node = this.#node
    if (node.run === this) node.run = undefined
    for (let run = node.run; run !== undefined; run = run.#previous) {
      if (run.#previous === this) run.#previous = undefined
    }
  }
}
