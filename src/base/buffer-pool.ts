// Buffers that are used again instead of being left to the garbage collector. Each new buffer counts as external
// memory, and V8 answers enough of that with a collection of the whole heap.
//
// Invariant: a buffer has one holder at a time, and only that holder passes it on or gives it back.

import { assert } from './assert.js'
import { viewOf } from './copy-bytes.js'

export const enum Holder {
  Pool,
  /** A reader thread is writing to the buffer. */
  Thread,
  /** The buffer has a record that no command has taken yet. */
  Fetch,
  Command,
  Reply,
  /** The buffer has left the pool for good. */
  Nobody,
}

const BITS_MIN = 9
const BITS_MAX = 19
/** A longer buffer is allocated at its exact length, and serves once. */
export const POOLED_BYTES_MAX = 1 << BITS_MAX
const FREE_BYTES_MAX = 4 << 20
/** Tests overwrite each buffer that comes back, so that a late reader of it fails. */
const POISON = process.env.MILLRACE_VERIFY_CHECKPOINTS === '1' ? 0xdd : undefined

/** By the bits of their length. */
const free: PooledBuffer[][] = Array.from({ length: BITS_MAX + 1 }, () => [])
let freeBytes = 0
const pooledMemory = new WeakSet<ArrayBufferLike>()

export class PooledBuffer {
  readonly bytes: Buffer
  readonly view: DataView
  #words: Uint32Array | undefined = undefined
  #holder = Holder.Pool

  private constructor(length: number) {
    this.bytes = Buffer.allocUnsafeSlow(length)
    this.view = viewOf(this.bytes)
    pooledMemory.add(this.bytes.buffer)
  }

  /** At least `length` arbitrary bytes. */
  static take(length: number, holder: Holder): PooledBuffer {
    const capacity = capacityFor(length)
    const reused = capacity > POOLED_BYTES_MAX ? undefined : free[bitsOf(capacity)].pop()
    if (reused !== undefined) freeBytes -= capacity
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

  /** Nothing refers to the bytes any more. */
  release(holder: Holder): void {
    const { length } = this.pass(holder, Holder.Pool).bytes
    if (POISON !== undefined) this.bytes.fill(POISON)
    if (length > POOLED_BYTES_MAX) return
    free[bitsOf(length)].push(this)
    freeBytes += length
    while (freeBytes > FREE_BYTES_MAX) freeBytes -= fullestList().pop()!.bytes.length
  }

  /** For a holder that cannot tell when the last reference ends: the bytes are then never used again. */
  abandon(holder: Holder): void {
    pooledMemory.delete(this.pass(holder, Holder.Nobody).bytes.buffer)
  }
}

/** The length of the buffer that take() gives. */
export function capacityFor(length: number): number {
  return length > POOLED_BYTES_MAX ? length : 1 << bitsOf(Math.max(length, 1 << BITS_MIN))
}

/** Whether these bytes will be used again, so that whoever keeps them needs a copy. */
export function isPooled(bytes: Buffer): boolean {
  return pooledMemory.has(bytes.buffer)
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
