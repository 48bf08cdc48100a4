// Runs a recovery in time slices, so that -LOADING, INFO and SHUTDOWN are answered meanwhile, and reports its progress.
//
// Invariant: a recovery is cancelled only between two steps, never in the middle of a record.

import type { Clock } from 'millrace-shared/clock'
import { UsageError } from '../base/errors.js'
import type { Log } from '../base/log.js'
import { nextSlice, sliceFromNow } from '../base/task.js'
import type { IsOver } from '../base/task.js'
import type { Store } from '../storage/store.js'

const SLICE_US = 10_000
/** Steps between two readings of the clock. */
const STEPS_PER_CHECK = 8
const REPORT_US = 1_000_000

type LoadSizes = Store['loadSizes']

export class Loading {
  /** Unix ms. */
  readonly #startedAtMs: number
  readonly #startedUs: number
  readonly #clock: Clock
  readonly #log: Log
  readonly #sizes: LoadSizes
  #loadedBytes = 0
  #keys = 0
  #reportedUs: number
  #cancelled = false

  constructor(sizes: LoadSizes, clock: Clock, log: Log) {
    this.#sizes = sizes
    this.#clock = clock
    this.#log = log
    this.#startedAtMs = clock.nowMs()
    this.#startedUs = clock.monotonicUs()
    this.#reportedUs = this.#startedUs
  }

  get totalBytes(): number {
    return this.#sizes.directoryBytes + this.#sizes.journalBytes
  }

  /** 0 to 100. */
  get percent(): number {
    return this.totalBytes === 0 ? 100 : (this.#loadedBytes / this.totalBytes) * 100
  }

  /** @param keys how many of the directory have been read */
  keysLoaded(keys: number): void {
    const { directoryRows, directoryBytes } = this.#sizes
    this.#keys = keys
    this.#loadedBytes = directoryRows === 0 ? 0 : Math.min(keys / directoryRows, 1) * directoryBytes
  }

  /** @param bytes how many of the journal have been read, after the whole directory */
  journalRead(bytes: number): void {
    this.#loadedBytes = this.#sizes.directoryBytes + Math.min(bytes, this.#sizes.journalBytes)
  }

  /** Makes run() reject before its next slice. */
  cancel(): void {
    this.#cancelled = true
  }

  /** Runs all steps, and waits for a promise that one yields. Rejects with UsageError after cancel(). */
  async run(steps: Iterator<unknown>): Promise<void> {
    try {
      for (let isOver = sliceFromNow(this.#clock, SLICE_US); ; isOver = await nextSlice(this.#clock, SLICE_US)) {
        if (this.#cancelled) throw new UsageError('the server was told to end while it was loading')
        const { done, value } = this.#runSlice(steps, isOver)
        if (done === true) return
        if (value instanceof Promise) await value
      }
    } catch (error) {
      steps.return?.()
      throw error
    }
  }

  /** Returns the last step. */
  #runSlice(steps: Iterator<unknown>, isOver: IsOver): IteratorResult<unknown> {
    for (let count = 1; ; count++) {
      const step = steps.next()
      if (step.done === true || step.value instanceof Promise) return step
      if (count % STEPS_PER_CHECK !== 0) continue
      this.#report(this.#clock.monotonicUs())
      if (isOver()) return step
    }
  }

  #report(nowUs: number): void {
    if (nowUs - this.#reportedUs < REPORT_US) return
    this.#reportedUs = nowUs
    const seconds = ((nowUs - this.#startedUs) / 1e6).toFixed(1)
    this.#log.notice(`Loading: ${this.percent.toFixed(1)}% after ${seconds} s, ${this.#keys} keys in the directory`)
  }

  /** Redis' fields of INFO persistence while it loads. */
  infoFields(): Record<string, string | number> {
    const elapsedS = (this.#clock.monotonicUs() - this.#startedUs) / 1e6
    const left = this.totalBytes - this.#loadedBytes
    return {
      loading_start_time: Math.floor(this.#startedAtMs / 1000),
      loading_total_bytes: Math.round(this.totalBytes),
      loading_rdb_used_mem: 0,
      loading_loaded_bytes: Math.round(this.#loadedBytes),
      loading_loaded_perc: this.percent.toFixed(2),
      loading_eta_seconds: this.#loadedBytes === 0 ? 1 : Math.round((elapsedS / this.#loadedBytes) * left),
    }
  }
}
