// Rows of a table read one after another without a copy of any: for those who read millions of them, once. LMDB's
// package has key and value of each row in buffers of its own and makes two new ones of them, which is most of what a
// row costs; here they are looked at where they lie.
//
// Invariant: a row is good until the next one is asked for, or anything else is read.

import type { Database, RootDatabase } from 'lmdb'
import type { Table } from '../row.js'
import type { BorrowedRow } from '../rows.js'
import { isShortRowIntact, VALUE_CRC_BYTES } from './row-checksum.js'
import { TABLE_NAMES } from './table-name.js'

const NOTHING = Buffer.alloc(0)

type Writable = { -readonly [F in keyof BorrowedRow]: BorrowedRow[F] }

/** What a scan throws. */
interface ScanErrors {
  /** For a row whose checksum does not hold; `key` is a copy. */
  unsound(key: Buffer): unknown
  unreadable(error: unknown): unknown
}

/** A second handle on an open table. It returns the same object for every row. */
export class BorrowedRows {
  readonly #row: Writable = { key: NOTHING, keyFrom: 0, keyTo: 0, value: NOTHING, valueTo: 0 }
  readonly #table: Database<unknown, Buffer>
  readonly #number: Table

  constructor(root: RootDatabase<Buffer, Buffer>, table: Table) {
    const row = this.#row
    this.#number = table
    this.#table = root.openDB<unknown, Buffer>(TABLE_NAMES[table], {
      keyEncoder: {
        writeKey: (key: Buffer, target: Buffer, at: number) => {
          target.set(key, at)
          return at + key.length
        },
        readKey: (source: Buffer, from: number, to: number) => {
          row.key = source
          row.keyFrom = from
          row.keyTo = to
          return NOTHING
        },
      },
      encoder: {
        encode: (value: Buffer) => value,
        decode: (bytes: Buffer, length?: number) => {
          row.value = bytes
          row.valueTo = length ?? bytes.length
          return undefined
        },
      },
    } as object)
  }

  /** The rows from `start` on (undefined: from the first) to before `end`. */
  scan(start: Buffer | undefined, end: Buffer | undefined, errors: ScanErrors): Iterable<BorrowedRow> {
    const range = this.#table.getRange({ start, end })
    return { [Symbol.iterator]: () => new RowIterator(this.#number, range[Symbol.iterator](), this.#row, errors) }
  }
}

/** Not a generator: resuming one for each row is a noticeable part of startup. */
class RowIterator implements Iterator<BorrowedRow, undefined> {
  readonly #table: Table
  readonly #cursor: Iterator<unknown>
  readonly #result: { readonly done: false; readonly value: Writable }
  readonly #errors: ScanErrors

  constructor(table: Table, cursor: Iterator<unknown>, row: Writable, errors: ScanErrors) {
    this.#table = table
    this.#cursor = cursor
    this.#result = { done: false, value: row }
    this.#errors = errors
  }

  next(): IteratorResult<BorrowedRow, undefined> {
    try {
      if (this.#cursor.next().done === true) return { done: true, value: undefined }
    } catch (error) {
      this.return()
      throw this.#errors.unreadable(error)
    }
    const row = this.#result.value
    const length = (row.valueTo -= VALUE_CRC_BYTES)
    if (length >= 0 && isShortRowIntact(this.#table, row.key, row.keyFrom, row.keyTo, row.value, length))
      return this.#result
    const key = Buffer.from(row.key.subarray(row.keyFrom, row.keyTo))
    this.return()
    throw this.#errors.unsound(key)
  }

  return(): IteratorResult<BorrowedRow, undefined> {
    this.#cursor.return?.()
    return { done: true, value: undefined }
  }
}
