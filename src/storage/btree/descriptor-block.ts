// An index block: the descriptors of up to NODES_PER_BLOCK_MAX neighbouring pages, as one row of Table.Blocks. Its sums
// are in the root, so a search loads only the block that it needs. A tree of few pages has one inline block, which is
// part of the root.
//
// A clean block is cached as its bytes, and gets a body only when one of its pages needs a node. The cache may evict
// the body while a caller still holds one of its nodes. So the block keeps a weak reference to that body, and returns
// the same nodes while one of the nodes is still referenced. A read-only tree keeps none: the target of a new weak
// reference lives until the event loop turns, so one synchronous pass would hold the descriptors of all pages.

import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import { numberedKey, Row, Table, type StoreObject } from '../row.js'
import type { Evictable } from '../rows.js'
import { ByteReader } from '../pages/byte-reader.js'
import { PAGE_KIND, type Page } from '../pages/page.js'
import { NODES_INLINE_MAX, NODES_PER_BLOCK_MAX } from './block-body.js'
import type { BlockBody } from './block-body.js'
import { compareSeparator, DESCRIPTOR_BYTES_EXPECTED, scanDescriptors } from './encoded-descriptors.js'
import type { TreeIdentity } from './page-node.js'
import { decodePageRow, encodePageRow } from '../pages/page-row.js'
import type { ClockCache } from '../cache/page-cache.js'

/** Number of the inline block; rows begin at 1. */
export const INLINE_BLOCK_NO = 0
/** The memory of a Buffer object, without its contents. */
const BUFFER_MEMORY_BYTES = 100
/** What a block takes in memory without its descriptors. */
export const BLOCK_MEMORY_BYTES = 280

/**
 * How many pages the last block takes by appends. Its descriptors stay in memory while the tree is written to, as do
 * the sums of every other block, which are about one descriptor each. The total is least near the square root of the
 * number of pages.
 */
export function nodesOfLastBlock(pages: number): number {
  return Math.min(Math.max(Math.ceil(Math.sqrt(2 * pages)), 2 * NODES_INLINE_MAX), NODES_PER_BLOCK_MAX)
}

export class DescriptorBlock<K, P extends Page<K>> extends Row implements Evictable {
  usedTick = 0
  cacheSlot = -1
  cachedBytes = 0
  nodeCount = 0
  count = 0
  bodyBytes = 0
  /** Lower bound of the summaries of its pages. */
  summaryMin: number = Number.MAX_SAFE_INTEGER
  /** As summaryMin, of their visible summaries; in memory only. */
  visibleMin: number = Number.MAX_SAFE_INTEGER
  body: BlockBody<K, P> | undefined = undefined
  /** The encoded descriptors, while the block is cached without a body. */
  encoded: Buffer | undefined = undefined
  /** Place in the tree's list of blocks. */
  index = -1
  #evicted: WeakRef<BlockBody<K, P>> | undefined = undefined
  #firstKey!: K
  /** As codec.prefix says of its first key; 0 when it says nothing. */
  prefix!: number

  constructor(
    readonly tree: TreeIdentity<K, P>,
    readonly number: number,
    firstKey: K,
  ) {
    super()
    this.firstKey = firstKey
  }

  /** The separator of its first page. */
  get firstKey(): K {
    return this.#firstKey
  }

  set firstKey(key: K) {
    this.#firstKey = key
    this.prefix = this.tree.codec.prefix?.(key) ?? 0
  }

  get table(): Table {
    return Table.Blocks
  }

  get owner(): StoreObject {
    return this.tree.owner
  }

  override get partOf(): number {
    return this.tree.id
  }

  /** Negative, to tell it from a page. */
  override get partNumber(): number {
    return ~this.number
  }

  get inline(): boolean {
    return this.number === INLINE_BLOCK_NO
  }

  /** Whether the descriptors are in memory, as a body or as encoded bytes. */
  get isLoaded(): boolean {
    return this.body !== undefined || this.encoded !== undefined
  }

