// A tree of items with keys and values, whose single changes go into the deltas of their pages where those have room.

import { assert } from '../../base/assert.js'
import { unlessCorrupt } from '../../base/errors.js'
import { prefixOf } from '../pages/item-bytes.js'
import type { Content } from '../pages/item-bytes.js'
import { changeBytesMax, ITEM_CHANGE, putChange } from '../pages/item-changes.js'
import type { ItemPage } from '../pages/item-page.js'
import { addPrefix, mayHavePrefix, skipOf } from '../pages/key-filter.js'
import type { KeyFilter } from '../pages/key-filter.js'
import { bodyBytesFilling } from '../pages/page-row.js'
import { OrderedPages } from './ordered-pages.js'
import type { DeltaRun } from './page-delta.js'
import type { PageNode } from './page-node.js'

type Node = PageNode<Buffer, ItemPage>

/** What lacks() leaves room for. A longer value makes its insert read the page. */
const USUAL_VALUE_BYTES = 128
/** A removal that lets a page fit one LMDB page instead of two rewrites it, because a delta would free nothing. */
const HALF_BYTES = bodyBytesFilling(1)

export class ItemPages extends OrderedPages<Buffer, ItemPage> {
  /** True when the node's page is not in memory, is known not to have `key`, and need not be read to insert it. */
  lacks(node: Node, key: Buffer): boolean {
    const { filter } = node
    if (filter === undefined || mayHavePrefix(filter, prefixFor(filter, key))) return false
    const bytes = key.length + USUAL_VALUE_BYTES
    return this.canAmend(node, bytes, bytes)
  }

  /** Reads what insert() will probably need for an item with a short value. */
  prepareInsert(key: Buffer): void {
    const node = this.nodeFor(key)
    const bytes = key.length + USUAL_VALUE_BYTES
    if (node !== undefined && (this.isBefore(key, node) || !this.canAmend(node, bytes, bytes))) this.page(node)
  }

  /** Adds an item whose key is new, and returns the node that took it. That page is read only to be rewritten. */
  insert(key: Buffer, value: Content): Node {
    const node = this.nodeFor(key)
    if (node !== undefined && !this.isBefore(key, node)) {
      this.insertInto(node, -1, key, value)
      return node
    }
    const first = this.nodeForInsert(key)
    this.page(first).insert(0, key, value)
    this.changed(first)
    return first
  }

  /**
   * As insert(), into the page that `key` belongs to.
   * @param index its place there, or -1 when that is not known
   * @param isAppend further keys will follow this one; needs `index`
   */
  insertInto(node: Node, index: number, key: Buffer, value: Content, isAppend = false): void {
    const bytes = changeBytesMax(key, value)
    if (!this.canAmend(node, bytes, bytes) && (node.filter === undefined || this.#isReadable(node))) {
      const page = this.willChange(node)
      page.insert(index < 0 ? page.lowerBound(key) : index, key, value)
      return this.changed(node, isAppend ? index : undefined)
    }
    const itemBytes = record(this.willAmend(node, bytes), ITEM_CHANGE.PUT, key, value)
    const { resident, filter } = node
    if (resident !== undefined) resident.insert(index < 0 ? resident.lowerBound(key) : index, key, value)
    else if (filter !== undefined) addPrefix(filter, prefixFor(filter, key))
    this.amended(node, 1, itemBytes)
  }

  /** A command that relied on lacks() may have changed other things already, and must not fail now. */
  #isReadable(node: Node): boolean {
    return unlessCorrupt(() => this.page(node), undefined) !== undefined
  }

  /** @param inPlace the value has the same length, and nobody was given a view of the old one */
  replaceAt(node: Node, index: number, value: Content, inPlace = false): void {
    let page = this.page(node)
    if (this.#rewrites(node)) page = this.willChange(node)
    else {
      const key = page.keyAt(index)
      const bytes = changeBytesMax(key, value)
      const oldBytes = page.bytesAt(index)
      if (this.canAmend(node, bytes, bytes - oldBytes)) {
        const itemBytes = record(this.willAmend(node, bytes), ITEM_CHANGE.PUT, key, value)
        node.resident?.replace(index, value, inPlace)
        return this.amended(node, 0, itemBytes - oldBytes)
      }
      page = this.willChange(node)
    }
    page.replace(index, value, inPlace)
    if (!inPlace) this.changed(node)
  }

  removeAt(node: Node, index: number): void {
    if (!this.#rewrites(node)) {
      const page = this.page(node)
      const key = page.keyAt(index)
      const bytes = changeBytesMax(key, '')
      const oldBytes = page.bytesAt(index)
      const halves = node.bodyBytes > HALF_BYTES && node.bodyBytes - oldBytes <= HALF_BYTES
      if (!halves && this.canAmend(node, bytes, -oldBytes)) {
        record(this.willAmend(node, bytes), ITEM_CHANGE.REMOVE, key, '')
        node.resident?.removeRange(index, index + 1)
        return this.amended(node, -1, -oldBytes)
      }
    }
    this.willChange(node).removeRange(index, index + 1)
    this.changed(node)
  }

  /** Whatever the change is. */
  #rewrites(node: Node): boolean {
    return !this.canAmend(node, 0, 0)
  }
}

function prefixFor(filter: KeyFilter, key: Buffer): number {
  return prefixOf(key, 0, key.length, skipOf(filter))
}

/** Returns the bytes of the item. */
function record(delta: DeltaRun, change: number, key: Buffer, value: Content): number {
  const from = delta.length
  delta.length = putChange(delta.bytes, from, change, key, value)
  assert(delta.length <= delta.bytes.length, 'a change has its room')
  return delta.length - from - 1
}
