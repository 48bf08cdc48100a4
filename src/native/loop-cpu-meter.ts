// Measures the CPU time of event-loop iterations, which other processes on a busy machine do not affect.

import { addon } from './addon.js'

/** The addon's part. A handle is opaque; a number below zero is -errno. */
export interface LoopCpuMeterAddon {
  loopCpuMeterStart(counts: Uint32Array): unknown
  loopCpuMeterStop(handle: unknown): void
}

export class LoopCpuMeter {
  /** A histogram of nanoseconds, in the layout of src/metrics/latency-histogram.ts. */
  readonly counts: Uint32Array
  #handle: unknown

  constructor(counters: number) {
    this.counts = new Uint32Array(counters)
  }

  /** Measures the calling thread's event loop from now on. False when that cannot be done here. */
  start(): boolean {
    this.stop()
    const handle = addon.loopCpuMeterStart(this.counts)
    this.#handle = typeof handle === 'number' ? undefined : handle
    return this.#handle !== undefined
  }

  stop(): void {
    if (this.#handle !== undefined) addon.loopCpuMeterStop(this.#handle)
    this.#handle = undefined
  }
}
