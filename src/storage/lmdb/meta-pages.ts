// Validates the two meta pages of data.mdb before LMDB sees them. lmdb crashes when the first is corrupt, and silently
// opens the previous transaction when the second is. Offsets are those of lmdb 3 on 64-bit little-endian systems.

import { fdatasyncSync, fstatSync, readSync } from 'node:fs'
import { rewriteInPlace, withFile } from '../../base/durable-file.js'
import { CorruptionError } from '../../base/errors.js'
import { addon } from '../../native/addon.js'
import { integerAt, META_PAGES, NO_PAGE, PAGE, PAGE_FLAG, TREE, treeRecordAt, versionOf } from './page-file.js'
import type { TreeRecord } from './page-file.js'

const META = { MAGIC: 24, VERSION: 28, FREE_TREE: 48, MAIN_TREE: 96, LAST_PAGE: 144, TXN: 152, BYTES: 168 } as const
const MAGIC = 0xbeefc0de
const DATA_VERSION = 2
const INTEGER_KEYS = 8
/** In the upper half of the seal: the meta page's transaction wrote both root pages. */
const OWN_ROOTS_MARK = 0x5ea2
/** Pages that were allocated and freed in one transaction are never written, so a sound file can end early. */
const UNWRITTEN_PAGES_MAX = 1 << 18
/** A running server may commit between two reads. */
const ATTEMPTS = 3
/** The page sizes of the systems on which a store may have been created. */
const PAGE_SIZES = [4096, 16_384, 65_536]

export interface Meta {
  readonly transaction: number
  readonly pageBytes: number
  /** The number of pages up to the last page that was ever used. */
  readonly pageCount: number
  readonly freeList: TreeRecord
  readonly tableList: TreeRecord
}

/** @throws CorruptionError */
export function verifyMetaPages(path: string): void {
  let corruption: string | undefined
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    corruption = withFile(path, 'r', findCorruption)
    if (corruption === undefined) return
  }
  throw corruptStore(path, corruption!)
}

/**
 * Stores the meta pages again. If their write has failed, the kernel's cache may hold a commit that the device lacks.
 * No transaction may be writing. @throws the system's error
 */
export function rewriteMetaPages(path: string, pageBytes: number): void {
  withFile(path, 'r+', fd => {
    rewriteInPlace(fd, 0, META_PAGES * pageBytes)
    fdatasyncSync(fd)
  })
}

/** Both meta pages of a store that is being written, and the length of the file that they describe. */
export function readMetaPages(fd: number): { bytes: Buffer; fileBytes: number } {
  const pageBytes = readHeader(fd, 0)!.readUInt32LE(META.FREE_TREE + TREE.SPARE)
  const [bytes, again] = [Buffer.alloc(META_PAGES * pageBytes), Buffer.alloc(META_PAGES * pageBytes)]
  do for (const copy of [bytes, again]) readSync(fd, copy, 0, copy.length, 0)
  while (!bytes.equals(again))
  const lastPage = Math.max(integerAt(bytes, META.LAST_PAGE), integerAt(bytes, pageBytes + META.LAST_PAGE))
  return { bytes, fileBytes: (lastPage + 1) * pageBytes }
}

/** The meta pages that are intact, the newer one first. @throws CorruptionError if neither is */
export function intactMetas(path: string, fd: number): [Meta, Meta?] {
  const { size } = fstatSync(fd)
  for (const pageBytes of PAGE_SIZES) {
    const metas = [0, 1].flatMap(number => {
      const meta = readHeader(fd, number * pageBytes)
      const pagesMax = pagesMaxOf(size, pageBytes)
      const isIntact = meta !== undefined && isValid(meta, number, pageBytes, pagesMax)
      return isIntact && integerAt(meta, META.LAST_PAGE) <= pagesMax ? decodeMeta(meta, pageBytes) : []
    })
    if (metas.length > 0) return metas.sort((a, b) => b.transaction - a.transaction) as [Meta, Meta?]
  }
  throw new CorruptionError(`The file ${path} is damaged: both meta pages are invalid. Restore a backup.`)
}

export function corruptStore(path: string, reason: string): CorruptionError {
  const remedy = 'Restore the data folder from a backup, or save what is readable with "millrace check --repair".'
  return new CorruptionError(`The file ${path} is damaged: ${reason}. ${remedy}`)
}

function hasOwnRoots(meta: Buffer): boolean {
  return meta.readUInt32LE(META.MAIN_TREE + TREE.SPARE) >>> 16 === OWN_ROOTS_MARK
}

