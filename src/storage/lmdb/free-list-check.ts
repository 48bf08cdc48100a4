// Proves that LMDB's free list names no page that is in use, by following every tree of one commit. It reads branches
// and leaves, but not the pages of large values.

import { CorruptionError } from '../../base/errors.js'
import type { IsOver } from '../../base/task.js'
import { eachFreeRun, readFreeRecords } from './free-list.js'
import type { Meta } from './meta-pages.js'
import { eachReference, NO_PAGE, PageFile, PageSet } from './page-file.js'

export class FreeListCheck {
  readonly #meta: Meta
  readonly #free: PageSet
  /** Branches and leaves that are still to be read. */
  readonly #unread: number[] = []
  #pagesRead = 0

  /** The caller keeps the pages of `meta` in place until the check is done. @throws CorruptionError */
  constructor(fd: number, meta: Meta) {
    this.#meta = meta
    this.#free = new PageSet(meta.pageCount)
    const own: [number, number][] = []
    const file = new PageFile(fd, meta.pageBytes, meta.pageCount)
    for (const record of readFreeRecords(file, meta.freeList, (first, count) => own.push([first, count]))) {
      eachFreeRun(record, (first, count) => this.#free.addRun(first, count))
    }
    for (const [first, count] of own) this.#requireUsed(first, count)
    if (meta.tableList.root !== NO_PAGE) this.#unread.push(meta.tableList.root)
  }

  /** True once the check has read all pages. @throws CorruptionError */
  advance(fd: number, isOver: IsOver): boolean {
    const { pageBytes, pageCount } = this.#meta
    const file = new PageFile(fd, pageBytes, pageCount)
    do {
      const number = this.#unread.pop()
      if (number === undefined) return true
      this.#requireUsed(number, 1)
      const page = file.page(number)
      // Pages without a seal could form a cycle.
      if (page === undefined || !file.isTreePage(page, number) || ++this.#pagesRead > pageCount) {
        throw new CorruptionError(`Page ${number} of the store is corrupt.`)
      }
      eachReference(page, child => this.#unread.push(child), this.#requireUsed)
    } while (!isOver())
    return false
  }

  readonly #requireUsed = (first: number, count: number): void => {
    const end = Math.min(first + count, this.#meta.pageCount)
    const listed = this.#free.nextPresent(first, end)
    if (listed < end) throw new CorruptionError(`The list of free pages names page ${listed}, which is in use.`)
  }
}