  get memoryBytes(): number {
    return this.body?.memoryBytes ?? (this.encoded === undefined ? 0 : this.encoded.length + BUFFER_MEMORY_BYTES)
  }

  rowKey(): Buffer {
    return numberedKey(this.tree.id, this.number)
  }

  encodeRow(): Buffer {
    assert(this.body !== undefined, 'a dirty block is resident')
    return encodePageRow(PAGE_KIND.descriptors, this.nodeCount, this.body.encode())
  }

  /** `body` is its body from now on, and in the cache. */
  admit(body: BlockBody<K, P>, cache: ClockCache): void {
    this.body = body
    this.encoded = this.#evicted = undefined
    this.charge(cache)
    cache.admit(this)
  }

  /** As admit(), but caches the bytes from decodeRow() instead of a body. */
  admitEncoded(encoded: Buffer, cache: ClockCache): void {
    assert(!this.isLoaded, 'a block is read while it is not in memory')
    this.encoded = encoded
    this.charge(cache)
    cache.admit(this)
  }

  /** Reports the block's current memory use to the cache. */
  charge(cache: ClockCache): void {
    if (this.inline) return
    const delta = this.memoryBytes - this.cachedBytes
    this.cachedBytes += delta
    cache.resized(this, delta)
  }

  setSums(nodeCount: number, count: number, bodyBytes: number, summaryMin: number, visibleMin = summaryMin): void {
    this.nodeCount = nodeCount
    this.count = count
    this.bodyBytes = bodyBytes
    this.summaryMin = summaryMin
    this.visibleMin = visibleMin
  }

  /** It has gained `delta` descriptors. */
  countNodes(delta: number, cache: ClockCache): void {
    this.nodeCount += delta
    this.charge(cache)
  }

  deleteRow(cache: ClockCache): void {
    assert(this.dirtyEpoch > 0, 'a block is marked dirty before it is removed')
    cache.forget(this)
    this.body = undefined
    this.removed = true
  }

  rowBytes(): number {
    return this.nodeCount * DESCRIPTOR_BYTES_EXPECTED
  }

  /** Gives up the nodes, and keeps the descriptors as bytes. */
  shrink(): boolean {
    const { body } = this
    if (body === undefined || !this.evict()) return false
    this.encoded = body.toEncoded()
    this.cachedBytes = this.memoryBytes
    return true
  }

  evict(): boolean {
    const { body } = this
    if (this.dirtyEpoch !== 0 || !this.isLoaded) return false
    for (let i = 0; i < (body?.length ?? 0); i++) {
      const node = body!.nodeIfAny(i)
      if (node !== undefined && (node.resident !== undefined || node.run !== undefined)) return false
    }
    if (body !== undefined && this.tree.isReadOnly !== true) {
      // PageTree.unhide() does not reach an evicted body, so a revived body must have nothing hidden.
      for (const node of body.nodes()) node.visibleSummary = node.summary
      this.#evicted = new WeakRef(body)
    }
    this.body = this.encoded = undefined
    return true
  }

  /** The body that was evicted, if somebody still holds a node of it. */
  revived(): BlockBody<K, P> | undefined {
    const body = this.#evicted?.deref()
    this.#evicted = undefined
    return body
  }

  /** The bytes for a BlockBody. @throws CorruptionError when the row contradicts itself or the sums in the root */
  decodeRow(value: Buffer | undefined): Buffer {
    const { id, codec } = this.tree
    const what = `descriptor block ${this.number} of tree ${id}`
    const reader = new ByteReader(decodePageRow(value, PAGE_KIND.descriptors, this.nodeCount, what), what)
    const { encoded, count, bodyBytes } = scanDescriptors(reader, codec, this.nodeCount)
    reader.end()
    if (this.nodeCount === 0 || compareSeparator(encoded, 0, codec.encodeKey(this.firstKey)) !== 0) {
      throw new CorruptionError(`${what} does not begin where the root says`)
    }
    if (count !== this.count || bodyBytes !== this.bodyBytes) {
      throw new CorruptionError(`${what} does not hold what the root says`)
    }
    return encoded
  }
}
