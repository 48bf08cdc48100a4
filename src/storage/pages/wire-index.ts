// Where the entries of a wire page begin, and their IDs. Derived from the bytes, never stored; kept up to date by the
// page once it was needed. Entries removed from the front only move `#first`.

import { CorruptionError } from '../../base/errors.js'
import { equalIdAt } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { placeEntries } from '../../native/page-items.js'
import { IdSearch } from './id-search.js'
import { EntryCursor } from './wire-entry.js'

/** A slot: the four halves of the entry's ID, most significant first, then its offset. */
const WORDS = 5
const OFFSET = 4
/** Fewer entries are parsed faster than the addon is called. */
const NATIVE_SCAN_MIN = 4

export class WireIndex extends IdSearch {
  #slots: Uint32Array
  /** Slot of entry 0. */
  #first = 0
  /** Slot behind the last entry. */
  #end = 0

  constructor(entriesExpected: number, slots: Uint32Array = new Uint32Array(entriesExpected * WORDS)) {
    super()
    this.#slots = slots
  }

  /** Uses slots [first, end) as they are, so it must not be changed. */
  static over(slots: Uint32Array, first: number, end: number): WireIndex {
    const index = new WireIndex(0, slots)
    index.#first = first
    index.#end = end
    return index
  }

  /** As over(), of its entries [from, to). */
  view(from: number, to: number): WireIndex {
    return WireIndex.over(this.#slots, this.#first + from, this.#first + to)
  }

  /**
   * Reads the `count` entries of bytes[from, to).
   * @throws CorruptionError unless they are just that, with ascending IDs
   */
  static scan(bytes: Buffer, from: number, to: number, count: number): WireIndex {
    const index = new WireIndex(count + (count >>> 3))
    if (count >= NATIVE_SCAN_MIN && placeEntries(bytes, from, to, count, index.#slots) === 0) {
      index.#end = count
      return index
    }
    const cursor = new EntryCursor(bytes, from, to)
    for (let i = 0; i < count; i++) {
      const at = cursor.at
      if (at >= to) throw new CorruptionError(`wire page has ${i} entries where ${count} are expected`)
      cursor.next()
      if (i > 0 && index.compareAt(i - 1, cursor) >= 0) throw new CorruptionError('wire page has IDs out of order')
      index.push(at, cursor)
    }
    if (cursor.at !== to) throw new CorruptionError(`wire page has more than the ${count} entries expected`)
    return index
  }

  get count(): number {
    return this.#end - this.#first
  }

  push(offset: number, id: StreamId): void {
    if (this.#end * WORDS === this.#slots.length) this.#grow(1)
    const slot = this.#end
    const at = slot * WORDS
    const slots = this.#slots
    slots[at] = id.msHi
    slots[at + 1] = id.msLo
    slots[at + 2] = id.seqHi
    slots[at + 3] = id.seqLo
    slots[at + OFFSET] = offset
    this.#end = slot + 1
  }

  offsetAt(index: number): number {
    return this.#slots[(this.#first + index) * WORDS + OFFSET]
  }

  keyAt(index: number): StreamId {
    const at = (this.#first + index) * WORDS
    const slots = this.#slots
    return { msHi: slots[at], msLo: slots[at + 1], seqHi: slots[at + 2], seqLo: slots[at + 3] }
  }

  /** Writes the IDs of entries [from, from + count) as 16 bytes each, `strideBytes` apart, from target[at] on. */
  putIds(from: number, count: number, target: DataView, at: number, strideBytes: number): void {
    const slots = this.#slots
    const end = (this.#first + from + count) * WORDS
    let to = at
    for (let half = (this.#first + from) * WORDS; half < end; half += WORDS) {
      target.setUint32(to, slots[half])
      target.setUint32(to + 4, slots[half + 1])
      target.setUint32(to + 8, slots[half + 2])
      target.setUint32(to + 12, slots[half + 3])
      to += strideBytes
    }
  }

  /** Sign of (the ID of entry `index`) minus `id`. */
  compareAt(index: number, id: StreamId): number {
    const slots = this.#slots
    const at = (this.#first + index) * WORDS
    if (slots[at] !== id.msHi) return slots[at] - id.msHi
    if (slots[at + 1] !== id.msLo) return slots[at + 1] - id.msLo
    if (slots[at + 2] !== id.seqHi) return slots[at + 2] - id.seqHi
    return slots[at + 3] - id.seqLo
  }

  /** Whether entry `index` has the ID that lies encoded in `bytes` at `at`. */
  isAt(index: number, bytes: Uint8Array, at: number): boolean {
    return equalIdAt(bytes, at, this.#slots, (this.#first + index) * WORDS)
  }

  /** First entry that begins at or behind `offset`; the count when there is none. */
  indexAtOffset(offset: number): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.offsetAt(middle) < offset) low = middle + 1
      else high = middle
    }
    return low
  }

  dropFirst(entries: number): void {
    this.#first += entries
  }

  dropLast(entries: number): void {
    this.#end -= entries
  }

  /** Removes entries [from, to), and moves the offsets of those behind them by `delta`. */
  removeRange(from: number, to: number, delta: number): void {
    const [slots, first] = [this.#slots, this.#first]
    slots.copyWithin((first + from) * WORDS, (first + to) * WORDS, this.#end * WORDS)
    this.#end -= to - from
    for (let slot = first + from; slot < this.#end; slot++) slots[slot * WORDS + OFFSET] += delta
  }

  /** Moves all offsets by `delta`, since the bytes moved to another buffer. */
  shift(delta: number): void {
    for (let slot = this.#first; slot < this.#end; slot++) this.#slots[slot * WORDS + OFFSET] += delta
  }

  /** An index of entries [from, to), whose offsets are moved by `delta`. */
  slice(from: number, to: number, delta: number): WireIndex {
    const part = new WireIndex(to - from)
    part.append(this, delta, from, to)
    return part
  }

  /** Adds entries [from, to) of `other`, whose offsets are moved by `delta`. */
  append(other: WireIndex, delta: number, from = 0, to = other.count): void {
    const entries = to - from
    if ((this.#end + entries) * WORDS > this.#slots.length) this.#grow(entries)
    const source = other.#first + from
    this.#slots.set(other.#slots.subarray(source * WORDS, (source + entries) * WORDS), this.#end * WORDS)
    for (let i = 0; i < entries; i++) this.#slots[(this.#end + i) * WORDS + OFFSET] += delta
    this.#end += entries
  }

  /** Makes room for `entries` more, and gives up the slots of entries removed from the front. */
  #grow(entries: number): void {
    const count = this.count
    const slots = new Uint32Array((count * 2 + entries) * WORDS)
    slots.set(this.#slots.subarray(this.#first * WORDS, this.#end * WORDS))
    this.#slots = slots
    this.#first = 0
    this.#end = count
  }
}
