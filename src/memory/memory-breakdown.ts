// Explains the anonymous memory of the process from the server's own accounting, V8's figures and the allocator's.

import { getHeapStatistics } from 'node:v8'
import type { Clock } from 'millrace-client/shared/clock'
import { addon } from '../native/addon.js'
import { anonymousBytes } from '../runtime/process-memory.js'

/** Asking the allocator walks its free lists. However often INFO is called, that gets this share of the time. */
const ALLOCATOR_TIME_SHARE = 0.005

/** In bytes. */
export interface AccountedMemory {
  /** As in process.memoryUsage(). */
  readonly arrayBuffers: number
  readonly directory: number
  readonly cache: number
  readonly openValues: number
  readonly packed: number
  readonly clients: number
  readonly lua: number
  /** V8 may keep the pages of its largest heap for reuse. */
  readonly peakHeap: number
}

export class MemoryBreakdown {
  readonly #clock: Clock
  #nativeBytes = 0
  #freeBytes = 0
  #measureAtUs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** INFO fields: the measured figure, then its parts. */
  fields(accounted: AccountedMemory): Record<string, number> {
    const { arrayBuffers, directory, cache, openValues, packed, clients, lua, peakHeap } = accounted
    const anonymous = anonymousBytes()
    const heap = getHeapStatistics().total_physical_size
    this.#askAllocator(arrayBuffers)
    const objects = directory + cache + openValues + packed + clients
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
      anon_packed_records: packed,
      anon_clients: clients,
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
