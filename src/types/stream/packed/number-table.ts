// A table of unsigned integers below 2^48 inside a packed record, in frame-of-reference encoding: a column stores the
// distances from its base, in as few bytes as they need. Rows have one width, so they are searched in place.

import { assert } from '../../../base/assert.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { getU48, putU48 } from '../../../storage/row.js'

/** A table without rows ends after ROWS. Otherwise its columns are described next, and its rows follow them. */
export const TABLE = { ROWS: 0, COLUMNS: 2 } as const
/** END is the offset behind the column in a row. */
export const COLUMN = { END: 0, BASE: 1, BYTES: 7 } as const

/** By width: the number of values that a column can tell apart. */
const CAPACITIES = Array.from({ length: 7 }, (_, width) => 256 ** width)
/** Room beyond a column's present range, so that a queue does not encode the table anew for every row. */
const HEADROOM = 1.25

/** As PackedRecord.splice(). It also updates the lengths of the sections around the table. */
type Splice = (record: PackedRecord, offset: number, removed: number, inserted: number) => number

export function tableRows({ view, at }: PackedRecord, offset: number): number {
  return view.getUint16(at + offset + TABLE.ROWS)
}

/** The offset behind the table that begins at `offset`. */
export function tableEnd(record: PackedRecord, offset: number, columns: number): number {
  const rows = tableRows(record, offset)
  if (rows === 0) return offset + TABLE.COLUMNS
  const rowsOffset = offset + TABLE.COLUMNS + columns * COLUMN.BYTES
  return rowsOffset + rows * record.bytes[record.at + rowsOffset - COLUMN.BYTES + COLUMN.END]
}

/** A cursor, which is valid until the record changes in any other way. */
export class NumberTable {
  rows: number
  readonly #record: PackedRecord
  readonly #offset: number
  readonly #columns: number
  readonly #headBytes: number
  readonly #splice: Splice
  #rowBytes: number

