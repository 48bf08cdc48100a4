// The entries of a stream: a tree of wire pages, and the slices of them that answer reads.
//
// An append goes straight to the last page while it fits, and the tree learns of it at its next use. With many streams,
// each object on the path through the tree would be a miss in the processor's cache. This is safe because the metadata
// record is marked dirty first: a checkpoint encodes its root, and so updates the tree, before the page can become
// clean.

import { compareIds, equalIds, formatId, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { DescriptorCursor } from '../../../storage/btree/descriptor-cursor.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { OrderedPages, TREE_BYTES } from '../../../storage/btree/ordered-pages.js'
import type { ChunkPage, PageNode } from '../../../storage/btree/ordered-pages.js'
import { checkTree } from '../../../storage/btree/tree-check.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { intactPages } from '../../../storage/btree/intact-pages.js'
import { PageFill } from '../../../storage/pages/page-fill.js'
import { ENTRY_HEADER_BYTES_MAX } from '../../../storage/pages/wire-entry.js'
import { WIRE_BODY_BYTES_MAX, wireCodec } from '../../../storage/pages/wire-page.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import { borrowPage, peekPage, requestPage } from '../../../storage/btree/entry-pages.js'
import type { MetadataRow } from '../metadata-row.js'
import { fieldNamesOfEntry } from '../trim/listpack-size.js'
import type { LongRead } from '../../long-read.js'
import type { IdSource } from '../id-source.js'
import { coldIdsOf } from './cold-ids.js'
import { EntryCache } from './entry-cache.js'
import { EntryFinder } from './entry-finder.js'
import type { VisitFound } from './entry-reads.js'
import { sizeOfRange } from './entry-sizes.js'
import type { RangeSize } from './entry-sizes.js'
import { EntryRun } from './entry-run.js'
import { openPagedList, PagedList } from './paged-list.js'
import type { RangeSource } from './paged-range.js'
import { dropFirstItems } from '../tree-truncate.js'

export { EntryRun } from './entry-run.js'
export type { WireSlice } from './entry-run.js'

/**
 * When the cache cannot hold the last page of every stream, a checkpointed page of this size is sealed. Otherwise it
 * would be read and written again for every few entries (docs/internals/storage.md#paged-streams).
 */
const SEALED_BYTES_MIN = 1024

type Tree = OrderedPages<StreamId, WirePage>
type Node = PageNode<StreamId, WirePage>

export class Entries implements RangeSource {
  /** In memory only: how many entries were removed, and how often that has left none. */
  removed = 0
  emptied = 0
  /** In memory only: the highest ID that was removed other than by a trim. */
  highestDeleted = ID_MIN
  /** The last page, dirty and not pinned, with its node; how many of its entries the tree does not know of. */
  #tail: WirePage | undefined = undefined
  #tailNode: Node | undefined = undefined
  #unflushed = 0
  /** Undefined until a page has been full. */
  #fill: PageFill | undefined = undefined
  #cache: EntryCache | undefined = undefined
  readonly #pages: Tree
  readonly #metadata: MetadataRow

  /** @param root what encodeRoot() gave */
  constructor(metadata: MetadataRow, root?: Buffer) {
    this.#metadata = metadata
    this.#pages = new OrderedPages(metadata.rows, metadata.object, wireCodec, () => metadata.markDirty(), root)
    this.#pages.identity.settings = metadata
  }

  get #bodyBytesMax(): number {
    return this.#fill?.bodyBytesMax ?? WIRE_BODY_BYTES_MAX
  }

  /** The pages, which know of all entries then. */
  get #tree(): Tree {
    if (this.#unflushed > 0) this.#pages.changedEarlier(this.#tailNode!)
    this.#tail = this.#tailNode = undefined
    this.#unflushed = 0
    return this.#pages
  }

  get tree(): Tree {
    return this.#tree
  }

  get isResident(): boolean {
    return this.#metadata.object.isResident
  }

  get count(): number {
    return this.#pages.count + this.#unflushed
  }

  get treeId(): number {
    return this.#tree.treeId
  }

  get bodyBytes(): number {
    const unflushed = this.#tail === undefined ? 0 : this.#tail.bodyBytes - this.#tailNode!.bodyBytes
    return this.#pages.bodyBytes + unflushed
  }

  /** Of all pages and their tree. */
  memoryUsage(): number {
    return TREE_BYTES + this.bodyBytes
  }

  residentBytes(): number {
    return this.#tree.residentBytes()
  }

  encodeRoot(): Buffer {
    return this.#tree.encodeRoot()
  }

  /** Lets go of all pages in memory: the stream is being dropped or unloaded. */
  release(): void {
    this.#cache?.clear()
    this.#tree.release()
  }

  adoptChunk(chunk: ChunkPage<StreamId>): void {
    this.#tree.adoptChunk(chunk)
  }

  dropChunks(): void {
    this.#pages.dropChunks()
  }

  /** As KeyValue.check(); true when they are whole. @param lastId no entry may lie behind it */
  check(inspection: Inspection, lastId: StreamId): boolean {
    return checkTree(this.#tree, inspection, {
      items: 'entries',
      show: formatId,
      each: (page, { what }) => {
        if (compareIds(page.keyAt(page.count - 1), lastId) > 0) inspection.found(`${what} reaches beyond the last ID`)
      },
    })
  }

  /** The entries of the pages that are not corrupt. */
  *intact(): Generator<EntryRun> {
    for (const page of intactPages(this.#tree)) if (page.count > 0) yield new EntryRun(page, 0, page.count)
  }

  /** The ID of the entry that has `rank` entries before it, which must exist. */
  idAtRank(rank: number): StreamId {
    const { node, index } = this.#tree.at(rank)!
    return coldIdsOf(this.#metadata, node)?.[index] ?? this.#tree.page(node).keyAt(index)
  }

  /** The fewest entries from the front that take at least `bytes`. Reads one page at most. */
  countCovering(bytes: number): number {
    if (bytes <= 0) return 0
    const tree = this.#tree
    let left = bytes
    for (const block of tree.blocks) {
      if (block.bodyBytes < left) {
        left -= block.bodyBytes
        continue
      }
      for (const node of tree.nodesOf(block)) {
        if (node.bodyBytes >= left) return tree.countBefore(node) + tree.page(node).indexAtBytes(left - 1) + 1
        left -= node.bodyBytes
      }
    }
    return tree.count
  }

  /** Reads what append() will need for an entry of `bytes`, while a command can still be retried or refused. */
  prepareAppend(bytes = 0): void {
    if (this.#tail?.fits(bytes, this.#bodyBytesMax) !== true) this.#nodeToExtend()
  }

  /** The last node, with its page in memory; undefined when a new page is to begin whatever comes. */
  #nodeToExtend(): Node | undefined {
    const pages = this.#tree
    const node = pages.last()
    if (node === undefined || this.#isSealed(node)) return undefined
    pages.page(node)
    return node
  }

  #isSealed(last: Node): boolean {
    if (last.isChunk) return true
    if (last.bodyBytes < SEALED_BYTES_MIN) return false
    if (last.resident === undefined) return true
    // Only dirty data takes a cache beyond its budget. A dirty metadata record belongs to this epoch.
    const { cache } = this.#metadata.rows
    return cache.bytesUsed > cache.bytesMax && last.dirtyEpoch !== this.#metadata.dirtyEpoch
  }

  /** `id` is above all others; `pairs` fields and values are RESP bulk strings in fields[from, to). */
  append(id: StreamId, pairs: number, fields: Buffer, from: number, to: number): void {
    const tail = this.#tail
    if (tail?.fits(to - from, this.#bodyBytesMax) !== true) return this.#appendInTree(id, pairs, fields, from, to)
    const { arena, cache } = this.#metadata.rows
    const grows = !tail.hasRoom(to - from)
    tail.append(id, pairs, fields, from, to, arena)
    this.#unflushed++
    if (grows) this.#tailNode!.resized(cache)
  }

  get encodedRoom(): number {
    return this.#tail?.encodedRoom(this.#bodyBytesMax) ?? 0
  }

  /** Right after append(): more entries for the same page, `encodedRoom` bytes at most. */
  appendEncoded(entries: Buffer, from: number, to: number, count: number): void {
    this.#tail!.appendEncoded(entries, from, to, count)
    this.#unflushed += count
  }

  #appendInTree(id: StreamId, pairs: number, fields: Buffer, from: number, to: number): void {
    const { arena } = this.#metadata.rows
    const last = this.#nodeToExtend()
    const fits = last?.resident !== undefined && this.#mayExtend(last.resident, to - from)
    const node = fits ? last : this.#pages.appendNode(id)
    const page = this.#pages.willChange(node)
    // A stream whose last page was filled or sealed is likely to fill the next one.
    if (last !== undefined && node !== last && page.fits(to - from)) page.reserve(arena, this.#bodyBytesMax)
    else if (last === undefined && this.#pages.count > 0) page.reserve(arena, SEALED_BYTES_MIN)
    page.append(id, pairs, fields, from, to, arena)
    this.#pages.changed(node)
    this.#tail = page
    this.#tailNode = node
  }

  #mayExtend(page: WirePage, bytes: number): boolean {
    if (page.fits(bytes, this.#bodyBytesMax)) return true
    const { compression } = this.#metadata
    if (this.#fill?.compression !== compression) this.#fill = new PageFill(compression)
    return this.#fill.takes(page, ENTRY_HEADER_BYTES_MAX + bytes)
  }

  /** Valid until the command ends. A cold page is read into a window. */
  get(id: StreamId): EntryRun | undefined {
    return this.#find(id, borrowPage)
  }

  #find(id: StreamId, pageOf: typeof peekPage): EntryRun | undefined {
    const node = this.#tree.nodeFor(id)
    if (node === undefined || this.#pages.isBefore(id, node)) return undefined
    const page = pageOf(this.#pages, node)
    const index = page.lowerBound(id)
    return index < page.count && page.isAt(index, id) ? new EntryRun(page, index, 1) : undefined
  }

  /** Reads the page of ids[at] into the cache. Returns how many IDs from there on need no other. */
  loadFor(ids: readonly StreamId[], at: number): number {
    const node = this.#tree.nodeFor(ids[at])
    if (node === undefined || this.#pages.isBefore(ids[at], node)) return 1
    this.#pages.page(node).index()
    return this.#pages.countWithin(node, ids, at)
  }

  list(ids: readonly StreamId[]): PagedList {
    return new PagedList(this.#tree, this.#metadata, ids)
  }

  openList(ids: IdSource): LongRead<VisitFound> {
    return openPagedList(this.#tree, ids)
  }

  has(id: StreamId): boolean {
    return this.coldIdsAround(id)?.some(one => equalIds(one, id)) ?? this.#find(id, peekPage) !== undefined
  }

  /** As coldIdsOf(), for the page that holds `id` or would take it. */
  coldIdsAround(id: StreamId): StreamId[] | undefined {
    return this.#metadata.object.isResident ? undefined : coldIdsOf(this.#metadata, this.#tree.nodeFor(id))
  }

  /**
   * Of the first `max` entries from `start` on: the IDs in their first page, if coldIdsOf() knows them. Otherwise a
   * count that ends before the next page whose IDs it knows. The search passes about `max` entries.
   */
  coldIdsOrCount(start: StreamId, max: number): StreamId[] | number {
    if (this.#metadata.object.isResident) return max
    const tree = this.#tree
    const first = tree.nodeFor(start)
    for (let node = first, passed = 0; node !== undefined && passed < max; node = tree.next(node)) {
      const ids = coldIdsOf(this.#metadata, node)?.filter(id => compareIds(id, start) >= 0)
      if (ids !== undefined && ids.length > 0) {
        const before = tree.countBefore(node) - this.rank(start)
        return before > 0 ? Math.min(before, max) : ids.slice(0, max)
      }
      if (node !== first) passed += node.count
    }
    return max
  }

  /** For look-ups in the order of a PEL. */
  finder(): EntryFinder {
    return new EntryFinder(this.#tree, id => this.coldIdsAround(id))
  }

  /** IDs of the first `max` entries of [start, end]. */
  idsIn(start: StreamId, end: StreamId, max: number): StreamId[] {
    const tree = this.#tree
    const ids: StreamId[] = []
    for (let node = tree.nodeFor(start); node !== undefined && ids.length < max; node = tree.next(node)) {
      if (compareIds(node.firstKey, end) > 0) break
      const coldIds = coldIdsOf(this.#metadata, node)
      const page = coldIds === undefined ? tree.page(node, max - ids.length, end) : undefined
      for (let i = page?.lowerBound(start) ?? 0; i < node.count && ids.length < max; i++) {
        const id = coldIds?.[i] ?? page!.keyAt(i)
        if (compareIds(id, end) > 0) return ids
        if (compareIds(id, start) >= 0) ids.push(id)
      }
    }
    return ids
  }

  /** See sizeOfRange(). */
  sizeFrom(start: StreamId, max: number, bytesMax: number, backwards: boolean, extraBytes = 0): RangeSize {
    return sizeOfRange(this.#tree, start, max, bytesMax, backwards, extraBytes)
  }

  /** The last page, if it is in memory and no other has an ID >= `id`. Readers that keep up need no tree search. */
  tailFrom(id: StreamId): WirePage | undefined {
    const pages = this.#pages
    const node = this.#tailNode ?? pages.lastIfLoaded()
    if (node?.resident === undefined) return undefined
    return node.count === pages.count || compareIds(id, node.firstKey) >= 0 ? pages.page(node) : undefined
  }

  /** Undefined if there is no entry. */
  firstId(): StreamId | undefined {
    const only = this.tailFrom(ID_MIN)
    if (only !== undefined) return only.keyAt(0)
    const node = this.#tree.first()
    return node && (coldIdsOf(this.#metadata, node)?.[0] ?? this.#tree.page(node).keyAt(0))
  }

  /** True when there is an entry with an ID >= `id`. */
  hasFrom(id: StreamId): boolean {
    const tail = this.tailFrom(id)
    return tail === undefined ? this.#tree.hasFrom(id) : tail.compareAt(tail.count - 1, id) >= 0
  }

  /** Number of entries below `id`. */
  rank(id: StreamId): number {
    const node = this.#tree.nodeFor(id)
    if (node === undefined) return 0
    const before = this.#tree.countBefore(node)
    if (compareIds(id, node.firstKey) <= 0) return before
    const coldIds = this.coldIdsAround(id)?.filter(one => compareIds(one, id) < 0)
    return before + (coldIds?.length ?? peekPage(this.#tree, node).lowerBound(id))
  }

  /** Number of entries in [start, end]. */
  countRange(start: StreamId, end: StreamId): number {
    return compareIds(start, end) > 0 ? 0 : this.count - this.countAfter(end) - this.rank(start)
  }

  /** Number of entries above `id`. */
  countAfter(id: StreamId): number {
    const after = nextId(id)
    return after === undefined ? 0 : this.count - this.rank(after)
  }

  /** Field names, as fieldNames() gives them, of the first entry with an ID >= `id`; '' when there is none. */
  fieldNamesFrom(id: StreamId): string {
    const position = this.#tree.seek(id)
    if (position === undefined) return ''
    const page = this.#tree.page(position.node)
    return fieldNamesOfEntry(page.bytes, page.offsetOf(position.index))
  }

  /** Requests what get() would read. */
  request(id: StreamId, requests: Requests): void {
    const cursor = new DescriptorCursor(this.#tree, requests)
    if (this.#cache?.has(id) !== true && cursor.seek(id)) requestPage(this.#pages, cursor, requests)
  }

  cached(id: StreamId): EntryRun | undefined {
    return this.#cache?.get(id)
  }

  get cache(): EntryCache {
    return (this.#cache ??= new EntryCache(this.#metadata.rows.cache))
  }

  /**
   * Prepares get() for an entry whose neighbours will be needed much later. If its page stays outside the page cache,
   * `cache` takes the entries whose indexes `select` gives. A page that cannot be read yet goes into `requests`.
   */
  keep(id: StreamId, requests: Requests, select: (page: WirePage) => number[]): void {
    const tree = this.#tree
    const cursor = new DescriptorCursor(tree, requests)
    if (this.cache.has(id) || !cursor.seek(id) || cursor.node?.resident !== undefined) return
    const page = requestPage(tree, cursor, requests)
    if (page !== undefined && page.count > 1) return this.cache.add(page, select(page))
    // Any other page is cached, if it can be read now.
    if (page !== undefined || requests.missingCount === 0) tree.page(tree.nodeAt(cursor.body.block, cursor.index))
  }

  /** Reads what deleting `id` will need. Returns whether there is such an entry. */
  prepareDelete(id: StreamId): boolean {
    return this.#isAloneAndCold(id) || (this.has(id) && this.#tree.find(id) !== undefined)
  }

  #isAloneAndCold(id: StreamId): boolean {
    const coldIds = this.coldIdsAround(id)
    return coldIds?.length === 1 && equalIds(coldIds[0], id)
  }

  /** Removes the entry without reading it, if it fills a cold page. Returns whether it did. */
  deleteUnread(id: StreamId): boolean {
    if (!this.#isAloneAndCold(id)) return false
    const node = this.#tree.nodeFor(id)!
    const { bodyBytes } = node
    this.#cache?.delete(id)
    this.#noteDeleted(id, 1)
    this.#tree.removeNode(node)
    this.#forgetIfEmpty()
    this.#metadata.rows.noteRemoval?.(bodyBytes, 0)
    return true
  }

  /**
   * Removes the entry ids[from], and those of the following IDs that are in its page, by one rewrite. Sets `deleted`
   * for each, and returns how many IDs it has dealt with.
   */
  deleteInPage(ids: readonly StreamId[], from: number, deleted: boolean[]): number {
    if (this.coldIdsAround(ids[from])?.some(id => equalIds(id, ids[from])) === false) return 1
    const position = this.#tree.find(ids[from])
    if (position === undefined) return 1
    const page = this.#tree.page(position.node)
    const indexes: number[] = []
    let at = from
    for (; at < ids.length; at++) {
      const index = at === from ? position.index : page.lowerBound(ids[at])
      if (index === page.count) break
      deleted[at] = page.isAt(index, ids[at])
      if (deleted[at]) indexes.push(index)
    }
    const { rows } = this.#metadata
    const isDirty = position.node.dirtyEpoch === rows.epoch
    const before = this.bodyBytes
    this.#metadata.markDirty()
    if (this.#cache !== undefined) for (const index of indexes) this.#cache.delete(page.keyAt(index))
    this.#noteDeleted(page.keyAt(indexes.at(-1)!), indexes.length)
    this.#tree.willChange(position.node).removeEach(indexes)
    this.#tree.changed(position.node)
    this.#forgetIfEmpty()
    rows.noteRemoval?.(before - this.bodyBytes, isDirty ? before - this.bodyBytes : 0)
    return at - from
  }

  /** Reads what dropFirst() will need: the index blocks up to the cut, and the one page that is cut. */
  prepareDropFirst(count: number): void {
    if (count === 0 || this.#metadata.object.isResident) return
    const tree = this.#tree
    const { blocks } = tree
    let covered = 0
    for (let left = count; covered < blocks.length && left > 0; covered++) left -= blocks[covered].count
    if (covered === 1) tree.nodeAt(blocks[0], 0)
    else this.#metadata.rows.misses.readFirst(covered, i => void tree.nodeAt(blocks[i], 0))
    const cut = tree.at(count)
    if (cut !== undefined && cut.index > 0) tree.pageToTrim(cut.node)
  }

  /** Removes the first `count` entries, after prepareDropFirst(). */
  dropFirst(count: number): void {
    const before = this.bodyBytes
    const { rows } = this.#metadata
    this.removed += count
    const discarded = dropFirstItems(this.#tree, count, rows.epoch)
    this.#forgetIfEmpty()
    rows.noteRemoval?.(before - this.bodyBytes, discarded)
  }

  #noteDeleted(lastId: StreamId, count: number): void {
    this.removed += count
    if (compareIds(lastId, this.highestDeleted) > 0) this.highestDeleted = lastId
  }

  /** After XSETID, an empty stream may reuse the IDs of trimmed entries. */
  #forgetIfEmpty(): void {
    if (this.count > 0) return
    this.#cache?.clear()
    this.emptied++
  }
}
