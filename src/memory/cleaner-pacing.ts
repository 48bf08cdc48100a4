// Keeps the shared blocks from growing on a full disk. There, every change to a small value writes a new record while
// its old block stays, so writers must wait for the cleaner, or consumers would use up the reserve.

import type { GarbageLimit } from '../keyspace/block-cleaner.js'

const USUAL: GarbageLimit = { share: 0.6, bytes: 4 << 20 }
/** Above the padding of a block, which cleaning would only write again. */
const ON_FULL_DISK: GarbageLimit = { share: 1 / 8, bytes: 40 << 10 }

export class CleanerPacing {
  /** What the cleaner should leave of the dead records. */
  limit = USUAL
  holdsWriters = false
  /** The least that the blocks took since the disk is full. */
  #floorBytes = Infinity

  /**
   * Call with the blocks as each checkpoint has stored them.
   * @param slackBytes what they may grow by; undefined unless the disk is full
   */
  update(blocks: { readonly weight: number; readonly liveWeight: number }, slackBytes: number | undefined): void {
    if (slackBytes === undefined) return this.reset()
    this.#floorBytes = Math.min(this.#floorBytes, blocks.weight)
    const grownBytes = blocks.weight - this.#floorBytes
    const deadBytes = blocks.weight - blocks.liveWeight
    // Growth of the live records is bounded elsewhere, and no cleaner takes it back.
    this.holdsWriters = Math.min(grownBytes, deadBytes) > slackBytes
    this.limit = this.holdsWriters ? { share: 0, bytes: Math.max(deadBytes - grownBytes, 0) } : ON_FULL_DISK
  }

  reset(): void {
    this.limit = USUAL
    this.holdsWriters = false
    this.#floorBytes = Infinity
  }
}