  constructor(record: PackedRecord, offset: number, columns: number, splice: Splice) {
    this.#record = record
    this.#offset = offset
    this.#columns = columns
    this.#headBytes = TABLE.COLUMNS + columns * COLUMN.BYTES
    this.#splice = splice
    this.rows = tableRows(record, offset)
    this.#rowBytes =
      this.rows === 0 ? 0 : record.bytes[record.at + offset + this.#headBytes - COLUMN.BYTES + COLUMN.END]
  }

  /** The offset behind the table. */
  get end(): number {
    return this.rows === 0 ? this.#offset + TABLE.COLUMNS : this.#rowOffset(this.rows)
  }

  get(row: number, column: number): number {
    const { bytes, at } = this.#record
    const head = at + this.#offset + TABLE.COLUMNS + column * COLUMN.BYTES
    const rowAt = at + this.#rowOffset(row)
    let distance = 0
    for (let i = column === 0 ? 0 : bytes[head - COLUMN.BYTES], end = bytes[head]; i < end; i++) {
      distance = distance * 256 + bytes[rowAt + i]
    }
    return getU48(bytes, head + COLUMN.BASE) + distance
  }

  /** An ID takes four columns. */
  getId(row: number, column: number): StreamId {
    return {
      msHi: this.get(row, column) >>> 0,
      msLo: this.get(row, column + 1) >>> 0,
      seqHi: this.get(row, column + 2) >>> 0,
      seqLo: this.get(row, column + 3) >>> 0,
    }
  }

  /** The sign of the ID in the first four columns minus `id`. */
  compareId(row: number, id: StreamId): number {
    return (
      this.get(row, 0) - id.msHi ||
      this.get(row, 1) - id.msLo ||
      this.get(row, 2) - id.seqHi ||
      this.get(row, 3) - id.seqLo
    )
  }

  /** Of rows that ascend by the ID in their first four columns: how many are below `id`, or `orEqual` to it. */
  rankOfId(id: StreamId, orEqual: boolean): number {
    const limit = orEqual ? 1 : 0
    let low = 0
    // Both ends are tried first: the readers of a backlog are at one, and those who keep up at the other.
    for (let high = this.rows, middle = 0; low < high; middle = middle === 0 ? high - 1 : (low + high) >>> 1) {
      if (this.compareId(middle, id) < limit) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Of an ascending column: how many values are below `value`. */
  countBelow(column: number, value: number): number {
    let low = 0
    for (let high = this.rows; low < high;) {
      const middle = (low + high) >>> 1
      if (this.get(middle, column) < value) low = middle + 1
      else high = middle
    }
    return low
  }

  set(row: number, column: number, value: number): void {
    this.#record.willChange()
    if (this.#put(row, column, value)) return
    const values = this.#decode(this.rows)
    values[row * this.#columns + column] = value
    this.#encode(values)
  }

  append(values: readonly number[]): void {
    assert(values.length === this.#columns, 'a row has a value for each column')
    const row = this.rows
    if (row === 0) return this.#encode(values)
    this.#splice(this.#record, this.end, 0, this.#rowBytes)
    this.#setRows(row + 1)
    for (let column = 0; column < values.length; column++) {
      if (!this.#put(row, column, values[column])) return this.#encode(this.#decode(row).concat(values))
    }
  }

  /** Removes rows [from, to). */
  remove(from: number, to: number): void {
    assert(from >= 0 && to <= this.rows, 'only rows that exist are removed')
    if (from >= to) return
    const start = to - from === this.rows ? this.#offset + TABLE.COLUMNS : this.#rowOffset(from)
    this.#splice(this.#record, start, this.#rowOffset(to) - start, 0)
    this.#setRows(this.rows - (to - from))
  }

  #rowOffset(row: number): number {
    return this.#offset + this.#headBytes + row * this.#rowBytes
  }

  #setRows(rows: number): void {
    this.#record.view.setUint16(this.#record.at + this.#offset + TABLE.ROWS, (this.rows = rows))
  }

  /** False, and nothing is written, if the column cannot hold the value. */
  #put(row: number, column: number, value: number): boolean {
    const { bytes, at } = this.#record
    const head = at + this.#offset + TABLE.COLUMNS + column * COLUMN.BYTES
    const start = column === 0 ? 0 : bytes[head - COLUMN.BYTES]
    const end = bytes[head]
    let distance = value - getU48(bytes, head + COLUMN.BASE)
    if (distance < 0 || distance >= CAPACITIES[end - start]) return false
    const rowAt = at + this.#rowOffset(row)
    for (let i = end - 1; i >= start; i--, distance = Math.floor(distance / 256)) bytes[rowAt + i] = distance
    return true
  }

  #decode(rows: number): number[] {
    const values: number[] = []
    for (let row = 0; row < rows; row++) {
      for (let column = 0; column < this.#columns; column++) values.push(this.get(row, column))
    }
    return values
  }

  /** Replaces the table with `values`, which are given row by row. */
  #encode(values: readonly number[]): void {
    const [record, columns] = [this.#record, this.#columns]
    const rows = values.length / columns
    const frames: ReturnType<typeof frameOf>[] = []
    for (let column = 0; column < columns; column++) frames.push(frameOf(values, column, columns))
    const rowBytes = frames.reduce((sum, { width }) => sum + width, 0)
    const at = this.#splice(record, this.#offset, this.end - this.#offset, this.#headBytes + rows * rowBytes)
    this.#rowBytes = rowBytes
    this.#setRows(rows)
    for (let column = 0, end = 0; column < columns; column++) {
      const head = at + TABLE.COLUMNS + column * COLUMN.BYTES
      record.bytes[head + COLUMN.END] = end += frames[column].width
      putU48(record.bytes, head + COLUMN.BASE, frames[column].base)
      for (let row = 0; row < rows; row++) {
        const fits = this.#put(row, column, values[row * columns + column])
        assert(fits, 'a table holds unsigned integers below 2^48')
      }
    }
  }
}

function frameOf(values: readonly number[], column: number, columns: number): { base: number; width: number } {
  let min = values[column]
  let max = min
  for (let i = column + columns; i < values.length; i += columns) {
    min = Math.min(min, values[i])
    max = Math.max(max, values[i])
  }
  let width = 0
  while (width < CAPACITIES.length - 1 && (max - min) * HEADROOM >= CAPACITIES[width]) width++
  // Most columns rise, so only a small part of the room lies below the values.
  return { base: Math.max(min - Math.floor((CAPACITIES[width] - (max - min)) / 16), 0), width }
}
