// Memory for bytes that live about as long as a command: pieces of a shared slab, which need no Buffer or DataView of
// their own. A piece is never handed out twice, and keeps its whole slab alive.

import { viewOf } from '../../base/copy-bytes.js'

const SLAB_BYTES = 32 * 1024
/** Longer pieces get a buffer of their own: a reply may refer to them until a slow client has read it. */
export const SHARED_BYTES_MAX = 2047

export class Slab {
  readonly bytes: Buffer
  readonly view: DataView
  #used = 0

  constructor(length: number) {
    this.bytes = Buffer.allocUnsafeSlow(length)
    this.view = viewOf(this.bytes)
  }

  /** The offset of the next `length` bytes. */
  take(length: number): number {
    return (this.#used += length) - length
  }

  hasRoom(length: number): boolean {
    return this.#used + length <= this.bytes.length
  }
}

let shared = new Slab(0)

/** A slab to take() `length` bytes from. */
export function scratchFor(length: number): Slab {
  if (length > SHARED_BYTES_MAX) return new Slab(length)
  return shared.hasRoom(length) ? shared : (shared = new Slab(SLAB_BYTES))
}
