// A tree of a packed stream's policy: a short sorted array, which its owner stores in the record.

import type { Content } from '../../../storage/pages/item-bytes.js'
import { ItemTree } from './item-tree.js'
import type { Item, KeyCursor, TextItem, TreeOwner } from './item-tree.js'
import { TextList } from './text-list.js'

export class SmallTree extends ItemTree {
  readonly #owner: TreeOwner
  /** Keys and values in turn, as latin1. */
  #items: TextList
  /** Nobody else refers to the items, so they may change in place. */
  #isPrivate = false

  constructor(owner: TreeOwner, items = TextList.EMPTY) {
    super(owner)
    this.#owner = owner
    this.#items = items
  }

  get items(): TextList {
    this.#isPrivate = false
    return this.#items
  }

  override get isPaged(): boolean {
    return false
  }

  override get count(): number {
    return this.#items.length / 2
  }

  override get bytes(): number {
    let bytes = 0
    for (let i = 0; i < this.#items.length; i++) bytes += this.#items.at(i).length
    return bytes
  }

  override get(key: Buffer): Buffer | undefined {
    const text = this.text(key)
    return text === undefined ? undefined : Buffer.from(text, 'latin1')
  }

  override has(key: Buffer): boolean {
    return this.#isAt(this.rank(key), key)
  }

  #isAt(rank: number, key: Buffer): boolean {
    return rank < this.count && this.#items.compare(2 * rank, key) === 0
  }

  override text(key: Buffer): string | undefined {
    const rank = this.rank(key)
    return this.#isAt(rank, key) ? this.#items.at(2 * rank + 1) : undefined
  }

  override set(key: Buffer, value: Content = ''): boolean {
    const rank = this.rank(key)
    const isNew = !this.#isAt(rank, key)
    const text = typeof value === 'string' ? value : value.latin1Slice()
    this.#splice(rank, Number(!isNew), key.latin1Slice(), text)
    return isNew
  }

  override delete(key: Buffer): boolean {
    const isThere = this.has(key)
    if (isThere) this.#splice(this.rank(key), 1)
    return isThere
  }

  override take(key: Buffer): string | undefined {
    const text = this.text(key)
    if (text !== undefined) this.#splice(this.rank(key), 1)
    return text
  }

  override readPrefixed(start: Buffer, prefixBytes: number, max: number, into: TextItem[]): boolean {
    const [items, prefix] = [this.#items, start.latin1Slice(0, prefixBytes)]
    for (let at = 2 * this.rank(start), left = max; at < items.length && items.at(at).startsWith(prefix); at += 2) {
      if (left-- === 0) return false
      into.push({ key: items.at(at).slice(prefixBytes), value: items.at(at + 1), isStored: true, page: undefined })
    }
    return true
  }

  override first(): Item | undefined {
    return this.at(0)
  }

  override *from(key?: Buffer): Generator<Item, void, undefined> {
    for (let rank = key === undefined ? 0 : this.rank(key); rank < this.count; rank++) yield this.at(rank)!
  }

  override cursor(key: Buffer): KeyCursor {
    const pageAt = (rank: number): KeyCursor['page'] => {
      const bytes = this.at(rank)?.key
      return (
        bytes && { bytes, keyStart: () => 0, keyEnd: () => bytes.length, textAt: () => this.#items.at(2 * rank + 1) }
      )
    }
    const index = this.rank(key)
    const cursor = { page: pageAt(index), index, next: () => void (cursor.page = pageAt(++cursor.index)) }
    return cursor
  }

  override at(rank: number): Item | undefined {
    if (rank >= this.count) return undefined
    return {
      key: Buffer.from(this.#items.at(2 * rank), 'latin1'),
      value: Buffer.from(this.#items.at(2 * rank + 1), 'latin1'),
    }
  }

  override rank(key: Buffer): number {
    let [low, high] = [0, this.count]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#items.compare(2 * middle, key) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  override dropFirst(count: number): void {
    if (count > 0) this.#splice(0, count)
  }

  override clear(): void {
    this.dropFirst(this.count)
  }

  #splice(rank: number, removed: number, ...inserted: string[]): void {
    this.#owner.markDirty()
    if (!this.#isPrivate) this.#items = this.#items.copy()
    this.#isPrivate = true
    this.#items.splice(2 * rank, 2 * removed, ...inserted)
  }
}
