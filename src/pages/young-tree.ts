// A tree of a few pages that has only been appended to: its nodes and nothing around them. Of very many streams most
// are written long before anybody reads them, and the blocks and lists of a whole tree are half of what a stream costs
// to make, to keep and to collect. On the disk it is what OrderedPages would have written. Used by: types/stream.
//
// Its methods are those of OrderedPages, for the last page; its pages have no summaries and are never split.

import { assert } from '../base/assert.js'
import type { StoreObject } from '../store/row.js'
import type { Rows } from '../store/rows.js'
import { NODES_INLINE_MAX } from './descriptor-block.js'
import type { Page, PageCodec } from './page.js'
import { PageNode } from './page-node.js'
import type { TreeIdentity } from './page-node.js'
import { encodeInlineRoot, FIRST_NO, inlineBlocks } from './tree-root.js'
import type { Root } from './tree-root.js'

const NO_NODES: never[] = []

export class YoungTree<K, P extends Page<K>> implements TreeIdentity<K, P> {
  readonly id: number
  /** Items in all pages. */
  count = 0
  #nodes: readonly PageNode<K, P>[] = NO_NODES
  readonly #rows: Rows

  /** Its owner touches the row that holds the root before each change. */
  constructor(
    rows: Rows,
    public owner: StoreObject,
    readonly codec: PageCodec<K, P>,
  ) {
    this.#rows = rows
    this.id = rows.newId()
  }

  /** No other page can be appended. */
  get isFull(): boolean {
    return this.#nodes.length === NODES_INLINE_MAX
  }

  last(): PageNode<K, P> | undefined {
    return this.#nodes.at(-1)
  }

  prefetchLast(): number {
    return this.last()?.resident?.count ?? 0
  }

  /** It must be resident (asserted). */
  page(node: PageNode<K, P>): P {
    assert(node.resident !== undefined, 'a young tree reads no page')
    node.usedTick = this.#rows.cache.tick
    return node.resident
  }

  appendNode(firstKey: K): PageNode<K, P> {
    assert(!this.isFull, 'the root has room for another descriptor')
    const nodes = this.#nodes
    const node = new PageNode(this, FIRST_NO + nodes.length, this.codec.separator(undefined, firstKey))
    this.#rows.touch(node)
    node.admit(this.codec.empty(), this.#rows.cache)
    // An array of just so many: a push makes room for seventeen more.
    this.#nodes = nodes.length === 0 ? [node] : nodes.toSpliced(nodes.length, 0, node)
    return node
  }

  willChange(node: PageNode<K, P>): P {
    this.#rows.touch(node)
    return this.page(node)
  }

  changed(node: PageNode<K, P>): void {
    const { count, bodyBytes } = this.page(node)
    assert(count === 1 || bodyBytes <= this.codec.bodyBytesMax, 'a page that is too large holds one item')
    this.count += count - node.count
    node.count = count
    node.bodyBytes = bodyBytes
    node.resized(this.#rows.cache)
  }

  encodeRoot(): Buffer {
    return encodeInlineRoot(this, FIRST_NO + this.#nodes.length, FIRST_NO, this.#nodes)
  }

  /** For the OrderedPages that takes its nodes over; from then on it is no more than their identity. */
  grownUp(): Root<K, P> {
    const nodes = this.#nodes
    this.#nodes = NO_NODES
    return { tree: this, nextPageNo: FIRST_NO + nodes.length, nextBlockNo: FIRST_NO, blocks: inlineBlocks(this, nodes) }
  }
}
