// A page of items with keys and values of any length, in byte order of the keys: hashes, sets, sorted sets.
// Items lie in one buffer in the order they were written; places, in the order of the keys, say where. So an insert
// moves places and not bytes, and bytes handed out never change: replacing or removing an item leaves its bytes behind
// as waste until the page moves to a new buffer. On disk the items lie in key order without waste.
// Beside each offset stands the key's prefix: the bytes behind those that all keys of the page begin with. A search
// goes over these, which lie side by side, and looks at a key only where prefixes are equal.

import { assert } from '../../base/assert.js'
import { copyBytes } from '../../base/copy-bytes.js'
import { CorruptionError } from '../../base/errors.js'
import { gatherItems, placeItems } from '../../native/page-items.js'
import {
  commonKeyBytes,
  compareKeyAt,
  compareKeys,
  itemBytesMax,
  itemEnd,
  keyAscends,
  keyLength,
  keyOffset,
  PREFIX_BYTES,
  prefixAt,
  prefixOf,
  putItem,
  valueIs,
  valueLength,
  valueOffset,
  type Content,
} from './item-bytes.js'
import { applyItemChanges } from './item-changes.js'
import { addPrefix, newFilter } from './key-filter.js'
import type { KeyFilter } from './key-filter.js'
import { PAGE_KIND, type Page, type PageCodec } from './page.js'
import { bodyBytesFilling } from './page-row.js'

export const ITEM_BODY_BYTES_MAX = bodyBytesFilling(2)
const CAPACITY_BYTES_MIN = 256
const OBJECT_BYTES = 600
/** Places of an item: its prefix, then its offset. */
const WORDS = 2
const OFFSET = 1
const PLACES_MIN = 8
/** A page that moves takes its waste along unless that is more than one part in so many. */
const WASTE_PARTS = 4
/** Of the bytes that all keys of a page share, so many are kept beside the page's fields: two words. */
const SHARED_BYTES_KEPT = 2 * PREFIX_BYTES
/** So many items are gone through by the addon: its call costs as much as a few of them here. */
const AT_ONCE_MIN = 16
const NO_BYTES = Buffer.alloc(0)
const NO_PLACES = new Uint32Array(0)
/** Room for the item that overflows a page and makes it split. */
const OVERFLOW_BYTES_MAX = 512
const FULL_BYTES = ITEM_BODY_BYTES_MAX + OVERFLOW_BYTES_MAX

export class ItemPage implements Page<Buffer> {
  // What a search looks at comes first, to lie together.
  /** Of each item in key order WORDS numbers; those of the first `count` count. */
  #places: Uint32Array
  count = 0
  /** All keys begin with so many same bytes, which their prefixes leave out. */
  #skip = 0
  /** The first SHARED_BYTES_KEPT bytes of a key, of which those that are skipped count; int32: V8 keeps them here. */
  #shared = 0
  #sharedMore = 0
  #bytes: Buffer
  #used: number
  /** Bytes of [0, used) that no place refers to. */
  #wasted = 0

  constructor(bytes: Buffer, itemsExpected: number) {
    this.#places = itemsExpected === 0 ? NO_PLACES : new Uint32Array(itemsExpected * WORDS)
    this.#bytes = bytes
    this.#used = bytes.length
  }

