// What the compact forms of collections share. Each is a cursor over a record that holds a version, the form, and then
// the items; the same bytes are a packed record or the row of an object in Heads.

import { copyBytes, latin1Of, putLatin1 } from '../base/copy-bytes.js'
import { PackedRecord } from '../storage/packed/packed-record.js'
import { lengthAt, putLength, skipLength, sizedBytes } from '../storage/pages/length-prefix.js'

export const COLLECTION_VERSION = 1
export const COLLECTION = { VERSION: 0, FORM: 1, BODY: 2 } as const
/** A compact form that Redis does not bound may always grow to here: its row fits one page of LMDB. */
const COMPACT_BYTES_MIN = 3_900

/** Part of a buffer that is valid while the command runs. Cheaper to make than a Buffer or a string. */
export class BorrowedBytes {
  constructor(
    readonly bytes: Buffer,
    readonly from: number,
    readonly length: number,
  ) {}
}

export function owned<T>(content: T | BorrowedBytes): T | string {
  return content instanceof BorrowedBytes
    ? latin1Of(content.bytes, content.from, content.from + content.length)
    : content
}

/** How far a compact form that Redis does not bound may grow. */
export function compactBytesMax(packedBytesMax: number): number {
  return Math.max(packedBytesMax, COMPACT_BYTES_MIN)
}

/** @param body copied */
export function recordOf(form: number, body: Uint8Array): PackedRecord {
  const record = PackedRecord.scratch(COLLECTION.BODY + body.length)
  const { bytes, at } = record
  bytes[at + COLLECTION.VERSION] = COLLECTION_VERSION
  bytes[at + COLLECTION.FORM] = form
  if (body.length === 1) bytes[at + COLLECTION.BODY] = body[0]
  else bytes.set(body, at + COLLECTION.BODY)
  return record
}

export function formOf({ bytes, at }: PackedRecord): number {
  return bytes[at + COLLECTION.FORM]
}

export function setForm(record: PackedRecord, form: number): void {
  if (formOf(record) === form) return
  record.willChange()
  record.bytes[record.at + COLLECTION.FORM] = form
}

/** The body of a form that begins with a varint count, while it is empty. */
export const NO_ITEMS = Uint8Array.of(0)

export function countOf({ bytes, at }: PackedRecord): number {
  return lengthAt(bytes, at + COLLECTION.BODY)
}

/** Where the items after that count begin in `record.bytes`. */
export function firstItemAt({ bytes, at }: PackedRecord): number {
  return skipLength(bytes, at + COLLECTION.BODY)
}

/** May move the items. */
export function setCount(record: PackedRecord, count: number): void {
  const before = firstItemAt(record) - record.at - COLLECTION.BODY
  const at = record.splice(COLLECTION.BODY, before, sizedBytes(count) - count)
  putLength(record.bytes, at, count)
}

/** Where the sized bytes at `at` end. */
export function skipSized(bytes: Buffer, at: number): number {
  const first = bytes[at]
  return first < 128 ? at + 1 + first : skipLength(bytes, at) + lengthAt(bytes, at)
}

export function sizedText(bytes: Buffer, at: number): string {
  return latin1Of(bytes, skipLength(bytes, at), skipSized(bytes, at))
}

export function isSizedText(bytes: Buffer, at: number, text: string): boolean {
  const { length } = text
  if (lengthAt(bytes, at) !== length) return false
  const from = skipLength(bytes, at)
  // Names often share a prefix.
  for (let i = length - 1; i >= 0; i--) if (bytes[from + i] !== text.charCodeAt(i)) return false
  return true
}

/** The sign of the sized bytes at `at` minus `text`. */
export function compareSizedText(bytes: Buffer, at: number, text: string): number {
  const length = lengthAt(bytes, at)
  const from = skipLength(bytes, at)
  for (let i = 0, end = Math.min(length, text.length); i < end; i++) {
    const difference = bytes[from + i] - text.charCodeAt(i)
    if (difference !== 0) return difference
  }
  return length - text.length
}

/** Returns where it ends. */
export function putSized(bytes: Buffer, at: number, content: string | Buffer | BorrowedBytes): number {
  const from = putLength(bytes, at, content.length)
  if (typeof content === 'string') return putLatin1(content, bytes, from)
  if (content instanceof BorrowedBytes)
    copyBytes(content.bytes, content.from, content.from + content.length, bytes, from)
  else bytes.set(content, from)
  return from + content.length
}
