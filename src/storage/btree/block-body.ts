// The descriptors of one index block, in order. A descriptor stays in the block's bytes until its page is loaded or
// changed, and only then gets an object (PageNode).
//
// Invariants: (1) the node in slot i has index i and this body; (2) a descriptor that changes has a node.

import { assert } from '../../base/assert.js'
import { ByteReader } from '../pages/byte-reader.js'
import { ByteWriter } from '../pages/byte-writer.js'
import { FILTER_MEMORY_BYTES } from '../pages/key-filter.js'
import type { Page } from '../pages/page.js'
import type { DescriptorBlock } from './descriptor-block.js'
import {
  compareSeparator,
  copyDescriptors,
  countAt,
  DESCRIPTOR_BYTES_EXPECTED,
  descriptorCount,
  readDescriptor,
  scanDescriptors,
  separatorAt,
} from './encoded-descriptors.js'
import type { Descriptor } from './encoded-descriptors.js'
import { PageNode } from './page-node.js'

/** With 16-byte keys a full block is just under 4,096 bytes on disk. */
export const NODES_PER_BLOCK_MAX = 128
/** A tree of at most this many pages keeps its descriptors in the root. */
export const NODES_INLINE_MAX = 8
/** The estimated memory of a node, its key and its array slots. */
const NODE_MEMORY_BYTES = 300
const SLOT_BYTES = 8

/** A node, or the number of a descriptor in the encoded bytes. */
type Slot<K, P extends Page<K>> = PageNode<K, P> | number

const NO_BYTES = Buffer.alloc(0)
const NO_NUMBERS: number[] = []
/** Shared by all bodies without a node, and never changed. */
const ALL_ENCODED: number[] = Array.from({ length: NODES_PER_BLOCK_MAX }, (_, i) => i)
const scratch: Descriptor = { pageNo: 0, count: 0, bodyBytes: 0, summary: 0, deltaBytes: 0, deltaRuns: 0 }

export class BlockBody<K, P extends Page<K>> {
  length: number
  #slots: Slot<K, P>[] = ALL_ENCODED
  #nodeCount = 0
  #encoded: Buffer
  // A body with many nodes copies the item counts and separator prefixes into arrays, where a search has far fewer CPU
  // cache misses. #prefixes is empty when the codec has no prefix function.
  #counts: number[] = NO_NUMBERS
  #prefixes: number[] = NO_NUMBERS
  /** A hint, which may be out of date. */
  #lastFound = 0

  /** @param encoded the bytes from scanDescriptors(); if omitted, the body is empty */
  constructor(
    public block: DescriptorBlock<K, P>,
    encoded: Buffer = NO_BYTES,
  ) {
    this.#encoded = encoded
    this.length = encoded === NO_BYTES ? 0 : descriptorCount(encoded)
  }

  get memoryBytes(): number {
    const nodeBytes = NODE_MEMORY_BYTES + (this.block.tree.codec.filterOf === undefined ? 0 : FILTER_MEMORY_BYTES)
    return this.#encoded.length + this.#nodeCount * nodeBytes + (this.length - this.#nodeCount) * SLOT_BYTES
  }

  /** Undefined if the descriptor has no node, or if `at` is out of range. */
  nodeIfAny(at: number): PageNode<K, P> | undefined {
    const slot = this.#slots[at]
    return typeof slot === 'number' ? undefined : slot
  }

  /** The nodes that exist, in order. */
  nodes(): PageNode<K, P>[] {
    return this.#nodeCount === 0 ? [] : this.#slots.filter(slot => typeof slot !== 'number')
  }

