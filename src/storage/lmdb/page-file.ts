// Reads the pages of data.mdb without LMDB, to get past corrupt pages and to find free pages. Offsets are those of lmdb
// 3 on 64-bit little-endian systems, as in native/src/storage/lmdb_page.h.

import { fstatSync, readSync } from 'node:fs'
import { hasCode } from '../../base/durable-file.js'
import { addon } from '../../native/addon.js'

export const PAGE = { NUMBER: 0, TXN: 8, FLAGS: 18, OFFSET_BYTES: 20, NODES_START: 22, PAGES: 20, BODY: 24 } as const
export const PAGE_FLAG = { BRANCH: 1, LEAF: 2, OVERFLOW: 4, META: 8, KIND: 0xff, SEALED: 0x100 } as const
/**
 * LMDB's record of a tree. SPARE is the version of a table's root. In a meta page, it is the page size in the first
 * record and the seal in the second.
 */
export const TREE = { SPARE: 0, FLAGS: 4, DEPTH: 6, LARGE_VALUE_PAGES: 24, ROWS: 32, ROOT: 40, BYTES: 48 } as const
export const META_PAGES = 2
export const NO_PAGE = -1

const NODE = { VALUE_BYTES: 0, FLAGS: 4, KEY_BYTES: 6, KEY: 8 } as const
const NODE_FLAG = { LARGE_VALUE: 1, TABLE_RECORD: 2 } as const
const LARGE_VALUE = { FIRST_PAGE: 0, TXN: 8, PAGES: 16, BYTES: 24 } as const
const VERSION_FLAG = 0x8000
const VERSION_UNIT = 2 ** 32
/** Direct I/O needs buffers that are aligned to the blocks of the device. */
const DIRECT_ALIGNMENT = 4096

export interface TreeRecord {
  /** A reference, or NO_PAGE. */
  readonly root: number
  readonly depth: number
  readonly rows: number
}

export interface LeafNode {
  readonly key: Buffer
  readonly isTableRecord: boolean
  readonly valueBytes: number
  /** The value, or for a large value the reference to its overflow pages. */
  readonly contents: Buffer
  readonly isLarge: boolean
}

export function integerAt(bytes: Buffer, at: number): number {
  return bytes.readInt32LE(at + 4) * 2 ** 32 + bytes.readUInt32LE(at)
}

/** The version of the pages that a transaction writes. */
export function versionOf(transaction: number): number {
  return VERSION_FLAG + (transaction % VERSION_FLAG)
}

/** A reference names a branch or a leaf by its number, and by its version unless that is 0. */
export function referenceTo(number: number, version: number): number {
  return number >= 0 && number < VERSION_UNIT ? version * VERSION_UNIT + number : number
}

export function pageNumberOf(reference: number): number {
  return Math.floor(reference / VERSION_UNIT / VERSION_FLAG) === 1 ? reference % VERSION_UNIT : reference
}

export function treeRecordAt(bytes: Buffer, at: number, version = bytes.readUInt16LE(at + TREE.SPARE)): TreeRecord {
  const [root, rows] = [integerAt(bytes, at + TREE.ROOT), integerAt(bytes, at + TREE.ROWS)]
  return { root: referenceTo(root, version), rows, depth: bytes.readUInt16LE(at + TREE.DEPTH) }
}

export function hasFlag(page: Buffer, flag: number): boolean {
  return (page.readUInt16LE(PAGE.FLAGS) & flag) !== 0
}

/** The children of an intact branch. The first child's key is meaningless. */
export function childrenOf(page: Buffer): { key: Buffer; reference: number }[] {
  return listedOffsets(page).map(at => ({
    key: page.subarray(at + NODE.KEY, at + NODE.KEY + page.readUInt16LE(at + NODE.KEY_BYTES)),
    reference: page.readUIntLE(at, 6),
  }))
}

/** The first page of a large value and the number of its pages, from the contents of its node. */
export function largeValuePlace(bytes: Buffer, at: number): [first: number, count: number] {
  return [integerAt(bytes, at + LARGE_VALUE.FIRST_PAGE), integerAt(bytes, at + LARGE_VALUE.PAGES)]
}

