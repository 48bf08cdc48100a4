// Returns the allocator's free memory to the system: its large free ranges, in short slices, while the server is busy,
// and all of it once the server is idle.
//
// A pass begins when the unused resident memory has grown by a step since the last one. Under load the step is larger
// and half of it is kept, because that memory would soon be needed again.

import { systemClock } from 'millrace-shared/clock'
import { Task } from '../base/task.js'
import { collectGarbage } from '../runtime/collector.js'
import { trimHeap, trimHeapSome } from '../runtime/heap-trim.js'
import { anonymousBytes } from '../runtime/process-memory.js'
import { isTuningEnabled } from '../runtime/tuning-switch.js'

const POLL_MS = 1000
/** A server with at most this many commands a second is idle; monitoring sends INFO and PING. */
const QUIET_COMMANDS_MAX = 20
const STEP_BYTES = 12 * 1024 * 1024
const BUSY_STEP_BYTES = 128 * 1024 * 1024
/** Memory that a pass could not return may have been in use only then, so the baseline sinks by this at each poll. */
const SINK_BYTES = BUSY_STEP_BYTES / 8
/** A slice, and the pause behind it. */
const SLICE_US = 500
const SLICE_PAUSE_MS = 5
/** The collection runs in the next turn of the event loop, and V8 frees its buffers in another thread. */
const AFTER_COLLECTION_MS = 100

export interface IdleMemoryHost {
  /** The number of commands since the start. */
  commands(): number
  /** Resident memory that neither V8's heap nor a buffer takes. */
  unusedBytes(): number
  /** All in one go. */
  trim(): boolean
  /** Runs one slice of a pass that returns at most `bytesMax`. True if the pass goes on. */
  trimSome(bytesMax: number, usMax: number): boolean
  collectGarbage(): unknown
  /** Calls `work` later. */
  schedule(work: () => void, ms: number): Pick<Task, 'cancel'>
  /** Reports how long a slice took. */
  took(ms: number): void
  nowUs(): number
}

function unusedBytes(): number {
  const { heapTotal, external } = process.memoryUsage()
  return anonymousBytes() - heapTotal - external
}

const SYSTEM = {
  unusedBytes,
  trim: trimHeap,
  trimSome: trimHeapSome,
  collectGarbage,
  schedule: (work: () => void, ms: number) => new Task(systemClock, { minUs: SLICE_US }, work).wake(ms),
}

export class IdleMemory {
  readonly #host: IdleMemoryHost
  #commands = 0
  /** The least unused memory since the last idle pass, and since the last pass under load. */
  #lowBytes = 0
  #busyLowBytes = 0
  #timer: NodeJS.Timeout | undefined
  /** Set while a pass runs. */
  #nextSlice: Pick<Task, 'cancel'> | undefined

  constructor(host: Omit<IdleMemoryHost, keyof typeof SYSTEM> & Partial<IdleMemoryHost>) {
    this.#host = { ...SYSTEM, ...host }
  }

  poll(): void {
    const host = this.#host
    const commands = host.commands()
    const isQuiet = Math.abs(commands - this.#commands) <= QUIET_COMMANDS_MAX
    this.#commands = commands
    if (this.#nextSlice !== undefined) return
    const bytes = host.unusedBytes()
    this.#lowBytes = Math.min(this.#lowBytes, bytes)
    this.#busyLowBytes = Math.max(this.#lowBytes, Math.min(this.#busyLowBytes, bytes) - SINK_BYTES)
    if (isQuiet && bytes - this.#lowBytes >= STEP_BYTES) return this.#pass(Infinity)
    const busyBytes = bytes - this.#busyLowBytes
    if (!isQuiet && busyBytes >= BUSY_STEP_BYTES) this.#pass(busyBytes - BUSY_STEP_BYTES / 2)
  }

  /** Collects garbage now, and returns all free memory soon after. */
  purge(): void {
    this.#host.collectGarbage()
    this.#nextSlice?.cancel()
    this.#nextSlice = this.#host.schedule(() => this.#pass(Infinity), AFTER_COLLECTION_MS)
  }

  /** Starts returning the larger free pieces, however busy the server is. */
  trimSoon(): void {
    if (this.#nextSlice === undefined) this.#pass(Number.MAX_SAFE_INTEGER)
  }

  start(): void {
    if (!isTuningEnabled()) return
    this.#lowBytes = this.#host.unusedBytes()
    this.#busyLowBytes = this.#lowBytes
    this.#timer = setInterval(() => this.poll(), POLL_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#nextSlice?.cancel()
  }

  /** @param bytesMax Infinity for all, the small pieces as well */
  #pass(bytesMax: number): void {
    const host = this.#host
    const more = this.#timed(() => host.trimSome(Math.min(bytesMax, Number.MAX_SAFE_INTEGER), SLICE_US))
    if (more) {
      this.#nextSlice = host.schedule(() => this.#pass(bytesMax), SLICE_PAUSE_MS)
      return
    }
    this.#nextSlice = undefined
    // Little is left by now, so this takes no long pause.
    if (bytesMax === Infinity) this.#timed(() => host.trim())
    const bytes = host.unusedBytes()
    if (bytesMax === Infinity) this.#lowBytes = bytes
    this.#busyLowBytes = bytes - this.#lowBytes > BUSY_STEP_BYTES * 0.75 ? bytes : this.#lowBytes
  }

  #timed(work: () => boolean): boolean {
    const fromUs = this.#host.nowUs()
    const result = work()
    this.#host.took((this.#host.nowUs() - fromUs) / 1000)
    return result
  }
}
