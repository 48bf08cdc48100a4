// Reads one record of a shared block without the rest of the block: a packed value, or a run of a delta.

import { CODE_BYTES } from '../../native/huffman.js'
import type { RowRef } from '../cache/page-misses.js'
import { runsOf } from '../deltas/run-list.js'
import type { StoredRun } from '../deltas/run-list.js'
import { isChunkKey } from '../deltas/stored-chunk.js'
import type { ReadSnapshot } from '../lmdb/read-snapshot.js'
import { isReadError } from '../lmdb/row-reader.js'
import type { RowReader } from '../lmdb/row-reader.js'
import { Table } from '../row.js'
import { blockKey, decodeStored, isEncoded, lostRecord, recordRow } from './block-format.js'
import { KnownCodes } from './known-codes.js'

const NO_CODE = Buffer.alloc(0)

const codeRow = (block: number): RowRef => ({ table: Table.Records, key: blockKey(block), from: 0, bytes: CODE_BYTES })

export class RecordReader {
  readonly #reader: RowReader
  /** Blocks of keys and blocks of chunks are written in turns, each kind with a code of its own. */
  readonly #keyCodes = new KnownCodes()
  readonly #chunkCodes = new KnownCodes()

  constructor(reader: RowReader) {
    this.#reader = reader
  }

  /**
   * The record, valid until the next one is read.
   * @param read gives part of a row, which may be borrowed
   * @throws CorruptionError, and what `read` throws
   */
  read(stored: StoredRun, read: (row: RowRef) => Buffer | undefined): Buffer {
    const bytes = read(recordRow(stored.block, stored.place, stored.storedBytes))
    const record = bytes && this.#decode(bytes, stored, read)
    if (record === undefined) throw this.#reader.reported(lostRecord(stored.block, stored.place))
    return record
  }

  #decode(
    bytes: Buffer,
    { block, serial, place, isKey }: StoredRun,
    read: (row: RowRef) => Buffer | undefined,
  ): Buffer | undefined {
    if (!isEncoded(bytes)) return decodeStored(bytes, NO_CODE, serial, place)
    const codes = isKey === true ? this.#keyCodes : this.#chunkCodes
    for (const guess of codes.guesses(serial)) {
      const record = decodeStored(bytes, guess, serial, place)
      if (record !== undefined) return record
    }
    const kept = Buffer.from(bytes)
    const code = read(codeRow(block))
    const record = code && decodeStored(kept, code, serial, place)
    if (record !== undefined) codes.learn(serial, code!)
    return record
  }

  /** As RowReader.request(). A row of Table.Deltas is available only once the runs that it lists are available. */
  request(row: RowRef, mayRead: boolean): boolean {
    if (!this.#reader.request(row, mayRead)) return false
    let isThere = true
    if (row.table === Table.Deltas)
      for (const run of this.#runsIn(row)) isThere = this.#reader.request(run, mayRead) && isThere
    return isThere
  }

  /** As RowReader.readAhead(), but for an available row of Table.Deltas, prefetches the runs that the row lists. */
  readAhead(rows: readonly RowRef[]): void {
    const reader = this.#reader
    reader.readAhead(
      rows.flatMap(row => (row.table !== Table.Deltas ? row : reader.request(row, true) ? this.#runsIn(row) : [])),
    )
  }

  /** As Rows.fetch(). The runs that a row of Table.Deltas lists are fetched after it. */
  fetch(rows: readonly RowRef[], snapshot?: ReadSnapshot): Promise<void> {
    const reader = this.#reader
    const lists = rows.filter(({ table }) => table === Table.Deltas)
    if (lists.length === 0) return new Promise(resolve => reader.fetch(rows, resolve, snapshot))
    snapshot?.retain()
    return new Promise(resolve => {
      const fetchRuns = (): void => {
        const runs = lists.flatMap(list => this.#runsIn(list, snapshot))
        reader.fetch(runs, resolve, snapshot)
        snapshot?.release()
      }
      reader.fetch(rows, fetchRuns, snapshot)
    })
  }

  #runsIn(row: RowRef, snapshot?: ReadSnapshot): RowRef[] {
    try {
      const list = this.#reader.peek(row, snapshot)
      const runs = list === undefined ? [] : runsOf(list)
      const rows = runs.map(run => recordRow(run.block, run.place, run.storedBytes))
      const lacksCode = runs.length > 0 && isChunkKey(row.key) && this.#chunkCodes.guesses(runs[0].serial).length === 0
      return lacksCode ? [...rows, codeRow(runs[0].block)] : rows
    } catch (error) {
      // Whoever needs the delta meets the same error.
      if (isReadError(error)) return []
      throw error
    }
  }
}
