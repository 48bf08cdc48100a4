// A tree of a packed stream's policy: a short sorted array, which its owner stores in the record.

import type { Content } from '../../../storage/pages/item-bytes.js'
import { ItemTree } from './item-tree.js'
import type { Item, KeyCursor, TextItem, TreeOwner } from './item-tree.js'

const NOTHING: readonly string[] = []

export class SmallTree extends ItemTree {
  readonly #owner: TreeOwner
  /** Keys and values in turn, as latin1. */
  #items: readonly string[]

  constructor(owner: TreeOwner, items = NOTHING) {
    super(owner)
    this.#owner = owner
    this.#items = items
  }

  get items(): readonly string[] {
    return this.#items
  }

  override get isPaged(): boolean {
    return false
  }

  override get count(): number {
    return this.#items.length / 2
  }

  override get bytes(): number {
    return this.#items.reduce((bytes, text) => bytes + text.length, 0)
  }

  override get(key: Buffer): Buffer | undefined {
    const text = this.text(key)
    return text === undefined ? undefined : Buffer.from(text, 'latin1')
  }

  override has(key: Buffer): boolean {
    return this.text(key) !== undefined
  }

  override text(key: Buffer): string | undefined {
    const at = 2 * this.rank(key)
    return at < this.#items.length && this.#items[at] === key.latin1Slice() ? this.#items[at + 1] : undefined
  }

  override set(key: Buffer, value: Content = ''): boolean {
    const isNew = !this.has(key)
    const text = typeof value === 'string' ? value : value.latin1Slice()
    this.#splice(this.rank(key), Number(!isNew), key.latin1Slice(), text)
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
    for (let at = 2 * this.rank(start), left = max; at < items.length && items[at].startsWith(prefix); at += 2) {
      if (left-- === 0) return false
      into.push({ key: items[at].slice(prefixBytes), value: items[at + 1], isStored: true, page: undefined })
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
      return bytes && { bytes, keyStart: () => 0, keyEnd: () => bytes.length, textAt: () => this.#items[2 * rank + 1] }
    }
    const index = this.rank(key)
    const cursor = { page: pageAt(index), index, next: () => void (cursor.page = pageAt(++cursor.index)) }
    return cursor
  }

  override at(rank: number): Item | undefined {
    if (rank >= this.count) return undefined
    return {
      key: Buffer.from(this.#items[2 * rank], 'latin1'),
      value: Buffer.from(this.#items[2 * rank + 1], 'latin1'),
    }
  }

  override rank(key: Buffer): number {
    let [low, high] = [0, this.count]
    const text = high === 0 ? '' : key.latin1Slice()
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#items[2 * middle] < text) low = middle + 1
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
    this.#items = this.#items.toSpliced(2 * rank, 2 * removed, ...inserted)
  }
}
