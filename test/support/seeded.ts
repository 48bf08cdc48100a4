// Seeded randomness. The runner takes a test file for randomized if it imports `SEED` or `seeded`, however indirectly.

/** The default is fixed, so that one commit gives one result. */
export const SEED = Number(process.env.SEED || 20261130)
if (SEED !== SEED >>> 0) throw new Error(`SEED must be an integer from 0 to 4294967295, not '${process.env.SEED}'`)

/**
 * The default seed repeats the same choices in every run, so that run is short. With any SEED, as in every part of
 * `npm run test:long`, a test has its full size.
 */
export function sized<T>(short: T, full: T): T {
  return process.env.SEED ? full : short
}

function xorshift(x: number): number {
  x ^= x << 13
  x ^= x >>> 17
  return x ^ (x << 5)
}

/** Small, fast generator (xorshift over 32 bits); quality is ample for choosing test cases. */
export class Seeded {
  #state: number
  constructor(readonly seed: number) {
    this.#state = (seed ^ 0x9e3779b9) >>> 0 || 1
  }

  /** A whole number in [0, below). */
  below(below: number): number {
    return Math.floor(this.fraction() * below)
  }

  /** A whole number in [min, max]. */
  between(min: number, max: number): number {
    return min + this.below(max - min + 1)
  }

  /** A number in [0, 1). */
  fraction(): number {
    this.#state = xorshift(this.#state) >>> 0
    return this.#state / 4294967296
  }

  chance(probability: number): boolean {
    return this.fraction() < probability
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]
  }

  /** `length` random bytes. */
  bytes(length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length)
    // These are the values of below(256), which is many times slower for megabytes.
    let x = this.#state | 0
    for (let i = 0; i < length; i++) bytes[i] = (x = xorshift(x)) >>> 24
    this.#state = x >>> 0
    return bytes
  }
}

/** The generator of this run. */
export function seeded(): Seeded {
  return new Seeded(SEED)
}

/** Bytes that do not compress, the same in every run: filler whose content decides nothing. */
export function noise(length: number): Buffer {
  return new Seeded(1).bytes(length)
}
