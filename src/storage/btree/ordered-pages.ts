// A B+tree of items in pages of bounded size. Each page has a descriptor (PageNode), which is also its row. Descriptors
// lie in index blocks with the sums of their pages, and the owner stores the root: the list of blocks, or the
// descriptors themselves while they are few. This file changes pages, and page-tree.ts finds them. A change either
// rewrites its page (willChange, then changed) or goes into the page's delta (willAmend, then amended).
//
// Invariants: (1) a page, its descriptor and the sums above it change together, so all three are marked dirty first;
// (2) every read, which may fail, comes before that; (3) no page is empty between commands; (4) a page above
// the codec's maximum holds one item, but see isOverfull().
//
// A node is valid until its page is removed, which changed() does to an empty or merged page. Every change invalidates
// the indexes of items.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { deleteChunk } from '../chunks.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import { isOverfull } from '../pages/page-row.js'
import { RemovedRow, StoreObject, Table } from '../row.js'
import type { Rows } from '../rows.js'
import { BlockBody, NODES_INLINE_MAX, NODES_PER_BLOCK_MAX } from './block-body.js'
import { BLOCK_MEMORY_BYTES, DescriptorBlock, INLINE_BLOCK_NO, nodesOfLastBlock } from './descriptor-block.js'
import { ascends, type Page, type PageCodec } from '../pages/page.js'
import { MERGE_BELOW, MERGED_MAX } from './block-list.js'
import { hasLeafDelta, leafDeltaKey, readDelta } from './delta-read.js'
import { PAGE_NO_MAX } from './encoded-descriptors.js'
import { DELTA_BYTES_MAX, DELTA_RUNS_MAX, DeltaRun } from './page-delta.js'
import { PageNode } from './page-node.js'
import { PageTree } from './page-tree.js'
import { FIRST_NO } from './tree-root.js'

export type { PageNode } from './page-node.js'
export type { Position } from './page-tree.js'

/** A stored chunk whose last `bodyBytes` are the body of a page. */
export interface ChunkPage<K> {
  readonly id: number
  readonly firstKey: K
  readonly count: number
  readonly bodyBytes: number
}

