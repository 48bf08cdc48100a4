// A small string: a cursor over a record that holds its bytes and nothing else. It never changes form by itself: a
// command that would take it beyond packed-max-bytes promotes it first.

import { assert } from '../../base/assert.js'
import { copyIntoView, latin1Of, putLatin1 } from '../../base/copy-bytes.js'
import { readInt64 } from '../../base/numbers.js'
import { PackedRecord } from '../../storage/packed/packed-record.js'
import type { Rows } from '../../storage/rows.js'
import { PACKED_VALUE_BYTES } from '../collection-value.js'
import type { KeyValue } from '../key-value.js'
import { encodingOf, STRING_FORMS, TEXT_BYTES_MAX } from './string-form.js'
import type { StringForm } from './string-form.js'

/** Makes the form with a row of its own, which in turn makes this one. */
type MakeRow = (rows: Rows, content: Buffer, form: StringForm) => KeyValue

export class PackedString implements KeyValue {
  readonly type = 'string'
  readonly object = undefined
  readonly #rows: Rows
  readonly #makeRow: MakeRow
  #form: StringForm

  constructor(
    rows: Rows,
    readonly record: PackedRecord,
    form: StringForm,
    makeRow: MakeRow,
  ) {
    this.#rows = rows
    this.#form = form
    this.#makeRow = makeRow
  }

  /** A record with a copy of `content`. */
  static recordOf(content: string | Buffer): PackedRecord {
    const record = PackedRecord.scratch(content.length)
    put(content, record, record.at)
    return record
  }

  get reloadHint(): number {
    return STRING_FORMS.indexOf(this.#form)
  }

  get encoding(): string {
    return encodingOf(this.#form, this)
  }

  get length(): number {
    assert(!this.record.isClosed, 'a closed cursor is not read')
    return this.record.length
  }

  /** As StringValue.content(). */
  content(): string | Buffer {
    const { bytes, at } = this.record
    return this.length <= TEXT_BYTES_MAX ? latin1Of(bytes, at, at + this.length) : this.record.slice()
  }

  /** A view, not to be changed; good until the value changes or the command ends. */
  bytes(): Buffer {
    const { bytes, at } = this.record
    return bytes.subarray(at, at + this.length)
  }

  /** As StringValue.int64(). */
  int64(): number | bigint | undefined {
    const { bytes, at } = this.record
    return readInt64(bytes, at, at + this.length)
  }

  /** Replaces everything with a copy of `content`. */
  assign(content: string | Buffer, form: StringForm = 'auto'): void {
    put(content, this.record, this.record.splice(0, this.length, content.length))
    this.#form = form
  }

  /** Adds a copy of `tail` at the end; returns the new length. */
  append(tail: Buffer): number {
    return this.overwrite(this.length, tail)
  }

  /** Writes a copy of `chunk` at `offset`, with zeros up to there; returns the new length. */
  overwrite(offset: number, chunk: Buffer): number {
    this.#extend(offset + chunk.length)
    put(chunk, this.record, this.record.at + offset)
    return this.length
  }

  /** Sets one bit, counted from the most significant of the first byte; returns the old one. */
  setBit(offset: number, bit: number): number {
    this.#extend((offset >>> 3) + 1)
    const { bytes } = this.record
    const at = this.record.at + (offset >>> 3)
    const mask = 0x80 >>> (offset & 7)
    const old = (bytes[at] & mask) === 0 ? 0 : 1
    bytes[at] = bit === 1 ? bytes[at] | mask : bytes[at] & ~mask
    return old
  }

  /** Before a change in place: fills up to `length` with zeros. */
  #extend(length: number): void {
    const added = Math.max(length - this.length, 0)
    const at = this.record.splice(this.length, 0, added)
    if (added > 0) this.record.bytes.fill(0, at, at + added)
    this.#form = 'raw'
  }

  paged(): KeyValue {
    const content = Buffer.allocUnsafeSlow(this.length)
    content.set(this.bytes())
    return this.#makeRow(this.#rows, content, this.#form)
  }

  copy(): PackedString {
    return new PackedString(this.#rows, this.record.copy(), this.#form, this.#makeRow)
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    feed(this.record.slice())
  }

  memoryUsage(): number {
    return PACKED_VALUE_BYTES + this.length
  }

  /** Any bytes are a string. */
  check(): void {}

  salvaged(): KeyValue {
    return this.copy()
  }

  unload(): boolean {
    return true
  }

  drop(): void {}
}

function put(content: string | Buffer, { bytes, view }: PackedRecord, at: number): void {
  if (typeof content === 'string') putLatin1(content, bytes, at)
  else copyIntoView(content, 0, content.length, bytes, view, at)
}
