// Walks the descriptors of a tree without creating nodes and without waiting for the device. The cursor stops at an
// index block that cannot be read yet, and adds the block to the requests.

import type { RowRef } from '../cache/page-misses.js'
import type { Requests } from '../cache/requests.js'
import type { Page } from '../pages/page.js'
import { Table } from '../row.js'
import type { BlockBody } from './block-body.js'
import type { Descriptor } from './encoded-descriptors.js'
import type { PageNode } from './page-node.js'
import { rowsOfPage } from './page-read.js'
import type { PageTree } from './page-tree.js'

export class DescriptorCursor<K, P extends Page<K>> {
  /** Each successful move sets `body`, `index` and `page`. */
  body!: BlockBody<K, P>
  index = 0
  page!: Readonly<Descriptor>
  readonly #tree: PageTree<K, P>
  readonly #requests: Requests
  readonly #numbers: Descriptor = { pageNo: 0, count: 0, bodyBytes: 0, summary: 0, deltaBytes: 0, deltaRuns: 0 }

  constructor(tree: PageTree<K, P>, requests: Requests) {
    this.#tree = tree
    this.#requests = requests
  }

  get node(): PageNode<K, P> | undefined {
    return this.body.nodeIfAny(this.index)
  }

  get isOnLastPage(): boolean {
    return this.index + 1 === this.body.length && this.body.block.index + 1 === this.#tree.list.blocks.length
  }

  /** The separator of the next page; undefined on the last page of the tree. */
  get nextKey(): K | undefined {
    const { body, index } = this
    return index + 1 < body.length ? body.keyAt(index + 1) : this.#tree.list.blocks[body.block.index + 1]?.firstKey
  }

  moveTo(body: BlockBody<K, P>, index: number): true {
    this.body = body
    this.index = index
    this.page = body.describe(index, this.#numbers)
    return true
  }

  /** Moves to the page that holds `key` or would take it. */
  seek(key: K): boolean {
    const { list } = this.#tree
    const body = list.blocks.length === 0 ? undefined : this.#open(list.indexFor(key, list.blocks[0].tree.codec))
    return body !== undefined && this.moveTo(body, body.indexFor(key))
  }

  /** Moves to the page with the item of `rank`, which must exist. Returns the item's index there, or -1. */
  seekRank(rank: number): number {
    const { list } = this.#tree
    const body = this.#open(list.indexAtRank(rank))
    if (body === undefined) return -1
    const { at, index } = body.placeOf(rank - list.countBefore(body.block.index))
    this.moveTo(body, at)
    return index
  }

  /** Moves to the next page, unless all its keys lie above `until`. */
  next(until?: K): boolean {
    const { body, index } = this
    if (index + 1 < body.length) {
      return (until === undefined || body.compareAt(index + 1, until) <= 0) && this.moveTo(body, index + 1)
    }
    const block = this.#tree.list.blocks[body.block.index + 1]
    if (block === undefined || (until !== undefined && block.tree.codec.compare(block.firstKey, until) > 0))
      return false
    const next = this.#open(block.index)
    return next !== undefined && this.moveTo(next, 0)
  }

  /** Moves to the previous page, unless all its keys lie below `until`. */
  previous(until: K): boolean {
    const { body, index } = this
    if (body.compareAt(index, until) <= 0) return false
    if (index > 0) return this.moveTo(body, index - 1)
    const previous = body.block.index === 0 ? undefined : this.#open(body.block.index - 1)
    return previous !== undefined && this.moveTo(previous, previous.length - 1)
  }

  /** The records that must be read to load the page; empty if the page is cached. */
  rows(): RowRef[] {
    const { node } = this
    return node?.resident === undefined ? rowsOfPage(this.body.block.tree, this.page, node?.unstored) : []
  }

  #open(at: number): BlockBody<K, P> | undefined {
    const block = this.#tree.list.blocks[at]
    if (!block.isLoaded && !this.#requests.need({ table: Table.Blocks, key: block.rowKey() })) return undefined
    return this.#tree.descriptorsOf(block)
  }
}
