// Allocates and counts the off-heap memory of the key directory, and decides whether the machine has room for more.

import type { Clock } from 'millrace-shared/clock'
import { isAllocationFailure } from '../base/allocation.js'
import { availableMemory } from '../base/process-limits.js'
import { addon } from '../native/addon.js'

export const CHUNK_BYTES = 64 * 1024

const MIB = 1024 * 1024
/** Growth between two measurements of the available memory. */
const GRANT_BYTES = 256 * 1024
/** While there is no room, a measurement is reused for this long. */
const MEASUREMENT_US = 100_000
/** Always left to the rest of the process: V8 aborts when the system refuses it memory. */
const HEADROOM_BYTES_MIN = 32 * MIB
/** Left in addition to the unused memory budget, for recovery and for what the budget does not cover. */
const MARGIN_BYTES = 32 * MIB
/** What 32-bit record references can address, whatever the lengths of the names. */
const USED_BYTES_MAX = 60 * 1024 * MIB
const SPARE_CHUNKS = 4

/** The operating system, replaceable in tests. */
export interface SystemMemory {
  availableBytes(): number
  allocate(bytes: number): ArrayBuffer
}

const systemMemory: SystemMemory = {
  // Only an attempt reveals strict overcommit accounting.
  availableBytes: () => (addon.canMap(HEADROOM_BYTES_MIN) ? availableMemory() : 0),
  allocate: bytes => new ArrayBuffer(bytes),
}

export class DirectoryMemory {
  /** Of all chunks in use, including their free cells. */
  allocatedBytes = 0
  /** Of the occupied cells. */
  usedBytes = 0
  /** What existing keys would add by getting deadlines, which is never refused. */
  promisedBytes = 0
  /** How much the rest of the process may still grow within its memory budget. */
  unusedBudgetBytes: () => number = () => 0
  system = systemMemory
  readonly #clock: Clock
  /** `usedBytes` may reach this without another measurement. */
  #grantedBytes = GRANT_BYTES
  /** What `usedBytes` may reach according to the last measurement. */
  #limitBytes = Infinity
  #refusedUs = -Infinity
  /** Lets an admitted command finish if an allocation fails after all. */
  readonly #spares: ArrayBuffer[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether the directory may grow by `bytes`. Ask before changing anything. */
  hasRoomFor(bytes: number): boolean {
    return this.usedBytes + bytes <= this.#grantedBytes || this.#grant(this.usedBytes + bytes)
  }

  /** How far commands that could not be refused have grown the directory since room ran out. */
  get overdraftBytes(): number {
    return Math.max(0, this.usedBytes - this.#grantedBytes)
  }

  /** At least `bytes`. */
  allocate(bytes: number): ArrayBuffer {
    let buffer: ArrayBuffer | undefined
    try {
      buffer = this.system.allocate(bytes)
    } catch (error) {
      if (isAllocationFailure(error) && bytes <= CHUNK_BYTES) buffer = this.#spares.pop()
      if (buffer === undefined) throw error
      this.#grantedBytes = Math.min(this.#grantedBytes, this.usedBytes)
    }
    this.allocatedBytes += buffer.byteLength
    return buffer
  }

  free(buffer: ArrayBufferLike): void {
    this.allocatedBytes -= buffer.byteLength
    // Others may take the freed memory.
    this.#grantedBytes = Math.min(this.#grantedBytes, this.usedBytes + GRANT_BYTES)
  }

  #grant(wantedBytes: number): boolean {
    // Keys that were loaded before the first measurement are no overdraft.
    if (this.#limitBytes === Infinity) this.#grantedBytes = this.usedBytes
    const nowUs = this.#clock.monotonicUs()
    if (wantedBytes > this.#limitBytes && nowUs - this.#refusedUs < MEASUREMENT_US) return false
    this.#limitBytes = Math.min(this.usedBytes + this.#roomBytes(), USED_BYTES_MAX)
    if (wantedBytes > this.#limitBytes) {
      this.#refusedUs = nowUs
      return false
    }
    this.#grantedBytes = wantedBytes + GRANT_BYTES
    return true
  }

  #roomBytes(): number {
    try {
      while (this.#spares.length < SPARE_CHUNKS) this.#spares.push(this.system.allocate(CHUNK_BYTES))
    } catch (error) {
      if (isAllocationFailure(error)) return 0
      throw error
    }
    // Capped by the directory's size, so that a budget larger than the machine does not forbid the first keys.
    const reserved = Math.min(MARGIN_BYTES + Math.max(0, this.unusedBudgetBytes()), 4 * this.allocatedBytes)
    return this.system.availableBytes() - HEADROOM_BYTES_MIN - reserved - this.promisedBytes
  }
}
