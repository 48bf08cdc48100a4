// A short list of idempotent IDs as they are stored, the oldest first. Frozen, see docs/format/stream.md.
//
// Entry: digest of the idempotent ID (16), ID of the stream's entry (16), when it was added, Unix ms (8). In a bucket,
// its number among the producer's IDs (8) follows.

import { latin1Of, putLatin1 } from '../../base/copy-bytes.js'
import { getId, putId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { getCount, putCount } from './count.js'
import type { IdempotentEntry } from './idempotence-window.js'

/** Bytes of the digest that stands for an idempotent ID. */
export const DIGEST_BYTES = 16
export const IDEMPOTENT_ENTRY = { DIGEST: 0, ID: 16, ADDED_MS: 32, BYTES: 40 } as const
export const NUMBERED_ENTRY = { NUMBER: IDEMPOTENT_ENTRY.BYTES, BYTES: IDEMPOTENT_ENTRY.BYTES + 8 } as const
const GROWTH_ENTRIES = 8

export class KnownIds {
  count: number
  #bytes: Buffer

  /** @param stored whole entries, which are copied */
  constructor(
    readonly entryBytes: number,
    stored: Uint8Array = new Uint8Array(),
  ) {
    this.count = stored.length / entryBytes
    // Not from the pool, whose slabs a long-lived list would retain.
    this.#bytes = Buffer.alloc(stored.length)
    this.#bytes.set(stored)
  }

  /** Valid until the next change. */
  get stored(): Buffer {
    return this.#bytes.subarray(0, this.count * this.entryBytes)
  }

  get memoryBytes(): number {
    return this.#bytes.length
  }

  /** -1 if it is not here. */
  indexOf(digest: string): number {
    const [bytes, first, second] = [this.#bytes, digest.charCodeAt(0), digest.charCodeAt(1)]
    for (let index = 0, at = 0; index < this.count; index++, at += this.entryBytes) {
      if (bytes[at] === first && bytes[at + 1] === second && this.digestAt(index) === digest) return index
    }
    return -1
  }

  digestAt(index: number): string {
    return latin1Of(this.#bytes, index * this.entryBytes, index * this.entryBytes + DIGEST_BYTES)
  }

  idAt(index: number): StreamId {
    return getId(this.#bytes, index * this.entryBytes + IDEMPOTENT_ENTRY.ID)
  }

  addedMsAt(index: number): number {
    return Number(getCount(this.#bytes, index * this.entryBytes + IDEMPOTENT_ENTRY.ADDED_MS))
  }

  /** Only in a bucket. */
  numberAt(index: number): number {
    return Number(getCount(this.#bytes, index * this.entryBytes + NUMBERED_ENTRY.NUMBER))
  }

  entryAt(index: number): IdempotentEntry {
    return { digest: this.digestAt(index), id: this.idAt(index), addedMs: this.addedMsAt(index) }
  }

  /** The index of the first entry from `addedMsMin` on, and in a bucket from `numberMin` on. */
  firstFrom(addedMsMin: number, numberMin = 0): number {
    let index = 0
    while (index < this.count && numberMin > 0 && this.numberAt(index) < numberMin) index++
    while (index < this.count && this.addedMsAt(index) < addedMsMin) index++
    return index
  }

  /** @param number only in a bucket */
  push({ digest, id, addedMs }: IdempotentEntry, number?: number): void {
    const at = this.count++ * this.entryBytes
    if (at === this.#bytes.length) {
      const grown = Buffer.alloc(at + Math.min(this.count, GROWTH_ENTRIES) * this.entryBytes)
      grown.set(this.#bytes)
      this.#bytes = grown
    }
    putLatin1(digest, this.#bytes, at + IDEMPOTENT_ENTRY.DIGEST)
    putId(this.#bytes, at + IDEMPOTENT_ENTRY.ID, id)
    putCount(this.#bytes, at + IDEMPOTENT_ENTRY.ADDED_MS, addedMs)
    if (number !== undefined) putCount(this.#bytes, at + NUMBERED_ENTRY.NUMBER, number)
  }

  remove(index: number, count: number): void {
    if (count === 0) return
    const { entryBytes } = this
    this.#bytes.copyWithin(index * entryBytes, (index + count) * entryBytes, this.count * entryBytes)
    this.count -= count
  }
}