  /** A page over `count` items that lie in key order in `body`. @throws CorruptionError unless they do */
  static decode(body: Buffer, count: number): ItemPage {
    // Each item takes two bytes at least: a corrupt count must not reserve memory.
    if (count * 2 > body.length) throw new CorruptionError(`${count} items in ${body.length} bytes`)
    const page = new ItemPage(body, count)
    if (count >= AT_ONCE_MIN && page.#placed(body, count)) return page
    let at = 0
    let before = 0
    for (let i = 0; i < count; i++) {
      const end = itemEnd(body, at)
      if (end === -1) throw new CorruptionError(`item ${i} of ${count} is cut off`)
      if (i > 0 && !keyAscends(body, before, at)) throw new CorruptionError('items out of order')
      page.#places[i * WORDS + OFFSET] = at
      before = at
      at = end
    }
    if (at !== body.length) throw new CorruptionError(`more than ${count} items`)
    page.count = count
    page.#setPrefixes()
    return page
  }

  get bodyBytes(): number {
    return this.#used - this.#wasted
  }

  get memoryBytes(): number {
    return this.#bytes.length + this.#places.length * 4 + OBJECT_BYTES
  }

  lowerBound(key: Buffer): number {
    const { count } = this
    // Asked of the arrays, not of the count: in a large tree both are cache misses, which overlap this way.
    if (this.#bytes.length === 0 || this.#places.length === 0) return 0
    if (this.#skip > 0) {
      const side = this.#sideOf(key)
      if (side !== 0) return side < 0 ? 0 : count
    }
    const prefix = prefixOf(key, 0, key.length, this.#skip)
    const places = this.#places
    let low = 0
    let high = count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (places[middle * WORDS] < prefix) low = middle + 1
      else high = middle
    }
    return low < count && places[low * WORDS] === prefix ? this.#lowerBoundInRun(low, key) : low
  }

  /** Searches the items that have the same prefix as `first`. Queues work at the ends, so those are tried first. */
  #lowerBoundInRun(first: number, key: Buffer): number {
    if (this.#compareAt(first, key) >= 0) return first
    const places = this.#places
    const prefix = places[first * WORDS]
    let low = first + 1
    let high = this.count
    if (low === high || places[low * WORDS] !== prefix) return low
    for (let at = high - 1; low < high; at = (low + high) >>> 1) {
      if (places[at * WORDS] === prefix && this.#compareAt(at, key) < 0) low = at + 1
      else high = at
    }
    return low
  }

  isAt(index: number, key: Buffer): boolean {
    // A different prefix saves reading the key, which is a cache miss.
    if (this.#places[index * WORDS] !== prefixOf(key, 0, key.length, this.#skip)) return false
    return this.#compareAt(index, key) === 0
  }

  /** The item with this key, or -1. */
  indexOf(key: Buffer): number {
    const index = this.lowerBound(key)
    return index < this.count && this.isAt(index, key) ? index : -1
  }

  /** A view of the page's bytes, which never change. */
  keyAt(index: number): Buffer {
    const bytes = this.#bytes
    const at = this.#offset(index)
    const key = keyOffset(bytes, at)
    return bytes.subarray(key, key + keyLength(bytes, at))
  }

  /** A view of the page's bytes, which never change. */
  valueAt(index: number): Buffer {
    const bytes = this.#bytes
    const at = this.#offset(index)
    const value = valueOffset(bytes, at)
    return bytes.subarray(value, value + valueLength(bytes, at))
  }

  /** The value as latin1. */
  textAt(index: number): string {
    const at = this.#offset(index)
    const value = valueOffset(this.#bytes, at)
    const length = valueLength(this.#bytes, at)
    return length === 0 ? '' : this.#bytes.latin1Slice(value, value + length)
  }

  /** With keyStart() and keyEnd(), reads keys without allocating. Valid until the page changes. */
  get bytes(): Buffer {
    return this.#bytes
  }

  keyStart(index: number): number {
    return keyOffset(this.#bytes, this.#offset(index))
  }

  keyEnd(index: number): number {
    return valueOffset(this.#bytes, this.#offset(index))
  }

  /** True when the item's value is `value`. */
  holds(index: number, value: Content): boolean {
    return valueIs(this.#bytes, this.#offset(index), value)
  }

  /** The value, of eight bytes, as a double, big-endian. */
  numberAt(index: number): number {
    return this.#bytes.readDoubleBE(valueOffset(this.#bytes, this.#offset(index)))
  }

  /** What the item takes in the body. */
  bytesAt(index: number): number {
    const at = this.#offset(index)
    return itemEnd(this.#bytes, at) - at
  }

  keyFilter(): KeyFilter {
    const filter = newFilter(this.#skip)
    for (let i = 0; i < this.count; i++) addPrefix(filter, this.#places[i * WORDS])
    return filter
  }

  /** Makes room for `bytes` of further items at once. */
  reserve(bytes: number): void {
    if (this.#used + bytes > this.#bytes.length) this.#rewrite(bytes)
  }

  /** Adds the item or replaces its value; says whether it is new. */
  set(key: Buffer, value: Content): boolean {
    const index = this.lowerBound(key)
    const isNew = index === this.count || !this.isAt(index, key)
    if (isNew) this.insert(index, key, value)
    else this.replace(index, value)
    return isNew
  }

  /** Adds an item at `index`, which lowerBound(key) gave; the key must be new. */
  insert(index: number, key: Buffer, value: Content): void {
    const { count } = this
    const at = this.#write(key, value)
    if (count * WORDS === this.#places.length) this.#growPlaces()
    const places = this.#places
    if (index < count) places.copyWithin((index + 1) * WORDS, index * WORDS, count * WORDS)
    places[index * WORDS] = prefixOf(key, 0, key.length, this.#skip)
    places[index * WORDS + OFFSET] = at
    this.count = count + 1
    // Between two keys that share their first bytes every key does.
    if (index !== 0 && index !== count) return
    if (index === 0 || (this.#skip > 0 && this.#sideOf(key) !== 0)) this.#sharesLess()
  }

  /** @param inPlace `value` is bytes of the same length, and nobody was given a view of the old one */
  replace(index: number, value: Content, inPlace = false): void {
    if (inPlace) return void this.#bytes.set(value as Buffer, valueOffset(this.#bytes, this.#offset(index)))
    const key = this.keyAt(index)
    this.#wasted += this.bytesAt(index)
    this.count-- // the item must not be carried along should the bytes move
    this.#places.copyWithin(index * WORDS, (index + 1) * WORDS, (this.count + 1) * WORDS)
    this.insert(index, key, value)
  }

  /** Removes the item with this key; says whether there was one. */
  remove(key: Buffer): boolean {
    const index = this.indexOf(key)
    if (index !== -1) this.removeRange(index, index + 1)
    return index !== -1
  }

  removeRange(from: number, to: number): void {
    assert(from >= 0 && to <= this.count, 'the items to remove are there')
    if (from >= to) return
    for (let i = from; i < to; i++) this.#wasted += this.bytesAt(i)
    this.#places.copyWithin(from * WORDS, to * WORDS, this.count * WORDS)
    this.count -= to - from
  }

  splitOff(at: number): ItemPage {
    // The new page borrows these bytes only until it has copied its own items.
    const right = new ItemPage(this.#bytes, 0)
    right.#places = this.#places.slice(at * WORDS, this.count * WORDS)
    right.count = this.count - at
    const { bodyBytes } = this
    this.removeRange(at, this.count)
    right.#wasted = right.#used - (bodyBytes - this.bodyBytes)
    // Appends split off a few items: the left page is then nearly full, and stays so.
    const isAppend = this.bodyBytes >= bodyBytes - bodyBytes / WASTE_PARTS
    right.#compact(Math.max(right.bodyBytes, FULL_BYTES))
    right.#setPrefixes()
    this.#setPrefixes()
    if (!isAppend) this.#compact(Math.max(this.bodyBytes, FULL_BYTES))
    return right
  }

  absorb(next: ItemPage): void {
    for (let i = 0; i < next.count; i++) this.insert(this.count, next.keyAt(i), next.valueAt(i))
  }

  indexAtBytes(bytes: number): number {
    let rest = bytes
    for (let i = 0; i < this.count; i++) {
      rest -= this.bytesAt(i)
      if (rest < 0) return i
    }
    return this.count
  }

  encodeBody(): Buffer {
    const body = Buffer.allocUnsafe(this.bodyBytes)
    this.putBody(body, 0)
    return body
  }

  putBody(to: Buffer, at: number): void {
    const end = this.#copyItems(to, at)
    assert(end === at + this.bodyBytes, 'waste and items make up the page')
  }

  #offset(index: number): number {
    return this.#places[index * WORDS + OFFSET]
  }

  #compareAt(index: number, key: Buffer): number {
    return compareKeyAt(this.#bytes, this.#offset(index), key)
  }

  /** Where `key` lies beside all keys of the page by the bytes these share: 0 when it shares them too. */
  #sideOf(key: Buffer): number {
    const skip = this.#skip
    const { length } = key
    if (skip > SHARED_BYTES_KEPT || length < SHARED_BYTES_KEPT) return this.#compareSkipped(key)
    const first = prefixOf(key, 0, length, 0)
    const shared = this.#shared >>> 0
    if (skip <= PREFIX_BYTES) {
      const unshared = 8 * (PREFIX_BYTES - skip)
      return (first >>> unshared) - (shared >>> unshared)
    }
    if (first !== shared) return first - shared
    const unshared = 8 * (SHARED_BYTES_KEPT - skip)
    return (prefixOf(key, 0, length, PREFIX_BYTES) >>> unshared) - (this.#sharedMore >>> unshared)
  }

  /** As #sideOf(), from the bytes themselves. */
  #compareSkipped(key: Buffer): number {
    if (this.count === 0) return 0
    const bytes = this.#bytes
    const from = keyOffset(bytes, this.#offset(0))
    const compared = Math.min(this.#skip, key.length)
    for (let i = 0; i < compared; i++) if (key[i] !== bytes[from + i]) return key[i] - bytes[from + i]
    return compared === this.#skip ? 0 : -1
  }

  /** Has the prefixes begin where the keys differ, should a key at either end have come that shares less. */
  #sharesLess(): void {
    const shared = commonKeyBytes(this.#bytes, this.#offset(0), this.#offset(this.count - 1))
    if (this.count === 1 || shared < this.#skip) this.#setPrefixes()
  }

  #setPrefixes(): void {
    const { count } = this
    this.#skip = count === 0 ? 0 : commonKeyBytes(this.#bytes, this.#offset(0), this.#offset(count - 1))
    for (let i = 0; i < count; i++) this.#places[i * WORDS] = prefixAt(this.#bytes, this.#offset(i), this.#skip)
    if (count > 0) this.#setShared()
  }

  /** Has the addon do what decode() does; false where it refuses. */
  #placed(body: Buffer, count: number): boolean {
    const skip = placeItems(body, this.#places, count)
    if (skip < 0) return false
    this.count = count
    this.#skip = skip
    this.#setShared()
    return true
  }

  /** The prefixes are there; what lies beside them follows from them and from the first key. */
  #setShared(): void {
    this.#shared = prefixAt(this.#bytes, this.#offset(0), 0) | 0
    this.#sharedMore = prefixAt(this.#bytes, this.#offset(0), PREFIX_BYTES) | 0
  }

  #growPlaces(): void {
    const { count } = this
    const grown = count + (count >> 2)
    const fitting = Math.min(this.#bytes.length, FULL_BYTES) / (this.bodyBytes / (count + 1))
    const items = Math.max(grown, count < PLACES_MIN ? 0 : Math.ceil(fitting) + 1)
    const places = new Uint32Array(Math.max(PLACES_MIN, items) * WORDS)
    places.set(this.#places)
    this.#places = places
  }

  /** Copies the items to `to` at `start`, in key order; returns the offset behind them. */
  #copyItems(to: Buffer, start = 0): number {
    const bytes = this.#bytes
    if (this.count >= AT_ONCE_MIN) {
      const end = gatherItems(bytes, this.#places, this.count, to, start)
      assert(end > start, 'items lie within their page')
      return end
    }
    let used = start
    let from = 0
    let end = 0
    // Neighbours that lie side by side go in one copy.
    for (let i = 0; i < this.count; i++) {
      const at = this.#offset(i)
      if (at !== end) {
        used = copyBytes(bytes, from, end, to, used)
        from = at
      }
      end = itemEnd(bytes, at)
    }
    return copyBytes(bytes, from, end, to, used)
  }

  #write(key: Buffer, value: Content): number {
    const needed = itemBytesMax(key, value)
    if (this.#used + needed > this.#bytes.length) this.#rewrite(needed)
    const at = this.#used
    this.#used = putItem(this.#bytes, at, key, value)
    return at
  }

  /** Moves the items to a new buffer with room for `bytes` more. */
  #rewrite(bytes: number): void {
    // Leaving waste behind costs a look at each item: it is done when there is much, or when nothing else is left.
    const isFull = this.#used * 2 > ITEM_BODY_BYTES_MAX
    const asItIs = this.#wasted === 0 || (!isFull && this.#wasted * WASTE_PARTS <= this.#used)
    const needed = (asItIs ? this.#used : this.bodyBytes) + bytes
    // Outgrown buffers make V8 collect its whole heap, so a page has few. One that is full needs room for waste.
    const capacity = Math.max(
      needed + (asItIs ? 0 : Math.min(needed, ITEM_BODY_BYTES_MAX) >> 1),
      Math.min(2 * needed, FULL_BYTES),
      CAPACITY_BYTES_MIN,
    )
    if (!asItIs) return this.#compact(capacity)
    const fresh = Buffer.allocUnsafeSlow(capacity)
    this.#bytes.copy(fresh, 0, 0, this.#used)
    this.#bytes = fresh
  }

  #compact(capacity: number): void {
    const fresh = Buffer.allocUnsafeSlow(capacity)
    this.#used = this.#copyItems(fresh)
    this.#wasted = 0
    this.#offsetsInOrder(fresh)
    this.#bytes = fresh
  }

  /** The items lie in key order at the start of `bytes`. */
  #offsetsInOrder(bytes: Buffer): void {
    let at = 0
    for (let i = 0; i < this.count; i++) {
      this.#places[i * WORDS + OFFSET] = at
      at = itemEnd(bytes, at)
    }
  }
}

/** The shortest prefix of `key` that is above `before`, in bytes of its own. */
function shortestAbove(before: Buffer | undefined, key: Buffer): Buffer {
  let common = 0
  if (before === undefined) common = key.length
  else while (common < before.length && before[common] === key[common]) common++
  const length = Math.min(common + 1, key.length)
  // Not from Node's pool, here and in pages: what lives long would keep the whole slab that it is cut from.
  const separator = Buffer.allocUnsafeSlow(length)
  separator.set(key.subarray(0, length))
  return separator
}

/** The first eight bytes, which are the time of a stream ID. A double may round them, but never reverses two keys. */
function separatorPrefix(key: Buffer): number {
  return prefixOf(key, 0, key.length, 0) * 2 ** 32 + prefixOf(key, 0, key.length, PREFIX_BYTES)
}

/** `kind` tells the trees of different types apart; PAGE_KIND.items and above. */
export function itemCodec(kind: number = PAGE_KIND.items): PageCodec<Buffer, ItemPage> {
  return {
    kind,
    bodyBytesMax: ITEM_BODY_BYTES_MAX,
    compare: compareKeys,
    prefix: separatorPrefix,
    encodeKey: key => key,
    decodeKey: bytes => bytes,
    separator: shortestAbove,
    empty: () => new ItemPage(NO_BYTES, 0),
    decode: (body, count) => ItemPage.decode(body, count),
    applyChanges: applyItemChanges,
    // Only keys that begin with a hash have prefixes that tell them apart.
    filterOf: kind === PAGE_KIND.fields ? page => page.keyFilter() : undefined,
  }
}
