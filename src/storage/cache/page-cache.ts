// The page cache's books: what is resident, in how many bytes, and who goes first when the budget is passed. It owns no
// memory itself; each item frees its own in evict().
//
// Eviction is a clock with a second chance: one hand walks the items, roughly in the order of their admission (the last
// one takes the place of one that goes); what was used since the hand passed it last is skipped once.
// Pages that are read into a full cache are on probation (as in 2Q): they go in the order in which they came, a few MiB
// later, and stay only when they are read again soon. So a scan drives out nothing, and its buffers die young, which
// spares V8 the marking of its whole heap several times a second.
// Invariants: (1) bytesUsed is the sum of the sizes of all items; items[i].cacheSlot is i; (2) an item used in the
// present tick is never evicted, so a command may hold a page it has just loaded and change it after markDirty(); a
// tick ends with the server's tick or when a quarter of the budget was admitted within it, so that one huge command
// stays bounded as well.

import { assert } from '../../base/assert.js'
import { LongList } from '../../base/long-list.js'
import type { Evictable, PageCache, PartHolder } from '../rows.js'

/** Within one tick at least so many items may be admitted before the first of them can go. */
const ITEMS_PER_TICK_MIN = 64
const STEPS_PER_ADMISSION = 64
const STEPS_PER_TICK = 1024
/** When all is dirty a tick's steps are in vain: the next tries wait up to so many ticks. */
const TICKS_OF_REST_MAX = 256
/** Meanwhile, for each admission: every step is a miss of the processor's cache. */
const STEPS_AT_REST = 4
/** What is on probation: what several readers have asked for ahead, or this share of a small cache. */
const PROBATION_BYTES_MAX = 4 << 20
const PROBATION_SHARE_MAX = 1 / 4
const RESERVED_SHARE_MAX = 1 / 3
const PART_BATCHES_MAX = 32

export class ClockCache implements PageCache {
  tick = 1
  bytesUsed = 0
  heldBytes = 0
  readonly partHolders = new Set<PartHolder>()
  #bytesMax: number
  #reservedBytes = 0
  #roomBytes: number
  // Not a Set: one that sees the same items come and go fills up with the traces of those that went.
  readonly #items = new LongList<Evictable>()
  #hand = 0
  /** Tick in which the hand began its present turn. */
  #turnTick = 1
  #admittedBytes = 0
  #admittedItems = 0
  /** Ticks to pass before the next try, and how many the last one that was in vain asked for. */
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
    this.#bytesMax = this.#roomBytes = bytesMax
  }

  get count(): number {
    return this.#items.length
  }

  get bytesMax(): number {
    return this.#bytesMax
  }

  set bytesMax(bytes: number) {
    this.#bytesMax = bytes
    this.reserve(this.#reservedBytes)
    this.#evict(2 * this.#items.length + 2)
  }

  get roomBytes(): number {
    return this.#roomBytes
  }

  /** From now on so many bytes of the budget are for copies of pages that somebody else holds: a third at most. */
  reserve(bytes: number): void {
    this.#reservedBytes = bytes
    this.#roomBytes = this.#bytesMax - Math.min(bytes, Math.floor(this.#bytesMax * RESERVED_SHARE_MAX))
  }

  admit(item: Evictable): void {
    item.usedTick = this.tick
    if (item.cacheSlot >= 0) return
    item.cacheSlot = this.#items.push(item)
    this.#maySomeGo = true
    this.bytesUsed += item.cachedBytes
    this.#admittedItems++
    this.#admittedBytes += item.cachedBytes
    if (this.#admittedItems >= ITEMS_PER_TICK_MIN && this.#admittedBytes * 4 >= this.#roomBytes) this.advance()
    else if (this.bytesUsed > this.#roomBytes) this.#evict(this.#rest > 0 ? STEPS_AT_REST : STEPS_PER_ADMISSION)
  }

  admitRead(item: Evictable, treeBytes = 0): void {
    const bytes = item.cachedBytes
    const probationMax = Math.min(PROBATION_BYTES_MAX, this.#roomBytes * PROBATION_SHARE_MAX)
    // A scan of a tree that cannot fit would fill the cache with pages that are gone before their next use.
    const isFull = Math.max(this.bytesUsed + bytes + probationMax, treeBytes) > this.#roomBytes
    if (isFull && item.usedTick < this.#reads.soonTick) {
      this.#probationBytes += bytes
      while (this.#probationBytes > probationMax && this.#probation.length > 0) this.#endProbation()
      this.#probation.push({ item, bytes })
    }
    this.#countRead(bytes)
    this.admit(item)
  }

  /** One that is dirty or in use has passed it. */
  #endProbation(): void {
    const { item, bytes } = this.#probation.shift()!
    this.#probationBytes -= bytes
    if (item.cacheSlot >= 0) this.#evictOne(item)
  }

  #countRead(bytes: number): void {
    const reads = this.#reads
    reads.bytes -= bytes
    if (reads.bytes > 0) return
    reads.bytes = this.#roomBytes / 2
    reads.soonTick = reads.nextTick
    reads.nextTick = this.tick
  }

  resized(item: Evictable, delta: number): void {
    if (item.cacheSlot >= 0) this.bytesUsed += delta
  }

  /** The item's `cachedBytes` must still be what the cache was last told. */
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
    if (this.#probationBytes > 0 && this.bytesUsed < this.#roomBytes / 2 && this.#probation.at(-1)!.item.cacheSlot < 0)
      this.#probation.length = this.#probationBytes = 0
    if (this.bytesUsed <= this.#roomBytes || this.#rest-- > 0) return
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
    const allSteps = 2 * this.#items.length + 2
    this.#evict(Math.min(stepsMax, allSteps), () => before - this.bytesUsed - this.heldBytes < bytes)
    const freed = before - this.bytesUsed - this.heldBytes
    this.#maySomeGo = freed >= bytes || stepsMax < allSteps
    return freed
  }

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

  /** Evicts whatever agrees to go, whenever it was used; for tests and for DEBUG. Returns how many went. */
  evictAll(): number {
    this.advance()
    let evicted = 0
    for (const item of Array.from(this.#items)) if (this.#evictOne(item)) evicted++
    return evicted
  }

  /**
   * At most `stepsMax` steps of the hand: when all is dirty or in use, trying again must not cost O(items) each time.
   */
  #evict(stepsMax: number, tooMuch = () => this.bytesUsed > this.#roomBytes): void {
    let stepsLeft = stepsMax
    while (tooMuch() && stepsLeft-- > 0) {
      const item = this.#items.at(this.#hand)
      if (item === undefined) this.#newTurn()
      else if (item.usedTick >= this.#turnTick || !this.#evictOne(item)) this.#hand++
    }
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