/** The unused bytes [from, to) of an intact branch or leaf. */
export function gapOf(page: Buffer): [from: number, to: number] {
  return [PAGE.BODY + page.readUInt16LE(PAGE.OFFSET_BYTES), PAGE.BODY + page.readUInt16LE(PAGE.NODES_START)]
}

/** Visits the pages of each large value of an intact leaf, with the transaction that wrote them and its length. */
export function eachLargeValue(
  leaf: Buffer,
  visit: (first: number, count: number, transaction: number, bytes: number) => void,
): void {
  for (const at of listedOffsets(leaf)) {
    if ((leaf.readUInt16LE(at + NODE.FLAGS) & NODE_FLAG.LARGE_VALUE) === 0) continue
    const valueAt = at + NODE.KEY + leaf.readUInt16LE(at + NODE.KEY_BYTES)
    const [first, count] = largeValuePlace(leaf, valueAt)
    visit(first, count, integerAt(leaf, valueAt + LARGE_VALUE.TXN), leaf.readUInt32LE(at + NODE.VALUE_BYTES))
  }
}

/** The nodes that a leaf lists, in order. For a corrupt leaf, only the nodes that lie within the page. */
export function nodesOf(page: Buffer): LeafNode[] {
  return listedOffsets(page).flatMap(at => nodeAt(page, at) ?? [])
}

/**
 * The probable nodes of a corrupt leaf, unordered. The nodes can be found in two ways: the leaf lists their offsets,
 * and the nodes are contiguous up to the end of the page. One of the two ways often survives corruption.
 */
export function likelyNodesOf(page: Buffer): LeafNode[] {
  const chained: LeafNode[] = []
  let at = PAGE.BODY + page.readUInt16LE(PAGE.NODES_START)
  for (let node = nodeAt(page, at); node !== undefined; node = nodeAt(page, at)) {
    chained.push(node)
    at += (NODE.KEY + node.key.length + node.contents.length + 1) & ~1
  }
  return at === page.length && chained.length > 0 ? chained : nodesOf(page)
}

function listedOffsets(page: Buffer): number[] {
  const length = Math.min(page.readUInt16LE(PAGE.OFFSET_BYTES), page.length - PAGE.BODY) >> 1
  return Array.from({ length }, (_, i) => PAGE.BODY + page.readUInt16LE(PAGE.BODY + 2 * i))
}

/** Undefined if the bytes at `at` cannot be a node. */
function nodeAt(page: Buffer, at: number): LeafNode | undefined {
  if (at + NODE.KEY > page.length) return undefined
  const flags = page.readUInt16LE(at + NODE.FLAGS)
  const valueBytes = page.readUInt32LE(at + NODE.VALUE_BYTES)
  const valueAt = at + NODE.KEY + page.readUInt16LE(at + NODE.KEY_BYTES)
  const isLarge = (flags & NODE_FLAG.LARGE_VALUE) !== 0
  const end = valueAt + (isLarge ? LARGE_VALUE.BYTES : valueBytes)
  if (valueAt === at + NODE.KEY || end > page.length) return undefined
  const [key, contents] = [page.subarray(at + NODE.KEY, valueAt), page.subarray(valueAt, end)]
  return { key, contents, valueBytes, isLarge, isTableRecord: flags === NODE_FLAG.TABLE_RECORD }
}

export class PageFile {
  readonly pageCount: number
  readonly #fd: number

  /**
   * The caller keeps the descriptor open.
   * @param pageCount the pages up to the last used page, if known
   * @param isDirect the descriptor has O_DIRECT, which rules out valueOf()
   */
  constructor(
    fd: number,
    readonly pageBytes: number,
    pageCount?: number,
    readonly isDirect = false,
  ) {
    this.#fd = fd
    this.pageCount = pageCount ?? Math.floor(fstatSync(fd).size / pageBytes)
  }

  /** Undefined for a page that is not in the file, or whose read fails with EIO. */
  page(reference: number): Buffer | undefined {
    return this.#read(pageNumberOf(reference), 0, this.pageBytes)
  }

