// Reads LMDB's list of free pages, which its binding does not show.

import { CorruptionError } from '../../base/errors.js'
import { addon } from '../../native/addon.js'
import { childrenOf, hasFlag, integerAt, NO_PAGE, nodesOf, PAGE, PAGE_FLAG, PageSet } from './page-file.js'
import type { LeafNode, PageFile, TreeRecord } from './page-file.js'

const ENTRY_BYTES = 8
const NO_PAGES = Buffer.alloc(0)

/** The pages that no table uses: the free ones, and the branches and leaves of the list. @throws CorruptionError */
export function readFreeList(file: PageFile, { root, depth }: TreeRecord): PageSet {
  const unused = new PageSet(file.pageCount)
  const visit = (number: number, level: number): void => {
    const page = file.page(number)
    const isIntact = page !== undefined && file.isTreePage(page, number, true)
    if (!isIntact || level > depth || hasFlag(page, PAGE_FLAG.LEAF) !== (level === depth)) throw corrupt(number)
    unused.add(number)
    if (level < depth) return childrenOf(page).forEach(child => visit(child.number, level + 1))
    for (const node of nodesOf(page)) addEntries(recordOf(file, node, number), unused)
  }
  if (root !== NO_PAGE) visit(root, 1)
  return unused
}

function recordOf(file: PageFile, node: LeafNode, leaf: number): Buffer {
  const pages = node.isLarge ? file.pagesOf(node) : NO_PAGES
  if (pages === undefined) throw corrupt(leaf)
  const record = node.isLarge ? pages.subarray(PAGE.BODY, PAGE.BODY + node.valueBytes) : node.contents
  if (addon.isLmdbFreeRecord(record, pages, file.pageBytes, file.pageCount) !== 1) throw corrupt(leaf)
  return record
}

/** A record is a count and that many entries: a page, 0 for none, or the negated length of the run that follows. */
function addEntries(record: Buffer, unused: PageSet): void {
  let length = 1
  for (let i = 1, count = integerAt(record, 0); i <= count; i++) {
    const entry = integerAt(record, i * ENTRY_BYTES)
    if (entry > 0) for (let page = entry; page < entry + length; page++) unused.add(page)
    length = entry < 0 ? -entry : 1
  }
}

function corrupt(page: number): CorruptionError {
  return new CorruptionError(`The list of free pages is corrupt at page ${page}, so checkpoints may fail.`)
}
