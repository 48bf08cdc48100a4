// A pool of reusable buffers. Each new buffer counts as external memory, and enough new external memory makes V8
// collect the whole heap.
//
// Invariant: a buffer has one holder at a time, and only the holder may pass or release the buffer. A released buffer
// returns to the pool once all who have borrowed it have given it back.

import { assert } from './assert.js'
import { viewOf } from './copy-bytes.js'

// A short Buffer that stays keeps the whole slab of Node's own pool that it is cut from. The memory bounds allow for
// slabs of 8 KiB with their alignment, and Node's default is 64 KiB.
Buffer.poolSize = 8 * 1024 - 64

export const enum Holder {
  Pool,
  /** A reader thread is writing to the buffer. */
  Thread,
  /** The buffer has a record that no command has taken yet. */
  Fetch,
  Window,
  /** The buffer belongs to an item of the page cache. */
  Cache,
  Command,
  Reply,
  /** The buffer has the unfinished requests of a client. */
  Parser,
  /** The buffer is released, but still borrowed. */
  Borrowers,
  /** The buffer has left the pool for good. */
  Nobody,
}

const BITS_MIN = 9
const BITS_MAX = 21
/** A longer buffer is allocated at its exact length, and is not reused. */
export const POOLED_BYTES_MAX = 1 << BITS_MAX
const FREE_BYTES_MAX = 16 << 20
/** Tests overwrite each released buffer, so that a use after release fails. */
const POISON = process.env.MILLRACE_VERIFY_CHECKPOINTS === '1' ? 0xdd : undefined

/** Free lists, indexed by log2 of the buffer length. */
const free: PooledBuffer[][] = Array.from({ length: BITS_MAX + 1 }, () => [])
let freeBytes = 0
/** The least free bytes since the last sweep. */
let unusedBytes = 0
const pooledMemory = new WeakMap<ArrayBufferLike, PooledBuffer>()

export class PooledBuffer {
  readonly bytes: Buffer
  readonly view: DataView
  #words: Uint32Array | undefined = undefined
  #holder = Holder.Pool
  #loans = 0

  private constructor(length: number) {
    this.bytes = Buffer.allocUnsafeSlow(length)
    this.view = viewOf(this.bytes)
    pooledMemory.set(this.bytes.buffer, this)
  }

  /** Returns an uninitialized buffer of at least `length` bytes. */
  static take(length: number, holder: Holder): PooledBuffer {
    const capacity = capacityFor(length)
    const reused = capacity > POOLED_BYTES_MAX ? undefined : free[bitsOf(capacity)].pop()
    if (reused !== undefined) unusedBytes = Math.min(unusedBytes, (freeBytes -= capacity))
    return (reused ?? new PooledBuffer(capacity)).pass(Holder.Pool, holder)
  }

  get words(): Uint32Array {
    return (this.#words ??= new Uint32Array(this.bytes.buffer, 0, this.bytes.length >>> 2))
  }

  pass(from: Holder, to: Holder): this {
    assert(this.#holder === from, 'only its holder passes a pooled buffer on')
    this.#holder = to
    return this
  }

  /** Keeps the bytes as they are until giveBack(), even if the holder releases the buffer. */
  borrow(): this {
    assert(this.#holder !== Holder.Pool, 'only a buffer that is in use is borrowed')
    this.#loans++
    return this
  }

  giveBack(): void {
    assert(this.#loans > 0, 'a buffer is given back once for each loan')
    if (--this.#loans === 0 && this.#holder === Holder.Borrowers) this.release(Holder.Borrowers)
  }

  /** Returns the buffer to the pool. Only borrowers may still refer to the bytes. */
  release(holder: Holder): void {
    if (this.#loans > 0) return void this.pass(holder, Holder.Borrowers)
    const { length } = this.pass(holder, Holder.Pool).bytes
    if (POISON !== undefined) this.bytes.fill(POISON)
    if (length > POOLED_BYTES_MAX) return
    free[bitsOf(length)].push(this)
    freeBytes += length
    shrinkTo(FREE_BYTES_MAX)
  }

  /** Removes the buffer from the pool for good, for a holder that cannot tell when the last reference ends. */
  abandon(holder: Holder): void {
    pooledMemory.delete(this.pass(holder, Holder.Nobody).bytes.buffer)
  }
}

/** The length of the buffer that take() gives. */
export function capacityFor(length: number): number {
  return length > POOLED_BYTES_MAX ? length : 1 << bitsOf(Math.max(length, 1 << BITS_MIN))
}

/** The pooled buffer that the bytes belong to, if any. A caller that wants to keep such bytes must copy or borrow. */
export function pooledOf(bytes: Buffer): PooledBuffer | undefined {
  return pooledMemory.get(bytes.buffer)
}

/** Gives up as much memory as nobody has needed since the last call. @param discard frees it before a collection */
export function sweepPool(discard: (bytes: Buffer) => void): void {
  shrinkTo(Math.max(freeBytes - unusedBytes, 0), discard)
  unusedBytes = freeBytes
}

function shrinkTo(bytes: number, discard?: (bytes: Buffer) => void): void {
  while (freeBytes > bytes) {
    const buffer = fullestList().shift()!
    freeBytes -= buffer.bytes.length
    discard?.(buffer.bytes)
  }
}

function bitsOf(length: number): number {
  return 32 - Math.clz32(length - 1)
}

function fullestList(): PooledBuffer[] {
  let fullest = BITS_MIN
  for (let bits = BITS_MIN; bits <= BITS_MAX; bits++) {
    if (free[bits].length << bits > free[fullest].length << fullest) fullest = bits
  }
  return free[fullest]
}