const CHUNK_ID_BYTES = 8
/** A shorter page is rewritten to grow, which costs no more than a run. */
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
   * The nodes of removed pages are reused with their numbers. Otherwise a queue that fills and empties all day would
   * leave a row to delete for every page that it ever had.
   */
  #spares: PageNode<K, P>[] = NO_SPARES
  #heldBytes = 0

  /**
   * @param root what encodeRoot() gave; undefined for an empty new tree
   * @param onRootChange called before the root changes, so that the owner can mark its metadata record dirty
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
    const chunkBytes = (this.identity.chunks?.length ?? 0) * CHUNK_ID_BYTES
    const bytes = this.released ? 0 : TREE_BYTES + blocks.length * BLOCK_MEMORY_BYTES + inlineBytes + chunkBytes
    this.rows.cache.heldBytes += bytes - this.#heldBytes
    this.#heldBytes = bytes
  }

  /** Loads the page, marks the rows dirty, and returns the page ready to be changed. */
  willChange(node: PageNode<K, P>): P {
    const page = this.page(node)
    this.#markDirty(this.blockBodyOf(node))
    this.#markPageDirty(node)
    if (node.pin !== undefined) this.#unpin(node)
    if (node.resident === undefined) node.admit(page, this.rows.cache) // A full cache has evicted it already.
    return page
  }

  /**
   * Takes over the page's new count, bytes and summary; splits a page that became too large; removes a page that became
   * empty; merges a page that became very small with a neighbour only when the neighbour is resident and dirty already.
   * @param appended the index of a new item that further ones will follow, so that a split leaves full pages before it
   */
  changed(node: PageNode<K, P>, appended?: number): void {
    assert(node.dirtyEpoch > 0, 'willChange() precedes every change of a page')
    this.changedEarlier(node, appended)
  }

  /** As changed(), for changes that a checkpoint may have written since. */
  changedEarlier(node: PageNode<K, P>, appended?: number): void {
    const page = node.resident
    assert(page !== undefined, 'a page being changed is resident')
    const bytes = page.bodyBytes
    if (page.count === 0) {
      this.#remove(node)
      return
    }
    const shrank = bytes < node.bodyBytes
    const mustSplit = isOverfull(bytes, node.bodyBytes, this.codec.filledBytesMax ?? this.codec.bodyBytesMax)
    this.#account(node, page)
    if (mustSplit) this.#split(node, page, appended)
    else if (shrank && bytes < this.codec.bodyBytesMax * MERGE_BELOW) this.#mergePages(node)
  }

  /**
   * Whether a change that takes up to `bytes` to describe, and adds up to `growth` to the page, may go into its delta.
   * The page must then need neither a split nor a merge.
   */
  canAmend(node: PageNode<K, P>, bytes: number, growth: number): boolean {
    const { rows, codec } = this
    if (node.dirtyEpoch === rows.epoch || rows.takesDeltas !== true || node.isChunk) return false
    const max = codec.bodyBytesMax
    const bytesAfter = node.bodyBytes + growth
    const isInBounds =
      growth > 0 ? node.bodyBytes >= GROWN_BYTES_MIN && bytesAfter <= max : bytesAfter >= max * MERGE_BELOW
    const takesRun = node.run?.dirtyEpoch === rows.epoch || (node.deltaRuns < DELTA_RUNS_MAX && !hasLeafDelta(node))
    return isInBounds && takesRun && node.deltaBytes + bytes <= DELTA_BYTES_MAX && codec.applyChanges !== undefined
  }

  /**
   * Returns the run of this epoch, dirty and with room for `bytes`. The caller appends the change to it, makes it in
   * the page too if that is resident now, and calls amended().
   */
  willAmend(node: PageNode<K, P>, bytes: number): DeltaRun {
    const { rows } = this
    const body = this.blockBodyOf(node)
    // Only where the page is unreadable, and so cannot be rewritten. That delta moves into the run.
    const leafDelta = hasLeafDelta(node) ? readDelta(node, node, rows) : undefined
    this.#willKeepRow(body, node)
    if (leafDelta !== undefined) this.#deleteDelta(node)
    let { run } = node
    if (run === undefined || run.dirtyEpoch !== rows.epoch) {
      run = node.run = new DeltaRun(node, node.deltaBytes)
      node.deltaRuns++
    }
    const heldBytes = run.reserve(bytes + (leafDelta?.length ?? 0))
    rows.packed?.deltas.hold(heldBytes)
    rows.markDirty(run)
    if (leafDelta !== undefined) run.length = leafDelta.copy(run.bytes)
    return run
  }

  /** The page is about to change in memory, while its stored row stays. */
  #willKeepRow(body: BlockBody<K, P>, node: PageNode<K, P>): void {
    this.#markDirty(body)
    // A running checkpoint may still have to write the page as it is.
    if (node.dirtyEpoch !== 0) this.rows.capture?.(node)
    if (node.pin !== undefined) this.#unpin(node)
  }

  /** The node's block must be dirty. */
  #deleteDelta(node: PageNode<K, P>): void {
    const { rows } = this
    const { tree, pageNo } = node
    if (hasLeafDelta(node)) rows.markDirty(new RemovedRow(Table.Pages, leafDeltaKey, tree.id, pageNo, tree))
    else {
      const run = node.run !== undefined && node.run.dirtyEpoch === rows.epoch ? node.run : new DeltaRun(node, 0)
      rows.markDirty(run)
      run.remove()
      node.run = undefined
    }
    node.deltaBytes = node.deltaRuns = 0
  }

  /** @param items, bytes what the page has gained */
  amended(node: PageNode<K, P>, items: number, bytes: number): void {
    const { run } = node
    assert(run !== undefined && run.dirtyEpoch > 0, 'willAmend() precedes every change of a delta')
    const body = this.blockBodyOf(node)
    node.deltaBytes = run.offset + run.length
    this.#setSizes(body, node, node.count + items, node.bodyBytes + bytes)
    if (node.resident === undefined) return
    assert(node.resident.bodyBytes === node.bodyBytes, 'a page and its delta change alike')
    node.resized(this.rows.cache)
  }

  /**
   * Removes the first items of a page, but not all. Where the codec allows it, the stored page stays as it is, and its
   * descriptor names only its last bytes. A nearly full disk needs the space instead.
   */
  trimPage(node: PageNode<K, P>, items: number): void {
    const { rows } = this
    assert(items > 0 && items < node.count, 'a page that is trimmed keeps some items')
    const mayStay = node.deltaBytes === 0 && node.dirtyEpoch !== rows.epoch && rows.takesDeltas === true
    if (this.codec.restOf === undefined || !mayStay) {
      this.willChange(node).removeRange(0, items)
      return this.changed(node)
    }
    const page = this.page(node)
    this.#willKeepRow(this.blockBodyOf(node), node)
    if (node.resident === undefined) node.admit(page, rows.cache)
    page.removeRange(0, items)
    this.#account(node, page)
  }

  /** A new empty page at the end, whose separator is `firstKey`; the caller fills it and calls changed(). */
  appendNode(firstKey: K): PageNode<K, P> {
    return this.#append(firstKey, this.codec.empty())
  }

  /** Appends a page that stays in its chunk until it changes. The tree owns the chunk from now on. */
  adoptChunk({ id, firstKey, count, bodyBytes }: ChunkPage<K>): void {
    assert(this.#spares.length === 0, 'only a tree that has lost no page adopts chunks')
    const node = this.#append(firstKey, undefined)
    const chunks = (this.identity.chunks ??= [])
    while (chunks.length < node.pageNo) chunks.push(NO_CHUNK)
    chunks.push(id)
    const body = this.blockBodyOf(node)
    this.#setSizes(body, node, count, bodyBytes)
    body.block.summaryMin = body.block.visibleMin = 0
  }

  /** For an owner that is dropped whole. The list stays, because a running checkpoint may still encode the root. */
  dropChunks(): void {
    for (const id of this.chunkIds) deleteChunk(this.rows, id)
  }

  #append(firstKey: K, page: P | undefined): PageNode<K, P> {
    const last = this.last()
    assert(last === undefined || ascends(this.codec, last.firstKey, firstKey), 'a page is appended in order')
    if (last === undefined) this.#onRootChange()
    else this.#markDirty(this.blockBodyOf(last))
    const separator = this.codec.separator(undefined, firstKey)
    const isFull = last !== undefined && this.blockBodyOf(last).length >= nodesOfLastBlock(this.pageCount)
    if (!isFull) return this.#insert(last, separator, page)
    return this.#insertAt(this.#newBlock(this.list.blocks.length, separator), 0, separator, page)
  }

  /** As appendNode(), at the start; the tree has a page, and all its keys are above `firstKey`. */
  prependNode(firstKey: K): PageNode<K, P> {
    const first = this.first()
    assert(first !== undefined && ascends(this.codec, firstKey, first.firstKey), 'a page is prepended in order')
    const separator = this.codec.separator(undefined, firstKey)
    let body = this.blockBodyOf(first)
    this.#markDirty(body)
    if (body.length === NODES_PER_BLOCK_MAX) body = this.#newBlock(0, separator)
    return this.#insertAt(body, 0, separator, this.codec.empty())
  }

  /**
   * For an insert of `key`: nodeFor(key), or a first page when the tree is empty; passed through willChange() already.
   */
  nodeForInsert(key: K): PageNode<K, P> {
    const node = this.nodeFor(key) ?? this.appendNode(key)
    this.willChange(node)
    if (this.isBefore(key, node)) this.blockBodyOf(node).setSeparator(0, this.codec.separator(undefined, key))
    return node
  }

  /** Replaces the node's separator with a part of `firstKey`, which is its page's first key. */
  raiseSeparator(node: PageNode<K, P>, firstKey: K): void {
    const body = this.blockBodyOf(node)
    this.#markDirty(body)
    body.setSeparator(node.index, this.codec.separator(node.firstKey, firstKey))
  }

  /** Removes a whole page without reading it. */
  removeNode(node: PageNode<K, P>): void {
    const body = this.blockBodyOf(node)
    this.bodyOf(body.block)
    this.#markDirty(body)
    this.#markPageDirty(node)
    this.#remove(node)
  }

  /** Puts `pages` in the place of consecutive nodes whose pages have the same items. */
  replacePages(nodes: readonly PageNode<K, P>[], pages: readonly P[]): void {
    const [{ count, bodyBytes }, [first, ...others]] = [this, nodes]
    for (const node of nodes) this.willChange(node)
    for (const node of others) this.removeNode(node)
    // New numbers ascend, so a copy of the store has these pages side by side.
    this.#spares = NO_SPARES
    let last = first
    for (const page of pages) {
      this.#markDirty(this.blockBodyOf(last))
      last = this.#insert(last, this.codec.separator(undefined, page.keyAt(0)), page)
    }
    this.removeNode(first)
    assert(this.count === count && this.bodyBytes === bodyBytes, 'new pages hold what the old ones did')
  }

  /**
   * Removes everything, O(pages resident); rows are deleted by the store in the background. The tree goes on under a
   * new id, so that those deletions cannot meet new pages.
   */
  clear(this: Mutable<OrderedPages<K, P>>): void {
    // An emptied tree may still have pages in the store, whose deletion would be skipped if its owner were dropped.
    if (this.nextPageNo === FIRST_NO) return
    this.#onRootChange()
    this.#releasePages()
    this.dropChunks()
    const tree = this.identity
    // The tree's dirty rows move to an object of their own, which can be dropped.
    tree.owner = new StoreObject(tree.id, this.#owner)
    this.rows.drop(tree.owner, [tree.id])
    this.identity = { id: this.rows.newId(), codec: this.codec, owner: this.#owner, settings: tree.settings }
    this.list.clear()
    this.#spares = NO_SPARES
    this.count = 0
    this.bodyBytes = 0
    this.pageCount = 0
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
      for (const node of block.body?.nodes() ?? []) {
        cache.forget(node)
        // A running checkpoint may still have to write a dirty one.
        if (!node.unload()) node.releasePage()
      }
      if (!block.inline) cache.forget(block)
    }
  }

  /** The descriptors in `body` are about to change, and with them their block's sums and the root. */
  #markDirty(body: BlockBody<K, P>): void {
    this.#onRootChange()
    const { block } = body
    if (block.inline) return
    this.rows.markDirty(block)
    if (block.body === undefined) block.admit(body, this.rows.cache)
  }

  /** The page will be written whole, or deleted, so its delta or chunk goes. Its block is dirty. */
  #markPageDirty(node: PageNode<K, P>): void {
    this.rows.markDirty(node)
    this.rows.windows?.forget(this.identity.id, node.pageNo)
    if (node.deltaBytes > 0) this.#deleteDelta(node)
    if (!node.isChunk) return
    const chunks = this.identity.chunks!
    deleteChunk(this.rows, chunks[node.pageNo])
    chunks[node.pageNo] = NO_CHUNK
    while (chunks.at(-1) === NO_CHUNK) chunks.pop()
    if (chunks.length === 0) this.identity.chunks = undefined
  }

  /** Replies that are being sent from the page get a copy before it changes. */
  #unpin(node: PageNode<K, P>): void {
    node.pin?.keep(this.codec)
    node.pin = undefined
  }

  #setSizes(
    this: Mutable<OrderedPages<K, P>>,
    body: BlockBody<K, P>,
    node: PageNode<K, P>,
    count: number,
    bodyBytes: number,
  ): void {
    const { block } = body
    const countDelta = count - node.count
    if (countDelta !== 0) {
      block.count += countDelta
      this.count += countDelta
      this.list.countChanged(block.index)
    }
    const bytesDelta = bodyBytes - node.bodyBytes
    body.setSizes(node.index, count, bodyBytes)
    block.bodyBytes += bytesDelta
    this.bodyBytes += bytesDelta
    if (bytesDelta < 0) this.rows.noteFreed?.(-bytesDelta)
  }

  #account(node: PageNode<K, P>, page: P): void {
    const body = this.blockBodyOf(node)
    const { block } = body
    const { count, bodyBytes, summary = 0, visibleSummary = 0 } = page
    this.#setSizes(body, node, count, bodyBytes)
    node.summary = summary
    if (summary < block.summaryMin) block.summaryMin = summary
    node.visibleSummary = visibleSummary
    if (visibleSummary < block.visibleMin) block.visibleMin = visibleSummary
    node.resized(this.rows.cache)
  }

  /**
   * Splits until every page fits or holds one item. The last page of the tree keeps all it can: it grows by appends.
   */
  #split(node: PageNode<K, P>, page: P, appended?: number): void {
    const max = this.codec.bodyBytesMax
    if (page.count < 2 || page.bodyBytes <= max) return
    const wanted =
      appended !== undefined ? appended + 1 : page.indexAtBytes(this.#isLast(node) ? max : page.bodyBytes / 2)
    const at = Math.min(Math.max(wanted, 1), page.count - 1)
    const before = page.keyAt(at - 1)
    const right = page.splitOff(at) as P
    this.#account(node, page)
    const rightNode = this.#insert(node, this.codec.separator(before, right.keyAt(0)), right)
    this.#split(node, page, appended)
    this.#split(rightNode, right)
  }

  #isLast(node: PageNode<K, P>): boolean {
    const body = this.blockBodyOf(node)
    return node.index === body.length - 1 && body.block.index === this.list.blocks.length - 1
  }

  /** Makes the node of `page` and puts it behind `before`, whose block is dirty, or into an empty tree. */
  #insert(before: PageNode<K, P> | undefined, firstKey: K, page: P | undefined): PageNode<K, P> {
    const body = before === undefined ? this.#firstBody(firstKey) : this.#bodyWithRoom(before)
    return this.#insertAt(body, before !== undefined && before.body === body ? before.index + 1 : 0, firstKey, page)
  }

  /** Puts the node of a new page at place `at` of `body`, which is dirty and has room. A chunk has no `page`. */
  #insertAt(
    this: Mutable<OrderedPages<K, P>>,
    body: BlockBody<K, P>,
    at: number,
    firstKey: K,
    page: P | undefined,
  ): PageNode<K, P> {
    const node = this.#spares.pop() ?? this.#newNode(firstKey)
    if (page !== undefined) this.rows.markDirty(node)
    node.reuse(firstKey)
    body.insert(at, node)
    if (at === 0) body.block.firstKey = firstKey
    this.pageCount++
    body.block.countNodes(1, this.rows.cache)
    if (page !== undefined) {
      node.admit(page, this.rows.cache)
      this.#account(node, page)
    }
    if (body.block.inline && body.length > NODES_INLINE_MAX) this.#moveOutOfRoot(body)
    this.#charge()
    return node
  }

  #newNode(firstKey: K): PageNode<K, P> {
    assert(this.nextPageNo <= PAGE_NO_MAX, 'page numbers are left')
    return new PageNode<K, P>(this.identity, this.nextPageNo++, firstKey)
  }

  #firstBody(firstKey: K): BlockBody<K, P> {
    const block = new DescriptorBlock<K, P>(this.identity, INLINE_BLOCK_NO, firstKey)
    block.body = new BlockBody(block)
    this.list.insert(0, block)
    return block.body
  }

  /** The body that takes a node behind `before`: its own, half of it, or a new one when the tree grows at its end. */
  #bodyWithRoom(before: PageNode<K, P>): BlockBody<K, P> {
    const body = this.blockBodyOf(before)
    if (body.length < NODES_PER_BLOCK_MAX) return body
    const at = this.#isLast(before) ? body.length : body.length / 2
    const right = this.#newBlock(body.block.index + 1, before.firstKey)
    if (at < body.length) this.list.moveNodes(this.rows, body, at, right)
    return right.length === 0 || before.body === right ? right : body
  }

  #newBlock(at: number, firstKey: K): BlockBody<K, P> {
    const block = new DescriptorBlock<K, P>(this.identity, this.nextBlockNo++, firstKey)
    this.rows.markDirty(block)
    const body = new BlockBody(block)
    this.list.insert(at, block)
    block.admit(body, this.rows.cache)
    return body
  }

  /** The inline block has become too large for the root: it gets a row of its own. */
  #moveOutOfRoot(body: BlockBody<K, P>): void {
    const block = new DescriptorBlock<K, P>(this.identity, this.nextBlockNo++, body.block.firstKey)
    this.rows.markDirty(block)
    this.list.replace(body, block)
    block.admit(body, this.rows.cache)
  }

  /** Takes a dirty node out of the tree. */
  #remove(this: Mutable<OrderedPages<K, P>>, node: PageNode<K, P>): void {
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
    this.count -= node.count
    this.bodyBytes -= node.bodyBytes
    this.rows.noteFreed?.(node.bodyBytes)
    this.pageCount--
    body.remove(node.index)
    this.list.countChanged(block.index)
    block.countNodes(-1, cache)
    this.list.rebalance(this.rows, body)
    this.#charge()
  }

  /** Joins a small page with a neighbour in its block, when that costs neither a read nor another dirty page. */
  #mergePages(node: PageNode<K, P>): void {
    const body = this.blockBodyOf(node)
    for (let leftIndex = Math.max(node.index - 1, 0); leftIndex <= node.index; leftIndex++) {
      const left = body.nodeIfAny(leftIndex)
      const right = body.nodeIfAny(leftIndex + 1)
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
