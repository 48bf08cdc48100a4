// OrderedPages: items sorted by key, in pages of bounded size, with resident descriptors (nodes) in blocks with partial
// sums. A node is the Row of its page; a block is the Row of its descriptors; the root (the list of blocks, or the
// descriptors themselves while they are few) is bytes that the owner keeps in its metadata record.
// A change either rewrites its page (willChange, changed) or is described in the page's delta (willAmend, amended).
//
// Invariants: (1) a page row, its descriptor and the sums above it change together, so root, block and page are touched
// together, before the change; (2) everything that may fail (loading) comes before the first touch; (3) no page in the
// tree is empty between commands; (4) a page above codec.bodyBytesMax holds a single item, but see isOverfull().
// A node stays valid until its page is removed, which changed() may do to `node` itself (it became empty, or small and
// was merged); indexes are void after every change.

import { assert } from '../../base/assert.js'
import { isOverfull } from '../pages/page-row.js'
import { StoreObject } from '../row.js'
import type { Rows } from '../rows.js'
import {
  BLOCK_MEMORY_BYTES,
  BlockBody,
  DescriptorBlock,
  INLINE_BLOCK_NO,
  NODES_INLINE_MAX,
  NODES_PER_BLOCK_MAX,
  nodesOfLastBlock,
} from './descriptor-block.js'
import { ascends, type Page, type PageCodec } from '../pages/page.js'
import { readDelta } from './delta-read.js'
import { hasLeafDelta, RemovedLeafDelta } from './leaf-delta.js'
import { DELTA_BYTES_MAX, DELTA_RUNS_MAX, DeltaRun } from './page-delta.js'
import { PAGE_NO_MAX, PageNode } from './page-node.js'
import { PageTree } from './page-tree.js'
import { FIRST_NO } from './tree-root.js'

export type { PageNode } from './page-node.js'
export type { Position } from './page-tree.js'

/** Pages below this share of the maximum are merged where that is free. */
const MERGE_BELOW = 1 / 4
/** What a merged page or block may fill at most, so that it is not split again at once. */
const MERGED_MAX = 1 / 2
/** A shorter page is rewritten to grow: that costs no more than a run. */
const GROWN_BYTES_MIN = 1024
/** Removed nodes kept to be used again. */
const SPARE_NODES_MAX = 16
/** What an empty tree takes in memory, as measured. */
export const TREE_BYTES = 600
const NO_SPARES: never[] = []

export class OrderedPages<K, P extends Page<K>> extends PageTree<K, P> {
  readonly #owner: StoreObject
  readonly #onRootChange: () => void
  /**
   * Nodes of removed pages, to be used again under their numbers: a queue that fills and empties all day would leave a
   * row to delete behind for every page it ever had.
   */
  #spares: PageNode<K, P>[] = NO_SPARES
  #heldBytes = 0

  /**
   * @param root what encodeRoot() gave; undefined for an empty new tree
   * @param onRootChange called before every change of what encodeRoot() gives: the owner touches its metadata record
   * there
   * @throws CorruptionError when `root` is corrupt
   */
  constructor(rows: Rows, owner: StoreObject, codec: PageCodec<K, P>, onRootChange: () => void, root?: Buffer) {
    super(rows, owner, codec, root)
    this.#owner = owner
    this.#onRootChange = onRootChange
    // Even an empty tree changes its owner's record, which gains the tree's id.
    if (root === undefined) onRootChange()
    this.#charge()
  }