  /** Creates the node if necessary. The caller must then call charge() on the block. */
  nodeAt(at: number): PageNode<K, P> {
    const known = this.nodeIfAny(at)
    if (known !== undefined) return known
    const node = this.detachedNodeAt(at)
    node.body = this
    node.index = at
    this.#ownSlots()[at] = node
    if (++this.#nodeCount === this.length) this.#encoded = NO_BYTES
    this.#layOutIfMany()
    return node
  }

  /** Creates a node that is not linked into the tree, for a descriptor that has no node. */
  detachedNodeAt(at: number): PageNode<K, P> {
    const { pageNo, count, bodyBytes, summary, deltaBytes, deltaRuns } = this.describe(at, scratch)
    const node = new PageNode(this.block.tree, pageNo, this.keyAt(at))
    node.count = count
    node.bodyBytes = bodyBytes
    node.summary = node.visibleSummary = summary
    node.deltaBytes = deltaBytes
    node.deltaRuns = deltaRuns
    return node
  }

  /** Returns the descriptor's node if there is one, and otherwise decodes the descriptor into `into`. */
  describe(at: number, into: Descriptor): Readonly<Descriptor> {
    assert(at >= 0 && at < this.length, 'a descriptor lies within its block')
    const slot = this.#slots[at]
    if (typeof slot !== 'number') return slot
    readDescriptor(this.#encoded, slot, this.block.tree.codec.applyChanges !== undefined, into)
    return into
  }

  /** The next page's number. At the end of the block the result is a guess, as appended pages are numbered in order. */
  pageNoAfter(at: number): number {
    return at + 1 < this.length ? this.pageNoAt(at + 1) : this.pageNoAt(at) + 1
  }

  pageNoAt(at: number): number {
    return this.describe(at, scratch).pageNo
  }

  /** The separator key of descriptor `at`. */
  keyAt(at: number): K {
    const slot = this.#slots[at]
    return typeof slot === 'number' ? this.block.tree.codec.decodeKey(separatorAt(this.#encoded, slot)) : slot.firstKey
  }

  /** The sign of the separator minus `key`. */
  compareAt(at: number, key: K): number {
    const slot = this.#slots[at]
    const { codec } = this.block.tree
    if (typeof slot !== 'number') return codec.compare(slot.firstKey, key)
    return compareSeparator(this.#encoded, slot, codec.encodeKey(key))
  }

  /** The last descriptor whose separator is <= `key`; the first when there is none. */
  indexFor(key: K): number {
    let low = 0
    let high = this.length - 1
    if (high === 0) return 0
    const prefixes = this.#prefixes
    const prefix = prefixes.length === 0 ? 0 : this.block.tree.codec.prefix!(key)
    if (prefixes.length === 0 && this.#holds(this.#lastFound, key)) return this.#lastFound
    // The last page is tried first, because most lookups of a stream ID end there.
    for (let middle = high; low < high; middle = (low + high + 1) >>> 1) {
      const isTie = prefixes.length === 0 || prefixes[middle] === prefix
      if (isTie ? this.compareAt(middle, key) <= 0 : prefixes[middle] < prefix) low = middle
      else high = middle - 1
    }
    return (this.#lastFound = low)
  }

  /** Whether `key` lies between this separator and the next. A command often looks for one key several times. */
  #holds(at: number, key: K): boolean {
    return at + 1 < this.length && this.compareAt(at, key) <= 0 && this.compareAt(at + 1, key) > 0
  }

  /** Items in descriptors [0, at). */
  countBefore(at: number): number {
    let sum = 0
    for (let i = 0; i < at; i++) sum += this.#countAt(i)
    return sum
  }

  /** The descriptor with the item of `rank`, which must exist, and that item's index in its page. */
  placeOf(rank: number): { at: number; index: number } {
    let index = rank | 0
    let at = 0
    for (let count = this.#countAt(0); index >= count; count = this.#countAt(++at)) index -= count
    return { at, index }
  }

  /** The first descriptor from `from` on whose summary is <= `bound`, or -1. */
  firstWithSummaryAtMost(from: number, bound: number): number {
    for (let i = from; i < this.length; i++) if (this.describe(i, scratch).summary <= bound) return i
    return -1
  }

  /** The lowest summary of all pages. @param isVisible whether to use the nodes' visible summaries */
  summaryMin(isVisible: boolean): number {
    let lowest: number = Number.MAX_SAFE_INTEGER
    for (let i = 0; i < this.length; i++) {
      const visible = isVisible ? this.nodeIfAny(i)?.visibleSummary : undefined
      lowest = Math.min(lowest, visible ?? this.describe(i, scratch).summary)
    }
    return lowest
  }

  insert(at: number, node: PageNode<K, P>): void {
    node.body = this
    const slots = this.#ownSlots()
    this.length++
    this.#nodeCount++
    // A short array is copied at its exact length, because splice() would reserve room for seventeen more slots.
    if (this.#counts === NO_NUMBERS) this.#slots = slots.toSpliced(at, 0, node)
    else {
      const { codec } = node.tree
      slots.splice(at, 0, node)
      this.#counts.splice(at, 0, node.count)
      if (codec.prefix !== undefined) this.#prefixes.splice(at, 0, codec.prefix(node.firstKey))
    }
    this.#renumber(at)
    this.#layOutIfMany()
  }

  remove(at: number): void {
    this.#changed(at)
    this.#slots.splice(at, 1)
    this.length--
    this.#nodeCount--
    this.#renumber(at)
    if (this.#counts === NO_NUMBERS) return
    this.#counts.splice(at, 1)
    this.#prefixes.splice(at, 1)
  }

  /** Moves descriptors [at, end) to the end of `target`, and returns their nodes. */
  moveTo(target: BlockBody<K, P>, at: number): PageNode<K, P>[] {
    const moved = Array.from({ length: this.length - at }, (_, i) => this.nodeAt(at + i))
    while (this.length > at) this.remove(this.length - 1)
    for (const node of moved) target.insert(target.length, node)
    return moved
  }

  setSizes(at: number, count: number, bodyBytes: number): void {
    const node = this.#changed(at)
    node.count = count
    node.bodyBytes = bodyBytes
    if (this.#counts !== NO_NUMBERS) this.#counts[at] = count
  }

  setSeparator(at: number, firstKey: K): void {
    const node = this.#changed(at)
    node.firstKey = firstKey
    if (at === 0) this.block.firstKey = firstKey
    if (this.#prefixes.length > 0) this.#prefixes[at] = node.tree.codec.prefix!(firstKey)
  }

  /** Writes all descriptors as they are stored. */
  writeTo(writer: ByteWriter): void {
    const slots = this.#slots
    for (let i = 0; i < this.length;) {
      const first = slots[i++]
      if (typeof first !== 'number') {
        first.writeTo(writer)
        continue
      }
      let end = first + 1
      for (; i < this.length && slots[i] === end; i++) end++
      copyDescriptors(writer, this.#encoded, first, end)
    }
  }

  encode(): Buffer {
    const writer = new ByteWriter(this.length * DESCRIPTOR_BYTES_EXPECTED)
    this.writeTo(writer)
    return writer.done()
  }

  /** Encodes the descriptors in the form that the constructor takes. */
  toEncoded(): Buffer {
    return scanDescriptors(new ByteReader(this.encode(), 'an index block'), this.block.tree.codec, this.length).encoded
  }

  #changed(at: number): PageNode<K, P> {
    const node = this.nodeIfAny(at)
    assert(node !== undefined, 'a descriptor that changes has a node')
    return node
  }

  #countAt(at: number): number {
    if (this.#counts !== NO_NUMBERS) return this.#counts[at]
    const slot = this.#slots[at]
    return typeof slot === 'number' ? countAt(this.#encoded, slot) : slot.count
  }

  #ownSlots(): Slot<K, P>[] {
    return this.#slots === ALL_ENCODED ? (this.#slots = ALL_ENCODED.slice(0, this.length)) : this.#slots
  }

  #layOutIfMany(): void {
    if (this.#nodeCount <= NODES_INLINE_MAX || this.#counts !== NO_NUMBERS) return
    const { codec } = this.block.tree
    this.#prefixes = codec.prefix === undefined ? [] : this.#slots.map((_, i) => codec.prefix!(this.keyAt(i)))
    this.#counts = this.#slots.map((_, i) => this.#countAt(i))
  }

  #renumber(from: number): void {
    const slots = this.#slots
    for (let i = from; i < slots.length; i++) {
      const slot = slots[i]
      if (typeof slot !== 'number') slot.index = i
    }
  }
}
