// Scripts by the hex digits of their SHA-1, in any case. A digest is a hash already: its first digits say where to
// look, so that EVALSHA needs no string.

import { sameBytes } from '../base/copy-bytes.js'

const DIGEST_BYTES = 40
const SLOTS = 512

export class DigestMap<T> {
  readonly #all = new Map<string, T>()
  /** What was last found at each slot, and the digits by which. */
  readonly #found = Array.from<T | undefined>({ length: SLOTS })
  readonly #digits = new DataView(new ArrayBuffer(SLOTS * DIGEST_BYTES))

  /** @param digest a new one, in lower case */
  set(digest: string, value: T): void {
    this.#all.set(digest, value)
  }

  get(digest: string): T | undefined {
    return this.#all.get(digest.toLowerCase())
  }

  /** As get(), of the 40 bytes from `from` on. */
  at(bytes: Buffer, from: number): T | undefined {
    const to = from + DIGEST_BYTES
    const slot = ((bytes[from] * 31 + bytes[from + 1]) * 31 + bytes[from + 2]) % SLOTS
    if (sameBytes(bytes, from, to, this.#digits, slot * DIGEST_BYTES) && this.#found[slot]) return this.#found[slot]
    for (let i = 0; i < DIGEST_BYTES; i++) this.#digits.setUint8(slot * DIGEST_BYTES + i, bytes[from + i])
    return (this.#found[slot] = this.get(bytes.latin1Slice(from, to)))
  }

  /** @param digest in lower case */
  delete(digest: string): void {
    this.#all.delete(digest)
    // Each spelling of the digest has its own slot.
    this.#found.fill(undefined)
  }

  clear(): void {
    this.#all.clear()
    this.#found.fill(undefined)
  }
}
