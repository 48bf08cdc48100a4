// Steps the wall clock under the two servers of a simulation, and has both correct their deadlines at the same point.

import type { MillraceServer } from '../../../src/server/server.js'
import { ClockSteps } from '../../../src/types/queue/policy/clock-steps.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import type { Seeded } from '../../support/seeded.js'
import type { ClockStep } from './clock-rule.js'
import type { EventLoop } from './event-loop.js'

/** Whole seconds, on which the models depend. */
const STEPS_MS = [3000, 3000, 7000, 60_000, 3_600_000, 365 * 86_400_000]
const LONG_STEP_MS = 60_000
const { observe } = ClockSteps.prototype

export class WallClock {
  readonly #loop: EventLoop
  readonly #rng: Seeded
  /** Readings of the wall clock and the elapsed time: at the start, and around each step. */
  readonly #readings: [number, number][]
  #lastStepMs = 0
  #restartedAtMs = 0

  constructor(loop: EventLoop, rng: Seeded) {
    this.#loop = loop
    this.#rng = rng
    this.#readings = [[loop.wallMs, loop.elapsedMs]]
  }

  /** The monotonic clock of each server also counts its own readings, which would look like steps. */
  static install(loop: EventLoop): void {
    ClockSteps.prototype.observe = function (nowMs) {
      return observe.call(this, nowMs, loop.elapsedMs)
    }
  }

  step(servers: readonly MillraceServer[]): ClockStep {
    const [loop, rng] = [this.#loop, this.#rng]
    const fromMs = loop.wallMs
    const takesBack = this.#lastStepMs !== 0 && rng.chance(0.4)
    this.#lastStepMs = takesBack ? -this.#lastStepMs : rng.pick(STEPS_MS) * rng.pick([1, -1])
    for (const server of servers) queuesOf(server.keyspace).timers.noteTime(fromMs)
    this.#readings.push([fromMs, loop.elapsedMs])
    loop.wallMs += this.#lastStepMs
    this.#readings.push([loop.wallMs, loop.elapsedMs])
    correct(servers)
    const toMs = loop.wallMs
    if (toMs < fromMs + LONG_STEP_MS) return { fromMs, toMs, restartsAfterMs: toMs < fromMs ? toMs - 1 : Infinity }
    const restartsAfterMs = this.#restartedAtMs
    this.#restartedAtMs = Math.max(restartsAfterMs, toMs)
    return { fromMs, toMs, restartsAfterMs }
  }

  /**
   * A restart forgets the steps, which are no part of any age, so the subject is told them again. Its journal may
   * also make it correct its deadlines once more, which must change nothing that the reference would not change.
   */
  restarted(subject: MillraceServer, reference: MillraceServer): void {
    const { steps } = subject.timers
    for (const [i, [wallMs, elapsedMs]] of this.#readings.entries()) {
      observe.call(steps, wallMs, elapsedMs)
      if (i === 0) steps.forget()
    }
    steps.settle()
    if (this.#readings.length === 1) return
    queuesOf(reference.keyspace).timers.noteTime(queuesOf(subject.keyspace).timers.latestMs)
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
