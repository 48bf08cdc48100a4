// A tree that has only been appended to: the nodes of the pages that are in memory, and of the others the descriptors
// as they are stored. Of very many streams most are written long before anybody reads them, and the nodes, blocks and
// lists of a whole tree are most of what a stream costs to make, to keep and to collect. On the disk it is what
// OrderedPages would have written. Used by: types/stream.
//
// Its methods are those of OrderedPages, for the last page; its pages have no summaries and are never split.
// Invariants: (1) only the last page changes, so every other descriptor is final; (2) #nodes has the last node and all
// that are resident, and they lie in the last two blocks; (3) a block is dirty only while one of its pages is.

import { assert } from '../../base/assert.js'
import { isOverfull } from '../pages/page-row.js'
import type { StoreObject } from '../row.js'
import type { Rows } from '../rows.js'
import { ByteReader } from '../pages/byte-reader.js'
import { ByteWriter } from '../pages/byte-writer.js'
import {
  BLOCK_MEMORY_BYTES,
  bodyOf,
  DescriptorBlock,
  NODES_INLINE_MAX,
  nodesOfLastBlock,
  readNodes,
} from './descriptor-block.js'
import type { Page, PageCodec } from '../pages/page.js'
import { DESCRIPTOR_BYTES_EXPECTED, PageNode, writeDescriptor } from './page-node.js'
import type { TreeIdentity } from './page-node.js'
import { loadPage } from './page-read.js'
import { encodeRoot, FIRST_NO, inlineBlocks, inlineRootWriter } from './tree-root.js'
import type { Root } from './tree-root.js'

const NONE: never[] = []
/** From the first node in memory to the last; fewer than any block but the last has. */
export const YOUNG_PAGES_MAX = NODES_INLINE_MAX

export class YoungTree<K, P extends Page<K>> implements TreeIdentity<K, P> {
  /** Items in all pages. */
  count = 0
  bodyBytes = 0
  #nodes: readonly PageNode<K, P>[] = NONE
  /** Without bodies; none while the descriptors are part of the root. */
  #blocks: readonly DescriptorBlock<K, P>[] = NONE
  /** In latin1, the descriptors of the last block, or of the root, but for the last page's. */
  #settled = ''
  /** Those of the block before, while one of #nodes lies in it. */
  #before = ''
  readonly #rows: Rows

  /** Its owner touches the row that holds the root before each change. */
  constructor(
    rows: Rows,
    public owner: StoreObject,
    readonly codec: PageCodec<K, P>,
    readonly id: number = rows.newId(),
  ) {
    this.#rows = rows
  }

  /** Undefined unless the stored tree has one page, and never had another. */
  static ofSinglePage<K, P extends Page<K>>(rows: Rows, root: Root<K, P>): YoungTree<K, P> | undefined {
    const nodes = root.blocks.at(0)?.body?.nodes
    if (nodes?.length !== 1 || root.nextPageNo !== FIRST_NO + 1 || root.nextBlockNo !== FIRST_NO) return undefined
    const tree = new YoungTree(rows, root.tree.owner, root.tree.codec, root.tree.id)
    const node = new PageNode(tree, FIRST_NO, nodes[0].firstKey)
    tree.count = node.count = nodes[0].count
    tree.bodyBytes = node.bodyBytes = nodes[0].bodyBytes
    tree.#nodes = [node]
    return tree
  }

  /** No other page can be appended: so many are in memory that a whole tree is small beside them. */
  get isFull(): boolean {
    const first = this.#nodes.find(isResident)
    return first !== undefined && this.#nextPageNo - first.pageNo >= YOUNG_PAGES_MAX
  }

