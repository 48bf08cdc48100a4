// Memory for stream pages that were only written: blocks of a few sizes in large slabs, given back by hand. A Buffer of
// its own for each size that a page grows through is two objects and three allocations, which the collector frees late
// and in pauses that grow with their number (docs/internals/storage.md#paged-streams).
//
// Invariants: (1) no reply refers to a slab: a page moves out before it is read; (2) a changed block that is freed
// while a checkpoint is encoded keeps its bytes until that is over, since the snapshot borrows them; (3) a page that
// becomes clean stays only while all slabs fit the cache: else a few pages would keep all the slabs of a burst.

import { assert } from '../../base/assert.js'
import { viewOf } from '../../base/copy-bytes.js'
import { LongList } from '../../base/long-list.js'
import type { Evictable, PageCache } from '../rows.js'

const BLOCK_BITS_MIN = 8
const BLOCK_BITS_MAX = 14
export const BLOCK_BYTES_MAX = 1 << BLOCK_BITS_MAX
export const SLAB_BYTES = 16 * BLOCK_BYTES_MAX

/** Blocks of one size. */
export class Slab {
  readonly view: DataView
  /** Offsets of the blocks that are free, the lowest last. */
  readonly free: number[] = []
  /** Offsets of those that were freed while a checkpoint was encoded. */
  readonly borrowed: number[] = []
  /** Its place among the slabs of its size that have room. */
  place = -1

  constructor(
    readonly arena: PageArena,
    readonly bytes: Buffer,
    readonly blockBytes: number,
  ) {
    this.view = viewOf(bytes)
    for (let at = SLAB_BYTES - blockBytes; at >= 0; at -= blockBytes) this.free.push(at)
  }
}

export class PageArena {
  /** Of the slabs that are in use. */
  bytes = 0
  /** Of all slabs that were ever made. */
  madeBytes = 0
  readonly #cache: PageCache
  /** By the bits of their blocks' size. */
  readonly #withRoom: Slab[][] = Array.from({ length: BLOCK_BITS_MAX + 1 }, () => [])
  /** Memory of emptied slabs serves again until the collector has taken it: fresh memory costs a fault a page. */
  readonly #spares = new LongList<WeakRef<Buffer>>()
  /** Slabs with borrowed blocks; undefined unless a checkpoint is being encoded. */
  #lent: Slab[] | undefined = undefined

  constructor(cache: PageCache) {
    this.#cache = cache
  }

  /** A slab with a free block of `bytes` at least, which are BLOCK_BYTES_MAX at most; for take(). */
  slabFor(bytes: number): Slab {
    const bits = Math.max(bitsOf(bytes), BLOCK_BITS_MIN)
    const slabs = this.#withRoom[bits]
    if (slabs.length === 0) {
      this.#list(new Slab(this, this.#memory(), 1 << bits))
      this.bytes += SLAB_BYTES
    }
    return slabs[slabs.length - 1]
  }

  /** Whether a clean page of `bytes` may lie here without keeping more memory than the cache has. */
  canSpare(bytes: number): boolean {
    if (bytes > BLOCK_BYTES_MAX) return false
    return this.bytes < this.#cache.roomBytes || this.#withRoom[Math.max(bitsOf(bytes), BLOCK_BITS_MIN)].length > 0
  }

  /** The offset of a block of the slab that slabFor() gave just now. */
  take(slab: Slab): number {
    const at = slab.free.pop()
    assert(at !== undefined, 'the slab has a free block')
    if (slab.free.length === 0) this.#unlist(slab)
    return at
  }

  /** Gives back what take() gave. @param isClean its page is in a committed checkpoint, so no cut has borrowed it */
  free(slab: Slab, at: number, isClean = false): void {
    if (this.#lent !== undefined && !isClean) {
      if (slab.borrowed.push(at) === 1) this.#lent.push(slab)
      return
    }
    if (slab.free.push(at) === 1) this.#list(slab)
    // The last one of its size stays: a key that comes and goes would make a slab each time.
    if (slab.free.length * slab.blockBytes < SLAB_BYTES || this.#peersOf(slab).length === 1) return
    this.#unlist(slab)
    this.bytes -= SLAB_BYTES
    this.#spares.push(new WeakRef(slab.bytes))
  }

  /** A cut was made: no block that it may hold is used again until returned(). */
  lend(): void {
    this.#lent ??= []
  }

  /** The checkpoint's snapshot has copied or given up all that it borrowed. */
  returned(): void {
    const lent = this.#lent ?? []
    this.#lent = undefined
    for (const slab of lent) for (const at of slab.borrowed.splice(0)) this.free(slab, at)
  }

  /** The page of `item`, which lies here, is in a checkpoint now. Between commands only. */
  cleaned(item: Evictable): void {
    if (this.bytes > this.#cache.roomBytes && item.evict()) this.#cache.forget(item)
  }

  #memory(): Buffer {
    for (let spare = this.#spares.pop(); spare !== undefined; spare = this.#spares.pop()) {
      const bytes = spare.deref()
      if (bytes !== undefined) return bytes
    }
    this.madeBytes += SLAB_BYTES
    return Buffer.allocUnsafeSlow(SLAB_BYTES)
  }

  #peersOf(slab: Slab): Slab[] {
    return this.#withRoom[bitsOf(slab.blockBytes)]
  }

  #list(slab: Slab): void {
    slab.place = this.#peersOf(slab).push(slab) - 1
  }

  #unlist(slab: Slab): void {
    const slabs = this.#peersOf(slab)
    const last = slabs[slabs.length - 1]
    last.place = slab.place
    slabs[slab.place] = last
    slabs.pop()
  }
}

/** Of the least power of two that is `bytes` or more. */
function bitsOf(bytes: number): number {
  return 32 - Math.clz32(bytes - 1)
}
