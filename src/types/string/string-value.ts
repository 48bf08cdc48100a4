// A string that is not in chunks. Its bytes are a packed record, or a row if it is too long for that. It never changes
// form by itself: a command that would take it beyond packed-max-bytes promotes it first.

import { CHUNK_BYTES } from '../../base/allocation.js'
import { assert } from '../../base/assert.js'
import { copyIntoView, latin1Of, putLatin1 } from '../../base/copy-bytes.js'
import { unlessCorrupt } from '../../base/errors.js'
import { int64Of, readInt64 } from '../../base/numbers.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import { PackedRecord } from '../../storage/packed/packed-record.js'
import { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { PACKED_VALUE_BYTES } from '../collection-value.js'
import { packedBytesMax } from '../key-value.js'
import type { KeyValue, TypeSpec } from '../key-value.js'
import { ROW_OBJECT_BYTES, StringRow, TEXT_BYTES_MAX } from './string-row.js'

/** '-9223372036854775808'. */
const INT64_CHARS_MAX = 20
const EMBSTR_BYTES_MAX = 44

/**
 * How the content came about, which only OBJECT ENCODING shows: set by a client, computed as text (never 'int'), or
 * changed in place (always 'raw'). It is not durable, as in Redis.
 */
export type StringForm = 'auto' | 'text' | 'raw'
/** By reload hint. */
const FORMS: readonly StringForm[] = ['auto', 'text', 'raw']

const oneByte = Buffer.alloc(1)

export class StringValue implements KeyValue {
  readonly type = 'string'

  /** Exactly one of `record` and `row` is given. */
  constructor(
    private readonly rows: Rows,
    readonly record: PackedRecord | undefined,
    readonly row: StringRow | undefined,
    private form: StringForm,
  ) {}

  /** A new value in a row, which takes ownership of `content`. */
  static create(rows: Rows, content: string | Buffer, form: StringForm = 'auto'): StringValue {
    return new StringValue(rows, undefined, StringRow.create(rows, content), form)
  }

  get object(): StoreObject | undefined {
    return this.row?.owner
  }

  get reloadHint(): number {
    return FORMS.indexOf(this.form)
  }

  get encoding(): string {
    if (this.form === 'raw') return 'raw'
    if (this.form === 'auto' && this.length <= INT64_CHARS_MAX && this.int64() !== undefined) return 'int'
    return this.length <= EMBSTR_BYTES_MAX ? 'embstr' : 'raw'
  }

  get length(): number {
    if (this.record === undefined) return this.row!.content().length
    assert(!this.record.isClosed, 'a closed cursor is not read')
    return this.record.length
  }

  /** A latin1 string if it is short, and otherwise a read-only Buffer that is valid until the next change. */
  content(): string | Buffer {
    const { record } = this
    if (record === undefined) return this.row!.content()
    return this.length <= TEXT_BYTES_MAX ? latin1Of(record.bytes, record.at, record.at + record.length) : record.slice()
  }

  /** Read-only, and valid until the next change or the end of the command. */
  bytes(): Buffer {
    const { record } = this
    if (record !== undefined) return record.bytes.subarray(record.at, record.at + this.length)
    const content = this.row!.content()
    return typeof content === 'string' ? Buffer.from(content, 'latin1') : content
  }

  /** As bytes(), but valid for ever. */
  lend(): Buffer {
    return this.record?.slice() ?? this.row!.encodeRow()
  }

  /** 0 beyond the end. */
  byteAt(offset: number): number {
    if (offset >= this.length) return 0
    if (this.record !== undefined) return this.record.bytes[this.record.at + offset]
    const content = this.row!.content()
    return typeof content === 'string' ? content.charCodeAt(offset) : content[offset]
  }

  /** The content as a signed 64-bit integer, a bigint beyond 2^53; undefined when it is not canonically one. */
  int64(): number | bigint | undefined {
    const { record } = this
    if (record !== undefined) return readInt64(record.bytes, record.at, record.at + this.length)
    const content = this.row!.content()
    return typeof content === 'string' ? int64Of(content) : undefined
  }

  /** Replaces everything. A record copies `content`, and a row takes ownership of it. */
  assign(content: string | Buffer, form: StringForm = 'auto'): void {
    if (this.record === undefined) this.row!.assign(content)
    else put(content, this.record, this.record.splice(0, this.length, content.length))
    this.form = form
  }

  /** Adds a copy of `tail` at the end; returns the new length. */
  append(tail: Buffer): number {
    return this.overwrite(this.length, tail)
  }

  /** Writes a copy of `part` at `offset`, with zeros up to there; returns the new length. */
  overwrite(offset: number, part: Buffer): number {
    const { record, length } = this
    if (record === undefined) this.row!.overwrite(offset, part)
    else {
      const end = record.splice(length, 0, Math.max(offset + part.length - length, 0))
      if (offset > length) record.bytes.fill(0, end, record.at + offset)
      put(part, record, record.at + offset)
    }
    this.form = 'raw'
    return this.length
  }

  /** Sets one bit, counted from the most significant of the first byte; returns the old one. */
  setBit(offset: number, bit: number): number {
    const at = Math.floor(offset / 8)
    const mask = 0x80 >>> (offset % 8)
    const old = this.byteAt(at)
    oneByte[0] = bit === 1 ? old | mask : old & ~mask
    this.overwrite(at, oneByte)
    return (old & mask) === 0 ? 0 : 1
  }

  paged(): StringValue {
    if (this.record === undefined) return this
    const content = Buffer.allocUnsafeSlow(this.length)
    content.set(this.bytes())
    return StringValue.create(this.rows, content, this.form)
  }

  packed(): StringValue | undefined {
    if (this.row === undefined || packedBytesMax(this.rows) === 0) return undefined
    return fitsRecord(this.rows, this.length) ? packedString(this.rows, this.content(), this.form) : undefined
  }

  copy(): StringValue {
    return new StringValue(this.rows, this.record?.copy(), this.row?.copy(), this.form)
  }

  salvaged(): KeyValue | undefined {
    return unlessCorrupt(() => this.copy(), undefined)
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    const bytes = this.record?.slice() ?? this.bytes()
    let at = 0
    do feed(bytes.subarray(at, (at += CHUNK_BYTES)))
    while (at < bytes.length)
  }

  memoryUsage(): number {
    return (this.row === undefined ? PACKED_VALUE_BYTES : ROW_OBJECT_BYTES) + this.length
  }

  check(inspection: Inspection): void {
    if (this.row === undefined) return
    inspection.owns(this.row.owner.id)
    this.row.content()
  }

  preload(): void {
    this.row?.preload()
  }

  unload(): boolean {
    return this.row?.unload() ?? true
  }

  drop(): void {
    this.row?.drop()
  }
}

function put(content: string | Buffer, { bytes, view }: PackedRecord, at: number): void {
  if (typeof content === 'string') putLatin1(content, bytes, at)
  else copyIntoView(content, 0, content.length, bytes, view, at)
}

/** Whether a string of `length` bytes is packed. */
export function fitsRecord(rows: Rows, length: number): boolean {
  const bytesMax = packedBytesMax(rows)
  return bytesMax > 0 && length <= bytesMax
}

/** A new value with a copy of `content`, which fitsRecord(). */
export function packedString(rows: Rows, content: string | Buffer, form: StringForm = 'auto'): StringValue {
  const record = PackedRecord.scratch(content.length)
  put(content, record, record.at)
  return new StringValue(rows, record, undefined, form)
}

/** A new value in the form that fits. @param content as for StringValue.assign() */
export function createString(rows: Rows, content: string | Buffer, form?: StringForm): StringValue {
  return fitsRecord(rows, content.length) ? packedString(rows, content, form) : StringValue.create(rows, content, form)
}

export const stringType: TypeSpec = {
  name: 'string',
  code: 1,
  load: (rows, objectId, hint = 0) => new StringValue(rows, undefined, new StringRow(rows, objectId), FORMS[hint]),
  unpack: (rows, record, hint = 0) => new StringValue(rows, record, undefined, FORMS[hint]),
  dropUnloaded: (rows, objectId) => rows.drop(new StoreObject(objectId), []),
}
