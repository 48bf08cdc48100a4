// Times the syncs of a data directory. A device can stop answering without an error, while the kernel goes on taking
// writes into its cache, so only the age of a sync shows that nothing reaches the disk.
//
// Invariant: the disk is stalled only while a sync runs, so the end of that sync releases whoever waits.

import type { Clock } from 'millrace-shared/clock'
import type { Log } from '../base/log.js'
import type { StallAlarm } from '../native/stall-alarm.js'

const STEP_MS = 100
/** A longer pause of the process does not count: the sync may have ended long before this thread could notice. */
const PAUSE_MS_MAX = 500
/** A sync is not late while it may still be writing its data at this rate, which is 8 MB/s. */
const BYTES_PER_MS = 8000
const REMEMBERED_FROM_MS = 50
const REMEMBERED_FOR_MS = 600_000
/** A disk counts as slow after a long sync for this multiple of its duration, up to the maximum. */
const AFTERMATH_FACTOR = 2
const AFTERMATH_MS_MAX = 30_000

export class SyncWatch {
  /** A running sync has reached the limit. */
  isStalled = false
  /** Reports a stall in blocking(), where no timer runs. */
  alarm: StallAlarm | undefined = undefined
  readonly #clock: Clock
  readonly #log: Log
  readonly #onChange: () => void
  #limitMs = 0
  /** In the order of their start. `fromMs` is in counted time. */
  readonly #running: { readonly fromMs: number }[] = []
  /** Long syncs that have ended, oldest first. Each took longer than all later ones. */
  #ended: { readonly atMs: number; readonly tookMs: number }[] = []
  #countedMs = 0
  #readMs: number
  #isStepDue = false

  /** @param onChange called after `isStalled` has changed */
  constructor(clock: Clock, log: Log, onChange: () => void = () => undefined) {
    this.#clock = clock
    this.#log = log
    this.#onChange = onChange
    this.#readMs = this.#clockMs
  }

  /** 0 for none. */
  limitTo(ms: number): void {
    this.#limitMs = ms
    this.#assess()
  }

  /** Of the oldest running sync, without the time that its size explains; 0 if none runs. */
  get ageMs(): number {
    if (this.#running.length === 0) return 0
    const countedMs = this.#count()
    return this.#running.reduce((ms, { fromMs }) => Math.max(ms, countedMs - fromMs), 0)
  }

  /** The duration of the longest sync of the last ten minutes, running or not. */
  get longestMs(): number {
    const fromMs = this.#clockMs - REMEMBERED_FOR_MS
    return Math.max(this.ageMs, this.#ended.find(({ atMs }) => atMs > fromMs)?.tookMs ?? 0)
  }

  /** Whether a sync of at least `ms` is running or has just ended. */
  isSlow(ms: number): boolean {
    if (this.ageMs >= ms) return true
    const nowMs = this.#clockMs
    return this.#ended.some(
      ({ atMs, tookMs }) => tookMs >= ms && nowMs - atMs < Math.min(AFTERMATH_FACTOR * tookMs, AFTERMATH_MS_MAX),
    )
  }

  /**
   * Another thread begins a sync. Call the result once, when it has ended or failed.
   * @param bytes roughly what it writes, if that can be much
   */
  begin(bytes = 0): () => void {
    const sync = { fromMs: this.#count() + bytes / BYTES_PER_MS }
    this.#running.push(sync)
    if (!this.#isStepDue) this.#scheduleStep()
    return () => {
      this.#running.splice(this.#running.indexOf(sync), 1)
      this.#note(this.#count() - sync.fromMs)
      if (this.isStalled) this.#assess()
    }
  }

  /** Runs a call in which this thread waits for the disk. */
  blocking<T>(call: () => T): T {
    const alarm = this.isStalled || this.#limitMs === 0 ? undefined : this.alarm
    this.#count()
    alarm?.(this.#limitMs)
    try {
      return call()
    } finally {
      alarm?.(0)
      const before = this.#countedMs
      this.#note(this.#count(Infinity) - before)
    }
  }

  get #clockMs(): number {
    return this.#clock.monotonicUs() / 1000
  }

  #count(pauseMsMax = PAUSE_MS_MAX): number {
    const nowMs = this.#clockMs
    this.#countedMs += Math.min(nowMs - this.#readMs, pauseMsMax)
    this.#readMs = nowMs
    return this.#countedMs
  }

  #scheduleStep(): void {
    this.#isStepDue = true
    setTimeout(() => {
      this.#isStepDue = false
      if (this.#running.length > 0) this.#scheduleStep()
      this.#assess()
    }, STEP_MS).unref()
  }

  #isOverLimit(ms: number): boolean {
    return this.#limitMs > 0 && ms >= this.#limitMs
  }

  #assess(): void {
    const { ageMs } = this
    if (this.#isOverLimit(ageMs) === this.isStalled) return
    this.isStalled = !this.isStalled
    if (this.isStalled) this.#log.warning(stallText(ageMs))
    this.#onChange()
  }

  #note(tookMs: number): void {
    if (tookMs < REMEMBERED_FROM_MS) return
    const atMs = this.#readMs
    const kept = this.#ended.filter(one => one.tookMs > tookMs && one.atMs > atMs - REMEMBERED_FOR_MS)
    this.#ended = [...kept, { atMs, tookMs }]
    if (this.#isOverLimit(tookMs)) this.#log.warning(`The disk has answered a sync after ${seconds(tookMs)} s.`)
  }
}

function stallText(ageMs: number): string {
  return `The disk is stalled: a sync has not ended for ${seconds(ageMs)} s. The server is not ready until it does.`
}

function seconds(ms: number): number {
  return Math.floor(ms / 1000)
}