  isTreePage(page: Buffer, reference: number, inFreeList = false): boolean {
    return addon.isLmdbTreePage(page, reference, this.pageCount, inFreeList ? 1 : 0) === 1
  }

  /** Whether the pages of a large value hold an earlier value, as after a lost write. */
  isStale({ isLarge, contents }: LeafNode): boolean {
    if (!isLarge) return false
    const first = integerAt(contents, LARGE_VALUE.FIRST_PAGE)
    const page = this.page(first)
    if (page === undefined || integerAt(page, PAGE.NUMBER) !== first) return false
    return page.readBigUInt64LE(PAGE.TXN) < contents.readBigUInt64LE(LARGE_VALUE.TXN)
  }

  /** The node's value as stored, without decompression. Undefined as for page(). */
  valueOf({ isLarge, contents, valueBytes }: LeafNode): Buffer | undefined {
    return isLarge ? this.#read(integerAt(contents, LARGE_VALUE.FIRST_PAGE), PAGE.BODY, valueBytes) : contents
  }

  /** All pages of a large value, with their header. Undefined as for page(). */
  pagesOf({ contents }: LeafNode): Buffer | undefined {
    const bytes = integerAt(contents, LARGE_VALUE.PAGES) * this.pageBytes
    return this.#read(integerAt(contents, LARGE_VALUE.FIRST_PAGE), 0, bytes)
  }

  /** Undefined as for page(). */
  bytesAt(position: number, length: number): Buffer | undefined {
    const { pageBytes } = this
    const from = position % pageBytes
    const pages = this.#read((position - from) / pageBytes, 0, Math.ceil((from + length) / pageBytes) * pageBytes)
    return pages?.subarray(from, from + length)
  }

  #read(number: number, from: number, length: number): Buffer | undefined {
    const position = number * this.pageBytes + from
    if (number < META_PAGES || position + length > this.pageCount * this.pageBytes) return undefined
    const bytes = this.isDirect ? Buffer.allocUnsafeSlow(length, DIRECT_ALIGNMENT) : Buffer.allocUnsafe(length)
    try {
      for (let done = 0, count = 0; done < length; done += count) {
        count = readSync(this.#fd, bytes, done, Math.min(length - done, 1 << 30), position + done)
        if (count === 0) return undefined
      }
      return bytes
    } catch (error) {
      if (hasCode(error, 'EIO')) return undefined
      throw error
    }
  }
}

/** A set of page numbers, with one bit for each page of a file. */
export class PageSet {
  readonly #bits: Uint8Array

  constructor(pageCount: number) {
    this.#bits = new Uint8Array(Math.ceil(pageCount / 8))
  }

  has(number: number): boolean {
    return (this.#bits[Math.floor(number / 8)] & (1 << (number % 8))) !== 0
  }

  add(number: number): void {
    this.#bits[Math.floor(number / 8)] |= 1 << (number % 8)
  }

  addRun(first: number, count: number): void {
    this.#setRun(first, first + count, 0xff)
  }

  deleteRun(first: number, count: number): void {
    this.#setRun(first, first + count, 0)
  }

  /** The first page of [from, end) that is in the set, or else `end`. */
  nextPresent(from: number, end: number): number {
    return this.#skip(from, end, 0)
  }

  /** The first page of [from, end) that is not in the set, or else `end`. */
  nextAbsent(from: number, end: number): number {
    return this.#skip(from, end, 0xff)
  }

  /** @param fill 0 or 0xff */
  #setRun(from: number, end: number, fill: number): void {
    const bits = this.#bits
    for (let number = from; number < end;) {
      const at = Math.floor(number / 8)
      const count = Math.min(8 - (number % 8), end - number)
      const mask = ((1 << count) - 1) << (number % 8)
      bits[at] = (bits[at] & ~mask) | (fill & mask)
      number += count
    }
  }

  /** Skips the pages whose bit matches `fill`, and returns the first other page or `end`. */
  #skip(from: number, end: number, fill: number): number {
    for (let number = from; number < end;) {
      const others = (this.#bits[Math.floor(number / 8)] ^ fill) >> (number % 8)
      if ((others & 1) !== 0) return number
      number += others === 0 ? 8 - (number % 8) : 1
    }
    return end
  }
}
