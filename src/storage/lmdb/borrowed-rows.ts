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
    return { [Symbol.iterator]: () => rowsAt(range[Symbol.iterator](), this.#number, this.#row, errors) }
  }
}

/** Not a generator: resuming one for each row is a noticeable part of startup. */
function rowsAt(cursor: Iterator<unknown>, table: Table, row: Writable, errors: ScanErrors): Iterator<BorrowedRow> {
  const result = { done: false, value: row } as const
  const close = (): IteratorResult<BorrowedRow> => {
    cursor.return?.()
    return { done: true, value: undefined }
  }
  const next = (): IteratorResult<BorrowedRow> => {
    try {
      if (cursor.next().done === true) return { done: true, value: undefined }
    } catch (error) {
      close()
      throw errors.unreadable(error)
    }
    const length = (row.valueTo -= VALUE_CRC_BYTES)
    if (length >= 0 && isShortRowIntact(table, row.key, row.keyFrom, row.keyTo, row.value, length)) return result
    const key = Buffer.from(row.key.subarray(row.keyFrom, row.keyTo))
    close()
    throw errors.unsound(key)
  }
  return { next, return: close }
}
