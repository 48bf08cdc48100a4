// How large V8's space for new objects may grow, and how full it gets. Each time it is full, what is still used of it
// is copied while clients wait; V8 lets its halves grow to 16 MiB, and where most new objects stay (keys that are made)
// a copy of one takes tens of milliseconds. A smaller space is copied more often, in as much shorter pauses.
//
// V8 takes a limit only when its process starts, but reads the factor by which the space grows each time that it grows:
// by a factor of one it stays as it is. While the program is loaded it grows beyond (to 4 or 8 MiB; holding it down
// costs the start a fifth of its time), and shrinks by itself when little is done.
//
// Between two turns of the event loop V8 collects it when it is fuller than a part that it reads each time: while much
// of what is made stays, at a fifth, so that the next turn does not meet a full one. Beside a large heap at two fifths:
// there a collection takes 0.6 ms even when it finds nothing, and 10 ms when it comes late. Otherwise V8's own part is
// right. Other threads help only while much stays: else waking them takes longer than the work.
//
// After a collection of the whole heap another thread goes through all buffers, and the next collection of new objects
// waits for it: 30 to 45 ms with 100,000 streams. So beside a large heap the space is larger, but collected at as many
// bytes as before, except in those moments, unless new objects stay.
//
// V8 looks at that part once between two collections, when the part of before is reached: after a higher one was set it
// would let the whole space fill up (20 ms and more). So a collection follows each rise.

import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { collectYoung } from './collector.js'
import { garbageLimit } from './garbage-limit.js'

const HALF_BYTES = 4 * 1024 * 1024
const LARGE_HEAP_BYTES = 64 * 1024 * 1024
const HALF_BYTES_LARGE = 16 * 1024 * 1024
const SWEEP_MS = 50
const LOOK_MS = 250
/** While it is to grow: no more than its size may be made and kept meanwhile, or it grows too far. */
const GROWING_LOOK_MS = 100
/** V8's own minor-gc-task-trigger, that beside a large heap, and that for times when new objects stay. */
const TRIGGER_PERCENT = 80
const TRIGGER_LARGE_PERCENT = 40
const TRIGGER_STAYING_PERCENT = 20
/** By so much what is kept grows from one look to the next when new objects stay; */
const STAYING_BYTES = 6 * 1024 * 1024
/** so many looks later it is over: a collection of old objects hides the growth for one. */
const STAYING_LOOKS = 3

/** Value of V8's semi-space-growth-factor for halves of that size. */
export function growthFactor(halfBytes: number, oldBytes = 0): number {
  const isAffordable = 4 * HALF_BYTES_LARGE <= garbageLimit()
  const wantedBytes = oldBytes < LARGE_HEAP_BYTES || !isAffordable ? HALF_BYTES : HALF_BYTES_LARGE
  return Math.max(1, Math.floor(wantedBytes / Math.max(halfBytes, 1)))
}

export interface HeapSizes {
  /** Of one half of the space for new objects. */
  readonly halfBytes: number
  /** Of what has stayed. */
  readonly oldBytes: number
}

function heapSizes(): HeapSizes {
  const spaces = getHeapSpaceStatistics()
  const young = spaces.find(({ space_name: name }) => name === 'new_space')
  const old = spaces.find(({ space_name: name }) => name === 'old_space')
  // V8 without such a space has nothing to limit.
  return { halfBytes: young === undefined ? HALF_BYTES : young.space_size / 2, oldBytes: old?.space_used_size ?? 0 }
}

export class YoungHeap {
  readonly #setFlag: (flag: string) => void
  readonly #sizes: () => HeapSizes
  readonly #collect: () => void
  /** Only a collection of the whole heap finds that what is registered has gone. */
  readonly #collections = new FinalizationRegistry<undefined>(() => this.collected())
  #oldBytes: number
  #trigger = TRIGGER_PERCENT
  #hasRisen = false
  /** Looks until new objects are taken to stay no longer. */
  #stayingLooks = 0
  #timer: NodeJS.Timeout | undefined

  constructor(setFlag = setFlagsFromString, sizes = heapSizes, collect = collectYoung) {
    this.#collect = collect
    this.#setFlag = setFlag
    this.#sizes = sizes
    this.#oldBytes = sizes().oldBytes
  }

  /** Returns milliseconds until the next look. */
  look(): number {
    const { halfBytes, oldBytes } = this.#sizes()
    const isLarge = oldBytes >= LARGE_HEAP_BYTES
    if (oldBytes - this.#oldBytes >= STAYING_BYTES) this.#stayingLooks = STAYING_LOOKS
    else if (this.#stayingLooks > 0) this.#stayingLooks--
    const percent = this.#stayingLooks > 0 ? TRIGGER_STAYING_PERCENT : isLarge ? TRIGGER_LARGE_PERCENT : TRIGGER_PERCENT
    const factor = growthFactor(halfBytes, oldBytes)
    // Of the size that it may have before the next look.
    this.#setTrigger(Math.ceil(percent * Math.min(HALF_BYTES / (halfBytes * factor), 1)))
    this.#setFlag(this.#stayingLooks > 0 ? '--parallel-scavenge' : '--no-parallel-scavenge')
    if (this.#hasRisen) this.#collect()
    this.#hasRisen = false
    this.#oldBytes = oldBytes
    // Each time: the start of a thread sets it back to two.
    this.#setFlag(`--semi-space-growth-factor=${factor}`)
    return factor === 1 ? LOOK_MS : GROWING_LOOK_MS
  }

  #setTrigger(trigger: number): void {
    if (trigger !== this.#trigger) this.#setFlag(`--minor-gc-task-trigger=${trigger}`)
    this.#hasRisen ||= trigger > this.#trigger
    this.#trigger = trigger
  }

  /** The whole heap was collected just now. */
  collected(): void {
    if (this.#timer === undefined) return
    this.#collections.register({}, undefined)
    if (this.#oldBytes < LARGE_HEAP_BYTES || this.#stayingLooks > 0) return
    this.#setTrigger(100)
    this.#lookIn(SWEEP_MS)
  }

  #lookIn(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#lookIn(this.look()), ms).unref()
  }

  start(): void {
    this.#collections.register({}, undefined)
    this.#lookIn(this.look())
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }
}
