// Accounts for the cached items and chooses which to evict. It owns no memory: each item frees its own in evict().
//
// Eviction is CLOCK: a hand walks the items and skips, once, those used since it last passed. Pages that are read into
// a full cache are on probation, as in 2Q: they are evicted in order a few MiB later, unless they are read again soon.
// So a scan displaces nothing, and its buffers die young, which spares V8 full collections.
//
// Invariants: (1) bytesUsed is the sum of the items' sizes, and items[i].cacheSlot is i; (2) an item used in the
// current tick is not evicted, so a command can change a page that it has just loaded. The cache's tick ends with the
// server's, or once a quarter of the budget was admitted in it, which bounds one huge command too.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { LongList } from '../../base/long-list.js'
import type { Evictable, PartHolder } from '../rows.js'

/** A tick admits at least this many items before the first of them can be evicted. */
const ITEMS_PER_TICK_MIN = 64
const STEPS_PER_ADMISSION = 64
const STEPS_PER_TICK = 1024
/** While all items are dirty, eviction backs off for up to this many ticks. */
const TICKS_OF_REST_MAX = 256
/** The hand's steps for each admission during that time. Each step is a miss in the processor's cache. */
const STEPS_AT_REST = 4
/** The size of the probation queue: enough for several readers' read-ahead, or this share of a small cache. */
const PROBATION_BYTES_MAX = 4 << 20
const PROBATION_SHARE_MAX = 1 / 4
const RESERVED_SHARE_MAX = 1 / 3
const PART_BATCHES_MAX = 32

export class ClockCache {
  /** Notes a use. Inlined by callers as `item.usedTick = cache.tick`. */
  tick = 1
  bytesUsed = 0
  /**
   * Memory that the cache cannot evict: the key directory, and the objects of open values. Each owner adds its bytes
   * here, and subtracts them when it is released.
   */
  heldBytes = 0
  /** Pages that only long replies keep in memory. */
  pinnedBytes = 0
  /** Holders add and remove themselves. */
  readonly partHolders = new Set<PartHolder>()
  /** The part of `bytesMax` that is left for evictable items. */
  readonly roomBytes: number
  #bytesMax: number
  #reservedBytes = 0
  // An array, because a Set whose items keep coming and going fills up with deleted slots.
  readonly #items = new LongList<Evictable>()
  #hand = 0
  /** Tick in which the hand began its present turn. */
  #turnTick = 1
  #admittedBytes = 0
  #admittedItems = 0
  /** The ticks until the next attempt, and the length of the last back-off. */
  #rest = 0
  #restAfterFailure = 1
  /** False once shed() has met nothing but dirty items and no other has come since. */
  #maySomeGo = true
  /** The oldest first. They are among #items, unless they have gone meanwhile. */
  readonly #probation: { readonly item: Evictable; readonly bytes: number }[] = []
  #probationBytes = 0
  /** Since `soonTick` between a half and a whole budget was read; `nextTick` takes its place after `bytes` more. */
  readonly #reads = { soonTick: 1, nextTick: 1, bytes: 0 }

  constructor(bytesMax: number) {
    this.#bytesMax = this.roomBytes = bytesMax
  }

  get count(): number {
    return this.#items.length
  }

  /** The clock hand needs one revolution to pass items in use, a second to shrink them, and a third to evict them. */
  get #allSteps(): number {
    return 3 * (this.#items.length + 1)
  }

  get bytesMax(): number {
    return this.#bytesMax
  }

  set bytesMax(bytes: number) {
    this.#bytesMax = bytes
    this.reserve(this.#reservedBytes)
    this.#evict(this.#allSteps)
  }

  /** Reserves part of the budget, a third at most, for copies of pages that are held elsewhere. */
  reserve(this: Mutable<ClockCache>, bytes: number): void {
    this.#reservedBytes = bytes
    this.roomBytes = this.#bytesMax - Math.min(bytes, Math.floor(this.#bytesMax * RESERVED_SHARE_MAX))
  }

  /** Adds something that was just read or has just become resident. */
  admit(item: Evictable): void {
    item.usedTick = this.tick
    if (item.cacheSlot >= 0) return
    item.cacheSlot = this.#items.push(item)
    this.#maySomeGo = true
    this.bytesUsed += item.cachedBytes
    this.#admittedItems++
    this.#admittedBytes += item.cachedBytes
    if (this.#admittedItems >= ITEMS_PER_TICK_MIN && this.#admittedBytes * 4 >= this.roomBytes) this.advance()
    else if (this.bytesUsed > this.roomBytes) this.#evict(this.#rest > 0 ? STEPS_AT_REST : STEPS_PER_ADMISSION)
  }

  /**
   * As admit(), of a page that was read, perhaps never to be used again. Its `usedTick` is that of its last use.
   * @param treeBytes the size of all pages of its tree
   */
  admitRead(item: Evictable, treeBytes = 0): void {
    const bytes = item.cachedBytes
    const probationMax = Math.min(PROBATION_BYTES_MAX, this.roomBytes * PROBATION_SHARE_MAX)
    // A scan of a tree that cannot fit would fill the cache with pages that are gone before their next use.
    const isFull = Math.max(this.bytesUsed + bytes + probationMax, treeBytes) > this.roomBytes
    if (isFull && item.usedTick < this.#reads.soonTick) {
      this.#probationBytes += bytes
      while (this.#probationBytes > probationMax && this.#probation.length > 0) this.#endProbation()
      this.#probation.push({ item, bytes })
    }
    this.#countRead(bytes)
    this.admit(item)
  }

  /** Evicts the oldest page on probation. A page that is dirty or in use has passed probation. */
  #endProbation(): void {
    const { item, bytes } = this.#probation.shift()!
    this.#probationBytes -= bytes
    if (item.cacheSlot >= 0) this.#evictOne(item)
  }

  #countRead(bytes: number): void {
    const reads = this.#reads
    reads.bytes -= bytes
    if (reads.bytes > 0) return
    reads.bytes = this.roomBytes / 2
    reads.soonTick = reads.nextTick
    reads.nextTick = this.tick
  }

  /** Corrects the byte count of an item that grew or shrank by `delta`. */
  resized(item: Evictable, delta: number): void {
    if (item.cacheSlot >= 0) this.bytesUsed += delta
  }

  /** Takes out an item whose memory is gone. Its `cachedBytes` must still be what the cache was last told. */
  forget(item: Evictable): void {
    if (item.cacheSlot >= 0) this.#takeOut(item, item.cachedBytes)
  }

  #takeOut(item: Evictable, bytes: number): void {
    const last = this.#items.pop()
    assert(last !== undefined, 'what is taken out was an item')
    if (last !== item) {
      last.cacheSlot = item.cacheSlot
      this.#items.set(item.cacheSlot, last)
    }
    item.cacheSlot = -1
    this.bytesUsed -= bytes
  }

