// Validates the two meta pages of data.mdb before LMDB sees them. lmdb crashes when the first is corrupt, and silently
// opens the previous transaction when the second is. Offsets are those of lmdb 3 on 64-bit little-endian systems.

import { fstatSync, readSync } from 'node:fs'
import { withFile } from '../../base/durable-file.js'
import { CorruptionError } from '../../base/errors.js'

const PAGE = { NUMBER: 0, FLAGS: 18 } as const
const META = { MAGIC: 24, VERSION: 28, FREE_TREE: 48, MAIN_TREE: 96, LAST_PAGE: 144, TXN: 152, BYTES: 168 } as const
const TREE = { PAGE_BYTES: 0, FLAGS: 4, DEPTH: 6, ENTRIES: 32, ROOT: 40 } as const
const PAGE_KIND = { BRANCH: 1, LEAF: 2, META: 8, MASK: 0xff } as const
const MAGIC = 0xbeefc0de
const DATA_VERSION = 2
const INTEGER_KEYS = 8
const NO_PAGE = -1
const META_PAGES = 2
/** Pages that were allocated and freed in one transaction are never written, so a sound file can end early. */
const UNWRITTEN_PAGES_MAX = 1 << 18
/** A running server may commit between two reads. */
const ATTEMPTS = 3

/** @throws CorruptionError */
export function verifyMetaPages(path: string): void {
  let corruption: string | undefined
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    corruption = withFile(path, 'r', findCorruption)
    if (corruption === undefined) return
  }
  throw corruptStore(path, corruption!)
}

/** Both meta pages of a store that is being written, and the length of the file that they describe. */
export function readMetaPages(fd: number): { bytes: Buffer; fileBytes: number } {
  const pageBytes = readHeader(fd, 0)!.readUInt32LE(META.FREE_TREE + TREE.PAGE_BYTES)
  const [bytes, again] = [Buffer.alloc(META_PAGES * pageBytes), Buffer.alloc(META_PAGES * pageBytes)]
  do for (const copy of [bytes, again]) readSync(fd, copy, 0, copy.length, 0)
  while (!bytes.equals(again))
  const lastPage = Math.max(integer(bytes, META.LAST_PAGE), integer(bytes, pageBytes + META.LAST_PAGE))
  return { bytes, fileBytes: (lastPage + 1) * pageBytes }
}

export function corruptStore(path: string, reason: string): CorruptionError {
  return new CorruptionError(`The file ${path} is damaged: ${reason}. Restore the data folder from a backup.`)
}

function findCorruption(fd: number): string | undefined {
  const first = readHeader(fd, 0)
  if (first === undefined) return 'it was cut short inside its meta pages'
  const pageBytes = first.readUInt32LE(META.FREE_TREE + TREE.PAGE_BYTES)
  const isPageSize = pageBytes >= 512 && pageBytes <= 65536 && (pageBytes & (pageBytes - 1)) === 0
  const filePages = Math.floor(fstatSync(fd).size / pageBytes)
  const pagesMax = 2 * filePages + UNWRITTEN_PAGES_MAX
  if (!isPageSize || !isValid(first, 0, pageBytes, pagesMax)) return 'meta page 0 is invalid'
  const second = readHeader(fd, pageBytes)
  if (second === undefined) return 'it was cut short inside its meta pages'
  if (!isValid(second, 1, pageBytes, pagesMax)) return 'meta page 1 is invalid'
  const [older, newer] = integer(first, META.TXN) > integer(second, META.TXN) ? [second, first] : [first, second]
  const lastPage = integer(newer, META.LAST_PAGE)
  // A compacted copy has transaction 0 in its first meta page.
  const previous = integer(older, META.TXN)
  if ((previous > 0 && integer(newer, META.TXN) !== previous + 1) || lastPage < integer(older, META.LAST_PAGE)) {
    return 'its meta pages contradict each other'
  }
  if (lastPage > pagesMax) return 'it is much shorter than its meta page says'
  for (const tree of [META.FREE_TREE, META.MAIN_TREE]) {
    const root = integer(newer, tree + TREE.ROOT)
    if (root === NO_PAGE) continue
    if (root > lastPage) return `root page ${root} lies beyond the last page`
    const page = root < filePages ? readHeader(fd, root * pageBytes) : undefined
    if (page === undefined) return `it was cut short before root page ${root}`
    const kind = newer.readUInt16LE(tree + TREE.DEPTH) === 1 ? PAGE_KIND.LEAF : PAGE_KIND.BRANCH
    if (!isPage(page, root, kind)) return `root page ${root} is invalid`
  }
  return undefined
}

/** After a failed commit the older meta page has its old transaction and last page, but the roots of that commit. */
function isValid(meta: Buffer, number: number, pageBytes: number, pagesMax: number): boolean {
  const transaction = integer(meta, META.TXN)
  const lastPage = integer(meta, META.LAST_PAGE)
  const isTree = (at: number, flags: number): boolean => {
    if (meta.readUInt16LE(at + TREE.FLAGS) !== flags) return false
    const root = integer(meta, at + TREE.ROOT)
    return root === NO_PAGE ? integer(meta, at + TREE.ENTRIES) === 0 : root >= META_PAGES && root <= pagesMax
  }
  return (
    isPage(meta, number, PAGE_KIND.META) &&
    meta.readUInt32LE(META.MAGIC) === MAGIC &&
    meta.readUInt16LE(META.VERSION) === DATA_VERSION &&
    meta.readUInt32LE(META.FREE_TREE + TREE.PAGE_BYTES) === pageBytes &&
    (transaction === 0 ? lastPage === META_PAGES - 1 : transaction > 0 && transaction % 2 === number) &&
    isTree(META.FREE_TREE, INTEGER_KEYS) &&
    isTree(META.MAIN_TREE, 0)
  )
}

function isPage(page: Buffer, number: number, kind: number): boolean {
  return integer(page, PAGE.NUMBER) === number && (page.readUInt16LE(PAGE.FLAGS) & PAGE_KIND.MASK) === kind
}

function readHeader(fd: number, position: number): Buffer | undefined {
  const bytes = Buffer.alloc(META.BYTES)
  return readSync(fd, bytes, 0, bytes.length, position) === bytes.length ? bytes : undefined
}

function integer(bytes: Buffer, at: number): number {
  return Number(bytes.readBigInt64LE(at))
}
