// Reads the stored directory rows of one slot into its off-heap directory, without creating an object for a common key.

import { getU48, Table } from '../storage/row.js'
import type { BorrowedRow } from '../storage/rows.js'
import { typeByCode } from '../types/types.js'
import {
  damaged,
  decodeBorrowed,
  DIRECTORY_KEY,
  DIRECTORY_VALUE,
  directoryPrefix,
  isPlain,
  plainExpiry,
} from './directory-row.js'
import type { KeyDirectory } from './key-directory.js'
import { Field } from './key-records.js'
import { hashBytes, hashName } from './key-table.js'
import type { Slot } from './slot.js'

const KEYS_PER_STEP = 512

export class SlotLoader {
  /** Names of the keys that are stored as quarantined. */
  readonly quarantined: string[] = []
  readonly #slot: Slot
  readonly #directory: KeyDirectory
  readonly #stamp: number

  /** @param stamp the access stamp that all keys start with */
  constructor(slot: Slot, stamp: number) {
    this.#slot = slot
    this.#directory = slot.writableDirectory()
    this.#stamp = stamp
  }

  /** The slot must not be searched before the last step. @throws CorruptionError */
  *steps(): Generator<void, void, undefined> {
    const rows = this.#slot.rows.scanBorrowed(Table.Directory, directoryPrefix(this.#slot.number))[Symbol.iterator]()
    try {
      while (this.#addSome(rows)) yield
    } finally {
      rows.return?.()
    }
    yield* this.#directory.indexing()
  }

  #addSome(rows: Iterator<BorrowedRow>): boolean {
    for (let i = 0; i < KEYS_PER_STEP; i++) {
      const next = rows.next()
      if (next.done === true) return false
      const row = next.value
      if (isPlain(row) && typeByCode(row.value[DIRECTORY_VALUE.TYPE]) !== undefined) this.#addPlain(row)
      else this.#addDecoded(row)
    }
    return true
  }

  #addPlain({ key, keyFrom, keyTo, value }: BorrowedRow): void {
    const { records, expiries } = this.#directory
    const from = keyFrom + DIRECTORY_KEY.NAME
    const ref = records.addBytes(hashBytes(key, from, keyTo - from), key, from, keyTo - from)
    records.setObject(ref, value[DIRECTORY_VALUE.TYPE], getU48(value, DIRECTORY_VALUE.OBJECT))
    records.set(ref, Field.Stamp, this.#stamp)
    expiries.set(ref, plainExpiry(value))
  }

  #addDecoded(borrowed: BorrowedRow): void {
    const row = decodeBorrowed(borrowed)
    if (typeByCode(row.typeCode) === undefined) throw damaged(borrowed, `type code ${row.typeCode} is unknown`)
    const { records, expiries, fieldExpiries } = this.#directory
    const ref = records.add(hashName(row.name), row.name)
    records.setObject(ref, row.typeCode, row.objectId)
    records.set(ref, Field.Stamp, this.#stamp)
    expiries.set(ref, row.expireAtMs)
    fieldExpiries.set(ref, row.fieldsExpireAtMs)
    if (row.quarantined) this.quarantined.push(row.name)
  }
}
