// The pooled buffers of the running command. Data that is used for the first time is copied into such a buffer and from
// there into the reply, which leaves nothing for the cache or the garbage collector.
//
// Invariant: no command refers to such a buffer after close(). A reply copies or borrows the bytes (output-chunks.ts),
// and a command whose reply uses them later calls abandon().

import { assert } from '../../base/assert.js'
import { Holder, PooledBuffer } from '../../base/buffer-pool.js'
import type { Windows } from './windows.js'

/** Beyond this limit, a command allocates what it needs. */
const BYTES_MAX = 2 << 20

export const enum CommandEnd {
  Done,
  /** It runs again when its records have arrived. */
  Suspended,
  /** Its reply may use the bytes at any later time. */
  Abandoned,
}

export class CommandBuffers {
  isOpen = false
  /** The running command only reads. */
  isReadOnly = false
  /** Is told once, when the running command ends. */
  lender: Windows | undefined = undefined
  #buffers: PooledBuffer[] = []
  #bytes = 0
  readonly #borrowed: PooledBuffer[] = []

  open(isReadOnly: boolean): void {
    this.isOpen = true
    this.isReadOnly = isReadOnly
  }

  close(end = CommandEnd.Done): void {
    this.isOpen = this.isReadOnly = false
    const { lender } = this
    if (lender !== undefined) {
      this.lender = undefined
      lender.release(end)
    }
    while (this.#borrowed.length > 0) {
      const buffer = this.#borrowed.pop()!
      // A loan that never ends keeps its buffer out of the pool.
      if (end !== CommandEnd.Abandoned) buffer.giveBack()
    }
    if (this.#bytes === 0) return
    for (const buffer of this.#buffers) {
      if (end === CommandEnd.Abandoned) buffer.abandon(Holder.Command)
      else buffer.release(Holder.Command)
    }
    this.#buffers = []
    this.#bytes = 0
  }

  /** As close(), for a command whose data is needed after its end. */
  abandon(): void {
    this.close(CommandEnd.Abandoned)
  }

  hasRoom(bytes: number): boolean {
    return this.isOpen && this.#bytes + bytes <= BYTES_MAX
  }

  /** Keeps another holder's buffer as it is until the command ends. */
  borrow(buffer: PooledBuffer): void {
    assert(this.isOpen, 'only a running command borrows buffers')
    if (this.#borrowed.at(-1) !== buffer) this.#borrowed.push(buffer.borrow())
  }

  /** Returns an uninitialized buffer of at least `length` bytes, valid until the command ends. */
  take(length: number): PooledBuffer {
    assert(this.isOpen, 'only a running command holds buffers')
    const buffer = PooledBuffer.take(length, Holder.Command)
    this.#buffers.push(buffer)
    this.#bytes += buffer.bytes.length
    return buffer
  }
}
