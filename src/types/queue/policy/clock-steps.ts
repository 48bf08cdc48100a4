// Detects steps of the wall clock, and corrects deadlines for them. Deadlines are stored as Unix times, so a step has
// to move each deadline that stands for a duration. Every correction here is idempotent.
// See docs/internals/delivery.md#clock-steps.

import { Timeline } from './timeline.js'
import { TIME_MS_MAX } from './timer-index.js'
import type { StreamLocation } from './timer-index.js'

/** The tolerated skew between readings of one clock, or between the clocks of a healthy cluster. */
export const SKEW_MS = 100

/** Whether a timeout began before the clock was set back, and must begin again. Infinity stands for no timeout. */
export function isAheadOfClock(sinceMs: number, nowMs: number): boolean {
  return sinceMs > nowMs + SKEW_MS && sinceMs !== Infinity
}
/** A smaller difference between the wall clock and the monotonic one is not taken for a step. */
export const STEP_MS = 1000
/** A timeout is restarted after a step forward of this size, because a restart of the server forgets the timeline. */
const LONG_STEP_MS = 60_000
const SKIPS_MAX = 64

/** The range of Unix ms that a forward step has skipped. */
interface Skip {
  readonly fromMs: number
  toMs: number
  /** Only a timeout that began after this time restarts. */
  readonly restartsAfterMs: number
}

/** A wait that ends at the Unix ms `dueMs`, and began `waitMs` before. */
export interface Deadline {
  readonly dueMs: number
  readonly waitMs: number
}

export class ClockSteps {
  /** Steps in either direction so far. */
  count = 0
  readonly timeline = new Timeline()
  /** What the clock showed before it stepped back, until the timers are corrected. */
  highestMs = 0
  /** The clock has stepped back, so the waits of stored deadlines may begin in the future. */
  isBehind = false
  /** The pauses of prefixes have been corrected since the last step. */
  hasPrefixesChecked = true
  /** Where the correction of each large tree resumes; null once the tree is done. */
  readonly cursors = new Map<string, unknown>()
  /** Streams that the pass over the keys may have missed. */
  missed: StreamLocation[] = []
  /** Ascending. */
  #skips: Skip[] = []
  /** The skips for which stored deadlines may not be corrected yet. */
  #pending: Skip[] = []
  /** The latest time to which a step forward has moved timeouts. No later step forward moves those again. */
  #restartedAtMs = -Infinity
  #offsetMs: number | undefined
  #observedMs = 0
  #suspendedMs = 0
  readonly #readSuspendedMs: () => number

  /** @param readSuspendedMs the time in suspend so far, which the monotonic clock leaves out */
  constructor(readSuspendedMs: () => number) {
    this.#readSuspendedMs = readSuspendedMs
  }

