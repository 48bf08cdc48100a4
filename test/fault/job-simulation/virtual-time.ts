// A clock that jumps from one event to the next, for an application and a server in one process. It replaces the
// process's timers, so it needs a process of its own.

import type { Clock } from 'millrace-shared/clock'

/** The application's events wait while a handler computes. The server and the network go on. */
export type Side = 'application' | 'server'

const realImmediate = setImmediate
const START_MS = 1_800_000_000_000
const IMMEDIATE_MS = 0.02

class Timer {
  dueMs = 0
  isHeld = false

  constructor(
    readonly side: Side,
    readonly delayMs: number,
    readonly run: () => void,
    readonly repeats = false,
  ) {
    this.refresh()
  }

  refresh(): this {
    this.dueMs = time.nowMs + this.delayMs
    time.timers.delete(this)
    time.timers.add(this)
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}

class VirtualTime {
  nowMs = 0
  /** The part of the time in which the application's event loop was blocked. */
  computedMs = 0
  /** A new timer belongs to the side whose event is running. */
  side: Side = 'application'
  afterEvent: (() => void) | undefined
  #isStopped = false
  readonly timers = new Set<Timer>()
  clock: Clock = {
    nowMs: () => START_MS + Math.floor(this.nowMs),
    nowUs: () => START_MS * 1000 + Math.floor(this.nowMs * 1000),
    monotonicUs: () => this.nowMs * 1000,
  }

  install(): void {
    const clear = (timer: Timer) => void this.timers.delete(timer)
    Object.assign(globalThis, {
      setImmediate: (run, ...args) => new Timer(this.side, IMMEDIATE_MS, () => run(...args)),
      setTimeout: (run, ms, ...args) => new Timer(this.side, Math.max(ms || 1, 1), () => run(...args)),
      setInterval: (run, ms) => new Timer(this.side, Math.max(ms, 1), run, true),
      clearImmediate: clear,
      clearTimeout: clear,
      clearInterval: clear,
    })
    performance.now = () => this.nowMs
    Date.now = this.clock.nowMs
  }

  reset(): void {
    this.timers.clear()
    // A clock has its own queue of tasks, which would wait for ever for an immediate that was just dropped.
    this.clock = { ...this.clock }
    this.afterEvent = undefined
    this.nowMs = this.computedMs = 0
  }

  after(side: Side, ms: number, run: () => void): void {
    void new Timer(side, ms, run)
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.after('application', ms, resolve))
  }

  /** Blocks the application's event loop. */
  compute(ms: number): void {
    const endMs = this.nowMs + ms
    this.computedMs += ms
    for (let timer; (timer = this.#first('server')) && timer.dueMs <= endMs;) this.#fire(timer)
    this.nowMs = endMs
    this.side = 'application'
  }

  /** Runs events, each followed by all promise callbacks, until `work` has settled. */
  async run<T>(side: Side, work: () => Promise<T>): Promise<T> {
    this.side = side
    let isSettled = false
    const result = work().finally(() => (isSettled = true))
    result.catch(() => undefined)
    await new Promise<void>(resolve => {
      const step = () => {
        if (isSettled) return resolve()
        const timer = this.#first()
        if (timer !== undefined && (!this.#isStopped || timer.delayMs === IMMEDIATE_MS)) this.#fire(timer)
        realImmediate(step)
      }
      realImmediate(step)
    })
    return result
  }

  /** Holds all other events during work that waits for real files or sockets, whose speed must decide nothing. */
  async stoppedFor<T>(work: () => Promise<T>): Promise<T> {
    const held = [...this.timers]
    for (const timer of held) timer.isHeld = true
    this.#isStopped = true
    this.side = 'server'
    const result = await work()
    for (const timer of held) timer.isHeld = false
    this.#isStopped = false
    return result
  }

  #first(side?: Side): Timer | undefined {
    let first: Timer | undefined
    for (const timer of this.timers) {
      if (timer.isHeld) continue
      if ((side ?? timer.side) === timer.side && (first === undefined || timer.dueMs < first.dueMs)) first = timer
    }
    return first
  }

  #fire(timer: Timer): void {
    if (!this.#isStopped) this.nowMs = Math.max(this.nowMs, timer.dueMs)
    this.side = timer.side
    if (timer.repeats) timer.refresh()
    else this.timers.delete(timer)
    timer.run()
    this.afterEvent?.()
  }
}

export const time = new VirtualTime()
