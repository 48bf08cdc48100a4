// Lets background work wait for cold rows off the main thread, as a command does.

import { Retry } from '../storage/cache/retry.js'
import type { Rows } from '../storage/rows.js'

/** After so many fetches in a row for one step, the step reads for itself, so that the work goes on. */
const FETCHES_MAX = 8
/** Keys that background work fetches at once. */
export const FETCHED_KEYS_MAX = 64

export class BackgroundReads {
  isFetching = false
  readonly #onFetched: () => void
  readonly #retry = new Retry(FETCHES_MAX)

  constructor(onFetched: () => void) {
    this.#onFetched = onFetched
  }

  /**
   * Whether the next step can run without waiting for the device. If not, its rows are being fetched.
   * @param preload reads what the step with this index will need, and changes nothing; 0 is the next one
   * @param steps how many to fetch for at once
   */
  isReady(rows: Rows, steps: number, preload: (step: number) => void): boolean {
    if (this.isFetching) return false
    const retry = this.#retry
    const { attempt, misses } = rows
    const miss = retry.run(attempt, () => misses.gather(1, preload))
    if (miss === undefined) {
      retry.runs = 0
      return true
    }
    const wanted = (retry.run(attempt, () => misses.gather(steps, preload)) ?? miss).rows
    retry.missed(wanted)
    this.isFetching = true
    void rows.fetch(wanted).then(() => {
      this.isFetching = false
      this.#onFetched()
    })
    return false
  }
}