  /** Counts what the cache cannot evict: the tree, the sums of its blocks, and the descriptors in its root. */
  #charge(): void {
    const { blocks } = this.list
    const inlineBytes = blocks.length === 1 && blocks[0].inline ? blocks[0].memoryBytes : 0
    const bytes = this.released ? 0 : TREE_BYTES + blocks.length * BLOCK_MEMORY_BYTES + inlineBytes
    this.rows.cache.heldBytes += bytes - this.#heldBytes
    this.#heldBytes = bytes
  }

  /** Loads the page, marks the rows dirty, and returns the page ready to be changed. */
  willChange(node: PageNode<K, P>): P {
    const page = this.page(node)
    this.#markDirty(this.blockBodyOf(node))
    this.#markPageDirty(node)
    if (node.pin !== undefined) this.#unpin(node)
    if (node.resident === undefined) node.admit(page, this.rows.cache) // a full cache took it back before it was dirty
    return page
  }

  /**
   * Takes over the page's new count, bytes and summary; splits a page that became too large; removes a page that became
   * empty; merges a page that became very small with a neighbour only when the neighbour is resident and dirty already.
   */
  changed(node: PageNode<K, P>): void {
    const page = node.resident
    assert(page !== undefined, 'a page being changed is resident')
    const bytes = page.bodyBytes
    if (page.count === 0) {
      this.#remove(node)
      return
    }
    const shrank = bytes < node.bodyBytes
    const mustSplit = isOverfull(bytes, node.bodyBytes, this.codec.bodyBytesMax)
    this.#account(node, page)
    if (mustSplit) this.#split(node, page)
    else if (shrank && bytes < this.codec.bodyBytesMax * MERGE_BELOW) this.#mergePages(node)
  }

  /**
   * Whether a change that takes up to `bytes` to describe, and adds up to `growth` to the page, may go into its delta.
   * The page must then need neither a split nor a merge.
   */
  canAmend(node: PageNode<K, P>, bytes: number, growth: number): boolean {
    if (node.dirtyEpoch === this.rows.epoch || this.rows.takesDeltas !== true) return false
    const max = this.codec.bodyBytesMax
    const bytesAfter = node.bodyBytes + growth
    const isInBounds =
      growth > 0 ? node.bodyBytes >= GROWN_BYTES_MIN && bytesAfter <= max : bytesAfter >= max * MERGE_BELOW
    const takesRun =
      node.run?.dirtyEpoch === this.rows.epoch || (node.deltaRuns < DELTA_RUNS_MAX && !hasLeafDelta(node))
    const hasRoom = takesRun && node.deltaBytes + bytes <= DELTA_BYTES_MAX
    return isInBounds && hasRoom && this.codec.applyChanges !== undefined
  }

  /**
   * Returns the run of this epoch, dirty and with room for `bytes`. The caller appends the change to it, makes it in
   * the page too if that is resident now, and calls amended().
   */
  willAmend(node: PageNode<K, P>, bytes: number): DeltaRun {
    const { rows } = this
    const body = this.blockBodyOf(node)
    // Only where the page is unreadable, and so cannot be rewritten.
    const leafDelta = hasLeafDelta(node) ? readDelta(node, node, rows) : undefined
    this.#markDirty(body)
    // A running checkpoint may still have to write the page as it is.
    if (node.dirtyEpoch !== 0) rows.capture?.(node)
    if (node.pin !== undefined) this.#unpin(node)
    if (leafDelta !== undefined) this.#endDelta(node)
    let { run } = node
    if (run === undefined || run.dirtyEpoch !== rows.epoch) {
      run = node.run = new DeltaRun(node, node.deltaBytes)
      body.setDelta(node.index, node.deltaBytes, node.deltaRuns + 1)
    }
    const heldBytes = run.reserve(bytes + (leafDelta?.length ?? 0))
    rows.packed?.deltas.hold(heldBytes)
    rows.markDirty(run)
    if (leafDelta !== undefined) run.length = leafDelta.copy(run.bytes)
    return run
  }

  /** @param items, bytes what the page has gained */
  amended(node: PageNode<K, P>, items: number, bytes: number): void {
    const body = this.blockBodyOf(node)
    body.setDelta(node.index, node.run!.offset + node.run!.length, node.deltaRuns)
    this.#setSizes(body, node, node.count + items, node.bodyBytes + bytes)
    if (node.resident === undefined) return
    assert(node.resident.bodyBytes === node.bodyBytes, 'a page and its delta change alike')
    node.resized(this.rows.cache)
  }

  /** A new empty page at the end, whose separator is `firstKey`; the caller fills it and calls changed(). */
  appendNode(firstKey: K): PageNode<K, P> {
    const last = this.last()
    assert(last === undefined || ascends(this.codec, last.firstKey, firstKey), 'a page is appended in order')
    if (last === undefined) this.#onRootChange()
    else this.#markDirty(this.blockBodyOf(last))
    const separator = this.codec.separator(undefined, firstKey)
    const isFull = last !== undefined && this.blockBodyOf(last).nodes.length >= nodesOfLastBlock(this.nodeCount)
    if (!isFull) return this.#insert(last, separator, this.codec.empty())
    return this.#insertAt(this.#newBlock(this.list.blocks.length, separator), 0, separator, this.codec.empty())
  }

  /** As appendNode(), at the start; the tree has a page, and all its keys are above `firstKey`. */
  prependNode(firstKey: K): PageNode<K, P> {
    const first = this.first()
    assert(first !== undefined && ascends(this.codec, firstKey, first.firstKey), 'a page is prepended in order')
    const separator = this.codec.separator(undefined, firstKey)
    let body = this.blockBodyOf(first)
    this.#markDirty(body)
    if (body.nodes.length === NODES_PER_BLOCK_MAX) body = this.#newBlock(0, separator)
    return this.#insertAt(body, 0, separator, this.codec.empty())
  }

  /**
   * For an insert of `key`: nodeFor(key), or a first page when the tree is empty; passed through willChange() already.
   */
  nodeForInsert(key: K): PageNode<K, P> {
    const node = this.nodeFor(key) ?? this.appendNode(key)
    this.willChange(node)
    if (this.isBefore(key, node)) this.blockBodyOf(node).beginAt(this.codec.separator(undefined, key))
    return node
  }

  /** Removes a whole page without reading it. */
  removeNode(node: PageNode<K, P>): void {
    const body = this.blockBodyOf(node)
    this.bodyOf(body.block)
    this.#markDirty(body)
    this.#markPageDirty(node)
    this.#remove(node)
  }

  /**
   * Removes everything, O(pages resident); rows are deleted by the store in the background. The tree goes on under a
   * new id, so that those deletions cannot meet new pages.
   */
  clear(): void {
    // An emptied tree may still have pages in the store, whose deletion would be skipped if its owner were dropped.
    if (this.nextPageNo === FIRST_NO) return
    this.#onRootChange()
    this.#releasePages()
    const { tree } = this
    // The rows already dirty follow their tree into an object of its own, whose death the store can record.
    tree.owner = new StoreObject(tree.id, this.#owner)
    this.rows.drop(tree.owner, [tree.id])
    this.tree = { id: this.rows.newId(), codec: this.codec, owner: this.#owner }
    this.list.clear()
    this.#spares = NO_SPARES
    this.itemCount = 0
    this.itemBytes = 0
    this.nodeCount = 0
    this.nextPageNo = FIRST_NO
    this.nextBlockNo = FIRST_NO
    this.#charge()
  }

  /**
   * Releases its memory, for an owner that is unloaded or dropped whole (rows.drop with treeId). The tree is not used
   * afterwards.
   */
  release(): void {
    if (this.released) return
    this.released = true
    this.#charge()
    this.#releasePages()
  }

  #releasePages(): void {
    const { cache } = this.rows
    for (const block of this.list.blocks) {
      const { body } = block
      if (body === undefined) continue
      for (const node of body.nodes) {
        cache.forget(node)
        // A running checkpoint may still have to write a dirty one.
        if (!node.unload()) node.releasePage()
      }
      if (!block.inline) cache.forget(block)
    }
  }

  /** Says that the descriptors in `body` are about to change, and with them their block's sums and the root. */
  #markDirty(body: BlockBody<K, P>): void {
    this.#onRootChange()
    const { block } = body
    if (block.inline) return
    this.rows.markDirty(block)
    if (block.body === undefined) block.admit(body, this.rows.cache)
  }

  /** The page will be written whole, or deleted, so its delta goes. Its block is touched. */
  #markPageDirty(node: PageNode<K, P>): void {
    this.rows.markDirty(node)
    if (node.deltaBytes > 0) this.#endDelta(node)
  }

  #endDelta(node: PageNode<K, P>): void {
    const { rows } = this
    if (hasLeafDelta(node)) rows.markDirty(new RemovedLeafDelta(node))
    else {
      const run = node.run !== undefined && node.run.dirtyEpoch === rows.epoch ? node.run : new DeltaRun(node, 0)
      rows.markDirty(run)
      run.remove()
      node.run = undefined
    }
    this.blockBodyOf(node).setDelta(node.index, 0, 0)
  }

  /** Leaves the page as it is to the replies that hold it, before it changes. */
  #unpin(node: PageNode<K, P>): void {
    node.pin?.keep(this.codec)
    node.pin = undefined
  }

  #setSizes(body: BlockBody<K, P>, node: PageNode<K, P>, count: number, bodyBytes: number): void {
    const { block } = body
    const countDelta = count - node.count
    if (countDelta !== 0) {
      block.count += countDelta
      this.itemCount += countDelta
      this.list.countChanged(block.index)
    }
    const bytesDelta = bodyBytes - node.bodyBytes
    body.setSizes(node.index, count, bodyBytes)
    block.bodyBytes += bytesDelta
    this.itemBytes += bytesDelta
  }

  #account(node: PageNode<K, P>, page: P): void {
    const body = this.blockBodyOf(node)
    const { block } = body
    const { count, bodyBytes, summary, visibleSummary } = page
    this.#setSizes(body, node, count, bodyBytes)
    body.setSummary(node.index, summary)
    if (summary < block.summaryMin) block.summaryMin = summary
    node.visibleSummary = visibleSummary
    if (visibleSummary < block.visibleMin) block.visibleMin = visibleSummary
    node.resized(this.rows.cache)
  }

  /**
   * Splits until every page fits or holds one item. The last page of the tree keeps all it can: it grows by appends.
   */
  #split(node: PageNode<K, P>, page: P): void {
    const max = this.codec.bodyBytesMax
    if (page.count < 2 || page.bodyBytes <= max) return
    const wanted = page.indexAtBytes(this.#isLast(node) ? max : page.bodyBytes / 2)
    const at = Math.min(Math.max(wanted, 1), page.count - 1)
    const before = page.keyAt(at - 1)
    const right = page.splitOff(at) as P
    this.#account(node, page)
    const rightNode = this.#insert(node, this.codec.separator(before, right.keyAt(0)), right)
    this.#split(node, page)
    this.#split(rightNode, right)
  }

  #isLast(node: PageNode<K, P>): boolean {
    const body = this.blockBodyOf(node)
    return node.index === body.nodes.length - 1 && body.block.index === this.list.blocks.length - 1
  }

  /** Makes the node of `page` and puts it behind `before`, whose rows are touched; at the start of an empty tree. */
  #insert(before: PageNode<K, P> | undefined, firstKey: K, page: P): PageNode<K, P> {
    const body = before === undefined ? this.#firstBody(firstKey) : this.#bodyWithRoom(before)
    return this.#insertAt(body, before !== undefined && before.body === body ? before.index + 1 : 0, firstKey, page)
  }

  /** Puts the node of a new page at place `at` of `body`, which is touched and has room. */
  #insertAt(body: BlockBody<K, P>, at: number, firstKey: K, page: P): PageNode<K, P> {
    const node = this.#spares.pop() ?? this.#newNode(firstKey)
    this.rows.markDirty(node)
    node.reuse(firstKey)
    body.insert(at, node)
    if (at === 0) body.block.firstKey = firstKey
    this.nodeCount++
    this.#nodesChanged(body.block, 1)
    node.admit(page, this.rows.cache)
    this.#account(node, page)
    if (body.block.inline && body.nodes.length > NODES_INLINE_MAX) this.#giveRow(body)
    this.#charge()
    return node
  }

  #newNode(firstKey: K): PageNode<K, P> {
    assert(this.nextPageNo <= PAGE_NO_MAX, 'page numbers are left')
    return new PageNode<K, P>(this.tree, this.nextPageNo++, firstKey)
  }

  #firstBody(firstKey: K): BlockBody<K, P> {
    const block = new DescriptorBlock<K, P>(this.tree, INLINE_BLOCK_NO, firstKey)
    block.body = new BlockBody(block)
    this.list.insert(0, block)
    return block.body
  }

  /** The body that takes a node behind `before`: its own, half of it, or a new one when the tree grows at its end. */
  #bodyWithRoom(before: PageNode<K, P>): BlockBody<K, P> {
    const body = this.blockBodyOf(before)
    if (body.nodes.length < NODES_PER_BLOCK_MAX) return body
    const at = this.#isLast(before) ? body.nodes.length : body.nodes.length / 2
    const right = this.#newBlock(body.block.index + 1, before.firstKey)
    if (at < body.nodes.length) this.#moveNodes(body, at, right)
    return right.nodes.length === 0 || before.body === right ? right : body
  }

  #newBlock(at: number, firstKey: K): BlockBody<K, P> {
    const block = new DescriptorBlock<K, P>(this.tree, this.nextBlockNo++, firstKey)
    this.rows.markDirty(block)
    const body = new BlockBody(block)
    this.list.insert(at, block)
    block.admit(body, this.rows.cache)
    return body
  }

  /** Moves nodes [at, end) of `source` behind those of `target`, sums and all. Both blocks are touched. */
  #moveNodes(source: BlockBody<K, P>, at: number, target: BlockBody<K, P>): void {
    let count = 0
    let bodyBytes = 0
    let { summaryMin, visibleMin } = target.block
    for (let i = at; i < source.nodes.length; i++) {
      count += source.nodes[i].count
      bodyBytes += source.nodes[i].bodyBytes
      summaryMin = Math.min(summaryMin, source.nodes[i].summary)
      visibleMin = Math.min(visibleMin, source.nodes[i].visibleSummary)
    }
    const moved = source.nodes.length - at
    source.moveTo(target, at)
    target.block.firstKey = target.nodes[0].firstKey
    target.block.summaryMin = summaryMin
    target.block.visibleMin = visibleMin
    for (const [block, sign] of [
      [source.block, -1],
      [target.block, 1],
    ] as const) {
      block.count += sign * count
      block.bodyBytes += sign * bodyBytes
      this.#nodesChanged(block, sign * moved)
      this.list.countChanged(block.index)
    }
  }

  #nodesChanged(block: DescriptorBlock<K, P>, delta: number): void {
    block.nodeCount += delta
    if (block.inline) return
    const memoryDelta = block.memoryBytes - block.cachedBytes
    block.cachedBytes += memoryDelta
    this.rows.cache.resized(block, memoryDelta)
  }

  /** The inline block has become too large for the root: it gets a row of its own. */
  #giveRow(body: BlockBody<K, P>): void {
    const block = new DescriptorBlock<K, P>(this.tree, this.nextBlockNo++, body.block.firstKey)
    this.rows.markDirty(block)
    this.#replaceBlock(body, block)
    block.admit(body, this.rows.cache)
  }

  /** The only block has become small: its descriptors go into the root. */
  #takeRow(body: BlockBody<K, P>): void {
    const { block } = body
    this.#replaceBlock(body, new DescriptorBlock<K, P>(this.tree, INLINE_BLOCK_NO, block.firstKey))
    this.#removeBlockRow(block)
  }

  #replaceBlock(body: BlockBody<K, P>, block: DescriptorBlock<K, P>): void {
    const old = body.block
    block.nodeCount = old.nodeCount
    block.count = old.count
    block.bodyBytes = old.bodyBytes
    block.summaryMin = old.summaryMin
    block.visibleMin = old.visibleMin
    block.body = body
    body.block = block
    this.list.replace(old.index, block)
  }

  /** Takes a touched node out of the tree. */
  #remove(node: PageNode<K, P>): void {
    const body = this.blockBodyOf(node)
    const { block } = body
    const { cache } = this.rows
    if (node.resident !== undefined) cache.forget(node)
    node.releasePage()
    node.resident = node.filter = undefined
    node.removed = true
    node.body = undefined
    if (this.#spares === NO_SPARES) this.#spares = [node]
    else if (this.#spares.length < SPARE_NODES_MAX) this.#spares.push(node)
    block.count -= node.count
    block.bodyBytes -= node.bodyBytes
    this.itemCount -= node.count
    this.itemBytes -= node.bodyBytes
    this.nodeCount--
    body.remove(node.index)
    this.list.countChanged(block.index)
    this.#nodesChanged(block, -1)
    if (body.nodes.length === 0) this.#removeBlock(block)
    else {
      block.firstKey = body.nodes[0].firstKey
      if (!block.inline) this.#mergeBlocks(body)
    }
    this.#shrinkToInline()
    this.#charge()
  }

  #removeBlock(block: DescriptorBlock<K, P>): void {
    this.list.remove(block.index)
    if (!block.inline) this.#removeBlockRow(block)
  }

  /** The block is touched. */
  #removeBlockRow(block: DescriptorBlock<K, P>): void {
    this.rows.cache.forget(block)
    block.body = undefined
    block.removed = true
  }

  #shrinkToInline(): void {
    const { blocks } = this.list
    if (blocks.length !== 1 || blocks[0].inline || blocks[0].nodeCount > NODES_INLINE_MAX / 2) return
    const { body } = blocks[0]
    if (body === undefined) return // not worth a read now; the next removal in it comes here again
    this.rows.markDirty(blocks[0])
    this.#takeRow(body)
  }

  /** Joins a sparse block with a neighbour that is at hand. */
  #mergeBlocks(body: BlockBody<K, P>): void {
    if (body.nodes.length >= NODES_PER_BLOCK_MAX * MERGE_BELOW) return
    const { blocks } = this.list
    const { index } = body.block
    for (let leftIndex = Math.max(index - 1, 0); leftIndex <= index; leftIndex++) {
      const left = blocks[leftIndex]?.body
      const right = blocks[leftIndex + 1]?.body
      if (left === undefined || right === undefined) continue
      if (left.nodes.length + right.nodes.length > NODES_PER_BLOCK_MAX * MERGED_MAX) continue
      this.rows.markDirty(left.block)
      this.rows.markDirty(right.block)
      this.#moveNodes(right, 0, left)
      this.#removeBlock(right.block)
      return
    }
  }

  /** Joins a small page with a neighbour in its block, when that costs neither a read nor another dirty page. */
  #mergePages(node: PageNode<K, P>): void {
    const { nodes } = this.blockBodyOf(node)
    for (let leftIndex = Math.max(node.index - 1, 0); leftIndex <= node.index; leftIndex++) {
      const left = nodes[leftIndex]
      const right = nodes[leftIndex + 1]
      if (left?.resident === undefined || right?.resident === undefined) continue
      if (left.dirtyEpoch === 0 || right.dirtyEpoch === 0) continue
      if (left.bodyBytes + right.bodyBytes > this.codec.bodyBytesMax * MERGED_MAX) continue
      this.#markPageDirty(left)
      this.#markPageDirty(right)
      this.#unpin(left)
      left.resident.absorb(right.resident)
      this.#account(left, left.resident)
      this.#remove(right)
      return
    }
  }
}