function decodeMeta(meta: Buffer, pageBytes: number): Meta {
  const version = hasOwnRoots(meta) ? versionOf(integerAt(meta, META.TXN)) : 0
  return {
    transaction: integerAt(meta, META.TXN),
    pageBytes,
    pageCount: integerAt(meta, META.LAST_PAGE) + 1,
    freeList: treeRecordAt(meta, META.FREE_TREE, version),
    tableList: treeRecordAt(meta, META.MAIN_TREE, version),
  }
}

function pagesMaxOf(fileBytes: number, pageBytes: number): number {
  return 2 * Math.floor(fileBytes / pageBytes) + UNWRITTEN_PAGES_MAX
}

function findCorruption(fd: number): string | undefined {
  const first = readHeader(fd, 0)
  if (first === undefined) return 'it was cut short inside its meta pages'
  const pageBytes = first.readUInt32LE(META.FREE_TREE + TREE.SPARE)
  const isPageSize = pageBytes >= 512 && pageBytes <= 65536 && (pageBytes & (pageBytes - 1)) === 0
  const { size } = fstatSync(fd)
  const [filePages, pagesMax] = [Math.floor(size / pageBytes), pagesMaxOf(size, pageBytes)]
  if (!isPageSize || !isValid(first, 0, pageBytes, pagesMax)) return 'meta page 0 is invalid'
  const second = readHeader(fd, pageBytes)
  if (second === undefined) return 'it was cut short inside its meta pages'
  if (!isValid(second, 1, pageBytes, pagesMax)) return 'meta page 1 is invalid'
  const [older, newer] = integerAt(first, META.TXN) > integerAt(second, META.TXN) ? [second, first] : [first, second]
  const lastPage = integerAt(newer, META.LAST_PAGE)
  // A compacted copy has transaction 0 in its first meta page.
  const previous = integerAt(older, META.TXN)
  if ((previous > 0 && integerAt(newer, META.TXN) !== previous + 1) || lastPage < integerAt(older, META.LAST_PAGE)) {
    return 'its meta pages contradict each other'
  }
  if (lastPage > pagesMax) return 'it is much shorter than its meta page says'
  for (const tree of [META.FREE_TREE, META.MAIN_TREE]) {
    const root = integerAt(newer, tree + TREE.ROOT)
    if (root === NO_PAGE) continue
    if (root > lastPage) return `root page ${root} lies beyond the last page`
    const page = root < filePages ? readHeader(fd, root * pageBytes) : undefined
    if (page === undefined) return `it was cut short before root page ${root}`
    const kind = newer.readUInt16LE(tree + TREE.DEPTH) === 1 ? PAGE_FLAG.LEAF : PAGE_FLAG.BRANCH
    if (!isPage(page, root, kind)) return `root page ${root} is invalid`
    if (hasOwnRoots(newer) && integerAt(page, PAGE.TXN) < integerAt(newer, META.TXN)) {
      return `root page ${root} is older than its meta page`
    }
  }
  return undefined
}

/** After a failed commit the older meta page has its old transaction and last page, but the roots of that commit. */
function isValid(meta: Buffer, number: number, pageBytes: number, pagesMax: number): boolean {
  const transaction = integerAt(meta, META.TXN)
  const lastPage = integerAt(meta, META.LAST_PAGE)
  const isTree = (at: number, flags: number): boolean => {
    if (meta.readUInt16LE(at + TREE.FLAGS) !== flags) return false
    const root = integerAt(meta, at + TREE.ROOT)
    return root === NO_PAGE ? integerAt(meta, at + TREE.ROWS) === 0 : root >= META_PAGES && root <= pagesMax
  }
  const seal = meta.readUInt32LE(META.MAIN_TREE + TREE.SPARE)
  return (
    (seal === 0 || seal === addon.lmdbMetaSeal(meta)) &&
    isPage(meta, number, PAGE_FLAG.META) &&
    meta.readUInt32LE(META.MAGIC) === MAGIC &&
    meta.readUInt16LE(META.VERSION) === DATA_VERSION &&
    meta.readUInt32LE(META.FREE_TREE + TREE.SPARE) === pageBytes &&
    (transaction === 0 ? lastPage === META_PAGES - 1 : transaction > 0 && transaction % 2 === number) &&
    isTree(META.FREE_TREE, INTEGER_KEYS) &&
    isTree(META.MAIN_TREE, 0)
  )
}

function isPage(page: Buffer, number: number, kind: number): boolean {
  return integerAt(page, PAGE.NUMBER) === number && (page.readUInt16LE(PAGE.FLAGS) & PAGE_FLAG.KIND) === kind
}

function readHeader(fd: number, position: number): Buffer | undefined {
  const bytes = Buffer.alloc(META.BYTES)
  return readSync(fd, bytes, 0, bytes.length, position) === bytes.length ? bytes : undefined
}
