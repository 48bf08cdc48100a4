// The state that an operation keeps between its runs while it waits for cold records. An operation is a command, a
// woken reader, a timer, or a step of a background task.
//
// Invariant: the operation terminates. A fetched record is not missed again, and after `runsMax` misses all reads
// block.

import { hashOfRow, PageMiss } from './page-misses.js'
import type { ArrivedRows, Attempt } from './attempt.js'
import type { RowRef } from './page-misses.js'

const RUNS_MAX = 32
/** A long operation forgets its fetched records beyond this number, which can only cost further misses. */
const ARRIVED_MAX = 16_384

export class Retry implements ArrivedRows {
  /** Misses since the operation last made progress. */
  runs = 0
  /** Hashes of records. Where two records share a hash, the second is read with blocking. */
  readonly #arrived = new Set<number>()

  constructor(readonly runsMax: number = RUNS_MAX) {}

  get mayMiss(): boolean {
    return this.runs < this.runsMax
  }

  has(row: RowRef): boolean {
    return this.#arrived.has(hashOfRow(row))
  }

  /** Runs `work`, and returns the PageMiss that `work` throws, if any. */
  run(attempt: Attempt, work: () => void): PageMiss | undefined {
    if (this.mayMiss) attempt.arm(this)
    try {
      work()
      return undefined
    } catch (error) {
      if (error instanceof PageMiss) return error
      throw error
    } finally {
      attempt.armed = false
    }
  }

  /** Counts a miss. The operation must not run again before these records are fetched. */
  missed(rows: readonly RowRef[]): void {
    this.runs++
    if (this.#arrived.size > ARRIVED_MAX) this.#arrived.clear()
    for (const row of rows) this.#arrived.add(hashOfRow(row))
  }

  /**
   * Counts a miss, and calls `done` when the records can be read without the device. With no rows, calls it at once.
   */
  fetch(store: { fetch(rows: readonly RowRef[]): Promise<void> }, rows: readonly RowRef[], done: () => void): void {
    this.missed(rows)
    if (rows.length === 0) done()
    else void store.fetch(rows).then(done)
  }
}
