// Memory for stream pages that were only written: blocks of a few sizes in large slabs, given back by hand. A Buffer of
// its own for each size that a page grows through is two objects and three allocations, which the collector frees late
// and in pauses that grow with their number (docs/internals/storage.md#paged-streams).
//
// Invariants: (1) no reply refers to a slab: a page moves out before it is read; (2) a changed block that is freed
// while a checkpoint is encoded keeps its bytes until that is over, since the snapshot borrows them; (3) a page that
// becomes clean stays only while all slabs fit the cache: else a few pages would keep all the slabs of a burst.

import { assert } from '../../base/assert.js'
import { viewOf } from '../../base/copy-bytes.js'
import { discardMemory } from '../../native/memory-room.js'
import type { Evictable } from '../rows.js'
import type { ClockCache } from './page-cache.js'

const BLOCK_BYTES_MIN = 256
/** Up to here the sizes are powers of two, for pages that grow. Larger pages get closer sizes. */
export const GROWING_BYTES_MAX = 16 * 1024
const SIZES_PER_DOUBLING = 4
export const BLOCK_BYTES_MAX = 4 << 20
export const SLAB_BYTES = 16 * GROWING_BYTES_MAX
/** A larger block has a slab to itself. */
const SHARED_BYTES_MAX = SLAB_BYTES / 4
/** Of the cache: about what one checkpoint frees. */
const SPARE_SHARE_MAX = 1 / 2

/** Blocks of one size. */
export class Slab {
  readonly view: DataView
  /** Offsets of the blocks that are free, the lowest last. */
  readonly free: number[] = []
  /** Offsets of those that were freed while a checkpoint was encoded. */
  readonly borrowed: number[] = []
  /** Its place among the slabs of its size that have room. */
  place = -1
  readonly blocks: number

  constructor(
    readonly arena: PageArena,
    readonly bytes: Buffer,
    readonly blockBytes: number,
  ) {
    this.view = viewOf(bytes)
    this.blocks = Math.floor(bytes.length / blockBytes)
    for (let i = this.blocks - 1; i >= 0; i--) this.free.push(i * blockBytes)
  }
}

export class PageArena {
  /** Of the slabs that are in use. */
  bytes = 0
  /** Of all slabs that were ever made. */
  madeBytes = 0
  readonly #cache: ClockCache
  /** By the size of their blocks. */
  readonly #withRoom = new Map<number, Slab[]>()
  /** The memory of emptied slabs, by size. Fresh memory costs a fault a page, and brings a full collection nearer. */
  readonly #spares = new Map<number, Buffer[]>()
  #spareBytes = 0
  /** The least of that since the last sweep. */
  #unusedBytes = 0
  /** Slabs with borrowed blocks; undefined unless a checkpoint is being encoded. */
  #lent: Slab[] | undefined = undefined

  constructor(cache: ClockCache) {
    this.#cache = cache
  }

  /** A slab with a free block of `bytes` at least, which are BLOCK_BYTES_MAX at most; for take(). */
  slabFor(bytes: number): Slab {
    const blockBytes = blockBytesFor(bytes)
    const slabs = listIn(this.#withRoom, blockBytes)
    if (slabs.length === 0) {
      const memory = this.#memory(blockBytes > SHARED_BYTES_MAX ? blockBytes : SLAB_BYTES)
      this.#list(new Slab(this, memory, blockBytes))
      this.bytes += memory.length
    }
    return slabs[slabs.length - 1]
  }

  /** Whether a clean page of `bytes` may lie here without keeping more memory than the cache has. */
  canSpare(bytes: number): boolean {
    if (bytes > SHARED_BYTES_MAX) return false
    return this.bytes < this.#cache.roomBytes || listIn(this.#withRoom, blockBytesFor(bytes)).length > 0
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
    if (slab.free.length < slab.blocks) return
    // The last one of a small size stays: a key that comes and goes would make a slab each time.
    if (slab.blockBytes <= GROWING_BYTES_MAX && this.#peersOf(slab).length === 1) return
    this.#unlist(slab)
    const { length } = slab.bytes
    this.bytes -= length
    this.#spareBytes += length
    listIn(this.#spares, length).push(slab.bytes)
    this.#dropSpares(this.#spareBytes - Math.max(this.#cache.bytesMax * SPARE_SHARE_MAX, SLAB_BYTES))
  }

  /** Returns to the system as much spare memory as nobody has needed since the last call, up to `bytesMax`. */
  sweep(bytesMax = Infinity): void {
    this.#dropSpares(Math.min(this.#unusedBytes, bytesMax))
    this.#unusedBytes = this.#spareBytes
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

  #memory(bytes: number): Buffer {
    const spare = this.#spares.get(bytes)?.pop()
    if (spare !== undefined) {
      this.#unusedBytes = Math.min(this.#unusedBytes, (this.#spareBytes -= bytes))
      return spare
    }
    // Spare memory of other sizes must not add to the total.
    this.#dropSpares(bytes)
    this.madeBytes += bytes
    return Buffer.allocUnsafeSlow(bytes)
  }

  #dropSpares(bytes: number): void {
    if (bytes <= 0) return
    const keptBytes = this.#spareBytes - bytes
    for (const spares of this.#spares.values()) {
      while (this.#spareBytes > keptBytes && spares.length > 0) {
        const spare = spares.pop()!
        this.#spareBytes -= spare.length
        discardMemory(spare)
      }
    }
    this.#unusedBytes = Math.min(this.#unusedBytes, this.#spareBytes)
  }

  #peersOf(slab: Slab): Slab[] {
    return listIn(this.#withRoom, slab.blockBytes)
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

function blockBytesFor(bytes: number): number {
  const power = 1 << (32 - Math.clz32(Math.max(bytes, BLOCK_BYTES_MIN) - 1))
  const step = power <= GROWING_BYTES_MAX ? power : power / 2 / SIZES_PER_DOUBLING
  return Math.ceil(Math.max(bytes, 1) / step) * step
}

function listIn<T>(lists: Map<number, T[]>, key: number): T[] {
  return lists.get(key) ?? lists.set(key, []).get(key)!
}
