// Copies of entries that were read from cold pages ahead of their delivery. A fair group needs a page's entries in
// different rounds, so keeping the entries that are due soon takes far less memory than keeping their pages.
//
// Invariant: a cached entry is in the stream, or precedes the stream's first entry.

import { assert } from '../../../base/assert.js'
import { idKey } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import type { Evictable } from '../../../storage/rows.js'
import { EntryRun } from './entry-run.js'
import type { ClockCache } from '../../../storage/cache/page-cache.js'

/** Estimates of heap memory. */
const BATCH_BYTES = 400
export const CACHED_ENTRY_BYTES = 128
const CACHE_SHARE_MAX = 1 / 2

/** The entries from one page. Their bytes never change, so replies may refer to them. */
class Batch implements Evictable {
  usedTick = 0
  cacheSlot = -1
  liveCount: number

  /** @param ends the offset behind each entry */
  constructor(
    private readonly owner: EntryCache,
    readonly bytes: Buffer,
    readonly keys: readonly string[],
    readonly ends: readonly number[],
  ) {
    this.liveCount = keys.length
  }

  get cachedBytes(): number {
    return BATCH_BYTES + this.bytes.length + this.keys.length * CACHED_ENTRY_BYTES
  }

  evict(): boolean {
    this.owner.remove(this)
    return true
  }

  entry(key: string): EntryRun {
    const { keys, ends } = this
    let low = 0
    for (let high = keys.length - 1; low < high;) {
      const middle = (low + high) >>> 1
      if (keys[middle] < key) low = middle + 1
      else high = middle
    }
    return new EntryRun(new WirePage(this.bytes.subarray(low === 0 ? 0 : ends[low - 1], ends[low]), 1), 0, 1)
  }
}

export class EntryCache {
  bytes = 0
  readonly #cache: ClockCache
  readonly #byId = new Map<string, Batch>()
  /** The oldest first. */
  readonly #batches = new Set<Batch>()

  constructor(cache: ClockCache) {
    this.#cache = cache
  }

  get bytesMax(): number {
    return this.#cache.roomBytes * CACHE_SHARE_MAX
  }

  has(id: StreamId): boolean {
    return this.bytes > 0 && this.#byId.has(idKey(id))
  }

  get(id: StreamId): EntryRun | undefined {
    if (this.bytes === 0) return undefined
    const key = idKey(id)
    return this.#byId.get(key)?.entry(key)
  }

  /** Copies the page's entries at these ascending indexes, unless it has them. */
  add(page: WirePage, indexes: readonly number[]): void {
    const added: number[] = []
    const keys: string[] = []
    const ends: number[] = []
    let length = 0
    for (const index of indexes) {
      const key = idKey(page.keyAt(index))
      if (this.#byId.has(key)) continue
      assert(index > (added.at(-1) ?? -1), 'the entries of a batch ascend, because it is searched by halves')
      added.push(index)
      keys.push(key)
      ends.push((length += page.endOf(index) - page.offsetOf(index)))
    }
    if (length === 0) return
    const batch = new Batch(this, Buffer.allocUnsafeSlow(length), keys, ends)
    for (let i = 0, at = 0; i < added.length; at = ends[i++]) {
      page.bytes.copy(batch.bytes, at, page.offsetOf(added[i]), page.endOf(added[i]))
    }
    this.#shrinkTo(this.bytesMax - batch.cachedBytes)
    for (const key of keys) this.#byId.set(key, batch)
    this.#batches.add(batch)
    this.bytes += batch.cachedBytes
    this.#cache.admit(batch)
  }

  /** For an entry that was delivered or deleted. */
  delete(id: StreamId): void {
    if (this.bytes === 0) return
    const key = idKey(id)
    const batch = this.#byId.get(key)
    if (batch === undefined) return
    this.#byId.delete(key)
    batch.usedTick = this.#cache.tick
    if (--batch.liveCount === 0) this.remove(batch)
  }

  remove(batch: Batch): void {
    if (batch.liveCount > 0) for (const key of batch.keys) if (this.#byId.get(key) === batch) this.#byId.delete(key)
    this.#batches.delete(batch)
    this.bytes -= batch.cachedBytes
    this.#cache.forget(batch)
  }

  clear(): void {
    for (const batch of this.#batches) this.#cache.forget(batch)
    this.#batches.clear()
    this.#byId.clear()
    this.bytes = 0
  }

  #shrinkTo(bytes: number): void {
    if (this.bytes <= bytes) return
    for (const batch of this.#batches) {
      this.remove(batch)
      if (this.bytes <= bytes) return
    }
  }
}
