// Reads the shared blocks of a committed checkpoint, in bounded memory.

import { CorruptionError } from '../../base/errors.js'
import { Table } from '../row.js'
import { blockKey, decodeRecord, KeyListReader, lostRecord } from './block-format.js'
import { GROUP_BLOCKS } from './block-group.js'
import type { BlockGroup } from './block-group.js'
import type { RowSource } from './block-table.js'

export class StoredBlock {
  readonly #source: RowSource
  readonly #group: BlockGroup
  #records: Buffer | undefined

  constructor(
    source: RowSource,
    readonly number: number,
    group: BlockGroup,
  ) {
    this.#source = source
    this.#group = group
  }

  /** Its records are runs of deltas, and their keys those of Table.Deltas. */
  get hasRuns(): boolean {
    return this.#group.hasRuns(this.number)
  }

  get liveWeight(): number {
    return this.#group.liveWeightOf(this.number)
  }

  /** Its keys, the dead ones too. @throws CorruptionError */
  keys(): KeyListReader {
    const { number } = this
    const row = this.#source.read(Table.KeyLists, blockKey(number))
    if (row === undefined) throw new CorruptionError(`The key list of block ${number} is missing.`)
    const keys = new KeyListReader(number, row)
    if (keys.serial !== this.#group.serialOf(number) || keys.count !== this.#group.recordsOf(number)) {
      throw new CorruptionError(`The key list of block ${number} belongs to another block.`)
    }
    return keys
  }

  /** Moves `keys` to the next live one; false when there is none. @throws CorruptionError */
  nextLive(keys: KeyListReader): boolean {
    while (keys.next()) if (this.#group.isLive(this.number, keys.index)) return true
    return false
  }

  /** Valid until the next record of any block is read. @throws CorruptionError */
  record(place: number, storedBytes: number): Buffer {
    const row = (this.#records ??= this.#source.read(Table.Records, blockKey(this.number)))
    const record = decodeRecord(row, this.#group.serialOf(this.number), place, storedBytes)
    if (record === undefined) throw lostRecord(this.number, place)
    return record
  }
}

export function* blocksOf(source: RowSource, number: number, group: BlockGroup): Generator<StoredBlock> {
  for (let block = number * GROUP_BLOCKS; block < (number + 1) * GROUP_BLOCKS; block++) {
    if (group.recordsOf(block) > 0) yield new StoredBlock(source, block, group)
  }
}
