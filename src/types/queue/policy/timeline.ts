// Translates what the wall clock showed at some moment into what the clock, as it is set now, would have shown. So the
// stored start of a timeout keeps its true age, however often the clock steps. See docs/internals/delivery.md#timers.
//
// Invariant: a later reading never translates to an earlier time, and a doubt is resolved towards the later time.

const PERIODS_MAX = 256

/** The readings from `fromMs` up to the next period. The clock has stepped by `shiftMs` since they were taken. */
interface Period {
  readonly fromMs: number
  shiftMs: number
}

export class Timeline {
  /** Ascending. The last period is the present one. */
  #periods: Period[] = [{ fromMs: -Infinity, shiftMs: 0 }]

  /** @param fromMs readings from this time on count as taken after the step */
  stepped(stepMs: number, fromMs: number): void {
    const periods = (this.#periods = this.#periods.filter(period => period.fromMs < fromMs))
    for (const period of periods) period.shiftMs += stepMs
    if (periods.push({ fromMs, shiftMs: 0 }) > PERIODS_MAX) this.#mergeTwo()
  }

  clear(): void {
    if (this.#periods.length > 1) this.#periods = [{ fromMs: -Infinity, shiftMs: 0 }]
  }

  translate(readingMs: number): number {
    let i = this.#periods.length - 1
    while (readingMs < this.#periods[i].fromMs) i--
    return Math.min(readingMs + this.#periods[i].shiftMs, this.#startOf(i + 1))
  }

  /** The latest reading that translates to `unixMs` or earlier. */
  readingAt(unixMs: number): number {
    let i = this.#periods.length - 1
    while (unixMs < this.#startOf(i)) i--
    return Math.min(unixMs - this.#periods[i].shiftMs, (this.#periods.at(i + 1)?.fromMs ?? Infinity) - 1)
  }

  #startOf(index: number): number {
    const period = this.#periods.at(index)
    return period === undefined ? Infinity : period.fromMs + period.shiftMs
  }

  /** Merges the neighbours that are shortest for their age, so that a timeout is late by a small share at most. */
  #mergeTwo(): void {
    const periods = this.#periods
    const latestMs = this.#startOf(periods.length - 1)
    const costOf = (i: number): number => (this.#startOf(i + 2) - this.#startOf(i)) / (latestMs - this.#startOf(i) + 1)
    let best = 1
    for (let i = 2; i + 2 < periods.length; i++) if (costOf(i) < costOf(best)) best = i
    const [removed] = periods.splice(best + 1, 1)
    periods[best].shiftMs = Math.max(periods[best].shiftMs, removed.shiftMs)
  }
}
