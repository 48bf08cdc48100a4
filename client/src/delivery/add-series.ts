// Collects the replies to the entries of one addMany(). The entries share one promise, because a promise for each entry
// keeps the garbage collector busy during a bulk load.

import assert from 'node:assert'
import type { Argument } from '../common/connection.js'

/** The entries of one addMany(). After an entry has failed, the unsent entries fail with the same error. */
export interface Series {
  readonly length: number
  error?: Error | undefined
}

export interface SeriesResult {
  /** Undefined for an entry that the server has not confirmed. */
  readonly ids: (string | undefined)[]
  /** The error of the first such entry. */
  readonly failure: Error | undefined
}

/** Each entry succeeds or fails once, in any order. */
export class PendingSeries implements Series {
  error: Error | undefined = undefined
  readonly #ids: (string | undefined)[]
  #failure: Error | undefined
  #failedIndex = Infinity
  #unsettled: number

  constructor(
    readonly length: number,
    private readonly onSettled: (result: SeriesResult) => void,
  ) {
    this.#ids = Array<string | undefined>(length).fill(undefined)
    this.#unsettled = length
  }

  succeed(index: number, id: string): void {
    this.#ids[index] = id
    this.#countSettled()
  }

  fail(index: number, error: Error): void {
    if (index < this.#failedIndex) [this.#failedIndex, this.#failure] = [index, error]
    this.#countSettled()
  }

  #countSettled(): void {
    assert(this.#unsettled > 0, 'each entry succeeds or fails once')
    if (--this.#unsettled === 0) this.onSettled({ ids: this.#ids, failure: this.#failure })
  }
}

export class SeriesEntry {
  number = 0
  slot = 0

  constructor(
    readonly args: readonly Argument[],
    readonly series: PendingSeries,
    private readonly index: number,
  ) {}

  resolve(id: string): void {
    this.series.succeed(this.index, id)
  }

  reject(error: Error): void {
    this.series.fail(this.index, error)
  }
}
