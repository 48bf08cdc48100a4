// Collects the records that a command is about to read, so that the command waits once for all that are missing, and
// no exception is thrown.

import type { Rows } from '../rows.js'
import { hashOfRow, PageMiss } from './page-misses.js'
import type { RowRef } from './page-misses.js'

type Source = Pick<Rows, 'request' | 'readAhead'>

export class Requests {
  readonly #source: Source
  readonly #missing: RowRef[] = []
  /** Neighbouring items often lie in the same record. */
  #lastHash: number | undefined = undefined
  #isLastThere = false

  /** @param isAhead the records are for later commands, so they are only brought into the kernel's cache */
  constructor(
    source: Source,
    readonly isAhead: boolean = false,
  ) {
    this.#source = source
  }

  get missingCount(): number {
    return this.#missing.length
  }

  /** Undefined while every record can be read at once. */
  get miss(): PageMiss | undefined {
    return this.#missing.length === 0 ? undefined : new PageMiss(this.#missing)
  }

  /** Requests one packed record, or the records of one page. False if the command must wait for them. */
  add(rows: readonly RowRef[]): boolean {
    if (rows.length === 0) return true
    const hash = hashOfRow(rows[0])
    if (hash === this.#lastHash) return this.#isLastThere
    this.#lastHash = hash
    const { missingCount } = this
    if (this.isAhead) this.#source.readAhead?.(rows)
    else for (const row of rows) this.need(row)
    return (this.#isLastThere = this.missingCount === missingCount)
  }

  /** Adds records that are on their way. False if there are any. */
  waitFor(rows: readonly RowRef[]): boolean {
    for (const row of rows) if (this.#missing.at(-1)?.window !== row.window) this.#missing.push(row)
    return rows.length === 0
  }

  /** Requests a record that the caller must read to find further records. False if the record cannot be read yet. */
  need(row: RowRef): boolean {
    const isThere = this.#source.request(row, this.isAhead)
    if (!isThere) this.#missing.push(row)
    return isThere
  }
}
