// Explains the anonymous memory of the process from the server's own accounting, V8's figures and the allocator's.

import { getHeapStatistics } from 'node:v8'
import type { Clock } from '../base/clock.js'
import { addon } from '../native/addon.js'
import { anonymousBytes } from '../runtime/process-memory.js'

/** Asking the allocator walks its free lists. However often INFO is called, that gets this share of the time. */
const ALLOCATOR_TIME_SHARE = 0.005

/** In bytes. */
export interface AccountedMemory {
  readonly directory: number
  readonly cache: number
  readonly openValues: number
  readonly clients: number
  readonly lua: number
}

export class MemoryBreakdown {
  readonly #clock: Clock
  #nativeBytes = 0
  #measureAtUs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** INFO fields: the measured figure, then its parts. */
  fields({ directory, cache, openValues, clients, lua }: AccountedMemory): Record<string, number> {
    const anonymous = anonymousBytes()
    const { arrayBuffers } = process.memoryUsage()
    const objects = directory + cache + openValues + clients
    let rest = Math.max(anonymous - lua - objects, 0)
    // Memory that is allocated but was never written is not resident.
    const take = (bytes: number): number => {
      const resident = Math.min(Math.max(bytes, 0), rest)
      rest -= resident
      return Math.round(resident)
    }
    return {
      used_memory_anon: anonymous,
      anon_key_directory: directory,
      anon_page_cache: cache,
      anon_open_values: openValues,
      anon_clients: clients,
      anon_lua: lua,
      anon_javascript: take(getHeapStatistics().total_physical_size + arrayBuffers - objects),
      anon_native: take(this.#native(arrayBuffers)),
      anon_fragmentation: take(rest),
    }
  }

  #native(bufferBytes: number): number {
    const fromUs = this.#clock.monotonicUs()
    if (fromUs < this.#measureAtUs) return this.#nativeBytes
    this.#nativeBytes = addon.allocatedBytes() - bufferBytes
    this.#measureAtUs = fromUs + (this.#clock.monotonicUs() - fromUs) / ALLOCATOR_TIME_SHARE
    return this.#nativeBytes
  }
}
