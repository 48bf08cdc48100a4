// Reads LMDB's list of free pages, which the lmdb package does not expose.

import { CorruptionError } from '../../base/errors.js'
import { addon } from '../../native/addon.js'
import { childrenOf, hasFlag, integerAt, largeValuePlace, NO_PAGE, nodesOf } from './page-file.js'
import { PAGE, PAGE_FLAG, pageNumberOf, PageSet } from './page-file.js'
import type { LeafNode, PageFile, TreeRecord } from './page-file.js'

const ENTRY_BYTES = 8
const NO_PAGES = Buffer.alloc(0)

export interface FreeRecord {
  /**
   * The commit that freed the record's pages, which the commit before still references. When LMDB has taken pages from
   * several records, it stores the remaining pages under the lowest commit number; no reader or meta page references
   * those pages any more.
   */
  readonly commit: number
  /** A count and that many entries: a page, 0 for none, or the negated length of the run that follows. */
  readonly entries: Buffer
}

export type VisitRun = (first: number, count: number) => void

/** The pages that no table uses: the free pages, and the pages that store the free list. @throws CorruptionError */
export function readFreeList(file: PageFile, tree: TreeRecord): PageSet {
  const unused = new PageSet(file.pageCount)
  const add: VisitRun = (first, count) => unused.addRun(first, count)
  for (const record of readFreeRecords(file, tree, add)) eachFreeRun(record, add)
  return unused
}

/**
 * Returns the oldest record first.
 * @param visitOwn is called with the pages that store the free list itself
 * @throws CorruptionError
 */
export function readFreeRecords(file: PageFile, { root, depth }: TreeRecord, visitOwn?: VisitRun): FreeRecord[] {
  const records: FreeRecord[] = []
  const visit = (reference: number, level: number): void => {
    const number = pageNumberOf(reference)
    const page = file.page(number)
    const isIntact = page !== undefined && file.isTreePage(page, reference, true)
    if (!isIntact || level > depth || hasFlag(page, PAGE_FLAG.LEAF) !== (level === depth)) throw corrupt(number)
    visitOwn?.(number, 1)
    if (level < depth) return childrenOf(page).forEach(child => visit(child.reference, level + 1))
    for (const node of nodesOf(page)) {
      if (node.key.length !== ENTRY_BYTES) throw corrupt(number)
      records.push({ commit: integerAt(node.key, 0), entries: entriesOf(file, node, number) })
      if (node.isLarge) visitOwn?.(...largeValuePlace(node.contents, 0))
    }
  }
  if (root !== NO_PAGE) visit(root, 1)
  return records
}

export function eachFreeRun({ entries }: FreeRecord, visit: VisitRun): void {
  let length = 1
  for (let i = 1, count = integerAt(entries, 0); i <= count; i++) {
    const entry = integerAt(entries, i * ENTRY_BYTES)
    if (entry > 0) visit(entry, length)
    length = entry < 0 ? -entry : 1
  }
}

function entriesOf(file: PageFile, node: LeafNode, leaf: number): Buffer {
  const pages = node.isLarge ? file.pagesOf(node) : NO_PAGES
  if (pages === undefined || file.isStale(node)) throw corrupt(leaf)
  const record = node.isLarge ? pages.subarray(PAGE.BODY, PAGE.BODY + node.valueBytes) : node.contents
  if (addon.isLmdbFreeRecord(record, pages, file.pageBytes, file.pageCount) !== 1) throw corrupt(leaf)
  return record
}

function corrupt(page: number): CorruptionError {
  return new CorruptionError(`The list of free pages is corrupt at page ${page}, so checkpoints may fail.`)
}
