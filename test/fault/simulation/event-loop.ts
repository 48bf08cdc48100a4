// A virtual event loop and clock. It replaces the process's timers, so it needs a process of its own.

import type { Clock } from 'millrace-shared/clock'
import { CommandClock } from '../../../src/exec/command-clock.js'

const realImmediate = setImmediate
const START_MS = 1_800_000_000_000
const TURN_US = 1000
/** Turns after which a wait counts as a hang. */
const TURNS_MAX = 200_000

class Task {
  constructor(
    readonly run: () => void,
    public dueUs: number,
    readonly periodUs?: number,
  ) {}

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}

export class EventLoop {
  /** Moves only between commands, so that both servers run a command at the same time. */
  wallMs = START_MS
  /** What advance() has let pass. */
  elapsedMs = 0
  #nowUs = 0
  readonly #tasks = new Set<Task>()

  install(): void {
    const add = (run: () => void, ms: number, periodUs?: number): Task => {
      const task = new Task(run, this.#nowUs + ms * 1000, periodUs)
      this.#tasks.add(task)
      return task
    }
    const clear = (task: Task): void => void this.#tasks.delete(task)
    Object.assign(globalThis, {
      setImmediate: (run: () => void) => add(run, 0),
      setTimeout: (run: () => void, ms = 1) => add(run, ms),
      setInterval: (run: () => void, ms: number) => add(run, ms, ms * 1000),
      clearImmediate: clear,
      clearTimeout: clear,
      clearInterval: clear,
    })
    this.#pinCommandTime()
  }

  /** A server extrapolates a command's time from its monotonic clock, which runs differently in each server here. */
  #pinCommandTime(): void {
    const { beginTick } = CommandClock.prototype
    const pinned = { get: () => this.wallMs, set: () => undefined }
    CommandClock.prototype.beginTick = function () {
      beginTick.call(Object.defineProperty(this, 'nowMs', pinned))
    }
  }

  reset(): void {
    this.#tasks.clear()
    this.wallMs = START_MS
    this.#nowUs = this.elapsedMs = 0
  }

  /** @param readingUs how far each reading advances it: the more, the less work fits into a time slice */
  clock(readingUs: number): Clock {
    let spentUs = 0
    return {
      nowMs: () => this.wallMs,
      nowUs: () => this.wallMs * 1000,
      monotonicUs: () => this.#nowUs + (spentUs += readingUs),
    }
  }

  advance(ms: number): void {
    this.wallMs += ms
    this.elapsedMs += ms
    this.#nowUs += ms * 1000
  }

  /** Runs the tasks that are due, then all promise callbacks. */
  async turn(): Promise<void> {
    this.#nowUs += TURN_US
    for (const task of Array.from(this.#tasks)) {
      if (task.dueUs > this.#nowUs || !this.#tasks.has(task)) continue
      if (task.periodUs === undefined) this.#tasks.delete(task)
      else task.dueUs = this.#nowUs + task.periodUs
      task.run()
    }
    await new Promise(resolve => realImmediate(resolve))
  }

  async until(done: () => boolean, beforeTurn?: () => void): Promise<void> {
    for (let turns = 0; !done(); turns++) {
      if (turns === TURNS_MAX) throw new Error('the server makes no progress')
      beforeTurn?.()
      await this.turn()
    }
  }

  async settle<T>(promise: Promise<T>): Promise<T> {
    let settled = false
    const note = (): void => void (settled = true)
    promise.then(note, note)
    await this.until(() => settled)
    return promise
  }

  /**
   * As settle(), for work that waits for a real thread or process. Such work takes a varying number of turns, so
   * the other tasks do not run meanwhile, and no time passes for them.
   */
  async settleApart<T>(work: () => Promise<T>): Promise<T> {
    const [tasks, nowUs] = [Array.from(this.#tasks), this.#nowUs]
    this.#tasks.clear()
    try {
      return await this.settle(work())
    } finally {
      this.#tasks.clear()
      for (const task of tasks) this.#tasks.add(task)
      this.#nowUs = nowUs
    }
  }
}
