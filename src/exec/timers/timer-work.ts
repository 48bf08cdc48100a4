// Drives the long work of timers (base/steps.ts). Each run of a timer takes one step, so a step has the timer's checks,
// its journal record and its handling of misses, and waits while checkpoints are behind. The timer stays due meanwhile,
// so work that is given up, also by a restart, begins again.

import { assert } from '../../base/assert.js'
import type { Steps } from '../../base/steps.js'
import type { LongTimerWork, Pinnable } from '../../commands/table/server.js'
import type { Attempt } from '../../storage/cache/attempt.js'
import { PageMiss } from '../../storage/cache/page-misses.js'
import { runToEnd, StepRun } from '../../storage/cache/step-run.js'

/** Each keeps a stream loaded. Further work takes only its first steps until there is room. */
const RUNS_MAX = 256
/** The timer of a deleted stream runs no more, and none does on a replica. */
const ABANDONED_US = 10_000_000

interface Run {
  readonly steps: StepRun<number>
  readonly premises: readonly unknown[]
  readonly pinned: Pinnable
  lastUs: number
}

export class TimerWork implements LongTimerWork {
  readonly #runs = new Map<object, Run>()

  constructor(private readonly host: { attempt(): Attempt; nowUs(): number }) {}

  begin(owner: object, premises: readonly unknown[], pinned: Pinnable, steps: Steps<number>): void {
    assert(!this.#runs.has(owner), 'a timer has one piece of long work')
    if (this.#runs.size >= RUNS_MAX) return
    pinned.pin(false)
    const run = new StepRun(steps, this.host.attempt())
    this.#runs.set(owner, { steps: run, premises, pinned, lastUs: this.host.nowUs() })
  }

  has(owner: object, premises: readonly unknown[]): boolean {
    if (this.#runs.get(owner)?.premises.every((premise, i) => premise === premises[i]) === true) return true
    this.end(owner)
    return false
  }

  advance(owner: object): number | undefined {
    const run = this.#runs.get(owner)!
    const { steps } = run
    run.lastUs = this.host.nowUs()
    try {
      const wait = steps.hasStep ? steps.advance() : steps.begin()
      assert(wait === undefined, 'the work of a timer pauses only between steps')
    } catch (error) {
      if (!(error instanceof PageMiss)) this.end(owner)
      throw error
    }
    if (steps.isDone) this.end(owner)
    return steps.result
  }

  end(owner: object): void {
    const run = this.#runs.get(owner)
    this.#runs.delete(owner)
    run?.steps[Symbol.dispose]()
    run?.pinned.unpin(false)
  }

  runToEnd(steps: Steps<number>): number {
    return runToEnd(steps, this.host.attempt())
  }

  endAbandoned(): void {
    for (const [owner, { lastUs }] of this.#runs) if (this.host.nowUs() - lastUs > ABANDONED_US) this.end(owner)
  }

  endAll(): void {
    for (const owner of this.#runs.keys()) this.end(owner)
  }
}
