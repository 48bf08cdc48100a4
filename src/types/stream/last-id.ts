// An ID that every XADD replaces, kept as four small integers. A new object in its place would survive each time, and
// with many streams V8 would spend a fifth of the server's time on finding and moving those. Used by: stream,
// macro-nodes.

import type { StreamId } from '../../base/stream-id.js'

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

  /** See KeyValue.prefetch(). */
  prefetch(): number {
    return this.#seqLo
  }

  set(id: StreamId): void {
    this.#msHi = id.msHi | 0
    this.#msLo = id.msLo | 0
    this.#seqHi = id.seqHi | 0
    this.#seqLo = id.seqLo | 0
  }
}
