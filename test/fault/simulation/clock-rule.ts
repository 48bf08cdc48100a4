// The rule of docs/guides/retention.md#when-the-clock-steps, for the models. It shares no code with the server.

/** The wall clock has jumped between two Unix times. */
export interface ClockStep {
  readonly fromMs: number
  readonly toMs: number
  /** Timeouts that began after this time restart. The others keep their age. */
  readonly restartsAfterMs: number
}

/** The end of a wait after the step, and how long before that it counts as begun. */
export function waitAfter({ fromMs, toMs }: ClockStep, dueMs: number, waitMs: number): [dueMs: number, waitMs: number] {
  if (toMs < fromMs) return [Math.min(dueMs, toMs + waitMs), waitMs]
  return dueMs > fromMs ? [dueMs + toMs - fromMs, dueMs - fromMs] : [dueMs, waitMs]
}

/**
 * Applies the step to a delivery, whose time is its start, or to a retry, whose time is its end. `steppedMs` is the sum
 * of the steps since a delivery's start.
 */
export function stepPending(
  step: ClockStep,
  one: { state: string; atMs: number; waitMs?: number; steppedMs?: number },
): void {
  if (one.state === 'retry') [one.atMs, one.waitMs] = waitAfter(step, one.atMs, one.waitMs ?? 0)
  if (one.state !== 'flight') return
  if (one.atMs > step.restartsAfterMs) [one.atMs, one.steppedMs] = [step.toMs, 0]
  else one.steppedMs = (one.steppedMs ?? 0) + step.toMs - step.fromMs
}

/** MAXAGE: IDs tell the age, without the times that steps have skipped. IDs in the future age by marks. */
export class Ages {
  #skips: { fromMs: number; toMs: number }[] = []
  #marks: { rank: number; atMs: number }[] = []

  step({ fromMs, toMs }: ClockStep): void {
    if (toMs > fromMs) return void this.#skips.push({ fromMs, toMs })
    this.#skips = this.#skips.flatMap(skip => (skip.fromMs < toMs ? { ...skip, toMs: Math.min(skip.toMs, toMs) } : []))
    for (const mark of this.#marks) mark.atMs = Math.min(mark.atMs, toMs)
  }

  /** When retention looks at a stream with entries. @param last the stream's last entry */
  advance(nowMs: number, maxAgeMs: number, last: { rank: number; ms: number }): void {
    if (last.ms <= nowMs + maxAgeMs / 8 || this.#marks.at(-1)?.rank === last.rank) return
    const lastExpired = this.#marks.findLastIndex(({ atMs }) => this.#since(atMs, nowMs) > maxAgeMs)
    this.#marks = [...this.#marks.slice(Math.max(lastExpired, 0)), { rank: last.rank, atMs: nowMs }]
  }

  /** At least. */
  ageOf(rank: number, idMs: number, nowMs: number): number {
    const times = [idMs, ...this.#marks.filter(mark => mark.rank >= rank).map(({ atMs }) => atMs)]
    return this.#since(Math.min(...times), nowMs)
  }

  #since(sinceMs: number, nowMs: number): number {
    const later = this.#skips.filter(({ toMs }) => toMs > sinceMs)
    return later.reduce((ms, { fromMs, toMs }) => ms - (toMs - Math.max(fromMs, sinceMs)), nowMs - sinceMs)
  }
}
