// What must happen at a certain time: a heap of deadlines with one timer for the earliest.

import { MinHeap } from '../min-heap.js'
import type { HeapItem } from '../min-heap.js'

/** Its rank is its time, in milliseconds of the clock handed to Deadlines. */
export type Deadline = HeapItem & { readonly expire: () => void }

export class Deadlines {
  readonly #nowMs: () => number
  readonly #heap = new MinHeap<Deadline>()
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Infinity

  /** @param nowMs a clock that never steps back */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  get nowMs(): number {
    return this.#nowMs()
  }

  get size(): number {
    return this.#heap.items.length
  }

  /** Calls `expire` once, at least `delayMs` from now, unless cancelled before. */
  add(delayMs: number, expire: () => void): Deadline {
    const deadline = { rank: this.#nowMs() + delayMs, at: 0, expire }
    this.#heap.add(deadline)
    this.#arm()
    return deadline
  }

  leftMs({ rank }: Deadline): number {
    return Math.max(rank - this.#nowMs(), 0)
  }

  /** Does nothing for one that has expired or was cancelled. */
  cancel(deadline: Deadline | undefined): void {
    if (deadline !== undefined && this.#heap.has(deadline)) this.#heap.delete(deadline)
  }

  /** Runs everything that is due. The timer calls it; tests with a clock of their own may. */
  run(): void {
    const nowMs = this.#nowMs()
    const { items } = this.#heap
    while (items.length > 0 && items[0].rank <= nowMs) {
      const due = items[0]
      this.#heap.delete(due)
      due.expire()
    }
    this.#arm()
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#heap.items.length = 0
  }

  #arm(): void {
    const first = this.#heap.items[0]
    if (first === undefined) return
    if (this.#timer !== undefined) {
      if (this.#timerAtMs <= first.rank) return
      clearTimeout(this.#timer)
    }
    this.#timerAtMs = first.rank
    const delayMs = Math.min(Math.max(Math.ceil(first.rank - this.#nowMs()), 0), TIMER_MS_MAX)
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.run()
    }, delayMs)
    this.#timer.unref()
  }
}

/** setTimeout takes 31 bits; the run after it arms the rest. */
const TIMER_MS_MAX = 2 ** 31 - 1