  get #nextPageNo(): number {
    return (this.last()?.pageNo ?? FIRST_NO - 1) + 1
  }

  last(): PageNode<K, P> | undefined {
    return this.#nodes.at(-1)
  }

  lastIfLoaded(): PageNode<K, P> | undefined {
    return this.last()
  }

  /** Loaded if need be. */
  page(node: PageNode<K, P>): P {
    assert(node.resident !== undefined || !this.owner.unloaded, 'an unloaded value is not read')
    if (node.resident === undefined) return loadPage(node, this.#rows)
    node.usedTick = this.#rows.cache.tick
    return node.resident
  }

  appendNode(firstKey: K): PageNode<K, P> {
    assert(!this.isFull, 'few pages are in memory')
    const node = new PageNode(this, this.#nextPageNo, this.codec.separator(undefined, firstKey))
    if (this.#nodes.length === 0) this.#nodes = [node]
    else this.#goOnWith(node)
    this.#rows.touch(node)
    node.admit(this.codec.empty(), this.#rows.cache)
    return node
  }

  #goOnWith(node: PageNode<K, P>): void {
    const pages = node.pageNo - FIRST_NO
    const settled = this.descriptorsOf(this.#blocks.at(-1)).toString('latin1')
    if (pages === NODES_INLINE_MAX) this.#addBlock(this.#nodesIn(undefined))
    const block = this.#blocks.at(-1)
    const isFull = block !== undefined && block.nodeCount >= nodesOfLastBlock(pages)
    if (isFull) this.#addBlock([node])
    else if (block !== undefined) {
      this.#rows.touch(block)
      block.nodeCount++
    }
    // An array of just so many: a push makes room for seventeen more.
    this.#nodes = this.#nodes.filter(isResident).concat(node)
    this.#settled = isFull ? '' : settled
    if (isFull) this.#before = settled
    if (node.pageNo - this.#nodes[0].pageNo < (this.#blocks.at(-1)?.nodeCount ?? 0)) this.#before = ''
  }

  #addBlock(nodes: readonly PageNode<K, P>[]): void {
    const block = new DescriptorBlock(this, FIRST_NO + this.#blocks.length, nodes[0].firstKey)
    block.sumUp(nodes)
    this.#rows.touch(block)
    this.#blocks = this.#blocks.concat(block)
    this.#rows.cache.heldBytes += BLOCK_MEMORY_BYTES
  }

  willChange(node: PageNode<K, P>): P {
    const page = this.page(node)
    const block = this.#blocks.at(-1)
    if (block !== undefined) this.#rows.touch(block)
    this.#rows.touch(node)
    if (node.resident === undefined) node.admit(page, this.#rows.cache) // a full cache took it back before it was dirty
    return page
  }

  changed(node: PageNode<K, P>): void {
    const { count, bodyBytes } = this.page(node)
    assert(count === 1 || !isOverfull(bodyBytes, node.bodyBytes, this.codec.bodyBytesMax), 'a large page has one item')
    const block = this.#blocks.at(-1)
    if (block !== undefined) {
      block.count += count - node.count
      block.bodyBytes += bodyBytes - node.bodyBytes
    }
    this.count += count - node.count
    this.bodyBytes += bodyBytes - node.bodyBytes
    node.count = count
    node.bodyBytes = bodyBytes
    node.resized(this.#rows.cache)
  }

  encodeRoot(): Buffer {
    const blocks = this.#blocks
    const nextPageNo = this.#nextPageNo
    if (blocks.length > 0) return encodeRoot(this, nextPageNo, FIRST_NO + blocks.length, blocks)
    return this.#writeLast(inlineRootWriter(this, nextPageNo, FIRST_NO, nextPageNo - FIRST_NO))
  }

  /** @param block undefined for those of the root */
  descriptorsOf(block: DescriptorBlock<K, P> | undefined): Buffer {
    if (block === this.#blocks.at(-1)) {
      return this.#writeLast(new ByteWriter(this.#settled.length + DESCRIPTOR_BYTES_EXPECTED))
    }
    assert(block === this.#blocks.at(-2) && this.#before !== '', 'a dirty block has a page in memory')
    return Buffer.from(this.#before, 'latin1')
  }

  #writeLast(writer: ByteWriter): Buffer {
    const last = this.last()
    if (this.#settled !== '') writer.text(this.#settled)
    if (last !== undefined) writeDescriptor(writer, last)
    return writer.done()
  }

  /** All nodes of a block, or of the root: those that it has, and new ones for the others. */
  #nodesIn(block: DescriptorBlock<K, P> | undefined): readonly PageNode<K, P>[] {
    const count = block?.nodeCount ?? this.#nextPageNo - FIRST_NO
    if (block === undefined && count === this.#nodes.length) return this.#nodes
    const nodes = readNodes(new ByteReader(this.descriptorsOf(block), `young tree ${this.id}`), this, count)
    return nodes.map(node => this.#nodes.find(own => own.pageNo === node.pageNo) ?? node)
  }

  /** As OrderedPages.release(). */
  release(): void {
    const { cache } = this.#rows
    cache.heldBytes -= this.#blocks.length * BLOCK_MEMORY_BYTES
    for (const node of this.#nodes) {
      cache.forget(node)
      if (!node.evict()) node.releasePage()
    }
  }

  /** For the OrderedPages that takes its nodes over; from then on it is no more than their identity. */
  grownUp(): Root<K, P> {
    const own = this.#blocks
    const blocks = own.length === 0 ? inlineBlocks(this, this.#nodesIn(undefined)) : own
    const root = { tree: this, nextPageNo: this.#nextPageNo, nextBlockNo: FIRST_NO + own.length, blocks }
    for (const block of own.slice(this.#before === '' ? -1 : -2)) {
      block.admit(bodyOf(block, this.#nodesIn(block)), this.#rows.cache)
    }
    this.#rows.cache.heldBytes -= own.length * BLOCK_MEMORY_BYTES
    this.#nodes = this.#blocks = NONE
    this.#settled = this.#before = ''
    return root
  }
}

function isResident<K, P extends Page<K>>(node: PageNode<K, P>): boolean {
  return node.resident !== undefined
}
