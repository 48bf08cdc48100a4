// An ID that every XADD replaces, kept as four small integers. A new object in its place would survive each time, and
// with many streams V8 would spend a fifth of the server's time on finding and moving those.

import { idOf, nextId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { differenceBytes } from './trim/listpack-size.js'

const TWO_32 = 4294967296

export class LastId {
  // Signed: from 2^31 on V8 keeps a number in an object of its own.
  #msHi = 0
  #msLo = 0
  #seqHi = 0
  #seqLo = 0

  /** 0-0 until it is set. */
  get(): StreamId {
    return { msHi: this.#msHi >>> 0, msLo: this.#msLo >>> 0, seqHi: this.#seqHi >>> 0, seqLo: this.#seqLo >>> 0 }
  }

  /** Without the object that get() makes. */
  isBelow(id: StreamId): boolean {
    if (this.#msHi !== (id.msHi | 0)) return this.#msHi >>> 0 < id.msHi
    if (this.#msLo !== (id.msLo | 0)) return this.#msLo >>> 0 < id.msLo
    if (this.#seqHi !== (id.seqHi | 0)) return this.#seqHi >>> 0 < id.seqHi
    return this.#seqLo >>> 0 < id.seqLo
  }

  /**
   * The ID that XADD makes at Unix ms `nowMs`; undefined after the last possible one. The clock may have stepped back,
   * or this may be ahead of it: IDs only ever grow.
   */
  following(nowMs: number): StreamId | undefined {
    // A double rounds what is above 2^53, but never below it.
    return nowMs > (this.#msHi >>> 0) * TWO_32 + (this.#msLo >>> 0) ? idOf(nowMs) : nextId(this.get())
  }

  /** What `id` takes in a listpack of Redis that begins with this one. */
  packedBytesOf(id: StreamId): number {
    const msBytes = differenceBytes(id.msHi, id.msLo, this.#msHi >>> 0, this.#msLo >>> 0)
    return msBytes + differenceBytes(id.seqHi, id.seqLo, this.#seqHi >>> 0, this.#seqLo >>> 0)
  }

  set(id: StreamId): void {
    this.#msHi = id.msHi | 0
    this.#msLo = id.msLo | 0
    this.#seqHi = id.seqHi | 0
    this.#seqLo = id.seqLo | 0
  }
}
