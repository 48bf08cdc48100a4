// The pooled buffers of the running command, and the pages in those buffers. Data that is used for the first time is
// read into these buffers and copied into the reply, which leaves nothing for the cache or the garbage collector.
// A few pages that readers are passing stay for the next commands, which would otherwise read or cache them.
//
// Invariants: (1) no command refers to such a buffer after close(). A reply copies the bytes (output-chunks.ts), and a
// command whose reply is written later calls abandon(). (2) A page that stays is as the last checkpoint stored it.

import { assert } from '../../base/assert.js'
import { Holder, PooledBuffer } from '../../base/buffer-pool.js'

/** Beyond these limits, a command reads its pages through the cache. */
const BYTES_MAX = 2 << 20
const PAGES_MAX = 128
/** How many pages stay between commands. */
export const PASSING_PAGES_MAX = 32

interface BorrowedPage {
  readonly treeId: number
  readonly pageNo: number
  readonly page: unknown
}

interface PassingPage extends BorrowedPage {
  readonly buffers: readonly PooledBuffer[]
}

export class CommandBuffers {
  isOpen = false
  /** The running command only reads. */
  isReadOnly = false
  #buffers: PooledBuffer[] = []
  #pages: BorrowedPage[] = []
  #bytes = 0
  /** The oldest first. */
  #passing: PassingPage[] = []
  /** The running command was given one of #passing. */
  #usesPassing = false

  open(isReadOnly: boolean): void {
    this.isOpen = true
    this.isReadOnly = isReadOnly
  }

  close(): void {
    this.isOpen = this.isReadOnly = this.#usesPassing = false
    if (this.#bytes === 0) return
    while (this.#passing.length > PASSING_PAGES_MAX) this.#retire(this.#passing.shift()!)
    for (const buffer of this.#buffers) buffer.release(Holder.Command)
    this.#forget()
  }

  /** As close(), for a command whose data is needed after its end. */
  abandon(): void {
    if (this.#usesPassing) for (const page of this.#passing.splice(0)) this.#retire(page)
    for (const buffer of this.#buffers) buffer.abandon(Holder.Command)
    this.#forget()
    this.close()
  }

  /** A checkpoint was committed, which may have stored other contents for any page. */
  dropPassing(): void {
    for (const page of this.#passing.splice(0)) this.#retire(page)
    if (!this.isOpen) this.close()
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

  /** The page, if the running command has borrowed or copied it. */
  ownPageOf(treeId: number, pageNo: number): unknown {
    return findPage(this.#pages, treeId, pageNo)
  }

  /** The page as it is stored, if it was borrowed. Valid until the command ends. */
  pageOf(treeId: number, pageNo: number): unknown {
    const page = findPage(this.#pages, treeId, pageNo)
    if (page !== undefined || !this.isOpen) return page
    const passing = findPage(this.#passing, treeId, pageNo)
    this.#usesPassing ||= passing !== undefined
    return passing
  }

  /** For keepPage(). */
  get bufferCount(): number {
    return this.#buffers.length
  }

  /** @param passingFrom for a page that should stay after the command: `bufferCount` before the page was read */
  keepPage(treeId: number, pageNo: number, page: unknown, passingFrom?: number): void {
    assert(this.#bytes > 0, 'a borrowed page lies in a buffer of the command')
    this.#pages.push({ treeId, pageNo, page })
    if (passingFrom === undefined) return
    this.#passing.push({ treeId, pageNo, page, buffers: this.#buffers.splice(passingFrom) })
    this.#usesPassing = true
  }

  /** The page's buffers go with those of the command. */
  #retire({ buffers }: PassingPage): void {
    for (const buffer of buffers) {
      this.#buffers.push(buffer)
      this.#bytes += buffer.bytes.length
    }
  }

  #forget(): void {
    this.#buffers = []
    this.#pages = []
    this.#bytes = 0
  }
}

function findPage(pages: readonly BorrowedPage[], treeId: number, pageNo: number): unknown {
  for (let i = pages.length - 1; i >= 0; i--) {
    if (pages[i].pageNo === pageNo && pages[i].treeId === treeId) return pages[i].page
  }
  return undefined
}
