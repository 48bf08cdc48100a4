// A page of stream entries kept as the RESP bytes a reader receives, so that a read is a slice and no work.
// bytes[start, used) holds the entries; behind `used` is room for more.
// Invariant, on which replies rest that hold slices of `bytes`: bytes in [0, used) of a buffer never change once it was
// handed out. Appends go into the room behind; removal from the front moves `start`; every other change makes a new
// buffer first; removal from the end gives up the room behind.
// A page that was only appended to, trimmed and checkpointed lies in a reusable block of the arena. Whatever else is
// asked of it moves it to a buffer of its own first.

import { assert } from '../../base/assert.js'
import { copyIntoView, targetView } from '../../base/copy-bytes.js'
import { CorruptionError } from '../../base/errors.js'
import type { StreamId } from '../../base/stream-id.js'
import { BLOCK_BYTES_MAX } from '../cache/page-arena.js'
import type { PageArena, Slab } from '../cache/page-arena.js'
import { slabBytes } from './slab-allocator.js'
import { PAGE_KIND, type Page, type PageCodec } from './page.js'
import { FILLED_BYTES_MAX, WIRE_BODY_BYTES_MAX } from './page-fill.js'
import { PageImage } from './page-row.js'
import { streamIdKey } from './stream-id-key.js'
import { applyWireChanges } from './wire-changes.js'
import { ENTRY_HEADER_BYTES_MAX, EntryCursor, putEntryHeader, putEntryHeaderWords } from './wire-entry.js'
import { WireIndex } from './wire-index.js'

export { WIRE_BODY_BYTES_MAX } from './page-fill.js'

/** Few sizes: among free pieces of all sizes the allocator searches for tens of milliseconds. */
const CAPACITIES = [
  256,
  512,
  1024,
  2048,
  4096,
  8192,
  WIRE_BODY_BYTES_MAX,
  20_480,
  24_576,
  32_768,
  40_960,
  FILLED_BYTES_MAX,
]
const OBJECT_BYTES = 200
const RELEASED = -1
const NO_BYTES = Buffer.alloc(0)

export class WirePage implements Page<StreamId> {
  #bytes: Buffer
  /** Where #bytes are the arena's; then the block begins at #blockAt. */
  #slab: Slab | undefined = undefined
  #blockAt = 0
  /** Offset of the first entry. */
  start = 0
  /** Offset behind the last entry. */
  used: number
  /** Offset behind the room for more; RELEASED after release(). */
  #limit: number
  count: number
  #index: WireIndex | undefined = undefined
  /** The page has made its buffer and its index itself, and has handed out neither since. */
  #isPrivate = false

  constructor(bytes: Buffer, count: number) {
    this.#bytes = bytes
    this.used = bytes.length
    this.#limit = bytes.length
    this.count = count
  }

  /** The entries in bytes[start, used), to be read only. */
  static indexed(bytes: Buffer, start: number, used: number, index: WireIndex): WirePage {
    const page = new WirePage(bytes, index.count)
    page.start = start
    page.used = page.#limit = used
    page.#index = index
    return page
  }

  get bytes(): Buffer {
    this.own()
    this.#isPrivate = false
    return this.#bytes
  }

  get arena(): PageArena | undefined {
    return this.#slab?.arena
  }

  get bodyBytes(): number {
    return this.used - this.start
  }

  /** The index is counted as a quarter of a page whether it is there or not: it comes and goes with reads. */
  get memoryBytes(): number {
    const capacity = this.#slab === undefined ? this.#bytes.length : this.#limit - this.#blockAt
    return capacity + (Math.min(capacity, WIRE_BODY_BYTES_MAX) >>> 2) + OBJECT_BYTES
  }

  /** Whether an entry whose fields take `fieldBytes` fits without the page growing over `bodyBytesMax`. */
  fits(fieldBytes: number, bodyBytesMax = WIRE_BODY_BYTES_MAX): boolean {
    return this.used - this.start + ENTRY_HEADER_BYTES_MAX + fieldBytes <= bodyBytesMax
  }

  /** Whether it fits without the page taking more memory. */
  hasRoom(fieldBytes: number): boolean {
    return this.used + ENTRY_HEADER_BYTES_MAX + fieldBytes <= this.#limit
  }

