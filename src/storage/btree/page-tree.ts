// Searches a tree of pages, and loads its blocks and pages on demand. It changes nothing that is stored: that is left
// to ordered-pages.ts.

import { assert } from '../../base/assert.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import { Table, type StoreObject } from '../row.js'
import type { PageArena } from '../cache/page-arena.js'
import { PageMiss } from '../cache/page-misses.js'
import type { RowRef } from '../cache/page-misses.js'
import type { Requests } from '../cache/requests.js'
import { PAGE_HEADER } from '../pages/page-row.js'
import type { Rows } from '../rows.js'
import { BlockBody } from './block-body.js'
import { BlockList } from './block-list.js'
import type { DescriptorBlock } from './descriptor-block.js'
import { DescriptorCursor } from './descriptor-cursor.js'
import type { Page, PageCodec } from '../pages/page.js'
import { readDelta } from './delta-read.js'
import type { PageNode, TreeIdentity } from './page-node.js'
import { nodesBeside, readAhead, SCAN_PAGES_MIN } from './page-fetch.js'
import { decodePageOf, rowFromChunk, rowsOfPage } from './page-read.js'
import { SnapshotSpans } from './snapshot-spans.js'
import type { PageFilter } from './snapshot-spans.js'
import { decodeRoot, encodeRoot, FIRST_NO } from './tree-root.js'
import { TreeSnapshot } from './tree-snapshot.js'

export interface Position<K, P extends Page<K>> {
  node: PageNode<K, P>
  index: number
}

export abstract class PageTree<K, P extends Page<K>> {
  readonly rows: Rows
  readonly codec: PageCodec<K, P>
  readonly identity: TreeIdentity<K, P>
  readonly list = new BlockList<K, P>()
  /** Live items in all pages. */
  readonly count: number = 0
  /** Encoded bytes of all pages. */
  readonly bodyBytes: number = 0
  readonly pageCount: number = 0
  released = false
  /** Numbers are never given to a second node, so that a removed page's row is never mistaken for another's. */
  protected nextPageNo: number = FIRST_NO
  protected nextBlockNo: number = FIRST_NO

  protected constructor(rows: Rows, owner: StoreObject, codec: PageCodec<K, P>, root: Buffer | undefined) {
    this.rows = rows
    this.codec = codec
    if (root === undefined) {
      this.identity = { id: rows.newId(), codec, owner }
      return
    }
    const decoded = decodeRoot(root, codec, owner)
    this.identity = decoded.tree
    if (rows.readOnly === true) this.identity.isReadOnly = true
    this.nextPageNo = decoded.nextPageNo
    this.nextBlockNo = decoded.nextBlockNo
    for (const block of decoded.blocks) {
      this.list.insert(this.list.blocks.length, block)
      this.count += block.count
      this.bodyBytes += block.bodyBytes
      this.pageCount += block.nodeCount
    }
  }

  get treeId(): number {
    return this.identity.id
  }

  /** The chunks that hold some of its pages. */
  get chunkIds(): number[] {
    return this.identity.chunks?.filter(id => id !== NO_CHUNK) ?? []
  }

  /** The bytes of the pages that are in memory. It visits every loaded descriptor. */
  residentBytes(): number {
    let bytes = 0
    for (const { body } of this.list.blocks) {
      for (const node of body?.nodes() ?? []) if (node.resident !== undefined) bytes += node.bodyBytes
    }
    return bytes
  }

  /** Whether all its descriptors are in its root, and so in memory. */
  get isInline(): boolean {
    if (this.pageCount === 0) return true
    return this.list.blocks[0].inline
  }

  /** In order; for checks and repair. */
  get blocks(): readonly DescriptorBlock<K, P>[] {
    return this.list.blocks
  }