  /** Ends a tick: what was used before now may be evicted. */
  advance(): void {
    this.tick++
    this.#admittedBytes = 0
    this.#admittedItems = 0
    // After a DEL or a flush the list would keep pages of what has gone, and no read may come to push them out.
    if (this.#probationBytes > 0 && this.bytesUsed < this.roomBytes / 2 && this.#probation.at(-1)!.item.cacheSlot < 0)
      this.#probation.length = this.#probationBytes = 0
    if (this.bytesUsed <= this.roomBytes || this.#rest-- > 0) return
    const before = this.bytesUsed
    this.#evict(STEPS_PER_TICK)
    if (this.bytesUsed < before) return this.cleaned()
    this.#rest = this.#restAfterFailure
    this.#restAfterFailure = Math.min(this.#restAfterFailure * 2, TICKS_OF_REST_MAX)
  }

  /** Items that were dirty have become clean. */
  cleaned(): void {
    this.#maySomeGo = true
    this.#rest = 0
    this.#restAfterFailure = 1
  }

  /**
   * Evicts until so many bytes are free, or nothing clean is left; whatever the budget is. Between commands only: it
   * ends the tick. Returns the bytes freed.
   * @param stepsMax bounds the search, for callers that try again soon
   */
  shed(bytes: number, stepsMax = Infinity): number {
    if (!this.#maySomeGo) return 0
    this.tick++
    // What stays of an item that goes is held from then on.
    const before = this.bytesUsed + this.heldBytes
    const allSteps = this.#allSteps
    this.#evict(Math.min(stepsMax, allSteps), () => before - this.bytesUsed - this.heldBytes < bytes)
    const freed = before - this.bytesUsed - this.heldBytes
    this.#maySomeGo = freed >= bytes || stepsMax < allSteps
    return freed
  }

  /**
   * Unloads clean parts of values that stay open, and returns the bytes freed. Between commands only. The work is
   * bounded unless `bytes` is Infinity.
   */
  unloadParts(bytes: number): number {
    const holders = this.partHolders
    const before = this.bytesUsed + this.heldBytes
    let freed = 0
    let batches = bytes === Infinity ? Infinity : PART_BATCHES_MAX
    // A holder's first pass may resume in the middle.
    let passes = 2 * holders.size
    for (const holder of holders) {
      for (let more = true; more;) {
        if (freed >= bytes || batches-- === 0) return freed
        more = holder.unloadSome()
        freed = before - this.bytesUsed - this.heldBytes
      }
      if (holders.delete(holder)) holders.add(holder)
      if (--passes === 0) break
    }
    return freed
  }

  /** Evicts every clean item, however recently it was used, and returns how many. For tests and DEBUG. */
  evictAll(): number {
    this.advance()
    let evicted = 0
    for (const item of Array.from(this.#items)) if (this.#evictOne(item)) evicted++
    return evicted
  }

  /**
   * At most `stepsMax` steps of the hand: when all is dirty or in use, trying again must not cost O(items) each time.
   */
  #evict(stepsMax: number, tooMuch = () => this.bytesUsed > this.roomBytes): void {
    let stepsLeft = stepsMax
    while (tooMuch() && stepsLeft-- > 0) {
      const item = this.#items.at(this.#hand)
      if (item === undefined) this.#newTurn()
      else if (item.usedTick >= this.#turnTick || this.#shrinkOne(item) || !this.#evictOne(item)) this.#hand++
    }
  }

  #shrinkOne(item: Evictable): boolean {
    const before = item.cachedBytes
    if (item.shrink?.() !== true) return false
    this.bytesUsed += item.cachedBytes - before
    return true
  }

  #newTurn(): void {
    this.#hand = 0
    this.#turnTick = this.tick
  }

  #evictOne(item: Evictable): boolean {
    if (item.usedTick >= this.tick) return false
    const bytes = item.cachedBytes
    if (!item.evict()) return false
    if (item.cacheSlot >= 0) this.#takeOut(item, bytes)
    return true
  }
}