  /** Takes simultaneous readings of both clocks. Returns the step since the last readings, or 0. */
  observe(nowMs: number, monotonicMs: number): number {
    const offsetMs = nowMs - monotonicMs
    const passedMs = Math.ceil(monotonicMs - this.#observedMs)
    const jumpMs = offsetMs - (this.#offsetMs ?? offsetMs)
    if (this.#offsetMs === undefined) this.#takeSuspend()
    this.#offsetMs = offsetMs
    this.#observedMs = monotonicMs
    const stepMs = Math.abs(jumpMs) < SKEW_MS ? 0 : Math.round(jumpMs - this.#takeSuspend())
    if (Math.abs(stepMs) < STEP_MS) return 0
    // Commands may have read the clock between the step and these readings.
    this.timeline.stepped(stepMs, stepMs > 0 ? nowMs : nowMs - passedMs)
    this.#stepped(nowMs, stepMs)
    return stepMs
  }

  /** The time in suspend since the last call. */
  #takeSuspend(): number {
    const addedMs = this.#readSuspendedMs() - this.#suspendedMs
    if (addedMs < SKEW_MS) return 0
    this.#suspendedMs += addedMs
    return addedMs
  }

  #stepped(nowMs: number, stepMs: number): void {
    this.count++
    this.hasPrefixesChecked = false
    this.cursors.clear()
    if (stepMs > 0) {
      const isLong = stepMs >= LONG_STEP_MS
      const skip = { fromMs: nowMs - stepMs, toMs: nowMs, restartsAfterMs: isLong ? this.#restartedAtMs : Infinity }
      if (isLong) this.#restartedAtMs = Math.max(this.#restartedAtMs, nowMs)
      this.#skips = [...this.#skips.slice(1 - SKIPS_MAX), skip]
      this.#pending = [...this.#pending.slice(1 - SKIPS_MAX), skip]
      return
    }
    this.highestMs = Math.max(this.highestMs, nowMs - stepMs)
    for (const skip of this.#skips) skip.toMs = Math.min(skip.toMs, nowMs)
    const remains = ({ fromMs, toMs }: Skip): boolean => toMs - fromMs > SKEW_MS
    this.#skips = this.#skips.filter(remains)
    this.#pending = this.#pending.filter(remains)
  }

  /** The clock has stepped forward, so stored deadlines may end too soon. */
  get isAhead(): boolean {
    return this.#pending.length > 0
  }

  get isPending(): boolean {
    return this.isBehind || this.isAhead
  }

  /** Call once no stored deadline needs a correction. */
  settle(): void {
    this.isBehind = false
    this.highestMs = 0
    this.#pending = []
    this.missed = []
    this.cursors.clear()
  }

  /** Forgets all steps, for a replica, whose deadlines were set by another server's clock. */
  forget(): void {
    this.settle()
    this.#skips = []
    this.#restartedAtMs = -Infinity
    this.timeline.clear()
  }

  /** Call when a stream is renamed, moved or copied to `key`, which the running pass may already have visited. */
  noteArrival(generation: number, key: string): void {
    if (this.isPending) this.missed.push({ generation, key })
  }

  /** The deadline corrected for the clock steps; undefined if no correction is needed. */
  corrected(dueMs: number, waitMs: number, nowMs: number): Deadline | undefined {
    if (dueMs - waitMs > nowMs + SKEW_MS) return { dueMs: nowMs + waitMs, waitMs }
    const before = dueMs
    for (const { fromMs, toMs } of this.#pending) {
      if (dueMs - waitMs > fromMs + SKEW_MS || dueMs <= fromMs) continue
      waitMs = dueMs - fromMs
      dueMs = Math.min(toMs + waitMs, TIME_MS_MAX)
    }
    return dueMs === before ? undefined : { dueMs, waitMs }
  }

  /** The new start time of a timeout that began at `sinceMs`; undefined if the timeline accounts for the steps. */
  restarted(sinceMs: number, nowMs: number): number | undefined {
    if (isAheadOfClock(sinceMs, nowMs)) return nowMs
    return this.#pending.find(skip => sinceMs > skip.restartsAfterMs && sinceMs <= skip.fromMs + SKEW_MS)?.toMs
  }

  /** Whether a deadline may have passed only because it is not yet corrected for a forward step. */
  hasSkipped(dueMs: number, nowMs: number): boolean {
    return this.isAhead && dueMs > this.#pending[0].fromMs && dueMs <= nowMs
  }

  /** What the wall clock showed `durationMs` ago. */
  before(durationMs: number, nowMs: number): number {
    return this.#skips.reduceRight(
      (ms, { fromMs, toMs }) => (ms < toMs ? ms - (toMs - fromMs) : ms),
      nowMs - durationMs,
    )
  }

  /** What the wall clock shows `durationMs` after `sinceMs`, if the clock does not step again. */
  after(durationMs: number, sinceMs: number): number {
    let dueMs = sinceMs + durationMs
    for (const { fromMs, toMs } of this.#skips) {
      if (sinceMs < toMs && dueMs >= fromMs) dueMs += toMs - Math.max(fromMs, sinceMs)
    }
    return dueMs
  }
}
