// Edits the lists of runs inside a write transaction. Only the writer reads a list in order to change it, so the main
// thread appends to a delta, moves a run or drops a tree without a read.
//
// Invariant: every run in a block is in the list of its page, in a list of dead runs, or dead in the block table.

import { assert } from '../../base/assert.js'
import { firstAfter } from '../lmdb/environment.js'
import type { Environment } from '../lmdb/environment.js'
import { unlessPageIsCorrupt } from '../lmdb/lmdb-errors.js'
import { isShortRowIntact, sealValue, VALUE_CRC_BYTES } from '../lmdb/row-checksum.js'
import { bytesFilling } from '../packed/block-builder.js'
import { numberedKey, Table } from '../row.js'
import { DEAD_RUNS_ID, DEAD_RUNS_PREFIX, listsDeadRuns, RUN, runBytesAt } from './run-list.js'

/**
 * What a checkpoint sends in place of a list: a run, then where it begins in its delta. A run that the cleaner has
 * moved has MOVED there, and the serial and place that it had.
 */
export const RUN_EDIT = { OFFSET: 14, OLD_SERIAL: 18, OLD_PLACE: 22, BYTES: 26 } as const
export const MOVED = -1

const DEAD_BYTES_MAX = bytesFilling(1) - (bytesFilling(1) % RUN.BYTES)
const NO_RUNS = Buffer.alloc(0)

/** For one transaction, which calls finish() before its commit. */
export class RunIndex {
  readonly #table: Environment['tables'][number]
  readonly #dead = Buffer.allocUnsafe(DEAD_BYTES_MAX + VALUE_CRC_BYTES)
  #deadBytes = 0
  #lastDeadNumber: number | undefined

  constructor(environment: Environment) {
    this.#table = environment.tables[Table.Deltas]
  }

  /** @param edit undefined deletes the row */
  write(key: Buffer, edit: Buffer | undefined): void {
    if (edit === undefined) {
      const list = listsDeadRuns(key) ? NO_RUNS : this.#listOf(key)
      this.#table.removeSync(key)
      this.#markDead(list, 0)
    } else if (edit.readInt32BE(RUN_EDIT.OFFSET) === MOVED) this.#move(key, edit)
    else this.#append(key, edit)
  }

  finish(): void {
    if (this.#deadBytes === 0) return
    assert(this.#deadBytes % RUN.BYTES === 0, 'a list of dead runs holds whole runs')
    const row = this.#dead.subarray(0, this.#deadBytes + VALUE_CRC_BYTES)
    this.#deadBytes = 0
    // If the list cannot be stored, the dead runs stay in their blocks until the cleaner moves the blocks.
    unlessPageIsCorrupt(() => {
      if (this.#lastDeadNumber === undefined) {
        const [last] = this.#table.getKeys({ start: firstAfter(DEAD_RUNS_PREFIX), reverse: true, limit: 1 })
        this.#lastDeadNumber = last?.readUInt32BE(DEAD_RUNS_PREFIX.length) ?? 0
      }
      this.#put(numberedKey(DEAD_RUNS_ID, ++this.#lastDeadNumber), row)
    })
  }

  #append(key: Buffer, edit: Buffer): void {
    const list = this.#listOf(key)
    let missing = edit.readInt32BE(RUN_EDIT.OFFSET)
    let kept = 0
    for (; missing > 0 && kept < list.length; kept += RUN.BYTES) missing -= runBytesAt(list, kept)
    // The list is corrupt. It stays too short, which its readers notice.
    if (missing !== 0) return this.#markDead(edit, 0, RUN.BYTES)
    this.#markDead(list, kept)
    const row = Buffer.allocUnsafe(kept + RUN.BYTES + VALUE_CRC_BYTES)
    for (let i = 0; i < kept; i++) row[i] = list[i]
    for (let i = 0; i < RUN.BYTES; i++) row[kept + i] = edit[i]
    this.#put(key, row)
  }

  #move(key: Buffer, edit: Buffer): void {
    const list = this.#listOf(key)
    for (let at = 0; at < list.length; at += RUN.BYTES) {
      if (list.compare(edit, RUN_EDIT.OLD_SERIAL, RUN_EDIT.BYTES, at + RUN.SERIAL, at + RUN.STORED_BYTES) !== 0)
        continue
      const row = Buffer.concat([list], list.length + VALUE_CRC_BYTES)
      edit.copy(row, at, 0, RUN.BYTES)
      this.#markDead(list, at, at + RUN.BYTES)
      return this.#put(key, row)
    }
    // Its page was rewritten or dropped meanwhile.
    this.#markDead(edit, 0, RUN.BYTES)
  }

  /** Empty when it is missing or corrupt. */
  #listOf(key: Buffer): Buffer {
    const row = this.#table.getBinaryFast(key)
    const bytes = (row?.length ?? 0) - VALUE_CRC_BYTES
    if (row === undefined || bytes < 0 || bytes % RUN.BYTES !== 0) return NO_RUNS
    const list = Buffer.allocUnsafe(bytes)
    for (let i = 0; i < bytes; i++) list[i] = row[i]
    return isShortRowIntact(Table.Deltas, key, 0, key.length, row, bytes) ? list : NO_RUNS
  }

  #markDead(runs: Buffer, from: number, to = runs.length): void {
    for (let at = from; at < to; at++) {
      this.#dead[this.#deadBytes++] = runs[at]
      if (this.#deadBytes === DEAD_BYTES_MAX) this.finish()
    }
  }

  #put(key: Buffer, row: Buffer): void {
    sealValue(Table.Deltas, key, row)
    this.#table.putSync(key, row)
  }
}
