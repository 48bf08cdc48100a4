// Finds every readable row in the file of a stopped server, whichever pages are corrupt. Each table's tree is followed
// as far as the tree is intact. The leaves under a lost branch are then found among the pages that are not free, and
// the checksums of their rows tell their table.
//
// Invariant: no row comes from a free or stale page, where it could be an older version or a deleted row.

import { unlessCorrupt } from '../../base/errors.js'
import { Table } from '../row.js'
import { readFreeList } from './free-list.js'
import { intactMetas } from './meta-pages.js'
import { childrenOf, hasFlag, integerAt, likelyNodesOf, META_PAGES, NO_PAGE, nodesOf } from './page-file.js'
import { PAGE, PAGE_FLAG, PageFile, pageNumberOf, PageSet, treeRecordAt } from './page-file.js'
import type { LeafNode, TreeRecord } from './page-file.js'
import { Proof, proofOf } from './row-checksum.js'
import { decompressed } from './stored-page.js'
import { TABLE_NAMES } from './table-name.js'

export interface SalvagedRow {
  readonly table: Table
  readonly key: Buffer
  /** The decompressed value, with its checksum. Empty if the value cannot be read. */
  readonly value: Buffer
  /** As it lies in the file. It is `value` itself unless the row is compressed. */
  readonly stored: Buffer
  readonly proof: Proof
  /** The row was found outside its tree, so an earlier row with its key takes precedence. */
  readonly isStray: boolean
}

/** A page, and what its parent says about the page. */
interface Subtree {
  readonly reference: number
  /** 1 for a leaf. */
  readonly height: number
  /** The keys lie in [low, high). */
  readonly low?: Buffer | undefined
  readonly high?: Buffer | undefined
  /** The parent has a seal, so the page number can be trusted. */
  readonly isCertain: boolean
}

const TABLES: readonly Table[] = TABLE_NAMES.map((_, table) => table)
const NO_VALUE = Buffer.alloc(0)

export class Salvage {
  /** By table, how many rows LMDB has counted. Undefined if the list of tables is lost. */
  readonly rowCounts: readonly number[] | undefined
  /** The number of leaves in use whose table could not be identified. Final once rows() has ended. */
  unknownLeaves = 0
  readonly #file: PageFile
  /** Undefined for a table that an earlier format lacks. */
  readonly #trees: readonly (TreeRecord | undefined)[] | undefined
  /** Undefined if the free list is lost. */
  readonly #unused: PageSet | undefined
  readonly #visited: PageSet
  /** The tables that have leaves which their tree does not reach. */
  readonly #incomplete = new Set<Table>()

