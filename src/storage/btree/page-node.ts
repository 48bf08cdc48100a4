// The descriptor of one page, which is also that page's row and its item in the page cache. Only its tree changes it.
//
// Invariants: (1) a dirty node is resident, unless it was removed; (2) a resident node is in the page cache, and its
// block is loaded; (3) count, bodyBytes and the sums above them agree, except between willChange() and changed().

import { assert } from '../../base/assert.js'
import type { Compression } from '../../native/row-codec.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import { numberedKey, Row, Table, type StoreObject } from '../row.js'
import type { Evictable } from '../rows.js'
import type { ByteWriter } from '../pages/byte-writer.js'
import type { BlockBody } from './block-body.js'
import { writeDescriptor } from './encoded-descriptors.js'
import type { Page, PageCodec } from '../pages/page.js'
import type { KeyFilter } from '../pages/key-filter.js'
import type { DeltaRun } from './page-delta.js'
import type { PagePin } from './page-pin.js'
import { newPageRow, PAGE_HEADER, PageImage } from '../pages/page-row.js'
import type { ClockCache } from '../cache/page-cache.js'

/** What the rows of a tree have in common. The owner changes when the tree is cleared: see OrderedPages.clear(). */
export interface TreeIdentity<K, P extends Page<K>> {
  readonly id: number
  readonly codec: PageCodec<K, P>
  owner: StoreObject
  /** By page number: the chunk whose last bytes are that page's body, or NO_CHUNK for a page with a row of its own. */
  chunks?: number[] | undefined
  /** Nothing changes it, so a page may have two nodes at once. */
  isReadOnly?: boolean
  /** Asked for the codec whenever a page is written. */
  settings?: { readonly compression: Compression } | undefined
}

export function chunkOfPage({ chunks }: { readonly chunks?: readonly number[] | undefined }, pageNo: number): number {
  return chunks !== undefined && pageNo < chunks.length ? chunks[pageNo] : NO_CHUNK
}

export class PageNode<K, P extends Page<K>> extends Row implements Evictable {
  // The fields that every lookup reads come first, so that they share a cache line.
  usedTick = 0
  /** The page when it is resident. */
  resident: P | undefined = undefined
  /** The node's index in `body`. */
  index = -1
  body: BlockBody<K, P> | undefined = undefined
  /** Set while a reply holds the page as it is: it is copied before a change. */
  pin: PagePin<P> | undefined = undefined
  count = 0
  bodyBytes = 0
  cachedBytes = 0
  summary = 0
  /** The page's visibleSummary, in memory only: what is stored is `summary`, a looser bound. */
  visibleSummary = 0
  cacheSlot = -1
  /** The length of its delta, and in how many epochs that has grown. */
  deltaBytes = 0
  deltaRuns = 0
  /** The last run of its delta, until that is stored. */
  run: DeltaRun | undefined = undefined
  /** Only while the page is not resident, and not always then. */
  filter: KeyFilter | undefined = undefined

  constructor(
    readonly tree: TreeIdentity<K, P>,
    readonly pageNo: number,
    /** Separator: <= every key of this page, > every key of the page before. Stays when the first item is removed. */
    public firstKey: K,
  ) {
    super()
  }

  get table(): Table {
    return Table.Pages
  }

  get owner(): StoreObject {
    return this.tree.owner
  }

  override get pageOfTree(): number {
    return this.tree.id
  }

  override get compression(): Compression | undefined {
    return this.tree.settings?.compression
  }

  override get partOf(): number {
    return this.tree.id
  }

  override get partNumber(): number {
    return this.pageNo
  }

  get isChunk(): boolean {
    return chunkOfPage(this.tree, this.pageNo) !== NO_CHUNK
  }

  /** As DeltaRun.unstored. */
  get unstored(): Buffer | undefined {
    return this.run?.unstored
  }

  /** Prepares a removed or new node, which is dirty, for a new page. */
  reuse(firstKey: K): void {
    this.removed = false
    this.firstKey = firstKey
    this.count = 0
    this.bodyBytes = 0
    this.summary = 0
    this.visibleSummary = 0
  }

  /** `page` is its page from now on, and in the cache. */
  admit(page: P, cache: ClockCache): void {
    this.resident = page
    this.filter = undefined
    this.cachedBytes = page.memoryBytes
    cache.admit(this)
  }

  /** Tells the cache what its page, which is resident, takes after a change. */
  resized(cache: ClockCache): void {
    const delta = this.resident!.memoryBytes - this.cachedBytes
    if (delta === 0) return
    this.cachedBytes += delta
    cache.resized(this, delta)
  }

  /** For errors. */
  get what(): string {
    return pageName(this.tree.id, this.pageNo)
  }

  rowKey(): Buffer {
    return numberedKey(this.tree.id, this.pageNo)
  }

  writeTo(writer: ByteWriter): void {
    const { codec } = this.tree
    // A dirty page supplies its own sizes. The node of a stream's last page may be out of date until the root is
    // encoded, and after a failed checkpoint the block is encoded before the root.
    const { count, bodyBytes } = this.dirtyEpoch === 0 ? this : (this.resident ?? this)
    const { pageNo, summary, deltaBytes, deltaRuns } = this
    const descriptor = { pageNo, count, bodyBytes, summary, deltaBytes, deltaRuns }
    writeDescriptor(writer, descriptor, codec.applyChanges !== undefined, codec.encodeKey(this.firstKey))
  }

  encodeRow(): Buffer {
    const image = this.imageRow()
    return image instanceof PageImage ? image.whole() : image
  }

  override imageRow(): Buffer | PageImage {
    const page = this.resident
    assert(page !== undefined, 'a dirty page is resident')
    const { kind } = this.tree.codec
    if (page.borrowImage !== undefined) return page.borrowImage(kind)
    if (page.putBody === undefined) return new PageImage(kind, page.count, page.encodeBody(), 0, page.bodyBytes)
    const value = newPageRow(kind, page.count, page.bodyBytes)
    page.putBody(value, PAGE_HEADER.BODY)
    return value
  }

  rowBytes(): number {
    return this.bodyBytes
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0) return false
    this.filter = this.resident && this.tree.codec.filterOf?.(this.resident)
    this.owner.noteEviction()
    return this.unload()
  }

  /** As evict(), leaving nothing behind. */
  unload(): boolean {
    if (this.dirtyEpoch !== 0) return false
    this.releasePage(true)
    this.resident = undefined
    return true
  }

  override onClean(): void {
    this.resident?.arena?.cleaned(this)
  }

  /** Its tree needs the page no more. Where replies have pinned it, the last of them releases it. */
  releasePage(isClean = false): void {
    if (this.pin?.page !== this.resident) this.resident?.release?.(isClean)
    else this.pin?.takeOver()
    this.pin = undefined
  }
}

export function pageName(treeId: number, pageNo: number): string {
  return `page ${pageNo} of tree ${treeId}`
}
