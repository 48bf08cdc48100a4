// A set of 64-bit integers, eight bytes each, big-endian and ascending: Redis' intset.
// Numbers beyond 2^53 are bigints, all others numbers, so that each integer has one representation.

import { CorruptionError } from '../../base/errors.js'
import { int64Of } from '../../base/numbers.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import { COLLECTION, recordOf } from '../compact-record.js'
import { FORM } from '../hashed/fields.js'
import type { Content, Fields, TestField, VisitField } from '../hashed/fields.js'
import { getCount, putCount } from '../stream/count.js'

export const INTEGER_BYTES = 8
const NOTHING = ''
const NO_INTEGERS = new Uint8Array(0)

export class IntegerSet implements Fields {
  readonly form = FORM.integers
  count: number

  constructor(readonly record: PackedRecord) {
    this.count = (record.length - COLLECTION.BODY) / INTEGER_BYTES
  }

  static empty(): IntegerSet {
    return new IntegerSet(recordOf(FORM.integers, NO_INTEGERS))
  }

  /** A copy of what encode() gave. @throws CorruptionError */
  static decode(bytes: Buffer, what: string): IntegerSet {
    if (bytes.length % INTEGER_BYTES !== 0) throw new CorruptionError(`${what} is cut off`)
    const set = new IntegerSet(recordOf(FORM.integers, bytes))
    for (let rank = 1; rank < set.count; rank++) {
      if (set.#valueAt(rank - 1) >= set.#valueAt(rank)) throw new CorruptionError(`${what} has integers out of order`)
    }
    return set
  }

  get memoryBytes(): number {
    return this.record.length
  }

  has(field: string): boolean {
    const value = int64Of(field)
    return value !== undefined && this.#isAt(this.#lowerBound(value), value)
  }

  get(field: string): Content | undefined {
    return this.has(field) ? NOTHING : undefined
  }

  /** `field` must spell an integer; there are no values. */
  set(field: string): boolean {
    return this.add(int64Of(field)!)
  }

  add(value: number | bigint): boolean {
    const rank = this.#lowerBound(value)
    if (this.#isAt(rank, value)) return false
    const at = this.record.splice(offsetOf(rank), 0, INTEGER_BYTES)
    putCount(this.record.bytes, at, value)
    this.count++
    return true
  }

  delete(field: string): boolean {
    const value = int64Of(field)
    if (value === undefined) return false
    const rank = this.#lowerBound(value)
    if (!this.#isAt(rank, value)) return false
    this.record.splice(offsetOf(rank), INTEGER_BYTES, 0)
    this.count--
    return true
  }

  at(rank: number): string {
    return String(this.#valueAt(rank))
  }

  some(test: TestField): boolean {
    for (let rank = 0; rank < this.count; rank++) if (test(this.at(rank), NOTHING) === true) return true
    return false
  }

  /** All of it: Redis takes no notice of COUNT here either. */
  scan(_cursor: number, _count: number, visit: VisitField): number {
    for (let rank = 0; rank < this.count; rank++) visit(this.at(rank), NOTHING)
    return 0
  }

  encode(): Buffer {
    return this.record.slice(COLLECTION.BODY)
  }

  #valueAt(rank: number): number | bigint {
    return getCount(this.record.bytes, this.record.at + offsetOf(rank))
  }

  #isAt(rank: number, value: number | bigint): boolean {
    return rank < this.count && this.#valueAt(rank) === value
  }

  #lowerBound(value: number | bigint): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#valueAt(middle) < value) low = middle + 1
      else high = middle
    }
    return low
  }
}

function offsetOf(rank: number): number {
  return COLLECTION.BODY + rank * INTEGER_BYTES
}
