// Explains the anonymous memory of the process from the server's own accounting, V8's figures and the allocator's.

import { getHeapStatistics } from 'node:v8'
import type { Clock } from 'millrace-shared/clock'
import { addon } from '../native/addon.js'
import { anonymousBytes } from '../runtime/process-memory.js'

/** Asking the allocator walks its free lists. However often INFO is called, that gets this share of the time. */
const ALLOCATOR_TIME_SHARE = 0.005

export class MemoryBreakdown {
  readonly #clock: Clock
  #nativeBytes = 0
  #freeBytes = 0
  #measureAtUs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * INFO fields: the measured figure, then its parts.
   * @param counted the bytes of objects and buffers that the server counts itself, by field
   * @param peakHeap V8 may keep the pages of its largest heap for reuse
   */
  fields(counted: Record<string, number>, lua: number, arrayBuffers: number, peakHeap: number): Record<string, number> {
    const anonymous = anonymousBytes()
    const heap = getHeapStatistics().total_physical_size
    this.#askAllocator(arrayBuffers)
    const objects = Object.values(counted).reduce((sum, bytes) => sum + bytes)
    let rest = Math.max(anonymous - lua - objects, 0)
    // Memory that is allocated but was never written is not resident.
    const take = (bytes: number): number => {
      const resident = Math.min(Math.max(bytes, 0), rest)
      rest -= resident
      return Math.round(resident)
    }
    return {
      used_memory_anon: anonymous,
      ...counted,
      anon_lua: lua,
      anon_javascript: take(heap + arrayBuffers - objects),
      anon_native: take(this.#nativeBytes),
      anon_free: take(this.#freeBytes + Math.max(peakHeap - heap, 0)),
      anon_other: take(rest),
    }
  }

  #askAllocator(bufferBytes: number): void {
    const fromUs = this.#clock.monotonicUs()
    if (fromUs < this.#measureAtUs) return
    const { usedBytes, freeBytes } = addon.allocatorUsage()
    this.#freeBytes = freeBytes
    this.#nativeBytes = usedBytes - bufferBytes
    this.#measureAtUs = fromUs + (this.#clock.monotonicUs() - fromUs) / ALLOCATOR_TIME_SHARE
  }
}
