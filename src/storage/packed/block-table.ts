// The shared blocks that exist, and which of their records are live. A checkpoint stores it in the transaction that
// writes the records' successors, so a key has one live record or none: nothing older can take the place of a lost one.
// Bytes: docs/format/packed.md.

import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import { getU48, putU48, Table } from '../row.js'
import type { RowImage } from '../row.js'
import type { Rows } from '../rows.js'
import { blockKey } from './block-format.js'
import { BlockGroup, GROUP_BITS, GROUP_BLOCKS } from './block-group.js'

export const SUMMARY_KEY = Buffer.from('packed')
export const SUMMARY_VERSION = 1
export const SUMMARY = { VERSION: 0, CONVERTED: 1, GROUPS: 2, SERIAL: 6, KEYS: 10, BYTES: 16 } as const
/** One row speaks for thousands of keys, and nothing else could tell which of them were deleted. */
export const GROUP_COPIES = 2
const UTILIZATION_STEPS = 64

export type RowSource = Pick<Rows, 'read' | 'scan'>

/** Takes a row for a checkpoint, at once. Undefined deletes it. */
export type PutRow = (table: Table, key: Buffer, value: RowImage | undefined) => void

export interface Summary {
  readonly groups: number
  /** Live records, without the runs of deltas. */
  readonly keys: number
  /** Of the last block. */
  readonly serial: number
  /** No small value of an earlier format is left to be packed. */
  readonly converted: boolean
}

/** @throws CorruptionError */
export function readSummary(source: RowSource): Summary {
  const row = source.read(Table.Server, SUMMARY_KEY)
  if (row === undefined) {
    const [list] = source.scan(Table.KeyLists, Buffer.alloc(0))
    if (list !== undefined) throw new CorruptionError('meta row "packed" is missing')
    return { groups: 0, keys: 0, serial: 0, converted: false }
  }
  if (row.length !== SUMMARY.BYTES || row[SUMMARY.VERSION] !== SUMMARY_VERSION) {
    throw new CorruptionError('meta row "packed": its version or length is wrong')
  }
  return {
    groups: row.readUInt32BE(SUMMARY.GROUPS),
    keys: getU48(row, SUMMARY.KEYS),
    serial: row.readInt32BE(SUMMARY.SERIAL),
    converted: row[SUMMARY.CONVERTED] === 1,
  }
}

export function groupKey(number: number, copy: number): Buffer {
  return Buffer.concat([Buffer.of(copy), blockKey(number)])
}

/** @throws CorruptionError */
export function readGroupCopy(source: RowSource, number: number, copy: number): BlockGroup {
  const row = source.read(Table.Live, groupKey(number, copy))
  if (row === undefined) throw new CorruptionError(`The live records of block group ${number} are missing.`)
  return BlockGroup.decode(row, number)
}

/** @throws CorruptionError when no copy can be read */
export function readGroup(source: RowSource, number: number): BlockGroup {
  for (let copy = 0; ; copy++) {
    try {
      return readGroupCopy(source, number, copy)
    } catch (error) {
      if (!(error instanceof CorruptionError) || copy === GROUP_COPIES - 1) throw error
    }
  }
}

export class BlockTable {
  count = 0
  liveKeys = 0
  /** Of all records in blocks, and of the live ones; see weightOf(). */
  weight = 0
  liveWeight = 0
  /** See Summary. A change is stored with the next checkpoint, and causes none. */
  converted = false
  /**
   * Whether a checkpoint could store a block under this free number. A corrupt page of the store may prevent the write.
   */
  canStore: (block: number) => boolean = () => true
  readonly #groups: BlockGroup[] = []
  #serial = 0
  #storedSerial = 0
  /** No lower number is free. Numbers are used again, so that the table stays dense. */
  #firstFree = 1
  /** Numbers of the blocks that are being built. */
  readonly #allocated = new Set<number>()
  /** Free numbers for which canStore() has failed. */
  readonly #unusable = new Set<number>()
  /** What the next checkpoint must write. Entries go when it is committed. */
  readonly #changedGroups = new Set<number>()
  readonly #vacated = new Set<number>()
  #storedConverted = false
  #writtenConverted = false

  /** @throws CorruptionError */
  load(source: RowSource, read = readGroup): void {
    const { groups, serial, converted } = readSummary(source)
    this.#serial = this.#storedSerial = serial
    this.converted = this.#storedConverted = this.#writtenConverted = converted
    for (let number = 0; number < groups; number++) this.#groups.push(read(source, number))
    for (const block of this.blocks()) this.#count(block, 1)
  }

  get hasChanges(): boolean {
    return this.#changedGroups.size > 0
  }

  /** Rows that the next checkpoint writes for the table. */
  get changedRows(): number {
    return this.#changedGroups.size * GROUP_COPIES
  }

