// Lets background work wait for cold rows off the main thread, as a command does.

import { nameOf, PageMiss } from '../storage/cache/page-misses.js'
import type { Rows } from '../storage/rows.js'

/** After so many fetches in a row for one step, the step reads for itself, so that the work goes on. */
const FETCHES_MAX = 8
const ARRIVED_MAX = 4096
/** Keys that background work fetches at once. */
export const FETCHED_KEYS_MAX = 64

export class BackgroundReads {
  isFetching = false
  readonly #onFetched: () => void
  readonly #arrived = new Set<string>()
  #fetches = 0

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
    const miss = this.#fetches < FETCHES_MAX ? this.#missOf(rows, 1, preload) : undefined
    this.#fetches = miss === undefined ? 0 : this.#fetches + 1
    if (miss === undefined) return true
    const wanted = (this.#missOf(rows, steps, preload) ?? miss).rows
    if (this.#arrived.size > ARRIVED_MAX) this.#arrived.clear()
    this.isFetching = true
    void rows.fetch(wanted).then(() => {
      for (const row of wanted) this.#arrived.add(nameOf(row))
      this.isFetching = false
      this.#onFetched()
    })
    return false
  }

  #missOf({ misses }: Rows, steps: number, preload: (step: number) => void): PageMiss | undefined {
    misses.arm(this.#arrived)
    try {
      misses.gather(steps, preload)
      return undefined
    } catch (error) {
      if (error instanceof PageMiss) return error
      throw error
    } finally {
      misses.disarm()
    }
  }
}
