// Reads the stored keys into the off-heap directories of their generations: the rows of the directory table, and the
// key lists of the shared blocks. It reads no value, and creates no object for a common key.

import { CorruptionError } from '../base/errors.js'
import { StoredWork } from '../storage/packed/block-format.js'
import { StoredBlock } from '../storage/packed/stored-blocks.js'
import { getU48, Table } from '../storage/row.js'
import type { BorrowedRow, Rows } from '../storage/rows.js'
import { typeByCode } from '../types/types.js'
import {
  corrupt,
  decodeBorrowed,
  DIRECTORY_KEY,
  DIRECTORY_VALUE,
  isPlain,
  isSettledRow,
  plainExpiry,
} from './directory-row.js'
import type { KeyDirectory } from './key-directory.js'
import { PACKED } from './key-entry.js'
import { hashBytes, hashName } from './key-hash.js'
import { Field } from './key-records.js'
import type { Generation } from './generation.js'

const KEYS_PER_STEP = 512

export class DirectoryLoader {
  /** By generation: the names of the keys that are stored as quarantined. */
  readonly quarantined = new Map<number, string[]>()
  /** Loaded so far. */
  keys = 0
  readonly #rows: Rows
  readonly #generationOf: (number: number) => Generation | undefined
  readonly #stamp: number
  readonly #directories = new Map<number, KeyDirectory | undefined>()
  #lastNumber = -1
  #lastDirectory: KeyDirectory | undefined

  /**
   * @param generationOf is asked once for each generation that has keys; undefined passes over them
   * @param stamp the access stamp that all keys start with
   */
  constructor(rows: Rows, generationOf: (number: number) => Generation | undefined, stamp: number) {
    this.#rows = rows
    this.#generationOf = generationOf
    this.#stamp = stamp
  }

  /** A step gives the number of keys so far. No generation may be searched before the last. @throws CorruptionError */
  *steps(): Generator<number, void, undefined> {
    this.#rows.readAhead?.(
      [Table.Directory, Table.Live, Table.KeyLists].map(table => ({ table, key: Buffer.alloc(0) })),
    )
    const rows = this.#rows.scanBorrowed(Table.Directory, Buffer.alloc(0))[Symbol.iterator]()
    try {
      while (this.#addRows(rows)) yield this.keys
    } finally {
      rows.return?.()
    }
    const table = this.#rows.packed?.table
    table?.load(this.#rows)
    for (const number of table?.blocks() ?? []) {
      if (table!.groupOf(number).hasRuns(number)) continue
      this.#addBlock(new StoredBlock(this.#rows, number, table!.groupOf(number)))
      yield this.keys
    }
    while (this.#rows.packed?.deltas.applyDeaths() === true) yield this.keys
    for (const directory of this.#directories.values()) for (const _ of directory?.indexing() ?? []) yield this.keys
  }

  #directoryOf(number: number): KeyDirectory | undefined {
    if (number === this.#lastNumber) return this.#lastDirectory
    if (!this.#directories.has(number)) this.#directories.set(number, this.#generationOf(number)?.writableDirectory())
    this.#lastNumber = number
    return (this.#lastDirectory = this.#directories.get(number))
  }

  #addRows(rows: Iterator<BorrowedRow>): boolean {
    for (let i = 0; i < KEYS_PER_STEP; i++) {
      const next = rows.next()
      if (next.done === true) return false
      const row = next.value
      const { key, keyFrom: at } = row
      if (row.keyTo - at < DIRECTORY_KEY.NAME) throw corrupt(row, 'its key is corrupt')
      const generation = ((key[at] << 24) | (key[at + 1] << 16) | (key[at + 2] << 8) | key[at + 3]) >>> 0
      if (generation < this.#lastNumber) throw corrupt(row, 'its key is corrupt')
      const directory = this.#directoryOf(generation)
      if (directory === undefined) continue
      if (isPlain(row) && typeByCode(row.value[DIRECTORY_VALUE.TYPE]) !== undefined) this.#addPlain(directory, row)
      else this.#addDecoded(directory, row)
    }
    return true
  }

  #addPlain({ records, expiries }: KeyDirectory, { key, keyFrom, keyTo, value }: BorrowedRow): void {
    const from = keyFrom + DIRECTORY_KEY.NAME
    const ref = records.addBytes(hashBytes(key, from, keyTo - from), key, from, keyTo - from)
    records.setObject(ref, value[DIRECTORY_VALUE.TYPE], getU48(value, DIRECTORY_VALUE.OBJECT))
    records.set(ref, Field.Stamp, this.#stamp)
    if (isSettledRow(value)) records.setReloadHint(ref, StoredWork.Settled)
    expiries.set(ref, plainExpiry(value))
    this.keys++
  }

  #addDecoded({ records, expiries, fieldExpiries }: KeyDirectory, borrowed: BorrowedRow): void {
    const row = decodeBorrowed(borrowed)
    if (typeByCode(row.typeCode) === undefined) throw corrupt(borrowed, `type code ${row.typeCode} is unknown`)
    if (row.quarantined) {
      this.quarantined.getOrInsert(this.#lastNumber, []).push(row.name)
      // The row only marks a key that a block lists.
      if (row.objectId === PACKED) return
    }
    const ref = records.add(hashName(row.name), row.name)
    records.setObject(ref, row.typeCode, row.objectId)
    records.set(ref, Field.Stamp, this.#stamp)
    if (isSettledRow(borrowed.value)) records.setReloadHint(ref, StoredWork.Settled)
    expiries.set(ref, row.expireAtMs)
    fieldExpiries.set(ref, row.fieldsExpireAtMs)
    this.keys++
  }

  #addBlock(block: StoredBlock): void {
    const keys = block.keys()
    while (block.nextLive(keys)) {
      const directory = this.#directoryOf(keys.generation)
      if (directory === undefined) continue
      const { bytes, nameAt, nameBytes, typeCode } = keys
      if (typeByCode(typeCode)?.unpack === undefined) {
        throw new CorruptionError(`The key list of block ${block.number} names type ${typeCode}, which is unknown.`)
      }
      const { records } = directory
      const ref = records.addBytes(hashBytes(bytes, nameAt, nameBytes), bytes, nameAt, nameBytes)
      records.setStored(ref, typeCode, block.number, keys.place, keys.storedBytes)
      if (keys.hasChunks) records.setStoredChunks(ref)
      if (keys.work !== StoredWork.Unknown) records.setReloadHint(ref, keys.work)
      records.set(ref, Field.Stamp, this.#stamp)
      directory.expiries.set(ref, keys.expireAtMs)
      directory.fieldExpiries.set(ref, keys.fieldsExpireAtMs)
      this.keys++
    }
  }
}
