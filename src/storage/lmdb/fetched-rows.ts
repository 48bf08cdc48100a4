// The reads that threads are doing or have done, until their bytes are used. Its memory is bounded and counts as held.

import { assert } from '../../base/assert.js'

export interface Fetch {
  /** Identifies its tree as well, so its bytes never stand in for those of another. */
  readonly name: string
  readonly target: Buffer
  /** As that of RowFile.read(); undefined while it is in flight. */
  result: number | undefined
  readonly waiters: (() => void)[]
  /** It was complete at the last sweep. */
  isOld: boolean
}

const BYTES_MIN = 1 << 20
const BYTES_MAX = 16 << 20
const CACHE_SHARE_MAX = 1 / 8
/** The objects of a fetch. */
const FETCH_BYTES = 400
/** What nobody has taken after one or two of these is dropped: its client has gone, or needed it no more. */
const SWEEP_MS = 1000

/** Buffers up to this size are used again. A new one for each small read would keep the garbage collector busy. */
const REUSED_BYTES = 8192
const SPARES_MAX = 64

export interface FetchBudget {
  readonly bytesMax: number
  heldBytes: number
}

export class FetchedRows {
  bytes = 0
  readonly #fetches = new Map<string, Fetch>()
  readonly #cache: FetchBudget
  readonly #spares: ArrayBufferLike[] = []
  #lent: ArrayBufferLike | undefined
  #sweeper: NodeJS.Timeout | undefined

  constructor(cache: FetchBudget) {
    this.#cache = cache
  }

  get size(): number {
    return this.#fetches.size
  }

  /** Whether a buffer of so many bytes may be added. */
  hasRoom(bytes: number): boolean {
    return this.bytes + bytes <= Math.min(Math.max(this.#cache.bytesMax * CACHE_SHARE_MAX, BYTES_MIN), BYTES_MAX)
  }

  get(name: string): Fetch | undefined {
    return this.#fetches.get(name)
  }

  /** @param isBorrowed its reader will not keep it */
  allocate(bytes: number, isBorrowed: boolean): Buffer {
    if (!isBorrowed || bytes > REUSED_BYTES) return Buffer.allocUnsafeSlow(bytes)
    return Buffer.from(this.#spares.pop() ?? Buffer.allocUnsafeSlow(REUSED_BYTES).buffer, 0, bytes)
  }

  /** The bytes of a removed fetch stay as they are until the next one is lent. */
  lend({ target: { buffer } }: Fetch): void {
    if (this.#lent !== undefined && this.#spares.length < SPARES_MAX) this.#spares.push(this.#lent)
    this.#lent = buffer.byteLength === REUSED_BYTES ? buffer : undefined
  }

  add(name: string, target: Buffer): Fetch {
    assert(!this.#fetches.has(name), 'a row is fetched once at a time')
    const fetch = { name, target, result: undefined, waiters: [], isOld: false }
    this.#fetches.set(name, fetch)
    this.#charge(FETCH_BYTES + target.buffer.byteLength)
    this.#sweeper ??= setTimeout(() => this.#sweep(), SWEEP_MS).unref()
    return fetch
  }

  remove(fetch: Fetch): void {
    assert(fetch.result !== undefined && this.#fetches.delete(fetch.name), 'a fetch is removed once, when complete')
    this.#charge(-FETCH_BYTES - fetch.target.buffer.byteLength)
  }

  /** Drops the complete ones. */
  clear(): void {
    for (const fetch of this.#fetches.values()) if (fetch.result !== undefined) this.remove(fetch)
  }

  /** No read will complete any more, so those who wait go on. */
  close(): void {
    clearTimeout(this.#sweeper)
    const waiters = Array.from(this.#fetches.values(), fetch => fetch.waiters).flat()
    this.#fetches.clear()
    this.#charge(-this.bytes)
    for (const waiter of waiters) waiter()
  }

  #charge(bytes: number): void {
    this.bytes += bytes
    this.#cache.heldBytes += bytes
  }

  #sweep(): void {
    for (const fetch of this.#fetches.values()) {
      if (fetch.isOld) this.remove(fetch)
      else fetch.isOld = fetch.result !== undefined
    }
    this.#sweeper = this.#fetches.size === 0 ? undefined : setTimeout(() => this.#sweep(), SWEEP_MS).unref()
  }
}
