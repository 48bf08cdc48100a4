// Steps the wall clock under the two servers of a simulation, and has both correct their deadlines at the same point.

import type { MillraceServer } from '../../../src/server/server.js'
import { ClockSteps } from '../../../src/types/stream/policy/clock-steps.js'
import type { Seeded } from '../../support/seeded.js'
import type { ClockStep } from './clock-rule.js'
import type { EventLoop } from './event-loop.js'

/** Whole seconds, on which the models depend. */
const STEPS_MS = [3000, 3000, 7000, 60_000, 3_600_000, 365 * 86_400_000]
const { observe } = ClockSteps.prototype

export class WallClock {
  readonly #loop: EventLoop
  readonly #rng: Seeded
  /** Readings of the wall clock and the elapsed time: at the start, and after each step. */
  readonly #readings: [number, number][]
  #lastStepMs = 0

  constructor(loop: EventLoop, rng: Seeded) {
    this.#loop = loop
    this.#rng = rng
    this.#readings = [[loop.wallMs, loop.elapsedMs]]
  }

  /** The monotonic clock of each server also counts its own readings, which would look like steps. */
  static install(loop: EventLoop): void {
    ClockSteps.prototype.observe = function (nowMs) {
      observe.call(this, nowMs, loop.elapsedMs)
    }
  }

  step(servers: readonly MillraceServer[]): ClockStep {
    const [loop, rng] = [this.#loop, this.#rng]
    const fromMs = loop.wallMs
    const takesBack = this.#lastStepMs !== 0 && rng.chance(0.4)
    this.#lastStepMs = takesBack ? -this.#lastStepMs : rng.pick(STEPS_MS) * rng.pick([1, -1])
    for (const server of servers) server.keyspace.timers.noteTime(fromMs)
    loop.wallMs += this.#lastStepMs
    this.#readings.push([loop.wallMs, loop.elapsedMs])
    correct(servers)
    return { fromMs, toMs: loop.wallMs }
  }

  /**
   * A restart forgets the steps, which MAXAGE leaves out of an age, so the subject is told them again. Its journal may
   * also make it correct its deadlines once more, which must change nothing that the reference would not change.
   */
  restarted(subject: MillraceServer, reference: MillraceServer): void {
    const { steps } = subject.timers
    for (const [i, [wallMs, elapsedMs]] of this.#readings.entries()) {
      observe.call(steps, wallMs, elapsedMs)
      if (i === 0) steps.forget()
    }
    steps.settle()
    steps.lastStepMs = reference.timers.steps.lastStepMs
    if (this.#readings.length === 1) return
    reference.keyspace.timers.noteTime(subject.keyspace.timers.latestMs)
    correct([subject, reference])
  }
}

/** Runs the pass over the keys, and no timer. */
function correct(servers: readonly MillraceServer[]): void {
  for (const { timers } of servers) {
    do timers.runDue(() => true)
    while (timers.steps.isPending)
  }
}
