// A long argument as it arrives: in chunks of one size, so that no copy of the whole is ever made while it comes, and
// so that a value can have the chunks as they are.

import { allocate, allocationFailure, CHUNK_BYTES } from '../base/allocation.js'
import { hasRoomFor } from '../native/memory-room.js'

/** Where the journal has the bytes already. */
export interface StagedMark {
  readonly id: number
  /**
   * The number of checkpoint snapshots that had been taken when the chunks were journaled. Replay may skip the
   * chunks from before a later snapshot, so a command can refer to them only while that number is unchanged.
   */
  readonly snapshots: number
}

export class LargeArgument {
  /** Each of CHUNK_BYTES but the last. */
  readonly chunks: Buffer[] = []
  received = 0
  staged: StagedMark | undefined = undefined

  /** @param length bytes that are going to come */
  constructor(readonly length: number) {}

  get complete(): boolean {
    return this.received === this.length
  }

  /** Takes as much of chunk[from, to) as belongs to it (copied); returns where that ends. @throws what V8 throws */
  take(chunk: Buffer, from: number, to: number): number {
    const end = Math.min(to, from + this.length - this.received)
    let at = from
    while (at < end) {
      const inChunk = this.received % CHUNK_BYTES
      if (inChunk === 0) {
        const bytes = Math.min(CHUNK_BYTES, this.length - this.received)
        if (!hasRoomFor(bytes)) throw allocationFailure()
        this.chunks.push(Buffer.allocUnsafeSlow(bytes))
      }
      const copied = chunk.copy(this.chunks[this.chunks.length - 1], inChunk, at, end)
      at += copied
      this.received += copied
    }
    return end
  }

  /** All bytes, copied. @throws ReplyError when there is no memory */
  whole(): Buffer {
    const bytes = allocate(this.length)
    for (let i = 0; i < this.chunks.length; i++) bytes.set(this.chunks[i], i * CHUNK_BYTES)
    return bytes
  }
}
