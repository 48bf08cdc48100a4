// The timers that have just run and are due again soon. Their streams are in memory, so they need not queue behind
// timers that wait for the disk. The timer index has them too, so any of them may be forgotten.

import type { Timer } from '../../types/queue/policy/timer-index.js'

const SOON_MS = 200
const TIMERS_MAX = 256

export class BusyTimers {
  /** By name, the least recently run first. */
  readonly #timers = new Map<string, Timer>()

  /** Call after each run. */
  ran(timer: Timer, dueMs: number, nowMs: number): void {
    const name = timerName(timer)
    this.#timers.delete(name)
    if (dueMs <= nowMs + SOON_MS && this.#timers.size < TIMERS_MAX) this.#timers.set(name, { ...timer, dueMs })
  }

  /** Removes up to `max` due timers. `nextMs` is the earliest time of those that stay. */
  take(nowMs: number, max: number): { timers: Timer[]; nextMs: number } {
    const timers: Timer[] = []
    let nextMs = Infinity
    for (const [name, timer] of this.#timers) {
      if (timer.dueMs <= nowMs && timers.length < max) {
        timers.push(timer)
        this.#timers.delete(name)
      } else nextMs = Math.min(nextMs, timer.dueMs)
    }
    return { timers, nextMs }
  }

  clear(): void {
    this.#timers.clear()
  }
}

export function timerName({ streamId, groupId }: Timer): string {
  return `${streamId}:${groupId}`
}
