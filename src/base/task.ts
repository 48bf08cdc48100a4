// The main thread's scheduler. Work that does not fit into one event-loop iteration is a task, which runs in time
// slices between the commands. See docs/internals/execution.md#long-work.
//
// Invariants: (1) a task runs at most once in an iteration, after the sockets were polled; (2) tasks take turns in the
// order in which they became ready; (3) no further task begins once background tasks have had ITERATION_US in an
// iteration, so together they delay a command by at most that and one slice.

import type { Clock } from 'millrace-shared/clock'
import { assert } from './assert.js'

export const ITERATION_US = 1000

export interface SliceLimits {
  readonly minUs: number
  /** A task that is behind gets `share` of the time since its last slice, up to `maxUs`, so that it keeps up. */
  readonly catchUp?: { readonly share: number; readonly maxUs: number }
  /** It serves clients, so it runs in every iteration, before the background tasks. */
  readonly isForeground?: boolean
}

/** Whether the slice's time is used up. Each call reads the clock. */
export type IsOver = () => boolean

/** Runs one slice. Returns the milliseconds until the next one, or nothing to wait for wake(). */
export type RunSlice = (isOver: IsOver, sliceUs: number) => number | undefined | void

export class Task {
  readonly #clock: Clock
  readonly #run: RunSlice
  readonly #queue: RunQueue
  #timer: NodeJS.Timeout | undefined = undefined
  /** When the last slice ended, if it left work. */
  #behindSinceUs = Infinity
  #untilUs = 0
  #ranOut = false
  readonly #isOver = (): boolean => (this.#ranOut = this.#clock.monotonicUs() >= this.#untilUs)

  constructor(
    clock: Clock,
    readonly limits: SliceLimits,
    run: RunSlice,
  ) {
    this.#clock = clock
    this.#run = run
    this.#queue = runQueueOf(clock)
  }

  /** Whether a slice is scheduled. */
  get isPending(): boolean {
    return this.#timer !== undefined || this.#queue.has(this)
  }

  /** Schedules the next slice, in place of one that is scheduled. A delay does not keep the process alive. */
  wake(delayMs = 0): this {
    if (delayMs > 0 || this.#timer !== undefined) this.cancel()
    if (delayMs > 0) this.#timer = setTimeout(() => this.wake(), delayMs).unref()
    else this.#queue.add(this)
    return this
  }

  cancel(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#queue.delete(this)
  }

  /** Runs a slice at once, in place of one that is scheduled. */
  runNow(): void {
    this.cancel()
    const { minUs, catchUp } = this.limits
    const startUs = this.#clock.monotonicUs()
    const owedUs = catchUp === undefined ? 0 : (startUs - this.#behindSinceUs) * catchUp.share
    const sliceUs = Math.min(Math.max(owedUs, minUs), catchUp?.maxUs ?? minUs)
    this.#untilUs = startUs + sliceUs
    this.#ranOut = false
    const delayMs = this.#run(this.#isOver, sliceUs)
    const isBehind = catchUp !== undefined && (this.#ranOut || delayMs === 0)
    this.#behindSinceUs = isBehind ? this.#clock.monotonicUs() : Infinity
    if (delayMs !== undefined) this.wake(delayMs)
  }
}

/** For a first slice, which its caller runs at once. */
export function sliceFromNow(clock: Clock, sliceUs: number): IsOver {
  const untilUs = clock.monotonicUs() + sliceUs
  return () => clock.monotonicUs() >= untilUs
}

/** For async functions: resolves when the caller may run for `sliceUs`. Its slice is the last of that iteration. */
export function nextSlice(clock: Clock, sliceUs: number): Promise<IsOver> {
  return new Promise(resolve => {
    new Task(clock, { minUs: sliceUs }, isOver => {
      runQueueOf(clock).endIteration()
      resolve(isOver)
    }).wake()
  })
}

/** Takes steps until they end, one yields a value, or the slice is over. Returns the last step. */
export function advance<Y, T>(steps: Iterator<Y | undefined, T>, isOver: IsOver): IteratorResult<Y | undefined, T> {
  let step = steps.next()
  while (step.done !== true && step.value === undefined && !isOver()) step = steps.next()
  return step
}

/** Everything that shares a clock shares a thread, and so a queue. */
const runQueues = new WeakMap<Clock, RunQueue>()

function runQueueOf(clock: Clock): RunQueue {
  return runQueues.getOrInsertComputed(clock, () => new RunQueue(clock))
}

class RunQueue {
  readonly #clock: Clock
  /** Oldest first. There are only a few, so arrays beat sets. */
  readonly #foreground: Task[] = []
  readonly #background: Task[] = []
  #immediate: NodeJS.Immediate | undefined = undefined
  #untilUs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  has(task: Task): boolean {
    return this.#laneOf(task).includes(task)
  }

  add(task: Task): void {
    if (!this.has(task)) this.#laneOf(task).push(task)
    this.#schedule()
  }

  delete(task: Task): void {
    const lane = this.#laneOf(task)
    const index = lane.indexOf(task)
    if (index >= 0) lane.splice(index, 1)
  }

  endIteration(): void {
    this.#untilUs = -Infinity
  }

  #laneOf({ limits }: Task): Task[] {
    return limits.isForeground === true ? this.#foreground : this.#background
  }

  #schedule(): void {
    if (this.#foreground.length + this.#background.length > 0) this.#immediate ??= setImmediate(this.#iterate)
  }

  readonly #iterate = (): void => {
    assert(this.#immediate !== undefined, 'an iteration was scheduled')
    const [foreground, background] = [this.#foreground.slice(), this.#background.slice()]
    try {
      for (const task of foreground) if (this.has(task)) task.runNow()
      if (background.length > 1) this.#untilUs = this.#clock.monotonicUs() + ITERATION_US
      for (const [i, task] of background.entries()) {
        if (i > 0 && this.#clock.monotonicUs() >= this.#untilUs) break
        if (this.has(task)) task.runNow()
      }
    } finally {
      this.#immediate = undefined
      this.#schedule()
    }
  }
}