  /** The nodes of a block, loaded if need be. @throws CorruptionError */
  nodesOf(block: DescriptorBlock<K, P>): readonly PageNode<K, P>[] {
    const body = this.bodyOf(block)
    return Array.from({ length: body.length }, (_, i) => this.#nodeIn(body, i))
  }

  /** The node of one page of a block, loaded if need be. @throws CorruptionError */
  nodeAt(block: DescriptorBlock<K, P>, index: number): PageNode<K, P> {
    return this.#nodeIn(this.bodyOf(block), index)
  }

  /**
   * Reads the block if necessary. The result may be a temporary body, in which no node must be made.
   * @throws CorruptionError
   */
  descriptorsOf(block: DescriptorBlock<K, P>): BlockBody<K, P> {
    block.usedTick = this.rows.cache.tick
    return block.body ?? new BlockBody(block, this.#encodedOf(block))
  }

  /** Requests the page that holds `key` or would take it. */
  requestKey(key: K, requests: Requests): void {
    const cursor = new DescriptorCursor(this, requests)
    if (cursor.seek(key)) requests.add(cursor.rows())
  }

  /**
   * Requests the pages with the items of ranks [from, to), and returns whether all of the pages can be read now.
   * Requests no page if the cold pages exceed AHEAD_BYTES_MAX, since each reader thread would hold a whole page in
   * memory.
   */
  requestRanks(from: number, to: number, requests: Requests): boolean {
    const cursor = new DescriptorCursor(this, requests)
    const index = cursor.seekRank(from)
    if (index < 0) return false
    const pages: RowRef[][] = []
    let [left, coldBytes] = [to - from + index, 0]
    do {
      if (cursor.node?.resident === undefined) coldBytes += cursor.page.bodyBytes
      if (coldBytes > AHEAD_BYTES_MAX) return false
      pages.push(cursor.rows())
      left -= cursor.page.count
    } while (left > 0 && cursor.next())
    let isThere = left <= 0
    for (const rows of pages) for (const row of rows) isThere = requests.need(row) && isThere
    return isThere
  }

  encodeRoot(): Buffer {
    return encodeRoot(this.identity, this.nextPageNo, this.nextBlockNo, this.list.blocks)
  }

  /**
   * The page of a node, loaded if necessary.
   * @param items how many are wanted from its start, or if negative back from its end; a miss fetches their pages too
   * @param until no item beyond this key is wanted
   */
  page(node: PageNode<K, P>, items = 0, until?: K): P {
    const page = node.resident
    if (page === undefined) return this.#loadPage(node, items, until)
    node.usedTick = this.rows.cache.tick
    return page
  }

  /** As page(), for a page that is only trimmed: its memory comes from the arena, which spares the collector. */
  pageToTrim(node: PageNode<K, P>): P {
    const { arena } = this.rows
    return node.resident === undefined && arena.canSpare(node.bodyBytes)
      ? this.#loadPage(node, 0, undefined, arena)
      : this.page(node)
  }

  first(): PageNode<K, P> | undefined {
    const blocks = this.list.blocks
    return blocks.length === 0 ? undefined : this.nodeAt(blocks[0], 0)
  }

  last(): PageNode<K, P> | undefined {
    const blocks = this.list.blocks
    return blocks.length === 0 ? undefined : this.#lastIn(blocks[blocks.length - 1])
  }

  /** As last(), if that node exists already. */
  lastIfLoaded(): PageNode<K, P> | undefined {
    const body = this.list.blocks.at(-1)?.body
    return body?.nodeIfAny(body.length - 1)
  }

  next(node: PageNode<K, P>): PageNode<K, P> | undefined {
    const body = this.blockBodyOf(node)
    if (node.index + 1 < body.length) return this.#nodeIn(body, node.index + 1)
    const next = this.list.blocks[body.block.index + 1]
    return next === undefined ? undefined : this.nodeAt(next, 0)
  }

  previous(node: PageNode<K, P>): PageNode<K, P> | undefined {
    const body = this.blockBodyOf(node)
    if (node.index > 0) return this.#nodeIn(body, node.index - 1)
    const previous = this.list.blocks[body.block.index - 1]
    return previous === undefined ? undefined : this.#lastIn(previous)
  }

  /** The node whose page holds `key` or would take it; undefined only when the tree has no page. */
  nodeFor(key: K): PageNode<K, P> | undefined {
    const blocks = this.list.blocks
    if (blocks.length === 0) return undefined
    const block = blocks.length === 1 ? blocks[0] : blocks[this.list.indexFor(key, this.codec)]
    const body = this.bodyOf(block)
    return this.#nodeIn(body, body.indexFor(key))
  }

  /**
   * The first item with key >= `key`, never past the end of a page; undefined when there is none. `items` and `until`
   * as for page().
   */
  seek(key: K, items = 0, until?: K): Position<K, P> | undefined {
    const node = this.nodeFor(key)
    if (node === undefined) return undefined
    if (this.codec.compare(key, node.firstKey) <= 0) return { node, index: 0 }
    const index = this.page(node, items, until).lowerBound(key)
    if (index < node.count) return { node, index }
    const next = this.next(node)
    return next === undefined ? undefined : { node: next, index: 0 }
  }

  /** Whether any item has a key >= `key`. Reads no page other than the last. */
  hasFrom(key: K): boolean {
    const block = this.list.blocks.at(-1)
    if (block === undefined) return false
    if (this.codec.compare(block.firstKey, key) >= 0) return true
    return this.descriptorsOf(block).compareAt(block.nodeCount - 1, key) >= 0 || this.seek(key) !== undefined
  }

  /** The last item with key <= `key`; undefined when there is none. `items` (below zero) and `until` as for page(). */
  seekLast(key: K, items = 0, until?: K): Position<K, P> | undefined {
    const node = this.nodeFor(key)
    if (node === undefined || this.codec.compare(key, node.firstKey) < 0) return undefined
    const page = this.page(node, items, until)
    const index = page.lowerBound(key)
    if (index < page.count && this.codec.compare(page.keyAt(index), key) === 0) return { node, index }
    if (index > 0) return { node, index: index - 1 }
    const previous = this.previous(node)
    return previous === undefined ? undefined : { node: previous, index: previous.count - 1 }
  }

  /** The item with exactly this key. */
  find(key: K): Position<K, P> | undefined {
    const node = this.nodeFor(key)
    if (node === undefined || this.isBefore(key, node)) return undefined
    const page = this.page(node)
    const index = page.lowerBound(key)
    return index < page.count && page.isAt(index, key) ? { node, index } : undefined
  }

  /** How many keys from `at` on are known to belong to `node`, which is that of keys[at]. Reads nothing. */
  countWithin(node: PageNode<K, P>, keys: readonly K[], at: number): number {
    if (at + 1 === keys.length) return 1
    const [{ compare }, next] = [this.codec, this.keyAfter(node)]
    const isWithin = (key: K): boolean =>
      (next === undefined || compare(key, next) < 0) && compare(key, node.firstKey) >= 0
    let end = at + 1
    while (end < keys.length && isWithin(keys[end])) end++
    return end - at
  }

  /** The separator of the next page; undefined for the last page. Reads nothing. */
  keyAfter(node: PageNode<K, P>): K | undefined {
    const body = this.blockBodyOf(node)
    return node.index + 1 < body.length ? body.keyAt(node.index + 1) : this.list.blocks[body.block.index + 1]?.firstKey
  }

  /** True when `key`, whose nodeFor() is `node`, lies below its separator: only the tree's first page can. */
  isBefore(key: K, node: PageNode<K, P>): boolean {
    if (node.index !== 0 || this.blockBodyOf(node).block.index !== 0) return false
    return this.codec.compare(key, node.firstKey) < 0
  }

  /** Number of items with key < `key`. Loads at most one page. */
  rank(key: K): number {
    const node = this.nodeFor(key)
    if (node === undefined) return 0
    const before = this.countBefore(node)
    return this.codec.compare(key, node.firstKey) <= 0 ? before : before + this.page(node).lowerBound(key)
  }

  /** Number of items in the pages before `node`. Loads none. */
  countBefore(node: PageNode<K, P>): number {
    const body = this.blockBodyOf(node)
    return this.list.countBefore(body.block.index) + body.countBefore(node.index)
  }

  /** The item at `rank` (0-based), or undefined past the end. Loads no page. */
  at(rank: number): Position<K, P> | undefined {
    if (rank < 0 || rank >= this.count) return undefined
    const at = this.list.indexAtRank(rank)
    const body = this.bodyOf(this.list.blocks[at])
    const place = body.placeOf(rank - this.list.countBefore(at))
    return { node: this.#nodeIn(body, place.at), index: place.index }
  }

  /**
   * The items of ranks [from, to), of which there must be some, as they are now, to be read while the tree changes; the
   * last first with `backwards`. With a filter, which goes forwards, pages it does not want are passed over.
   */
  spans(from: number, to: number, backwards = false, filter?: PageFilter<K>): SnapshotSpans<K, P> {
    assert(from >= 0 && from < to && to <= this.count, 'a snapshot is of items that are there')
    const { list } = this
    const first = list.indexAtRank(from)
    const last = list.indexAtRank(to - 1)
    const blocks = list.blocks.slice(first, last + 1)
    const skip = backwards ? list.countBefore(last) + list.blocks[last].count - to : from - list.countBefore(first)
    return new SnapshotSpans(this.rows, blocks, skip, to - from, backwards, filter)
  }

  /** As spans(), with the reading of their pages. */
  snapshot(from: number, to: number, backwards = false, filter?: PageFilter<K>): TreeSnapshot<K, P> {
    return new TreeSnapshot(this.spans(from, to, backwards, filter))
  }

  /**
   * The first node behind `node` (of the tree when undefined) whose summary is <= `bound`. Skips whole blocks by their
   * lower bound, and raises the bound of a block in which it found nothing: what acknowledged entries leave behind.
   */
  nextWithSummaryAtMost(node: PageNode<K, P> | undefined, bound: number): PageNode<K, P> | undefined {
    const blocks = this.list.blocks
    let blockIndex = node === undefined ? 0 : this.blockBodyOf(node).block.index
    let from = node === undefined ? 0 : node.index + 1
    for (; blockIndex < blocks.length; blockIndex++, from = 0) {
      const block = blocks[blockIndex]
      if (block.summaryMin > bound) continue
      const body = this.bodyOf(block)
      const found = body.firstWithSummaryAtMost(from, bound)
      if (found >= 0) return this.#nodeIn(body, found)
      if (from === 0 && this.#mayTighten) block.summaryMin = body.summaryMin(false)
    }
    return undefined
  }

  /**
   * Takes over summaries that the resident page has worked out anew. A bound is only made tighter, so no row is
   * marked dirty: the stored bound stays valid.
   */
  summaryRefreshed(node: PageNode<K, P>): void {
    const page = node.resident
    if (page === undefined) return
    const { summary = 0, visibleSummary = 0 } = page
    if (summary > node.summary && this.#mayTighten) node.summary = summary
    if (visibleSummary > node.visibleSummary) node.visibleSummary = visibleSummary
  }

  /** As summaryRefreshed(), of a block: its bounds become the lowest of its nodes' bounds. */
  blockRefreshed(block: DescriptorBlock<K, P>): void {
    const body = this.bodyOf(block)
    if (this.#mayTighten) block.summaryMin = body.summaryMin(false)
    block.visibleMin = body.summaryMin(true)
  }

  /** Stored bounds are tightened without markDirty(), so only while no snapshot depends on them. */
  get #mayTighten(): boolean {
    return this.rows.snapshotPending !== true
  }

  /** Lower bound of the visible summaries of all pages; O(blocks). */
  visibleMin(): number {
    return this.list.blocks.reduce((lowest, block) => Math.min(lowest, block.visibleMin), Number.MAX_SAFE_INTEGER)
  }

  /** Forgets what was hidden: all bounds are again those of all items. @param unhide of a resident page */
  unhide(unhide: (page: P) => void): void {
    for (const block of this.list.blocks) {
      block.visibleMin = block.summaryMin
      for (const node of block.body?.nodes() ?? []) {
        if (node.resident !== undefined) unhide(node.resident)
        node.visibleSummary = node.summary
      }
    }
  }

  /** The descriptors of a block, loaded if need be. */
  protected bodyOf(block: DescriptorBlock<K, P>): BlockBody<K, P> {
    const body = block.body
    if (body === undefined) return this.#loadBlock(block)
    block.usedTick = this.rows.cache.tick
    return body
  }

  /** The body a node lives in; refuses nodes that were removed. */
  protected blockBodyOf(node: PageNode<K, P>): BlockBody<K, P> {
    const { body } = node
    assert(body !== undefined && !node.removed, 'the page is still part of its tree')
    return body
  }

  #loadBlock(block: DescriptorBlock<K, P>): BlockBody<K, P> {
    const body = block.revived() ?? new BlockBody(block, this.#encodedOf(block))
    block.admit(body, this.rows.cache)
    return body
  }

  #encodedOf(block: DescriptorBlock<K, P>): Buffer {
    if (block.encoded !== undefined) return block.encoded
    const encoded = block.decodeRow(this.rows.read(Table.Blocks, block.rowKey(), 'borrowed'))
    block.admitEncoded(encoded, this.rows.cache)
    return encoded
  }

  #nodeIn(body: BlockBody<K, P>, index: number): PageNode<K, P> {
    const known = body.nodeIfAny(index)
    if (known !== undefined) return known
    const node = body.nodeAt(index)
    body.block.charge(this.rows.cache)
    return node
  }

  #lastIn(block: DescriptorBlock<K, P>): PageNode<K, P> {
    return this.nodeAt(block, block.nodeCount - 1)
  }

  /** @param arena for a page whose items will not be looked at; its codec must be able to use it */
  #loadPage(node: PageNode<K, P>, items: number, until?: K, arena?: PageArena): P {
    assert(!this.identity.owner.unloaded, 'an unloaded value is not read')
    // A resident page keeps its block resident: without this a later look-up would make a second node for the page.
    const body = this.bodyOf(this.blockBodyOf(node).block)
    const { rows } = this
    const { attempt, misses, buffers } = rows
    const inWindow = rows.windows?.find(node.tree.id, node.pageNo)
    if (inWindow?.isReady === true) {
      const bytes = Buffer.allocUnsafeSlow(node.bodyBytes)
      const { buffer, bodiesAt } = inWindow.window!
      buffer.bytes.copy(bytes, 0, bodiesAt + inWindow.bodyEnd - node.bodyBytes, bodiesAt + inWindow.bodyEnd)
      const copy = this.codec.decode(bytes, node.count)
      // A copy gets no probation.
      node.admit(copy, rows.cache)
      return copy
    }
    const miss = misses.armed ? this.#missOf(node, items, until) : undefined
    if (miss !== undefined) throw miss
    const changes = readDelta(node, node, rows)
    const value =
      rowFromChunk(node.tree, node, rows) ??
      rows.read(Table.Pages, node.rowKey(), arena && 'borrowed', PAGE_HEADER.BODY + node.bodyBytes)
    const page = decodePageOf(node.tree, node.pageNo, value, node.count, node.bodyBytes, changes, arena)
    node.resident = page
    node.filter = undefined
    node.cachedBytes = page.memoryBytes
    rows.cache.admitRead(node, this.bodyBytes)
    attempt.reads.sequential.passed(this.identity.id, node.pageNo, body.pageNoAfter(node.index))
    if (buffers.isOpen && items >= 0 && arena === undefined) readAhead(this, body, node.index, false)
    return page
  }

  /** The miss for the pages that hold `items` items from `node` on. Undefined if the page of `node` can be read now. */
  #missOf(node: PageNode<K, P>, items: number, until: K | undefined): PageMiss | undefined {
    const { rows } = this
    const rowsOf = (one: PageNode<K, P>): RowRef[] =>
      rowsOfPage(this.identity, one, one.unstored, () => this.#loadAhead(one))
    const own = rowsOf(node)
    const isAtHand = (): boolean => own.every(row => rows.request(row))
    const mayBeScan = rows.attempt.mayScan && Math.abs(items) > node.count && rows.attempt.mayMiss(own[0])
    if (!mayBeScan && isAtHand()) return undefined
    const bytesMax = Math.min(AHEAD_BYTES_MAX, rows.cache.bytesMax * AHEAD_OF_CACHE_MAX)
    const others = nodesBeside(node, items, until, bytesMax)
    node.body!.block.charge(rows.cache)
    // A long scan goes through the reader threads and is throttled, even if the kernel has cached its pages.
    const isScan = mayBeScan && others.length + 1 >= SCAN_PAGES_MIN
    if (mayBeScan && !isScan && isAtHand()) return undefined
    return new PageMiss([...own, ...others.flatMap(rowsOf)], isScan)
  }

  /** Loads the page of a node that was in the tree a while ago. */
  #loadAhead(node: PageNode<K, P>): void {
    const { body } = node
    if (this.released || node.resident !== undefined || node.removed || node.owner.droppedEpoch !== 0) return
    // Whoever looks it up would read the block anew, and find another node there.
    if (body === undefined || body.block.body !== body) return
    this.#loadPage(node, 0)
    readAhead(this, body, node.index, true)
  }
}

/** Bounds the pages that are fetched together, so that none is evicted before the command reads it. */
const AHEAD_BYTES_MAX = 1 << 20
const AHEAD_OF_CACHE_MAX = 1 / 4
