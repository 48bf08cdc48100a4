// The pooled buffers of the running command, and the pages in those buffers. Data that is used for the first time is
// read into these buffers and copied into the reply, which leaves nothing for the cache or the garbage collector.
//
// Invariant: nothing refers to such a buffer after close(). A reply copies the bytes (output-chunks.ts), and a command
// whose reply is written later calls abandon().

import { assert } from '../../base/assert.js'
import { Holder, PooledBuffer } from '../../base/buffer-pool.js'

/** Beyond these limits, a command reads its pages through the cache. */
const BYTES_MAX = 2 << 20
const PAGES_MAX = 128

interface BorrowedPage {
  readonly treeId: number
  readonly pageNo: number
  readonly page: unknown
}

export class CommandBuffers {
  isOpen = false
  /** The running command only reads. */
  isReadOnly = false
  #buffers: PooledBuffer[] = []
  #pages: BorrowedPage[] = []
  #bytes = 0

  open(isReadOnly: boolean): void {
    this.isOpen = true
    this.isReadOnly = isReadOnly
  }

  close(): void {
    this.isOpen = this.isReadOnly = false
    if (this.#bytes === 0) return
    for (const buffer of this.#buffers) buffer.release(Holder.Command)
    this.#forget()
  }

  /** As close(), for a command whose data is needed after its end. */
  abandon(): void {
    for (const buffer of this.#buffers) buffer.abandon(Holder.Command)
    this.#forget()
    this.close()
  }

  hasRoom(bytes: number): boolean {
    return this.isOpen && this.#bytes + bytes <= BYTES_MAX && this.#pages.length < PAGES_MAX
  }

  /** Returns an uninitialized buffer of at least `length` bytes, valid until the command ends. */
  take(length: number): PooledBuffer {
    return this.keep(PooledBuffer.take(length, Holder.Command))
  }

  /** Takes over a buffer that was passed to the command. */
  keep(buffer: PooledBuffer): PooledBuffer {
    assert(this.isOpen, 'only a running command holds buffers')
    this.#buffers.push(buffer)
    this.#bytes += buffer.bytes.length
    return buffer
  }

  /** The page as it is stored, if the command has borrowed it before. */
  pageOf(treeId: number, pageNo: number): unknown {
    return this.#pages.find(one => one.pageNo === pageNo && one.treeId === treeId)?.page
  }

  keepPage(treeId: number, pageNo: number, page: unknown): void {
    assert(this.#bytes > 0, 'a borrowed page lies in a buffer of the command')
    this.#pages.push({ treeId, pageNo, page })
  }

  #forget(): void {
    this.#buffers = []
    this.#pages = []
    this.#bytes = 0
  }
}