  /** Makes room for a body of `bytes` at once, so that it is not copied from buffer to buffer while it grows. */
  reserve(arena?: PageArena, bytes = WIRE_BODY_BYTES_MAX): void {
    if (this.#limit - this.start < bytes) this.#grow(bytes - this.bodyBytes, arena)
  }

  /**
   * Adds an entry behind all others; its ID must be above theirs. `fields[from, to)` is the RESP of its fields and
   * values ('$1\r\nf\r\n$1\r\nv\r\n…'), copied.
   * @param arena where it may find more room; then release() must be called at its end
   */
  append(id: StreamId, pairs: number, fields: Buffer, from: number, to: number, arena?: PageArena): void {
    const needed = ENTRY_HEADER_BYTES_MAX + to - from
    if (this.used + needed > this.#limit) this.#grow(needed, arena)
    const bytes = this.#bytes
    const view = this.#slab?.view ?? targetView(bytes)
    const at =
      view === undefined
        ? putEntryHeader(bytes, this.used, id, pairs)
        : putEntryHeaderWords(bytes, view, this.used, id, pairs)
    if (this.#index !== undefined) this.#index.push(this.used, id)
    this.used = copyIntoView(fields, from, to, bytes, view, at)
    this.count++
  }

  /** Bytes that appendEncoded() can take. */
  encodedRoom(bodyBytesMax = WIRE_BODY_BYTES_MAX): number {
    return Math.min(this.#limit, this.start + bodyBytesMax) - this.used
  }

  /** As append(), of `count` complete entries. */
  appendEncoded(entries: Buffer, from: number, to: number, count: number): void {
    assert(to - from <= this.encodedRoom(FILLED_BYTES_MAX), 'the entries fit')
    this.used += entries.copy(this.#bytes, this.used, from, to)
    this.count += count
    this.#index = undefined
  }

  lowerBound(id: StreamId): number {
    return this.index().lowerBound(id)
  }

  keyAt(index: number): StreamId {
    return this.index().keyAt(index)
  }

  isAt(index: number, id: StreamId): boolean {
    return this.compareAt(index, id) === 0
  }

  /** Sign of (the ID of entry `index`) minus `id`. */
  compareAt(index: number, id: StreamId): number {
    return this.index().compareAt(index, id)
  }

  /** Where entry `index` begins in `bytes`; `used` for the count. */
  offsetOf(index: number): number {
    this.own()
    if (index === 0) return this.start // asked for by every read of whole pages, which need no index
    return index < this.count ? this.index().offsetAt(index) : this.used
  }

  /** Where entry `index` ends in `bytes`. */
  endOf(index: number): number {
    return this.offsetOf(index + 1)
  }

  /** @throws CorruptionError when the page was read from disk and its bytes are no entries */
  index(): WireIndex {
    return (this.#index ??= WireIndex.scan(this.bytes, this.start, this.used, this.count))
  }

  /** Entries [from, to) without a copy, to be read only. */
  view(from: number, to: number): WirePage {
    return WirePage.indexed(this.bytes, this.offsetOf(from), this.offsetOf(to), this.index().view(from, to))
  }

  /** Returns the end of the copy. The page stays where it is. */
  copyBodyTo(target: Buffer, at: number): number {
    assert(this.#limit !== RELEASED, 'a page that is copied was not released')
    return at + this.#bytes.copy(target, at, this.start, this.used)
  }

  indexAtBytes(bytes: number): number {
    this.own()
    const limit = this.start + bytes
    return this.used <= limit ? this.count : Math.max(0, this.index().indexAtOffset(limit + 1) - 1)
  }

  removeRange(from: number, to: number): void {
    assert(from >= 0 && to <= this.count, 'the entries to remove are there')
    if (from >= to) return
    if (from === 0 && to < this.count && this.#slab !== undefined) return this.#trimInArena(to)
    this.own()
    const removed = to - from
    if (from === 0) {
      this.start = this.offsetOf(to)
      this.#index?.dropFirst(removed)
    } else if (to === this.count) {
      this.used = this.offsetOf(from)
      this.#limit = this.used
      this.#index?.dropLast(removed)
    } else {
      this.#cut(from, to)
    }
    this.count -= removed
    if (this.count === 0) this.#reset(NO_BYTES, undefined)
  }

  /** Removes the entries at these indexes, which ascend. The rest is copied once. */
  removeEach(indexes: readonly number[]): void {
    const [first, last] = [indexes[0], indexes[indexes.length - 1]]
    if (last - first === indexes.length - 1) return this.removeRange(first, last + 1)
    this.own()
    const index = this.index()
    const removedBytes = indexes.reduce((sum, at) => sum + this.endOf(at) - this.offsetOf(at), 0)
    const bytes = Buffer.allocUnsafe(this.bodyBytes - removedBytes)
    const rest = new WireIndex(this.count - indexes.length)
    for (let [i, from, used] = [0, 0, 0]; i <= indexes.length; from = indexes[i++] + 1) {
      const to = indexes[i] ?? this.count
      if (from === to) continue
      rest.append(index, used - this.offsetOf(from), from, to)
      used += this.#bytes.copy(bytes, used, this.offsetOf(from), this.endOf(to - 1))
    }
    this.count -= indexes.length
    this.#reset(bytes, rest)
  }

  splitOff(at: number): WirePage {
    const offset = this.offsetOf(at)
    const right = new WirePage(Buffer.from(this.#bytes.subarray(offset, this.used)), this.count - at)
    right.#index = this.#index?.slice(at, this.count, -offset)
    this.removeRange(at, this.count)
    return right
  }

  absorb(next: WirePage): void {
    const index = this.#index !== undefined ? next.index() : undefined
    if (this.used + next.bodyBytes > this.#limit) this.#grow(next.bodyBytes)
    next.bytes.copy(this.#bytes, this.used, next.start, next.used)
    if (index !== undefined) this.#index?.append(index, this.used - next.start)
    this.used += next.bodyBytes
    this.count += next.count
  }

  encodeBody(): Buffer {
    return this.bytes.subarray(this.start, this.used)
  }

  /** Valid until the page changes. The page stays where it is. */
  peekBody(): Buffer {
    return this.#bytes.subarray(this.start, this.used)
  }

  borrowImage(kind: number): PageImage {
    this.#isPrivate = false
    return new PageImage(kind, this.count, this.#bytes, this.start, this.used)
  }

  /** Of a page whose bytes are only borrowed. */
  moveInto(arena: PageArena): void {
    this.#grow(0, arena)
  }

  own(): void {
    if (this.#slab === undefined) return
    assert(this.#limit !== RELEASED, 'a page that is read was not released')
    this.#moveTo(slabBytes(this.#limit - this.#blockAt))
  }

  /** Unless it is clean, its bytes stay as they are for a checkpoint that is being encoded. */
  release(isClean = false): void {
    const slab = this.#slab
    if (slab === undefined) return
    assert(this.#limit !== RELEASED, 'a page is released once')
    slab.arena.free(slab, this.#blockAt, isClean)
    this.#limit = RELEASED
  }

  /** A page that is trimmed unread is about to go, and worth neither a buffer nor an index. */
  #trimInArena(entries: number): void {
    assert(this.#limit !== RELEASED, 'a page that is trimmed was not released')
    const cursor = new EntryCursor(this.#bytes, this.start, this.used)
    for (let i = 0; i < entries; i++) cursor.next()
    this.start = cursor.at
    this.count -= entries
  }

  /** Takes entries out of the middle. */
  #cut(from: number, to: number): void {
    const index = this.index()
    const head = index.offsetAt(from)
    const tail = index.offsetAt(to)
    if (this.#isPrivate && 2 * (this.bodyBytes - (tail - head)) > this.#bytes.length) {
      this.#bytes.copyWithin(head, tail, this.used)
      this.used -= tail - head
      return index.removeRange(from, to, head - tail)
    }
    const bytes = Buffer.allocUnsafe(this.bodyBytes - (tail - head))
    const kept = this.#bytes.copy(bytes, 0, this.start, head)
    this.#bytes.copy(bytes, kept, tail, this.used)
    const rest = index.slice(0, from, -this.start)
    rest.append(index.slice(to, this.count, 0), kept - tail)
    this.#reset(bytes, rest)
  }

  /** Its entries are all of `bytes` now, which are new. */
  #reset(bytes: Buffer, index: WireIndex | undefined): void {
    this.#bytes = bytes
    this.start = 0
    this.used = this.#limit = bytes.length
    this.#index = index
    this.#isPrivate = true
  }

  /** Moves the entries to where there is room for at least `bytes` more. One that was searched will be again. */
  #grow(bytes: number, arena?: PageArena): void {
    const needed = this.bodyBytes + bytes
    if (arena === undefined || this.#index !== undefined || needed > BLOCK_BYTES_MAX) {
      return this.#moveTo(slabBytes(CAPACITIES.find(size => size >= needed) ?? needed))
    }
    const slab = arena.slabFor(needed)
    const capacity = needed > WIRE_BODY_BYTES_MAX ? slab.blockBytes : Math.min(slab.blockBytes, WIRE_BODY_BYTES_MAX)
    this.#moveTo(slab.bytes, arena.take(slab), capacity, slab)
  }

  #moveTo(bytes: Buffer, at = 0, capacity = bytes.length, slab?: Slab): void {
    const { start, used } = this
    if (used > start) this.#bytes.copy(bytes, at, start, used)
    this.release()
    if (at !== start) this.#index?.shift(at - start)
    this.#bytes = bytes
    this.#slab = slab
    this.start = this.#blockAt = at
    this.used = at + used - start
    this.#limit = at + capacity
  }
}

export const wireCodec: PageCodec<StreamId, WirePage> = {
  kind: PAGE_KIND.wire,
  bodyBytesMax: WIRE_BODY_BYTES_MAX,
  filledBytesMax: FILLED_BYTES_MAX,
  ...streamIdKey,
  empty: () => new WirePage(NO_BYTES, 0),
  /** The entries are checked when they are looked for one by one; whole pages are served as the checksum found them. */
  decode(body, count, arena) {
    if (count === 0 || body.length === 0) throw new CorruptionError('wire page without entries')
    const page = new WirePage(body, count)
    if (arena !== undefined) page.moveInto(arena)
    return page
  },
  restOf(body, count, bodyBytes) {
    WireIndex.scan(body, body.length - bodyBytes, body.length, count)
    const rest = slabBytes(bodyBytes)
    body.copy(rest, 0, body.length - bodyBytes)
    return rest
  },
  applyChanges: applyWireChanges,
}