  /** @throws CorruptionError if neither meta page is intact */
  constructor(path: string, fd: number) {
    const [meta, other] = intactMetas(path, fd)
    const whole = new PageFile(fd, meta.pageBytes)
    // A lost meta page may be the newer one.
    const newer = other === undefined ? tableListAfter(whole, meta.transaction) : undefined
    const file = (this.#file = newer === undefined ? new PageFile(fd, meta.pageBytes, meta.pageCount) : whole)
    this.#unused = newer === undefined ? unlessCorrupt(() => readFreeList(file, meta.freeList), undefined) : undefined
    this.#visited = new PageSet(file.pageCount)
    const root = newer ?? meta.tableList.root
    this.#trees = root === NO_PAGE ? [] : treesIn(file, root)
    // After a lost write, an earlier leaf of any table can lie in the place of the list.
    if (root !== NO_PAGE) this.#visited.add(pageNumberOf(root))
    this.rowCounts = this.#trees && TABLES.map(table => this.#trees![table]?.rows ?? 0)
  }

  /** Yields every row of an intact leaf, whatever its checksum. Other leaves yield only rows with a valid checksum. */
  *rows(): Generator<SalvagedRow> {
    for (const table of TABLES) {
      const tree = this.#trees?.[table]
      if (this.#trees === undefined) this.#incomplete.add(table)
      if (tree === undefined || tree.root === NO_PAGE) continue
      yield* this.#walk(table, { reference: tree.root, height: tree.depth, isCertain: false })
    }
    if (this.#incomplete.size > 0 && this.#unused !== undefined) yield* this.#strayRows(this.#unused)
  }

  *#walk(table: Table, subtree: Subtree): Generator<SalvagedRow> {
    const { reference, height, low, high, isCertain } = subtree
    const number = pageNumberOf(reference)
    // Where a sealed parent and the free list contradict each other, the list is wrong.
    const isFree = !isCertain && this.#unused?.has(number) === true
    const page = this.#visited.has(number) || isFree ? undefined : this.#file.page(number)
    if (page === undefined || !this.#file.isTreePage(page, number)) {
      if (height > 1 || !isCertain) this.#incomplete.add(table)
      if (height === 1 && page !== undefined) yield* this.#provenRows(table, page)
      return
    }
    if (!this.#file.isTreePage(page, reference)) {
      // The page is intact but stale, so the search for stray leaves must pass it over too.
      this.#visited.add(number)
      if (height > 1) this.#incomplete.add(table)
      return
    }
    const nodes = hasFlag(page, PAGE_FLAG.LEAF) ? nodesOf(page) : undefined
    if (nodes === undefined ? height <= 1 : height !== 1 || !isWithin(nodes, low, high)) {
      return void this.#incomplete.add(table)
    }
    this.#visited.add(number)
    for (const node of nodes ?? []) yield this.#rowOf(table, node, false)
    const children = nodes === undefined ? childrenOf(page) : []
    for (const [i, child] of children.entries()) {
      const range = { low: i === 0 ? low : child.key, high: children.at(i + 1)?.key ?? high }
      const isSealed = hasFlag(page, PAGE_FLAG.SEALED)
      yield* this.#walk(table, { reference: child.reference, height: height - 1, ...range, isCertain: isSealed })
    }
  }

  /** A checksum that covers only the value leaves the key in doubt, so such a key must be in order. */
  *#provenRows(table: Table, page: Buffer): Generator<SalvagedRow> {
    const keys = nodesOf(page).map(({ key }) => key.latin1Slice())
    const misplaced = new Set(keys.filter((key, i) => keys[i - 1] >= key || key >= keys[i + 1]))
    for (const node of likelyNodesOf(page)) {
      const row = this.#rowOf(table, node, true)
      const isInOrder = !misplaced.has(node.key.latin1Slice())
      if (row.proof === Proof.ValueAndPlace || (row.proof === Proof.Value && isInOrder)) yield row
    }
  }

  /** The newest leaves come first, in case LMDB has leaked an old leaf. */
  *#strayRows(unused: PageSet): Generator<SalvagedRow> {
    const file = this.#file
    const leaves: { number: number; transaction: number }[] = []
    for (let number = META_PAGES; number < file.pageCount; number++) {
      const page = unused.has(number) || this.#visited.has(number) ? undefined : file.page(number)
      if (page === undefined || integerAt(page, PAGE.NUMBER) !== number) continue
      if (hasFlag(page, PAGE_FLAG.OVERFLOW)) number += Math.max(page.readUInt32LE(PAGE.PAGES), 1) - 1
      else if (isLeaf(file, page, number) && !nodesOf(page)[0].isTableRecord) {
        leaves.push({ number, transaction: integerAt(page, PAGE.TXN) })
      }
    }
    for (const { number } of leaves.sort((a, b) => b.transaction - a.transaction)) {
      const nodes = nodesOf(file.page(number)!)
      const table = this.#tableOf(nodes)
      if (table === undefined) this.unknownLeaves++
      else if (this.#incomplete.has(table)) for (const node of nodes) yield this.#rowOf(table, node, true)
    }
  }

  /** A leaf whose checksums all predate format 12 has a known table only if no other table lacks leaves. */
  #tableOf(nodes: readonly LeafNode[]): Table | undefined {
    for (const node of nodes) {
      const table = TABLES.find(one => this.#rowOf(one, node, true).proof === Proof.ValueAndPlace)
      if (table !== undefined) return table
    }
    return this.#incomplete.size === 1 ? Array.from(this.#incomplete)[0] : undefined
  }

  #rowOf(table: Table, node: LeafNode, isStray: boolean): SalvagedRow {
    // The checksum of each packed record names the version of its block.
    const isStale = table !== Table.Records && this.#file.isStale(node)
    const stored = isStale ? NO_VALUE : (this.#file.valueOf(node) ?? NO_VALUE)
    const value = table === Table.Pages ? decompressed(stored) : stored
    return { table, key: node.key, value, stored, proof: proofOf(table, node.key, value), isStray }
  }
}

function isLeaf(file: PageFile, page: Buffer, reference: number): boolean {
  return hasFlag(page, PAGE_FLAG.LEAF) && file.isTreePage(page, reference)
}

function isWithin(nodes: readonly LeafNode[], low: Buffer | undefined, high: Buffer | undefined): boolean {
  return (
    (low === undefined || nodes[0].key.compare(low) >= 0) && (high === undefined || nodes.at(-1)!.key.compare(high) < 0)
  )
}

/** Reads the records of all tables, which fit in one leaf. Undefined if the page is not such a leaf. */
function treesIn(file: PageFile, reference: number): (TreeRecord | undefined)[] | undefined {
  const page = file.page(reference)
  const nodes = page !== undefined && isLeaf(file, page, reference) ? nodesOf(page) : []
  const tables = nodes.map(({ key }) => TABLE_NAMES.findIndex(name => key.latin1Slice() === `${name}\0`))
  if (nodes.length === 0 || tables.includes(-1) || !nodes.every(node => node.isTableRecord)) return undefined
  return TABLES.map(table =>
    tables.includes(table) ? treeRecordAt(nodes[tables.indexOf(table)].contents, 0) : undefined,
  )
}

/** The page of the newest list of tables, if the list is newer than `transaction`. */
function tableListAfter(file: PageFile, transaction: number): number | undefined {
  let found: number | undefined
  for (let number = META_PAGES, newest = transaction; number < file.pageCount; number++) {
    const page = file.page(number)
    if (page === undefined || integerAt(page, PAGE.TXN) <= newest || treesIn(file, number) === undefined) continue
    newest = integerAt(page, PAGE.TXN)
    found = number
  }
  return found
}
