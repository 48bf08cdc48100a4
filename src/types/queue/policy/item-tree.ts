// An ordered map of byte strings in pages, whose root lives in its owner's record. It allocates nothing until the first
// insert.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { ItemPages } from '../../../storage/btree/item-pages.js'
import type { PageNode, Position } from '../../../storage/btree/ordered-pages.js'
import { checkTree } from '../../../storage/btree/tree-check.js'
import { intactPages } from '../../../storage/btree/intact-pages.js'
import { purgeTree } from '../../../storage/btree/tree-purge.js'
import type { Steps } from '../../../base/steps.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { itemCodec } from '../../../storage/pages/item-page.js'
import type { Content } from '../../../storage/pages/item-bytes.js'
import type { ItemPage } from '../../../storage/pages/item-page.js'
import type { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { appendCopy } from '../../stream/tree-copy.js'
import { dropFirstItems } from '../../stream/tree-truncate.js'

const CODEC = itemCodec()
/** A page that leaves memory keeps a filter, so that most new keys need no read. */
const FILTERED_CODEC: typeof CODEC = { ...CODEC, filterOf: page => page.keyFilter() }
const EMPTY: Buffer = Buffer.alloc(0)

type Node = PageNode<Buffer, ItemPage>

/** Views of a page's bytes, which never change. */
export interface Item {
  readonly key: Buffer
  readonly value: Buffer
}

/** An item as latin1. */
export interface TextItem {
  readonly key: string
  readonly value: string
  readonly isStored: boolean
  /** The page from which it was read. */
  readonly page: { readonly dirtyEpoch: number; readonly resident: unknown } | undefined
}

/** See TreeBuffer. */
interface AttachedBuffer {
  readonly hasWrites: boolean
  writeBack(): void
  discard(): void
}

export interface TreeOwner {
  readonly rows: Rows
  readonly object: StoreObject
  /** Called before every change of the tree. */
  markDirty(): void
}

export class ItemTree {
  /** While it is set, only that buffer may read or change the items. */
  buffer: AttachedBuffer | undefined = undefined
  /** Grows with each change of its pages. */
  version = 0
  readonly #owner: TreeOwner
  readonly #codec: typeof CODEC
  #isCatchingUp = false
  #pages: ItemPages | undefined

  /** @param root the result of encodeRoot() @throws CorruptionError */
  constructor(owner: TreeOwner, root: Buffer = EMPTY, hasRandomKeys = false) {
    this.#codec = hasRandomKeys ? FILTERED_CODEC : CODEC
    this.#owner = owner
    if (root.length > 0) this.#open(root)
  }

  #open(root?: Buffer): ItemPages {
    const owner = this.#owner
    return (this.#pages ??= new ItemPages(owner.rows, owner.object, this.#codec, () => this.markOwnerDirty(), root))
  }

  get rows(): Rows {
    return this.#owner.rows
  }

  get isPaged(): boolean {
    return true
  }

  markOwnerDirty(): void {
    this.version++
    if (!this.#isCatchingUp) this.#owner.markDirty()
  }

  /** Keeps the page for `key` in memory until the next checkpoint, and returns it. The tree must have items. */
  markPageDirty(key: Buffer): ItemPage {
    return this.#pages!.willChange(this.#pages!.nodeFor(key)!)
  }

  /** Makes changes for which the owner is dirty already, so that they count as no further write to it. */
  catchUp(change: () => void): void {
    if (this.#owner.object.droppedEpoch !== 0) return
    this.#isCatchingUp = true
    try {
      this.rows.misses.blocking(change)
    } finally {
      this.#isCatchingUp = false
    }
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
    const pages = this.#pages
    const node = pages?.nodeFor(key)
    if (node === undefined || pages!.isBefore(key, node) || pages!.lacks(node, key)) return undefined
    const page = pages!.page(node)
    const index = page.indexOf(key)
    return index < 0 ? undefined : page.textAt(index)
  }

  /** Reads what setting or deleting `key` will need. */
  preload(key: Buffer): void {
    const node = this.#pages?.nodeFor(key)
    if (node !== undefined && !this.#pages!.lacks(node, key)) this.#pages!.page(node)
  }

  pageNumberFor(key: Buffer): number | undefined {
    return this.#pages?.nodeFor(key)?.pageNo
  }

  /** Whether the page that holds `key` or would take it is in memory. */
  isResident(key: Buffer): boolean {
    const blocks = this.#pages?.list
    if (blocks === undefined || this.count === 0) return true
    const { body } = blocks.blocks[blocks.indexFor(key, CODEC)]
    return body?.nodeIfAny(body.indexFor(key))?.resident !== undefined
  }

  /** Requests the page that holds `key` or would take it. */
  request(key: Buffer, requests: Requests): void {
    this.#pages?.requestKey(key, requests)
  }

  /** Copies both. True when the key is new. */
  set(key: Buffer, value: Content = EMPTY): boolean {
    const pages = this.#open()
    const node = pages.nodeFor(key)
    if (node === undefined || pages.isBefore(key, node) || pages.lacks(node, key)) {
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

  /** The separators around a page at or beside `key`, and its items. Undefined below two pages. Reads no page. */
  extentNear(key: Buffer): { from: Buffer; to: Buffer; count: number } | undefined {
    const pages = this.#pages
    if (pages === undefined || pages.pageCount < 2) return undefined
    const node = pages.nodeFor(key)!
    const next = pages.next(node)
    const first = next === undefined ? pages.previous(node)! : node
    return { from: first.firstKey, to: (next ?? node).firstKey, count: first.count }
  }

  /** Reads what insert() will need for a short value. */
  preloadInsert(key: Buffer): void {
    this.#pages?.prepareInsert(key)
  }

  /** Only in pages. As set(), for a new key. The page is read only if the item does not fit its delta. */
  insert(key: Buffer, value: Content): void {
    this.#open().insert(key, value)
  }

  /** Only in pages. Extends one of several ascending runs of keys, and leaves full pages. False if the key exists. */
  append(key: Buffer, value: Content): boolean {
    const node = this.#pages?.nodeFor(key)
    if (node === undefined || this.#pages!.isBefore(key, node)) return !this.has(key) && this.set(key, value)
    const page = this.#pages!.page(node)
    const index = page.lowerBound(key)
    if (index < page.count && page.isAt(index, key)) return false
    this.#pages!.insertInto(node, index, key, value, true)
    return true
  }

  /** May write back the buffer, which must therefore be consistent. */
  delete(key: Buffer): boolean {
    const pages = this.#pages
    const found = pages?.find(key)
    if (pages === undefined || found === undefined) return false
    if (found.node.count === 1 && this.buffer?.hasWrites === true && !this.#markNeighboursDirty(found.node)) {
      const kept = Buffer.from(key)
      this.buffer.writeBack()
      return this.delete(kept)
    }
    pages.removeAt(found.node, found.index)
    return true
  }

  /** For a write-back. Deletes the items from `from` up to the item `to`, which must exist. Both are latin1. */
  deleteRange(from: string, to: string, includesTo: boolean): void {
    const [pages, end] = [this.#pages!, Buffer.from(to, 'latin1')]
    for (let start: Buffer | undefined = Buffer.from(from, 'latin1'); start !== undefined;) {
      const node: Node = pages.nodeFor(start)!
      const page = pages.page(node)
      const first = page.lowerBound(start)
      const last: number = page.lowerBound(end)
      start = last < page.count ? undefined : pages.next(node)!.firstKey
      const stop = start === undefined && includesTo ? last + 1 : last
      pages.willChange(node).removeRange(first, stop)
      pages.changed(node)
    }
  }

  /** For a write-back. Deletes `count` items, most of which share a page with the one before. */
  deleteEach(count: number, keyAt: (i: number) => Buffer): void {
    const pages = this.#pages!
    for (let i = 0; i < count;) {
      const found = pages.find(keyAt(i++))
      if (found === undefined) continue
      const page = pages.willChange(found.node)
      page.removeRange(found.index, found.index + 1)
      while (i < count && page.remove(keyAt(i))) i++
      pages.changed(found.node)
    }
  }

  /**
   * A neighbour inherits the keys of an emptied page, and with them buffered writes, whose page must be dirty. Returns
   * false if a neighbour is not in memory.
   */
  #markNeighboursDirty(node: Node): boolean {
    const pages = this.#pages!
    const find = (): Node[] => [pages.previous(node), pages.next(node)].filter(other => other !== undefined)
    const neighbours = unlessCorrupt(() => this.rows.misses.ifResident(find), undefined)
    if (neighbours === undefined || neighbours.some(({ resident }) => resident === undefined)) return false
    for (const neighbour of neighbours) pages.willChange(neighbour)
    return true
  }

  /**
   * Appends up to `max` items from `start` on whose keys begin with its first `prefixBytes`, without that prefix. Once
   * it has an item, it reads no further page from the store. Returns true only if no such item is left.
   */
  readPrefixed(start: Buffer, prefixBytes: number, max: number, into: TextItem[]): boolean {
    const [pages, { length }] = [this.#pages, into]
    const found = pages?.seek(start)
    if (pages === undefined || found === undefined) return true
    let node: Node | undefined = found.node
    for (let { index } = found; node !== undefined; node = pages.next(node), index = 0) {
      if (index === 0 && !hasPrefix(node.firstKey, 0, start, prefixBytes) && node.firstKey.compare(start) > 0) break
      if (into.length > length && node.resident === undefined) return false
      const page: ItemPage = pages.page(node)
      for (const { bytes } = page; index < page.count; index++) {
        const at = page.keyStart(index)
        if (!hasPrefix(bytes, at, start, prefixBytes)) return true
        if (into.length === length + max) return false
        const key = bytes.latin1Slice(at + prefixBytes, page.keyEnd(index))
        into.push({ key, value: page.textAt(index), isStored: true, page: node })
      }
      if (node.index + 1 === node.body!.length && node !== pages.lastIfLoaded()) return false
    }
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
    if (this.buffer?.hasWrites === true) this.#owner.markDirty()
    this.buffer?.discard()
    if (this.#pages === undefined) return
    this.version++
    this.#owner.markDirty()
    this.#pages.clear()
    this.#pages.release()
    this.#pages = undefined
  }

  /** Frees its memory when the owner is unloaded. */
  release(): void {
    this.buffer?.discard()
    this.#pages?.release()
  }

  encodeRoot(): Buffer {
    return this.#pages?.encodeRoot() ?? EMPTY
  }

  /** The page that begins with the item of this rank. */
  pageAt(rank: number): ItemPage {
    const found = this.#pages?.at(rank)
    assert(found?.index === 0, 'a page begins at the rank')
    return this.#pages!.page(found.node)
  }

  /** Its keys are above all others. */
  appendCopy(page: ItemPage): void {
    appendCopy(CODEC, page, this.#open())
  }

  /** Fills this empty tree, skipping corrupt pages. @param step called between changes */
  salvageFrom(source: ItemTree, step: () => void): void {
    if (source.#pages === undefined) return
    for (const page of intactPages(source.#pages)) {
      for (let i = 0; i < page.count; i++) this.set(page.keyAt(i), page.valueAt(i))
      step()
    }
  }

  /** As KeyValue.purge(). */
  purge(): Steps {
    return purgeTree(() => {
      this.buffer?.writeBack()
      return this.#pages
    })
  }

  /** True if all of it was read and is intact. @param items names them in findings */
  check(inspection: Inspection, items: string, visit?: (item: Item) => void): boolean {
    const each = (page: ItemPage): void => {
      if (visit !== undefined) for (let i = 0; i < page.count; i++) visit(itemAt(page, i))
    }
    return this.#pages === undefined || checkTree(this.#pages, inspection, { items, each })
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

function hasPrefix(bytes: Buffer, at: number, prefix: Buffer, length: number): boolean {
  for (let i = 0; i < length; i++) if (bytes[at + i] !== prefix[i]) return false
  return true
}

function itemAt(page: ItemPage, index: number): Item {
  return { key: page.keyAt(index), value: page.valueAt(index) }
}