  /** Ascending. */
  *blocks(): Generator<number, void, undefined> {
    for (let block = 1; block < this.#groups.length * GROUP_BLOCKS; block++) if (this.has(block)) yield block
  }

  has(block: number): boolean {
    return block >>> GROUP_BITS < this.#groups.length && this.groupOf(block).recordsOf(block) > 0
  }

  /** Whether a committed checkpoint has this block, which exists. */
  isStored(block: number): boolean {
    return ((this.#storedSerial - this.groupOf(block).serialOf(block)) | 0) >= 0
  }

  groupOf(block: number): BlockGroup {
    return this.#groups[block >>> GROUP_BITS]
  }

  /** Whether that is a live run of a delta. */
  holdsRun(block: number, serial: number, index: number): boolean {
    if (!this.has(block)) return false
    const group = this.groupOf(block)
    return group.hasRuns(block) && group.serialOf(block) === serial && group.isLive(block, index)
  }

  /** A free number, until add() or remove() is called with it. */
  allocate(): number {
    while (!this.#isAvailable(this.#firstFree)) this.#firstFree++
    this.#allocated.add(this.#firstFree)
    return this.#firstFree
  }

  /** Tells a block from the earlier ones of its number. */
  nextSerial(): number {
    return (this.#serial = (this.#serial + 1) | 0)
  }

  /** @param padding counts as dead */
  add(block: number, serial: number, records: number, weight: number, padding: number, hasRuns = false): void {
    const wasAllocated = this.#allocated.delete(block)
    assert(wasAllocated, 'a block gets its number from allocate()')
    if (block >>> GROUP_BITS === this.#groups.length) this.#groups.push(new BlockGroup())
    this.groupOf(block).add(block, serial, records, weight, padding, hasRuns)
    this.#count(block, 1)
    this.#vacated.delete(block)
    this.markChanged(block >>> GROUP_BITS)
  }

  /** The block goes with its last live record. */
  markDead(block: number, index: number, weight: number): void {
    this.liveWeight -= weight
    if (!this.groupOf(block).hasRuns(block)) this.liveKeys--
    if (this.groupOf(block).markDead(block, index, weight) === 0) this.remove(block)
    else this.markChanged(block >>> GROUP_BITS)
  }

  /** Has the rows of this number deleted, whether or not the table knows of them. */
  remove(block: number): void {
    this.#vacated.add(block)
    this.#allocated.delete(block)
    this.#firstFree = Math.min(this.#firstFree, block)
    if (!this.has(block)) return
    this.#count(block, -1)
    this.groupOf(block).remove(block)
    this.markChanged(block >>> GROUP_BITS)
  }

  markChanged(group: number): void {
    this.#changedGroups.add(group)
  }

  /** The blocks with the least share of live records, whose live ones weigh about `weight`; none above `shareMax`. */
  sparsest(weight: number, shareMax: number, isWanted: (block: number) => boolean): number[] {
    const byShare = Array.from({ length: UTILIZATION_STEPS }, (): number[] => [])
    for (let block = 1; block < this.#groups.length * GROUP_BLOCKS; block++) {
      const group = this.groupOf(block)
      // Not a number where there is no block.
      const share = group.liveWeightOf(block) / group.weightOf(block)
      if (share < shareMax) byShare[Math.floor(share * UTILIZATION_STEPS)].push(block)
    }
    const chosen: number[] = []
    let left = weight
    for (const blocks of byShare) {
      for (const block of blocks) {
        if (!isWanted(block)) continue
        chosen.push(block)
        if ((left -= this.groupOf(block).liveWeightOf(block)) <= 0) return chosen
      }
    }
    return chosen
  }

  /** Writes what has changed, a row or two in each step. Nothing may change meanwhile. */
  *encoding(put: PutRow): Generator<void, void, undefined> {
    for (const block of this.#vacated) {
      put(Table.Records, blockKey(block), undefined)
      yield put(Table.KeyLists, blockKey(block), undefined)
    }
    for (const number of this.#changedGroups) {
      const row = this.#groups[number].encode()
      for (let copy = 0; copy < GROUP_COPIES; copy++) yield put(Table.Live, groupKey(number, copy), row)
    }
    if (!this.hasChanges && this.converted === this.#storedConverted && this.converted === this.#writtenConverted)
      return
    const summary = Buffer.alloc(SUMMARY.BYTES)
    summary[SUMMARY.VERSION] = SUMMARY_VERSION
    summary[SUMMARY.CONVERTED] = Number(this.converted)
    summary.writeUInt32BE(this.#groups.length, SUMMARY.GROUPS)
    summary.writeInt32BE(this.#serial, SUMMARY.SERIAL)
    putU48(summary, SUMMARY.KEYS, this.liveKeys)
    put(Table.Server, SUMMARY_KEY, summary)
    this.#writtenConverted = this.converted
  }

  /** What encoding() wrote last is committed. */
  committed(): void {
    assert(this.#allocated.size === 0, 'a checkpoint adds every block that it began')
    this.#storedConverted = this.#writtenConverted
    this.#storedSerial = this.#serial
    this.#changedGroups.clear()
    this.#vacated.clear()
  }

  #isAvailable(block: number): boolean {
    if (this.has(block) || this.#allocated.has(block) || this.#unusable.has(block)) return false
    // No number beyond the last group is skipped, because the groups have no gaps.
    if (block >>> GROUP_BITS >= this.#groups.length || this.canStore(block)) return true
    this.#unusable.add(block)
    return false
  }

  #count(block: number, sign: number): void {
    const group = this.groupOf(block)
    this.count += sign
    if (!group.hasRuns(block)) this.liveKeys += sign * group.liveRecordsOf(block)
    this.weight += sign * group.weightOf(block)
    this.liveWeight += sign * group.liveWeightOf(block)
  }
}
