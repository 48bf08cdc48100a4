// One step of a stream's copy, and the contract of the parts that share it. See stream-copy.ts.

import type { Rows } from '../../../storage/rows.js'

/** A part of a stream. It reads before each change of the copy, so that it can go on after a PageMiss. */
export interface PartCopy {
  beginPass(): void
  /**
   * Does a bounded piece of work. True at the end of the pass. The part then equals the source's, unless the source has
   * changed since beginPass().
   */
  advance(step: CopyStep): boolean
}

export interface StepLimits {
  readonly entries: number
  /** Of the items that take an object or a search each. */
  readonly rows: number
}

const STEP_BYTES = 1 << 20
/** What a row takes in the store, about. */
const ROW_BYTES = 96

export class CopyStep {
  /** The share of the step that is used. */
  used = 0
  storedBytes = 0
  readonly #rows: Rows
  readonly #limits: StepLimits
  readonly #wasArmed: boolean

  constructor(rows: Rows, limits: StepLimits) {
    this.#rows = rows
    this.#limits = limits
    this.#wasArmed = rows.misses.armed
  }

  /** Also once a group of the source has caught up with dropped references, since every later read would block. */
  get isOver(): boolean {
    return this.used >= 1 || this.#wasArmed !== this.#rows.misses.armed
  }

  get entriesLeft(): number {
    return this.#left(this.#limits.entries)
  }

  get rowsLeft(): number {
    return this.#left(this.#limits.rows)
  }

  get bytesLeft(): number {
    return this.#left(STEP_BYTES)
  }

  /** Changes the copy. No client can see that, so later reads of the source may still miss. */
  write({ rows = 0, entries = 0, bytes = 0 }, change: () => void): void {
    this.#rows.misses.blocking(change)
    this.used += Math.max(rows / this.#limits.rows, entries / this.#limits.entries, bytes / STEP_BYTES)
    this.storedBytes += Math.max(bytes, rows * ROW_BYTES)
  }

  #left(max: number): number {
    return Math.max(Math.ceil((1 - this.used) * max), 1)
  }
}
