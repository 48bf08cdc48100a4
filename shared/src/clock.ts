// The only source of time. Everything else is handed a Clock, so that tests can move it.

const { hrtime } = process

/** The start of the year 2000. A lower stream ID is a counter or a time in seconds, and tells no age. */
export const TIMESTAMP_MIN_MS = 946_684_800_000

export interface Clock {
  /** Unix time in milliseconds, whole. May step backwards, as the machine's clock may. */
  nowMs(): number
  /** Unix time in microseconds, whole. */
  nowUs(): number
  /** Microseconds of a clock that never steps back; only differences mean something. */
  monotonicUs(): number
}

const [START_S] = hrtime()
/** Wall clock minus monotonic clock. */
let wallOffsetUs = 0

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  nowUs() {
    // Date.now() decides the millisecond, so both readings follow a step; the monotonic clock fills in the rest.
    const monotonicUs = Math.floor(systemClock.monotonicUs())
    const floorUs = Date.now() * 1000
    const us = Math.min(Math.max(monotonicUs + wallOffsetUs, floorUs), floorUs + 999)
    wallOffsetUs = us - monotonicUs
    return us
  },
  monotonicUs() {
    // Each command asks, and performance.now() first checks on whom it is called.
    const time = hrtime()
    return (time[0] - START_S) * 1e6 + time[1] / 1000
  },
}

/** A clock that stands still until it is moved; for tests. */
export class FakeClock implements Clock {
  #us: number
  /** What the wall clock is ahead of the other by, since it was stepped. */
  #steppedUs = 0
  constructor(ms: number) {
    this.#us = ms * 1000
  }
  nowMs(): number {
    return Math.floor(this.nowUs() / 1000)
  }
  nowUs(): number {
    return this.#us + this.#steppedUs
  }
  monotonicUs(): number {
    return this.#us
  }
  /** Lets `ms` milliseconds pass. */
  advance(ms: number): void {
    this.#us += ms * 1000
  }
  /** Sets the wall clock by `ms` milliseconds, back if negative, as an operator may. */
  step(ms: number): void {
    this.#steppedUs += ms * 1000
  }
}
