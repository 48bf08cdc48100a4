// The time of commands. The clock is read once at the start of a tick and once after each command; the reading after a
// command is the start of the next. The Unix time of a command is the tick's plus what has passed since, and stands
// still inside it.

import type { Clock } from 'millrace-shared/clock'

export class CommandClock {
  /** Unix ms of the command that runs, or that would begin now. */
  nowMs = 0
  /** Monotonic, of the last reading. */
  lastUs = 0
  #tickMs = 0
  #tickUs = 0
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  beginTick(): void {
    this.nowMs = this.#tickMs = this.#clock.nowMs()
    this.lastUs = this.#tickUs = this.#clock.monotonicUs()
  }

  /** After a command; returns `lastUs`. */
  read(): number {
    const us = (this.lastUs = this.#clock.monotonicUs())
    if (us - this.#tickUs >= 1000) this.nowMs = this.#tickMs + Math.floor((us - this.#tickUs) / 1000)
    return us
  }
}
