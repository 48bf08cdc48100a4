// The compact form of a list: four bytes of count, big-endian, then the elements as a page has them.

import { assert } from '../../base/assert.js'
import { copyBytes } from '../../base/copy-bytes.js'
import { CorruptionError } from '../../base/errors.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import { ElementPage } from '../../storage/pages/element-page.js'
import { sizedBytes, skipLength } from '../../storage/pages/length-prefix.js'
import { COLLECTION, compactBytesMax, putSized, recordOf, skipSized } from '../compact-record.js'
import { LIST_FORM } from './list-contents.js'
import type { Elements, ListContents, ChunkVisitor } from './list-contents.js'

/** An element is reached by passing those before it. */
const COUNT_MAX = 512
const COUNT_BYTES = 4
const ELEMENTS_AT = COLLECTION.BODY + COUNT_BYTES
const NO_ELEMENTS = new Uint8Array(COUNT_BYTES)

export class PackedList implements ListContents {
  readonly form = LIST_FORM.packed
  count: number

  constructor(readonly record: PackedRecord) {
    this.count = record.view.getUint32(record.at + COLLECTION.BODY)
  }

  static empty(): PackedList {
    return new PackedList(recordOf(LIST_FORM.packed, NO_ELEMENTS))
  }

  /** A copy of what encode() gave. @throws CorruptionError */
  static decode(bytes: Buffer, what: string): PackedList {
    if (bytes.length < COUNT_BYTES) throw new CorruptionError(`${what} is cut off`)
    try {
      ElementPage.decode(bytes.subarray(COUNT_BYTES), bytes.readUInt32BE(0))
    } catch (error) {
      if (error instanceof CorruptionError) throw new CorruptionError(`${what}: ${error.message}`, { cause: error })
      throw error
    }
    return new PackedList(recordOf(LIST_FORM.packed, bytes))
  }

  get memoryBytes(): number {
    return this.record.length
  }

  /** True when it stays compact with another element of `length` bytes. */
  hasRoom(length: number, bytesMax = 0): boolean {
    const bytes = this.record.length - ELEMENTS_AT + sizedBytes(length)
    return this.count < COUNT_MAX && bytes <= compactBytesMax(bytesMax)
  }

  at(index: number): Buffer {
    return elementAt(this.record.bytes, this.#placeOf(index))
  }

  insert(index: number, value: Buffer): void {
    this.#splice(index, index, value)
  }

  replace(index: number, value: Buffer): void {
    this.#splice(index, index + 1, value)
  }

  removeRange(from: number, to: number): void {
    this.#splice(from, to, undefined)
  }

  visit(from: number, to: number, _backwards: boolean, visitor: ChunkVisitor): void {
    if (from >= to) return
    const { bytes } = this.record
    const places = [this.#placeOf(from)]
    while (places.length < to - from) places.push(skipSized(bytes, places[places.length - 1]))
    visitor(new PackedElements(bytes, places), 0, places.length)
  }

  encode(): Buffer {
    return this.record.slice(COLLECTION.BODY)
  }

  /** Where an element lies in `record.bytes`. */
  #placeOf(index: number, from = 0, fromAt = this.record.at + ELEMENTS_AT): number {
    const { record } = this
    assert(index >= from && index <= this.count, 'an index lies within the list')
    if (index === this.count) return record.at + record.length
    let at = fromAt
    for (let i = from; i < index; i++) at = skipSized(record.bytes, at)
    return at
  }

  /** Replaces elements [from, to) with one or none. */
  #splice(from: number, to: number, value: Buffer | undefined): void {
    const { record } = this
    const at = this.#placeOf(from)
    const removed = this.#placeOf(to, from, at) - at
    const target = record.splice(at - record.at, removed, value === undefined ? 0 : sizedBytes(value.length))
    if (value !== undefined) putSized(record.bytes, target, value)
    this.count += Number(value !== undefined) - (to - from)
    record.view.setUint32(record.at + COLLECTION.BODY, this.count)
  }
}

class PackedElements implements Elements {
  constructor(
    readonly bytes: Buffer,
    readonly places: readonly number[],
  ) {}

  at(index: number): Buffer {
    return elementAt(this.bytes, this.places[index])
  }

  is(index: number, value: Buffer): boolean {
    const { bytes } = this
    const from = skipLength(bytes, this.places[index])
    if (skipSized(bytes, this.places[index]) - from !== value.length) return false
    for (let i = value.length - 1; i >= 0; i--) if (bytes[from + i] !== value[i]) return false
    return true
  }
}

/** A copy. */
function elementAt(bytes: Buffer, at: number): Buffer {
  const from = skipLength(bytes, at)
  const element = Buffer.allocUnsafe(skipSized(bytes, at) - from)
  copyBytes(bytes, from, from + element.length, element, 0)
  return element
}
