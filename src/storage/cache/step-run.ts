// Runs the generator of long work (base/steps.ts) from one pause to the next. Every driver is built on this, and
// decides only when to go on.
//
// Invariant: only a step can miss a page. The code between two steps reads with blocking, so a miss never ends the
// generator.

import type { Pause, Steps } from '../../base/steps.js'
import type { IsOver } from '../../base/task.js'
import type { Attempt } from './attempt.js'
import { PageMiss } from './page-misses.js'
import type { RowRef } from './page-misses.js'
import { Retry } from './retry.js'

/** What must be over before the work goes on. */
export type Wait = readonly RowRef[] | Promise<unknown> | undefined

export class StepRun<T = void> implements Disposable {
  isDone = false
  result: T | undefined = undefined
  readonly #steps: Steps<T>
  readonly #attempt: Attempt
  #step: (() => unknown) | undefined = undefined

  constructor(steps: Steps<T>, attempt: Attempt) {
    this.#steps = steps
    this.#attempt = attempt
  }

  /** Whether advance() begins with a step, for which the caller may arm the attempt. */
  get hasStep(): boolean {
    return this.#step !== undefined
  }

  /** For a command, whose first step follows its admission without a pause. @throws as advance() */
  begin(): Wait {
    const { armed } = this.#attempt
    const wait = this.advance()
    if (!this.hasStep) return wait
    this.#attempt.armed = armed
    return this.advance()
  }

  /**
   * Runs up to the next pause.
   * @throws PageMiss from the step, which the next call repeats; and any error that ends the work
   */
  advance(): Wait {
    let result: unknown
    try {
      result = this.#step?.()
      const miss = this.#attempt.takeSuspension()
      if (miss !== undefined) throw miss
    } catch (error) {
      if (error instanceof PageMiss) throw error
      return this.fail(error)
    }
    return this.resume(result)
  }

  /** Goes on with the value of a promise. */
  resume(value: unknown): Wait {
    this.#leaveStep()
    return this.#enter(this.#steps.next(value))
  }

  /** Goes on with an error, which the work may catch. */
  fail(error: unknown): Wait {
    const { armed } = this.#attempt
    this.#leaveStep()
    try {
      return this.#enter(this.#steps.throw(error))
    } catch (uncaught) {
      // It tells whoever reports the error that the step has changed nothing.
      this.#attempt.armed = armed
      throw uncaught
    }
  }

  /** Gives the work up, and runs its `finally` blocks. */
  [Symbol.dispose](): void {
    this.#steps.return(undefined as T)
  }

  #leaveStep(): void {
    this.#attempt.armed = false
    this.#step = undefined
  }

  #enter(next: IteratorResult<Pause, T>): Wait {
    if (next.done === true) [this.isDone, this.result] = [true, next.value]
    else if (typeof next.value === 'function') this.#step = next.value
    else return next.value as Wait
    return undefined
  }
}

/**
 * For work that must be atomic. Only its first step can miss a page, and only if the caller has armed the attempt.
 * @param atPause is called in place of each pause
 * @throws PageMiss
 */
export function runToEnd<T>(steps: Steps<T>, attempt: Attempt, atPause?: () => void): T {
  using run = new StepRun(steps, attempt)
  for (let wait = run.begin(); !run.isDone; wait = run.advance()) {
    if (wait instanceof Promise) wait.catch(() => undefined)
    else atPause?.()
  }
  return run.result as T
}

/** Long work that no client has asked for. It waits for no promise. */
export class BackgroundRun<T = void> extends StepRun<T> {
  #retry = new Retry()

  constructor(
    steps: Steps<T>,
    private readonly attempt: Attempt,
  ) {
    super(steps, attempt)
  }

  /** Works until the slice is over, or the work is done. Returns the records to fetch before the next slice. */
  runSlice(isOver: IsOver): readonly RowRef[] | undefined {
    let rows: readonly RowRef[] | undefined
    do rows = this.hasStep ? this.#runStep() : (this.advance() as typeof rows)
    while (rows === undefined && !this.isDone && !isOver())
    return rows
  }

  #runStep(): readonly RowRef[] | undefined {
    let rows: readonly RowRef[] | undefined
    const miss = this.#retry.run(this.attempt, () => void (rows = this.advance() as typeof rows))
    if (miss === undefined) {
      if (this.#retry.runs > 0) this.#retry = new Retry()
      return rows
    }
    this.#retry.missed(miss.rows)
    // A miss without rows follows progress that the cache keeps.
    if (miss.rows.length > 0) return miss.rows
    this.#retry.runs = 1
    return undefined
  }
}
