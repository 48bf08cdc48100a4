// The reads that threads are doing or have done, until their bytes are used. Its memory is bounded and counts as held.
//
// Invariant: the buffer of a fetch belongs to a thread until the fetch is complete, and then to this table.

import { assert } from '../../base/assert.js'
import { capacityFor, Holder } from '../../base/buffer-pool.js'
import type { PooledBuffer } from '../../base/buffer-pool.js'
import type { Tree } from '../../native/row-file.js'
import type { ClockCache } from '../cache/page-cache.js'
import { hashOfRow } from '../cache/page-misses.js'
import type { RowRef } from '../cache/page-misses.js'

export interface Fetch {
  /** The tree that the row is read from. The bytes are never used for the same row in another tree. */
  readonly tree: Tree
  readonly row: RowRef
  readonly hash: number
  /** Undefined if the row is only brought into the kernel's cache. */
  readonly buffer: PooledBuffer | undefined
  /** As that of RowFile.read(); undefined while it is in flight. */
  result: number | undefined
  waiters: (() => void)[] | undefined
  /** It was complete at the last sweep. */
  isOld: boolean
  /** Another fetch with the same hash. */
  next: Fetch | undefined
}

const BYTES_MIN = 1 << 20
const BYTES_MAX = 16 << 20
const CACHE_SHARE_MAX = 1 / 8
/** The objects of a fetch. */
const FETCH_BYTES = 400
/** What nobody has taken after one or two of these is dropped: its client has gone, or needed it no more. */
const SWEEP_MS = 1000

export type FetchBudget = Pick<ClockCache, 'bytesMax' | 'heldBytes'>

export class FetchedRows {
  bytes = 0
  readonly #byHash = new Map<number, Fetch>()
  readonly #cache: FetchBudget
  #sweeper: NodeJS.Timeout | undefined

  constructor(cache: FetchBudget) {
    this.#cache = cache
  }

  /** Whether a buffer of `bytes` may be added. @param share the fraction of the memory limit that may be used */
  hasRoom(bytes: number, share = 1): boolean {
    const bytesMax = Math.min(Math.max(this.#cache.bytesMax * CACHE_SHARE_MAX, BYTES_MIN), BYTES_MAX)
    return this.bytes + capacityFor(bytes) <= bytesMax * share
  }

  find(tree: Tree, row: RowRef): Fetch | undefined {
    let fetch = this.bytes === 0 ? undefined : this.#byHash.get(hashOfRow(row))
    while (fetch !== undefined && !isOf(fetch, tree, row)) fetch = fetch.next
    return fetch
  }

  /** @param buffer is held by Holder.Thread */
  add(tree: Tree, row: RowRef, buffer: PooledBuffer | undefined): Fetch {
    const hash = hashOfRow(row)
    const next = this.#byHash.get(hash)
    assert(next === undefined || this.find(tree, row) === undefined, 'a row is fetched once at a time')
    const fetch = { tree, row, hash, buffer, result: undefined, waiters: undefined, isOld: false, next }
    this.#byHash.set(hash, fetch)
    this.#charge(FETCH_BYTES + (buffer?.bytes.length ?? 0))
    this.#sweeper ??= setTimeout(() => this.#sweep(), SWEEP_MS).unref()
    return fetch
  }

  complete(fetch: Fetch, result: number): void {
    fetch.result = result
    if (fetch.buffer === undefined) this.drop(fetch)
    else fetch.buffer.pass(Holder.Thread, Holder.Fetch)
    for (const waiter of fetch.waiters ?? []) waiter()
  }

  /** The caller takes over the buffer. */
  remove(fetch: Fetch): void {
    let before = this.#byHash.get(fetch.hash)
    assert(fetch.result !== undefined && before !== undefined, 'a fetch is removed once, when complete')
    if (before !== fetch) {
      while (before.next !== fetch) before = before.next!
      before.next = fetch.next
    } else if (fetch.next === undefined) this.#byHash.delete(fetch.hash)
    else this.#byHash.set(fetch.hash, fetch.next)
    this.#charge(-FETCH_BYTES - (fetch.buffer?.bytes.length ?? 0))
  }

  drop(fetch: Fetch): void {
    this.remove(fetch)
    fetch.buffer?.release(Holder.Fetch)
  }

  /** Drops the complete ones. */
  clear(): void {
    for (const fetch of this.#all()) if (fetch.result !== undefined) this.drop(fetch)
  }

  /** No read will complete any more, so those who wait go on. */
  close(): void {
    clearTimeout(this.#sweeper)
    this.clear()
    const waiters = this.#all().flatMap(fetch => fetch.waiters ?? [])
    this.#byHash.clear()
    this.#charge(-this.bytes)
    for (const waiter of waiters) waiter()
  }

  #all(): Fetch[] {
    const all: Fetch[] = []
    for (const first of this.#byHash.values()) {
      for (let fetch: Fetch | undefined = first; fetch !== undefined; fetch = fetch.next) all.push(fetch)
    }
    return all
  }

  #charge(bytes: number): void {
    this.bytes += bytes
    this.#cache.heldBytes += bytes
  }

  #sweep(): void {
    for (const fetch of this.#all()) {
      if (fetch.isOld) this.drop(fetch)
      else fetch.isOld = fetch.result !== undefined
    }
    this.#sweeper = this.bytes === 0 ? undefined : setTimeout(() => this.#sweep(), SWEEP_MS).unref()
  }
}

function isOf(fetch: Fetch, { transaction, root }: Tree, { table, key, from }: RowRef): boolean {
  const { tree, row } = fetch
  if (tree.transaction !== transaction || tree.root !== root || row.table !== table || row.from !== from) return false
  if (row.key.length !== key.length) return false
  for (let i = 0; i < key.length; i++) if (row.key[i] !== key[i]) return false
  return true
}
