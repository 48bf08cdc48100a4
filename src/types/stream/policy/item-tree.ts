// An ordered map of byte strings in pages, whose root lives in its owner's record. It allocates nothing until the first
// insert.

import type { Inspection } from '../../../storage/btree/inspection.js'
import { ItemPages } from '../../../storage/btree/item-pages.js'
import type { PageNode, Position } from '../../../storage/btree/ordered-pages.js'
import { checkTree } from '../../../storage/btree/tree-check.js'
import { intactPages } from '../../../storage/btree/intact-pages.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { itemCodec } from '../../../storage/pages/item-page.js'
import type { Content } from '../../../storage/pages/item-bytes.js'
import type { ItemPage } from '../../../storage/pages/item-page.js'
import type { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { copyPages } from '../tree-copy.js'
import { dropFirstItems } from '../tree-truncate.js'

const CODEC = itemCodec()
const EMPTY: Buffer = Buffer.alloc(0)

/** Views of a page's bytes, which never change. */
export interface Item {
  readonly key: Buffer
  readonly value: Buffer
}

export interface TreeOwner {
  readonly rows: Rows
  readonly object: StoreObject
  /** Called before every change of the tree. */
  markDirty(): void
}

export class ItemTree {
  readonly #owner: TreeOwner
  #pages: ItemPages | undefined

  /** @param root the result of encodeRoot() @throws CorruptionError */
  constructor(owner: TreeOwner, root: Buffer = EMPTY) {
    this.#owner = owner
    if (root.length > 0) this.#open(root)
  }

  #open(root?: Buffer): ItemPages {
    const owner = this.#owner
    return (this.#pages ??= new ItemPages(owner.rows, owner.object, CODEC, () => owner.markDirty(), root))
  }

  get count(): number {
    return this.#pages?.count ?? 0
  }

  get bytes(): number {
    return this.#pages?.bodyBytes ?? 0
  }

  get(key: Buffer): Buffer | undefined {
    const found = this.#pages?.find(key)
    return found && this.#pages!.page(found.node).valueAt(found.index)
  }

  has(key: Buffer): boolean {
    return this.#pages?.find(key) !== undefined
  }

  /** The value as latin1. */
  text(key: Buffer): string | undefined {
    const found = this.#pages?.find(key)
    return found && this.#pages!.page(found.node).textAt(found.index)
  }

  /** Reads what setting or deleting `key` will need. */
  preload(key: Buffer): void {
    const node = this.#pages?.nodeFor(key)
    if (node !== undefined) this.#pages!.page(node)
  }

  /** Requests the page that holds `key` or would take it. */
  request(key: Buffer, requests: Requests): void {
    this.#pages?.requestKey(key, requests)
  }

  /** Copies both. True when the key is new. */
  set(key: Buffer, value: Content = EMPTY): boolean {
    const pages = this.#open()
    const node = pages.nodeFor(key)
    if (node === undefined || pages.isBefore(key, node)) {
      pages.insert(key, value)
      return true
    }
    const page = pages.page(node)
    const index = page.lowerBound(key)
    const isNew = index === page.count || !page.isAt(index, key)
    if (isNew) pages.insertInto(node, index, key, value)
    else pages.replaceAt(node, index, value)
    return isNew
  }

  delete(key: Buffer): boolean {
    const pages = this.#pages
    const found = pages?.find(key)
    if (pages === undefined || found === undefined) return false
    pages.removeAt(found.node, found.index)
    return true
  }

  /** As text() and delete(), with one search. */
  take(key: Buffer): string | undefined {
    const pages = this.#pages
    const found = pages?.find(key)
    if (pages === undefined || found === undefined) return undefined
    const text = pages.page(found.node).textAt(found.index)
    pages.removeAt(found.node, found.index)
    return text
  }

  first(): Item | undefined {
    const node = this.#pages?.first()
    return node && itemAt(this.#pages!.page(node), 0)
  }

  /** The items from `key` on. The tree must not change during the iteration. */
  *from(key: Buffer = EMPTY): Generator<Item, void, undefined> {
    const pages = this.#pages
    if (pages === undefined) return
    const start = key.length === 0 ? pages.at(0) : pages.seek(key)
    for (let node = start?.node, index = start?.index ?? 0; node !== undefined; node = pages.next(node), index = 0) {
      const page: ItemPage = pages.page(node)
      for (; index < page.count; index++) yield itemAt(page, index)
    }
  }

  /** As from(), without a view for each item. */
  cursor(key: Buffer): KeyCursor {
    return new ItemCursor(this.#pages, this.#pages?.seek(key))
  }

  at(rank: number): Item | undefined {
    const found = this.#pages?.at(rank)
    return found && itemAt(this.#pages!.page(found.node), found.index)
  }

  /** The number of items below `key`. */
  rank(key: Buffer): number {
    return this.#pages?.rank(key) ?? 0
  }

  dropFirst(count: number): void {
    if (count > 0) dropFirstItems(this.#open(), count)
  }

  /** Removes everything without reading it. */
  clear(): void {
    if (this.#pages === undefined) return
    this.#owner.markDirty()
    this.#pages.clear()
    this.#pages.release()
    this.#pages = undefined
  }

  /** Frees its memory when the owner is unloaded. */
  release(): void {
    this.#pages?.release()
  }

  encodeRoot(): Buffer {
    return this.#pages?.encodeRoot() ?? EMPTY
  }

  /** Fills this empty tree. */
  copyFrom(source: ItemTree): void {
    if (source.count > 0) copyPages(CODEC, source.#open(), this.#open())
  }

  /** As copyFrom(), skipping corrupt pages. @param step called between changes */
  salvageFrom(source: ItemTree, step: () => void): void {
    if (source.#pages === undefined) return
    for (const page of intactPages(source.#pages)) {
      for (let i = 0; i < page.count; i++) this.set(page.keyAt(i), page.valueAt(i))
      step()
    }
  }

  /** @param items names them in findings */
  check(inspection: Inspection, items: string): void {
    if (this.#pages !== undefined) checkTree(this.#pages, inspection, { items })
  }
}

/** Void once the tree changes. */
export interface KeyCursor {
  /** Undefined after the last item. */
  readonly page: Pick<ItemPage, 'bytes' | 'keyStart' | 'keyEnd' | 'textAt'> | undefined
  readonly index: number
  next(): void
}

export class ItemCursor implements KeyCursor {
  page: ItemPage | undefined
  index: number
  readonly #pages: ItemPages | undefined
  #node: PageNode<Buffer, ItemPage> | undefined

  constructor(pages: ItemPages | undefined, start: Position<Buffer, ItemPage> | undefined) {
    this.#pages = pages
    this.#node = start?.node
    this.page = start && pages!.page(start.node)
    this.index = start?.index ?? 0
  }

  next(): void {
    if (++this.index < this.page!.count) return
    this.#node = this.#pages!.next(this.#node!)
    this.page = this.#node && this.#pages!.page(this.#node)
    this.index = 0
  }
}

function itemAt(page: ItemPage, index: number): Item {
  return { key: page.keyAt(index), value: page.valueAt(index) }
}
