// Many sorted queues in one item tree, whose fronts are in memory. An item's key is its queue's name and then its own
// key, and no name may be a prefix of another. Taking a queue's first item only moves a cursor. The items that the
// cursor has passed leave the tree together, before the next checkpoint.
//
// Invariants: (1) a front has exactly the queue's items up to its `loadedTo`; (2) the passed items are the queue's
// first ones in the tree.

import { assert } from '../../../base/assert.js'
import type { ItemTree, TextItem } from '../policy/item-tree.js'
import { TreeBuffer } from '../policy/tree-buffer.js'
import { joinedKey } from './keys.js'

/** Estimates of heap memory. */
const FRONT_BYTES = 256
const ITEM_BYTES = 128
/** A front loads this many items first, and twice as many each time after that. */
const LOADED_MIN = 2
/** The first stored item is looked for among this many. */
const SEARCHED_MAX = 8
/** Appended to a key, it gives the next possible key. */
const AFTER = '\0'

export interface FrontSizes {
  readonly loadedAtOnce: number
  /** An item that is appended behind this many waits long, so it goes to the tree. */
  readonly appendedMax: number
  readonly itemsMax: number
}

/** For a tree with many queues, and for a tree that is one queue with an empty name. */
export const SHORT_FRONTS: FrontSizes = { loadedAtOnce: 16, appendedMax: 4, itemsMax: 1024 }
export const LONG_FRONT: FrontSizes = { loadedAtOnce: 2048, appendedMax: 4096, itemsMax: 4096 }

class Front {
  readonly items: TextItem[] = []
  /** The queue has no further item. */
  isComplete = false
  /** Whether the buffer has it. Otherwise it serves one cursor. */
  isKept = false
  nextLoad = LOADED_MIN
  passedCount = 0
  firstPassed = ''
  lastPassed = ''

  /** @param loadedTo the first key that is not loaded */
  constructor(
    readonly name: string,
    public loadedTo: string,
  ) {}

  get hasWrites(): boolean {
    return this.passedCount > 0 || this.items.some(({ isStored }) => !isStored)
  }

  endAt(key: string): void {
    this.isComplete = false
    this.loadedTo = key
  }

  covers(key: string): boolean {
    return this.isComplete || key < this.loadedTo
  }

  /** The number of items below `key`. Queues change at their ends, so those are tried first. */
  rank(key: string): number {
    const { items } = this
    if (items.length === 0 || key <= items[0].key) return 0
    let [low, high] = [1, items.length]
    for (let middle = high - 1; low < high; middle = (low + high) >>> 1) {
      if (items[middle].key < key) low = middle + 1
      else high = middle
    }
    return low
  }

  isAt(index: number, key: string): boolean {
    return index < this.items.length && this.items[index].key === key
  }

  isFirstStored(index: number): boolean {
    for (let i = 0; i < index; i++) if (i === SEARCHED_MAX || this.items[i].isStored) return false
    return true
  }
}

/** Void once the queues change. */
export class QueueCursor {
  /** Undefined after the last item. */
  item: TextItem | undefined = undefined

  constructor(
    private readonly queues: BufferedQueues,
    private front: Front,
    private nextIndex: number,
  ) {
    this.next()
  }

  next(): void {
    if (this.nextIndex >= this.front.items.length && !this.front.isComplete) {
      const front = this.queues.extend(this.front)
      if (front !== this.front) this.nextIndex = 0
      this.front = front
    }
    const { items } = this.front
    this.item = this.nextIndex < items.length ? items[this.nextIndex++] : undefined
  }
}

export class BufferedQueues extends TreeBuffer {
  readonly #sizes: FrontSizes
  #fronts: Map<string, Front> | undefined
  /** The name of a queue that is known to have no item, either in memory or in the tree. */
  #emptyName: string | undefined

  constructor(tree: ItemTree, sizes: FrontSizes) {
    super(tree)
    this.#sizes = sizes
  }

