// Proves that the free list of one commit names no page that is in use, by following every tree. It reads branches and
// leaves, but not the pages of large values.
//
// Each step resumes at a key, so it may follow the trees of a later commit: a page that is in use then, and is not
// newer than the list, was also in use when the list was written.

import { CorruptionError } from '../../base/errors.js'
import type { IsOver } from '../../base/task.js'
import type { Table } from '../row.js'
import { eachFreeRun, readFreeRecords } from './free-list.js'
import type { Meta } from './meta-pages.js'
import { childrenOf, eachLargeValue, hasFlag, integerAt, NO_PAGE, nodesOf, PAGE, PAGE_FLAG } from './page-file.js'
import { PageFile, pageNumberOf, PageSet, treeRecordAt } from './page-file.js'
import { TABLE_NAMES } from './table-name.js'

/** Pages without a seal could form a cycle. */
const DEPTH_MAX = 32

/** Is shown each intact branch and leaf, some of them more than once. The list of tables belongs to no table. */
export type VisitPage = (page: Buffer, number: number, table: Table | undefined) => void

export class FreeListCheck {
  bytesRead = 0
  readonly free: PageSet
  /** The runs of pages that store the free list itself. */
  readonly ownPages: [first: number, count: number][] = []
  readonly #meta: Meta
  readonly #isDirect: boolean
  /** The position in the list of tables, and the key below which that table has been checked. */
  #table = 0
  #from: Buffer | undefined

  /** @param isDirect as for PageFile @throws CorruptionError */
  constructor(fd: number, meta: Meta, isDirect = false) {
    this.#meta = meta
    this.#isDirect = isDirect
    this.free = new PageSet(meta.pageCount)
    const own = this.ownPages
    const file = new PageFile(fd, meta.pageBytes, meta.pageCount, isDirect)
    for (const record of readFreeRecords(file, meta.freeList, (first, count) => own.push([first, count]))) {
      eachFreeRun(record, (first, count) => this.free.addRun(first, count))
    }
    for (const [first, count] of own) this.#requireUsed(first, count)
  }

  /**
   * True once the check has read all pages.
   * @param meta a commit whose pages the caller keeps in place
   * @throws CorruptionError
   */
  advance(fd: number, isOver: IsOver, meta = this.#meta, onPage?: VisitPage): boolean {
    if (meta.tableList.root === NO_PAGE) return true
    const file = new PageFile(fd, meta.pageBytes, meta.pageCount, this.#isDirect)
    const visit = (first: number, count: number, transaction: number): void => {
      if (meta === this.#meta || transaction <= this.#meta.transaction) this.#requireUsed(first, count)
    }
    let table: Table | undefined
    const read = (reference: number, depth: number): Buffer => {
      const page = file.page(reference)
      if (page === undefined || !file.isTreePage(page, reference) || depth > DEPTH_MAX) {
        throw new CorruptionError(`Page ${pageNumberOf(reference)} of the store is corrupt.`)
      }
      this.bytesRead += page.length
      visit(pageNumberOf(reference), 1, integerAt(page, PAGE.TXN))
      if (hasFlag(page, PAGE_FLAG.LEAF)) eachLargeValue(page, visit)
      onPage?.(page, pageNumberOf(reference), table)
      return page
    }
    const finishes = (reference: number, depth: number): boolean => {
      const page = read(reference, depth)
      const children = hasFlag(page, PAGE_FLAG.LEAF) ? [] : childrenOf(page)
      return children.every((child, i) => {
        const end = children.at(i + 1)?.key
        if (end !== undefined && this.#from !== undefined && end.compare(this.#from) <= 0) return true
        if (!finishes(child.reference, depth + 1)) return false
        this.#from = end ?? this.#from
        return end === undefined || !isOver()
      })
    }
    // The records of all tables fit in one leaf.
    const tables = nodesOf(read(meta.tableList.root, 0)).filter(node => node.isTableRecord)
    for (; this.#table < tables.length; this.#table++, this.#from = undefined) {
      const { key, contents } = tables[this.#table]
      const { root } = treeRecordAt(contents, 0)
      table = TABLE_NAMES.findIndex(name => key.latin1Slice() === `${name}\0`)
      if (root !== NO_PAGE && !finishes(root, 0)) return false
    }
    return true
  }

  #requireUsed(first: number, count: number): void {
    const end = Math.min(first + count, this.#meta.pageCount)
    const listed = this.free.nextPresent(first, end)
    if (listed < end) throw new CorruptionError(`The list of free pages names page ${listed}, which is in use.`)
  }
}
