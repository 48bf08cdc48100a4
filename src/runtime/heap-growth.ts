// How much garbage may gather before V8 looks for it. V8 goes by the size of its own heap, which is small here since
// pages and buffers lie outside of it, yet it counts those as garbage to be: under load it would mark the whole heap
// several times a second (a tenth of the server's CPU, measured).
//
// And at what pace it marks. V8's marking task wants any heap marked within 500 ms, and what the other threads do not
// manage by then is made up for on the main thread, in steps of 10 ms and more. Without the task marking keeps pace
// with allocation alone, in steps of about a millisecond.

import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { garbageLimit } from './garbage-limit.js'

/** What may gather beside a small heap, new pages included, if the budget allows; and whatever the budget is. */
const GARBAGE_BYTES = 48 * 1024 * 1024
const GARBAGE_BYTES_MIN = 12 * 1024 * 1024
/**
 * Of a larger heap may gather what it has beyond this, nearly as much again. V8 itself goes down to a tenth for a large
 * heap that does not grow, and marks all of it for each 30 MB of pages.
 */
const SMALL_HEAP_BYTES = 32 * 1024 * 1024
/** A heap beyond the memory budget must not be marked continuously. */
const GARBAGE_SHARE_MIN = 0.2
const HEAP_BYTES_MIN = 8 * 1024 * 1024
const LOOK_MS = 250

/** Value of V8's heap-growing-percent for a heap of that size. */
export function growingPercent(heapBytes: number, garbageBytesMax = Infinity): number {
  const roomBytes = Math.max(
    GARBAGE_BYTES_MIN,
    Math.min(Math.max(heapBytes - SMALL_HEAP_BYTES, GARBAGE_BYTES), garbageBytesMax),
    heapBytes * GARBAGE_SHARE_MIN,
  )
  return Math.round((100 * roomBytes) / Math.max(heapBytes, HEAP_BYTES_MIN))
}

export class HeapGrowth {
  readonly #setFlag: (flag: string) => void
  readonly #heapBytes: () => number
  #percent = -1
  #timer: NodeJS.Timeout | undefined

  constructor(setFlag = setFlagsFromString, heapBytes = () => getHeapStatistics().used_heap_size) {
    this.#setFlag = setFlag
    this.#heapBytes = heapBytes
  }

  /** V8 reads the flag at the end of each collection, so it may be changed at any time. */
  look(): void {
    const percent = growingPercent(this.#heapBytes(), garbageLimit())
    if (percent === this.#percent) return
    this.#percent = percent
    this.#setFlag(`--heap-growing-percent=${percent}`)
  }

  start(): void {
    this.#setFlag('--no-incremental-marking-task')
    this.look()
    this.#timer = setInterval(() => this.look(), LOOK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }
}