  /** At the queue's first item from `start` on. */
  open(name: string, start = ''): QueueCursor {
    const kept = this.#fronts?.get(name)
    if (kept?.covers(start) === true) return new QueueCursor(this, kept, start === '' ? 0 : kept.rank(start))
    const front = new Front(name, start)
    if (this.#isAbsent(name)) front.isComplete = true
    else {
      this.#load(front)
      if (start === '' && this.hasMemory) this.#keepUnlessEmpty(front)
    }
    return new QueueCursor(this, front, 0)
  }

  /** Loads the items after those of `front`: into that front if it has room, or else into a new one. */
  extend(front: Front): Front {
    const { length } = front.items
    if (front.isKept && (length <= LOADED_MIN || (length < this.#sizes.itemsMax && this.hasMemory))) {
      if (!this.hasMemory) front.nextLoad = LOADED_MIN
      this.#load(front)
      this.charge((front.items.length - length) * ITEM_BYTES, 0)
      return front
    }
    const next = new Front(front.name, front.loadedTo)
    next.nextLoad = front.nextLoad
    this.#load(next)
    return next
  }

  has(name: string, key: string): boolean {
    const front = this.#fronts?.get(name)
    return front?.covers(key) === true ? front.isAt(front.rank(key), key) : this.tree.has(joinedKey(name, key))
  }

  /** The number of the queue's items below `key`. */
  rank(name: string, key: string): number {
    const front = this.#fronts?.get(name) ?? new Front(name, '')
    if (front.covers(key)) return front.rank(key)
    return front.items.length + this.tree.rank(joinedKey(name, key)) - this.tree.rank(joinedKey(name, front.loadedTo))
  }

  /** The key of the queue's item that has `rank` items before it. */
  keyAt(name: string, rank: number): string | undefined {
    const { items, isComplete, loadedTo } = this.#fronts?.get(name) ?? new Front(name, '')
    if (isComplete || rank < items.length) return items.at(rank)?.key
    const key = this.tree.at(this.tree.rank(joinedKey(name, loadedTo)) + rank - items.length)?.key.latin1Slice()
    return key?.startsWith(name) === true ? key.slice(name.length) : undefined
  }

  /** An item that is there already must have the same value. */
  add(name: string, key: string, value = ''): void {
    const { tree } = this
    const front = this.#fronts?.get(name) ?? this.#frontIfAbsent(name)
    if (this.#emptyName === name) this.#emptyName = undefined
    if (front?.covers(key) !== true) return void tree.set(joinedKey(name, key), value)
    const [index, { items }] = [front.rank(key), front]
    if (front.isAt(index, key)) return
    const hasRoom = this.mayDefer && this.hasMemory && items.length < this.#sizes.itemsMax
    const isAppended = index === items.length && key > front.lastPassed
    if (!hasRoom || (isAppended && index >= this.#sizes.appendedMax)) {
      if (isAppended) front.endAt(key)
      else if (front.hasWrites) this.writeBack()
      else this.#drop(front)
      return void tree.set(joinedKey(name, key), value)
    }
    if (tree.count > 0) tree.markPageDirty(joinedKey(name, key))
    else tree.markOwnerDirty()
    const item = { key, value, isStored: false, page: undefined }
    if (index === items.length) items.push(item)
    else items.splice(index, 0, item)
    this.extraCount++
    this.charge(ITEM_BYTES, 1)
  }

  delete(name: string, key: string): void {
    const { tree } = this
    const front = this.#fronts?.get(name)
    if (front?.covers(key) !== true) return void tree.delete(joinedKey(name, key))
    const [index, { items }] = [front.rank(key), front]
    if (!front.isAt(index, key)) return
    const item = items[index]
    // Deferring the deletion of a queue's only item would save nothing, and take budget from the queues that gain.
    const mayPass = front.passedCount > 0 || (this.mayDefer && !(front.isComplete && items.length === 1))
    const isPassed = item.isStored && front.isFirstStored(index) && mayPass
    // A read may fail, so it comes before the front changes.
    if (item.isStored && item.page!.resident === undefined) this.preload(name, key)
    tree.markOwnerDirty()
    if (isPassed) this.#pass(front, item)
    else if (!item.isStored) this.extraCount--
    if (index === 0) items.shift()
    else items.splice(index, 1)
    this.charge(-ITEM_BYTES, item.isStored ? 0 : -1)
    if (items.length + front.passedCount === 0 && front.isComplete) {
      this.#drop(front)
      this.#emptyName = name
    }
    if (item.isStored && !isPassed) tree.delete(joinedKey(name, key))
  }

  /** Reads what adding or deleting the item will need. */
  preload(name: string, key: string): void {
    this.tree.preload(joinedKey(name, key))
  }

  #isAbsent(name: string): boolean {
    return this.tree.count === 0 || this.#emptyName === name
  }

  #load(front: Front): void {
    const { name, items, nextLoad } = front
    const { length } = items
    front.isComplete = this.tree.readPrefixed(joinedKey(name, front.loadedTo), name.length, nextLoad, items)
    assert(front.isComplete || items.length > length, 'a front that is not complete gains an item')
    if (items.length > length) front.loadedTo = items[items.length - 1].key + AFTER
    front.nextLoad = Math.min(2 * nextLoad, this.#sizes.loadedAtOnce)
  }

  #keepUnlessEmpty(front: Front): void {
    if (front.items.length > 0) return this.#keep(front)
    // The charge attaches the buffer to its tree, so that a direct change of the tree makes it forget the name.
    this.charge(0, 0)
    this.#emptyName = front.name
  }

  #frontIfAbsent(name: string): Front | undefined {
    if (!this.#isAbsent(name) || !this.hasMemory || !this.mayDefer) return undefined
    const front = new Front(name, '')
    front.isComplete = true
    this.#keep(front)
    return front
  }

  #keep(front: Front): void {
    front.isKept = true
    this.#fronts ??= new Map()
    this.#fronts.set(front.name, front)
    this.charge(FRONT_BYTES + front.items.length * ITEM_BYTES, 0)
  }

  #pass(front: Front, { key, page }: TextItem): void {
    assert(key > front.lastPassed, 'a cursor only moves forwards')
    if (page!.dirtyEpoch !== this.tree.rows.epoch) this.tree.markPageDirty(joinedKey(front.name, key))
    if (front.passedCount++ === 0) {
      front.firstPassed = key
      this.charge(0, 1)
    }
    front.lastPassed = key
    this.extraCount--
  }

  /** The front must have no buffered write. */
  #drop({ name, items }: Front): void {
    this.#fronts!.delete(name)
    this.charge(-FRONT_BYTES - items.length * ITEM_BYTES, 0)
  }

  #storeAdded({ name, items }: Front): void {
    for (const { key, value, isStored } of items) if (!isStored) this.tree.set(joinedKey(name, key), value)
  }

  /** Spares the added items that lie among the passed ones. */
  #deletePassed({ name, items, passedCount, firstPassed, lastPassed }: Front): void {
    if (passedCount === 0) return
    let from = firstPassed
    for (const { key } of items) {
      if (key > lastPassed) break
      if (key > from) this.tree.deleteRange(name + from, name + key, false)
      if (key >= from) from = key + AFTER
    }
    if (from <= lastPassed) this.tree.deleteRange(name + from, name + lastPassed, true)
  }

  protected write(): void {
    const { count } = this
    // Deletions come last, because the keys of a page that they empty pass to a neighbour, which may be cold.
    for (const front of this.#fronts!.values()) this.#storeAdded(front)
    for (const front of this.#fronts!.values()) this.#deletePassed(front)
    assert(this.tree.count === count, 'the passed items are the first ones of their queues')
  }

  protected forget(): void {
    for (const front of this.#fronts?.values() ?? []) front.isKept = false
    this.#fronts = this.#emptyName = undefined
  }
}
