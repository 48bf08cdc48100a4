// The compact form of a hash or set: a varint count, then each field and its value behind their lengths, in the order
// they came. `listpack` is what Redis packs too and names so; `packed` is what Redis calls a hashtable already, kept
// together here because pages of its own would cost more.

import { CorruptionError } from '../../base/errors.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import { ByteReader } from '../../storage/pages/byte-reader.js'
import { lengthAt, sizedBytes, skipLength } from '../../storage/pages/length-prefix.js'
import {
  BorrowedBytes,
  COLLECTION,
  compactBytesMax,
  countOf,
  firstItemAt,
  formOf,
  isSizedText,
  NO_ITEMS,
  putSized,
  recordOf,
  setCount,
  setForm,
  sizedText,
  skipSized,
} from '../compact-record.js'
import type { FORM, TestField, VisitField } from './fields.js'
import type { Content, Fields } from './fields.js'

/** Fields are searched one by one. */
const COUNT_MAX = 256
/** The two lengths around a field, at most for short ones. */
export const FIELD_BYTES = 4
const ABSENT = -1

export type PackedForm = typeof FORM.packed | typeof FORM.listpack

interface SliceTarget {
  slice(bytes: Buffer, from: number, to: number): void
}

export class PackedFields implements Fields {
  count: number

  constructor(readonly record: PackedRecord) {
    this.count = countOf(record)
  }

  static empty(form: PackedForm): PackedFields {
    return new PackedFields(recordOf(form, NO_ITEMS))
  }

  /** A copy of what encode() gave. @throws CorruptionError */
  static decode(form: PackedForm, bytes: Buffer, what: string): PackedFields {
    const reader = new ByteReader(bytes, what)
    const seen = new Set<string>()
    for (let left = reader.varint(); left > 0; left--) {
      const field = reader.sizedText()
      reader.skipSized()
      if (seen.size === seen.add(field).size) throw new CorruptionError(`${what} names a field twice`)
    }
    reader.end()
    return new PackedFields(recordOf(form, bytes))
  }

  get form(): PackedForm {
    return formOf(this.record) as PackedForm
  }

  set form(form: PackedForm) {
    setForm(this.record, form)
  }

  get memoryBytes(): number {
    return this.record.length
  }

  /** True when it stays compact with another `bytes` of name and value. */
  hasRoom(bytes: number, bytesMax = 0): boolean {
    return this.count < COUNT_MAX && this.record.length + bytes + FIELD_BYTES <= compactBytesMax(bytesMax)
  }

  /** Of the field's name and value; 0 when there is no such field. */
  bytesOf(field: string): number {
    const at = this.#find(field)
    const { bytes } = this.record
    return at === ABSENT ? 0 : field.length + lengthAt(bytes, skipSized(bytes, at))
  }

  has(field: string): boolean {
    return this.#find(field) !== ABSENT
  }

  get(field: string): string | undefined {
    const at = this.#find(field)
    const { bytes } = this.record
    return at === ABSENT ? undefined : sizedText(bytes, skipSized(bytes, at))
  }

  /** The value where it lies, until the next change of the record. */
  borrow(field: string): BorrowedBytes | undefined {
    const found = this.#find(field)
    if (found === ABSENT) return undefined
    const { bytes } = this.record
    const at = skipSized(bytes, found)
    return new BorrowedBytes(bytes, skipLength(bytes, at), lengthAt(bytes, at))
  }

  /** As get(), without making a string. False when there is no such field. */
  copyValue(field: string, target: SliceTarget): boolean {
    const at = this.#find(field)
    if (at !== ABSENT) copySized(this.record.bytes, skipSized(this.record.bytes, at), target)
    return at !== ABSENT
  }

  /** Each field, then its value. */
  copyAll(target: SliceTarget): void {
    const { bytes } = this.record
    for (let i = 0, at = firstItemAt(this.record); i < 2 * this.count; i++) at = copySized(bytes, at, target)
  }

  set(field: string, value: Content | BorrowedBytes): boolean {
    const { record } = this
    const at = this.#find(field)
    if (at !== ABSENT) {
      const from = skipSized(record.bytes, at)
      const target = record.splice(from - record.at, skipSized(record.bytes, from) - from, sizedBytes(value.length))
      putSized(record.bytes, target, value)
      return false
    }
    const target = record.splice(record.length, 0, sizedBytes(field.length) + sizedBytes(value.length))
    putSized(record.bytes, putSized(record.bytes, target, field), value)
    setCount(record, ++this.count)
    return true
  }

  delete(field: string): boolean {
    const { record } = this
    const at = this.#find(field)
    if (at === ABSENT) return false
    record.splice(at - record.at, skipPair(record.bytes, at) - at, 0)
    setCount(record, --this.count)
    return true
  }

  at(rank: number): string {
    if (rank >= this.count) throw new RangeError(`rank ${rank} of ${this.count} fields`)
    const { bytes } = this.record
    let at = firstItemAt(this.record)
    for (let i = 0; i < rank; i++) at = skipPair(bytes, at)
    return sizedText(bytes, at)
  }

  some(test: TestField): boolean {
    const { bytes } = this.record
    for (let i = 0, at = firstItemAt(this.record); i < this.count; i++, at = skipPair(bytes, at)) {
      if (test(sizedText(bytes, at), sizedText(bytes, skipSized(bytes, at))) === true) return true
    }
    return false
  }

  /** All of it: Redis takes no notice of COUNT here either. */
  scan(_cursor: number, _count: number, visit: VisitField): number {
    this.some((field, value) => void visit(field, value))
    return 0
  }

  encode(): Buffer {
    return this.record.slice(COLLECTION.BODY)
  }

  /** Where the field lies in `record.bytes`. */
  #find(field: string): number {
    const { bytes } = this.record
    for (let i = 0, at = firstItemAt(this.record); i < this.count; i++, at = skipPair(bytes, at)) {
      if (isSizedText(bytes, at, field)) return at
    }
    return ABSENT
  }
}

function copySized(bytes: Buffer, at: number, target: SliceTarget): number {
  const end = skipSized(bytes, at)
  target.slice(bytes, skipLength(bytes, at), end)
  return end
}

function skipPair(bytes: Buffer, at: number): number {
  return skipSized(bytes, skipSized(bytes, at))
}
