// Replaces with zeros what a byte copy of data.mdb does not need: the pages that are not in use, the unused parts of
// the others, and the dead records of shared blocks with their names. Nothing moves, so the copy keeps its format.
// It reads the file without LMDB, and leaves corrupt rows as they are.

import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import { crc32c } from '../../native/crc32c.js'
import { listsDeadRuns, runsOf } from '../deltas/run-list.js'
import { blockKey, indexIn, KeyListReader, offsetIn } from '../packed/block-format.js'
import { BlockGroup, GROUP_BITS } from '../packed/block-group.js'
import { Table } from '../row.js'
import { FreeListCheck } from './free-list-check.js'
import type { Meta } from './meta-pages.js'
import { gapOf, hasFlag, largeValuePlace, META_PAGES, nodesOf, PAGE, PAGE_FLAG } from './page-file.js'
import { PageFile, PageSet } from './page-file.js'
import type { LeafNode } from './page-file.js'
import { Proof, proofOf, VALUE_CRC_BYTES } from './row-checksum.js'

const LEAVES_PER_STEP = 256

/** Where one of the two rows of a shared block lies in the file. */
interface BlockRow {
  readonly table: Table
  readonly block: number
  readonly at: number
  readonly bytes: number
}

export class CopyFilter {
  readonly #file: PageFile
  readonly #used: PageSet
  readonly #treePages: PageSet
  /** By page: where a large value ends in it, or 0. */
  readonly #valueEnds: Uint16Array
  readonly #groups: (BlockGroup | undefined)[] = []
  readonly #keyLists: (BlockRow | undefined)[] = []
  readonly #deadLists: Buffer[] = []
  /** Of the blocks with dead records, the last in the file first. */
  #rows: BlockRow[] = []
  /** The last of them, once it is filtered. A row may span several chunks. */
  #filtered: Buffer | undefined

  /**
   * Follows all trees of a commit, whose pages must stay in place while the filter is used.
   * @param isDirect as for PageFile
   * @throws CorruptionError
   */
  constructor(fd: number, meta: Meta, isDirect: boolean, onStep?: () => void) {
    const { pageBytes, pageCount } = meta
    this.#file = new PageFile(fd, pageBytes, pageCount, isDirect)
    this.#used = new PageSet(pageCount)
    this.#treePages = new PageSet(pageCount)
    this.#valueEnds = new Uint16Array(pageCount)
    const walk = new FreeListCheck(fd, meta, isDirect)
    this.#used.addRun(0, META_PAGES)
    for (const [first, count] of walk.ownPages) {
      this.#used.addRun(first, count)
      if (!hasFlag(this.#file.page(first)!, PAGE_FLAG.OVERFLOW)) this.#treePages.add(first)
    }
    let leaves = 0
    while (!walk.advance(fd, () => ++leaves % LEAVES_PER_STEP === 0, undefined, this.#visit)) onStep?.()
    for (const { block, serial, place } of this.#deadLists.flatMap(runsOf)) {
      const [group, index] = [this.#groups[block >>> GROUP_BITS], indexIn(place)]
      if (group?.serialOf(block) === serial && group.isLive(block, index)) group.markDead(block, index, 0)
    }
    const hasDead = ({ block }: BlockRow): boolean => this.#groups[block >>> GROUP_BITS]?.hasDead(block) === true
    this.#rows = this.#rows.filter(hasDead).sort((a, b) => b.at - a.at)
  }

  /** Filters whole pages that begin at `position`. Call it for all chunks of the file, in order. */
  apply(chunk: Buffer, position: number): void {
    const { pageBytes } = this.#file
    for (let at = 0; at < chunk.length; at += pageBytes) {
      const [page, number] = [chunk.subarray(at, at + pageBytes), (position + at) / pageBytes]
      if (!this.#used.has(number)) page.fill(0)
      else if (this.#valueEnds[number] > 0) page.fill(0, this.#valueEnds[number])
      else if (this.#treePages.has(number)) page.fill(0, gapOf(page)[0], gapOf(page)[1])
    }
    const end = position + chunk.length
    for (let row; (row = this.#rows.at(-1)) !== undefined && row.at < end;) {
      this.#filtered ??= unlessCorrupt(() => this.#withoutDead(row), undefined)
      this.#filtered?.copy(chunk, Math.max(row.at - position, 0), Math.max(position - row.at, 0))
      if (row.at + row.bytes > end) return
      this.#rows.pop()
      this.#filtered = undefined
    }
  }

  readonly #visit = (page: Buffer, number: number, table: Table | undefined): void => {
    const { pageBytes } = this.#file
    this.#used.add(number)
    this.#treePages.add(number)
    for (const node of hasFlag(page, PAGE_FLAG.LEAF) ? nodesOf(page) : []) {
      let at = number * pageBytes + node.contents.byteOffset - page.byteOffset
      if (node.isLarge) {
        const [first] = largeValuePlace(node.contents, 0)
        const end = PAGE.BODY + node.valueBytes
        this.#used.addRun(first, Math.ceil(end / pageBytes))
        if (end % pageBytes > 0) this.#valueEnds[first + Math.floor(end / pageBytes)] = end % pageBytes
        at = first * pageBytes + PAGE.BODY
      }
      unlessCorrupt(() => this.#noteRow(table, node, at), undefined)
    }
  }

  #noteRow(table: Table | undefined, { key, valueBytes: bytes }: LeafNode, at: number): void {
    if ((table === Table.Records || table === Table.KeyLists) && key.length === 4) {
      const row = { table, block: key.readUInt32BE(), at, bytes }
      this.#rows.push(row)
      if (table === Table.KeyLists) this.#keyLists[row.block] = row
    } else if (table === Table.Live && key.length === 5) {
      const number = key.readUInt32BE(1)
      this.#groups[number] ??= BlockGroup.decode(this.#intact(table, key, at, bytes), number)
    } else if (table === Table.Deltas && listsDeadRuns(key)) this.#deadLists.push(this.#intact(table, key, at, bytes))
  }

  /** A row's value without its checksum. @throws CorruptionError */
  #intact(table: Table, key: Buffer, at: number, bytes: number): Buffer {
    const value = this.#file.bytesAt(at, bytes)
    if (value === undefined || proofOf(table, key, value) === Proof.Nothing) throw new CorruptionError('unreadable')
    return value.subarray(0, -VALUE_CRC_BYTES)
  }

  #withoutDead({ table, block, at, bytes }: BlockRow): Buffer | undefined {
    const [group, list] = [this.#groups[block >>> GROUP_BITS]!, this.#keyLists[block]]
    const [value, length] = [this.#file.bytesAt(at, bytes), bytes - VALUE_CRC_BYTES]
    if (list === undefined || value === undefined || length < 0) return undefined
    const keys = new KeyListReader(block, this.#intact(Table.KeyLists, blockKey(block), list.at, list.bytes))
    if (keys.serial !== group.serialOf(block) || keys.count !== group.recordsOf(block)) return undefined
    // This keeps the kind of the checksum, and keeps a wrong one wrong.
    const rest = value.readInt32LE(length) ^ crc32c(value, 0, length)
    const body = value.subarray(0, length)
    while (keys.next()) {
      if (group.isLive(block, keys.index)) continue
      const from = table === Table.Records ? offsetIn(keys.place) : keys.nameAt
      body.subarray(from, from + (table === Table.Records ? keys.storedBytes : keys.nameBytes)).fill(0)
    }
    value.writeInt32LE(rest ^ crc32c(value, 0, length), length)
    return value
  }
}
