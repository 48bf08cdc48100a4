// A string that is neither packed nor in chunks: one row of Table.Metadata that holds the bytes and nothing else.
// Resident while dirty, evictable when clean, read again on demand.
// Short contents are latin1 JS strings: a Buffer costs four times the memory and more time to make. Long ones are
// Buffers. Invariants: (1) bytes that were handed out (to a checkpoint, a reply, a copy) never change: appending writes
// behind them, everything else copies first; (2) without content the row is clean; (3) short content is never a Buffer.

import { allocate, CHUNK_BYTES } from '../../base/allocation.js'
import { assert } from '../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import { int64Of } from '../../base/numbers.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import { idKey, Row, StoreObject, Table } from '../../storage/row.js'
import type { Evictable, Rows } from '../../storage/rows.js'
import { packedBytesMax } from '../key-value.js'
import type { KeyValue, TypeName, TypeSpec } from '../key-value.js'
import { PackedString } from './packed-string.js'
import { encodingOf, STRING_FORMS, TEXT_BYTES_MAX } from './string-form.js'
import type { StringForm } from './string-form.js'

/** Room added behind a long value that grows: half of it, at most this. */
const SPARE_BYTES_MAX = 32 * 1024 * 1024
/** Objects around the content in memory, about. */
const VALUE_BYTES = 240

export class StringValue extends Row implements KeyValue, Evictable {
  usedTick = 0
  cacheSlot = -1
  readonly object: StoreObject
  readonly #rows: Rows
  #content: string | Buffer | undefined
  /** Bytes behind a Buffer's end that are ours to append into. */
  #spareBytes = 0
  /** The Buffer was handed out: only what lies behind its end may be written. */
  #shared = false
  #admitted = false
  #form: StringForm = 'auto'

  private constructor(rows: Rows, id: number, content: string | Buffer | undefined) {
    super()
    this.#rows = rows
    this.object = new StoreObject(id)
    this.#content = content
  }

  /** A new value. Parameters as for assign(). */
  static create(rows: Rows, content: string | Buffer, form: StringForm = 'auto'): StringValue {
    const value = new StringValue(rows, rows.newId(), settle(content))
    value.#form = form
    rows.cache.heldBytes += value.cachedBytes
    rows.markNew(value)
    return value
  }

  /** The value whose row is `objectId`; read when it is used. */
  static stored(rows: Rows, objectId: number, reloadHint = 0): StringValue {
    rows.cache.heldBytes += VALUE_BYTES
    const value = new StringValue(rows, objectId, undefined)
    value.#form = STRING_FORMS[reloadHint]
    return value
  }

  get reloadHint(): number {
    return STRING_FORMS.indexOf(this.#form)
  }

  get type(): TypeName {
    return 'string'
  }

  get encoding(): string {
    return encodingOf(this.#form, this)
  }

  get length(): number {
    return this.content().length
  }

  /** The bytes as a latin1 string when short, else as a Buffer; not to be changed, good until the next change. */
  content(): string | Buffer {
    this.usedTick = this.#rows.cache.tick
    return this.#content ?? this.#read()
  }

  /** The bytes, not to be changed; good until the next change of the value. */
  bytes(): Buffer {
    const content = this.content()
    return typeof content === 'string' ? Buffer.from(content, 'latin1') : content
  }

  /** As bytes(), good for ever: the next change in place copies first. */
  lend(): Buffer {
    this.#shared = true
    return this.bytes()
  }

  /** The content as a signed 64-bit integer, a bigint beyond 2^53; undefined when it is not canonically one. */
  int64(): number | bigint | undefined {
    const content = this.content()
    if (typeof content !== 'string') return undefined
    return int64Of(content)
  }

  /**
   * Replaces everything.
   * @param content a latin1 string or a Buffer that is the value's own from now on
   */
  assign(content: string | Buffer, form: StringForm = 'auto'): void {
    this.#rows.markDirty(this)
    this.#put(settle(content), 0)
    this.#shared = false
    this.#form = form
  }

  /** Adds `tail` (copied) at the end; returns the new length. */
  append(tail: Buffer): number {
    const before = this.content()
    const length = before.length + tail.length
    if (length <= TEXT_BYTES_MAX) {
      this.#rows.markDirty(this)
      this.#put(before + tail.latin1Slice(), 0)
    } else this.#grow(before, length, tail.length).set(tail, before.length)
    this.#form = 'raw'
    return length
  }

  /** Writes `chunk` (copied) at `offset`, with zeros up to there; returns the new length. */
  overwrite(offset: number, chunk: Buffer): number {
    const bytes = this.#changeable(Math.max(this.length, offset + chunk.length))
    chunk.copy(bytes, offset)
    return this.#changed(bytes)
  }

  /** Sets one bit, counted from the most significant of the first byte; returns the old one. */
  setBit(offset: number, bit: number): number {
    const at = Math.floor(offset / 8)
    const mask = 0x80 >>> (offset % 8)
    const bytes = this.#changeable(Math.max(this.length, at + 1))
    const old = (bytes[at] & mask) === 0 ? 0 : 1
    if (bit === 1) bytes[at] |= mask
    else bytes[at] &= ~mask
    this.#changed(bytes)
    return old
  }

  /** A Buffer of `length` bytes, zeros behind the present ones, that may be written to. Ends with #changed(). */
  #changeable(length: number): Buffer {
    const before = this.content()
    if (typeof before === 'string' || before.length !== length) return this.#grow(before, length, 0, true)
    // First: a running checkpoint that has still to write the row takes the bytes as they are.
    this.#rows.markDirty(this)
    return this.#shared ? this.#grow(before, length, 0, true) : before
  }

  #changed(bytes: Buffer): number {
    if (bytes.length <= TEXT_BYTES_MAX) this.#put(bytes.latin1Slice(), 0)
    this.#form = 'raw'
    return bytes.length
  }

  /**
   * Touches the row and makes its content `length` bytes that begin with `before`; the last `fresh` bytes are left for
   * the caller to fill. @throws ReplyError when there is no memory; then nothing was changed
   */
  #grow(before: string | Buffer, length: number, fresh: number, rewrite = false): Buffer {
    this.#rows.markDirty(this)
    const more = length - before.length
    if (typeof before !== 'string' && this.#spareBytes >= more && !(rewrite && this.#shared)) {
      const bytes = Buffer.from(before.buffer, before.byteOffset, length)
      bytes.fill(0, before.length, length - fresh)
      this.#put(bytes, this.#spareBytes - more)
      return bytes
    }
    const spare = more === 0 || before.length === 0 ? 0 : Math.min(length >>> 1, SPARE_BYTES_MAX)
    const room = allocate(length + spare)
    const bytes = Buffer.from(room.buffer, 0, length)
    if (typeof before === 'string') bytes.latin1Write(before, 0)
    else bytes.set(before, 0)
    bytes.fill(0, before.length, length - fresh)
    this.#put(bytes, spare)
    this.#shared = false
    return bytes
  }

  #put(content: string | Buffer, spareBytes: number): void {
    const delta = content.length - (this.#content?.length ?? 0)
    if (this.#admitted) this.#rows.cache.resized(this, delta)
    else this.#rows.cache.heldBytes += delta
    this.#content = content
    this.#spareBytes = spareBytes
  }

  #read(): string | Buffer {
    assert(!this.object.unloaded, 'an unloaded value is not read')
    assert(this.dirtyEpoch === 0, 'a dirty value is resident')
    const bytes = this.#rows.read(Table.Metadata, idKey(this.object.id))
    if (bytes === undefined) throw new CorruptionError(`string object ${this.object.id} has no row in heads`)
    const content = settle(bytes)
    this.#content = content
    this.#spareBytes = 0
    this.#shared = false
    // A small cache that many were admitted to in one go may take it back at once.
    this.#admit(VALUE_BYTES)
    return content
  }

  /** From the bytes held to the items of the cache. `heldBytes` of them were counted there. */
  #admit(heldBytes: number): void {
    if (this.#admitted) return
    this.#admitted = true
    this.#rows.cache.heldBytes -= heldBytes
    this.#rows.cache.admit(this)
  }

  preload(): void {
    if (this.#content === undefined) this.#read()
  }

  unload(): boolean {
    if (!this.object.tryUnload()) return false
    this.#release()
    this.#content = undefined
    return true
  }

  #release(): void {
    if (this.#admitted) this.#rows.cache.forget(this)
    else this.#rows.cache.heldBytes -= this.cachedBytes
    this.#admitted = false
  }

  drop(): void {
    this.#release()
    this.#rows.withdraw(this)
    this.#rows.drop(this.object, [])
    // The list of changed rows keeps the value until the next checkpoint; the bytes need not wait for it, unless a
    // running one has still to write them.
    if (this.dirtyEpoch === 0 || this.dirtyEpoch === this.object.droppedEpoch) this.#content = undefined
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    const bytes = this.bytes()
    let at = 0
    do feed(bytes.subarray(at, (at += CHUNK_BYTES)))
    while (at < bytes.length)
  }

  copy(): StringValue {
    const content = this.content()
    const twin = StringValue.create(this.#rows, content)
    twin.#form = this.#form
    this.#shared = true
    twin.#shared = true
    return twin
  }

  packed(): PackedString | undefined {
    if (packedBytesMax(this.#rows) === 0) return undefined
    return fitsRecord(this.#rows, this.length) ? packedString(this.#rows, this.content(), this.#form) : undefined
  }

  /** It is one row: whole or lost. */
  salvaged(): KeyValue | undefined {
    return unlessCorrupt(() => this.copy(), undefined)
  }

  check(inspection: Inspection): void {
    inspection.owns(this.object.id)
    this.content()
  }

  memoryUsage(): number {
    return VALUE_BYTES + this.length
  }

  get cachedBytes(): number {
    return VALUE_BYTES + (this.#content?.length ?? 0)
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0) return false
    this.#content = undefined
    this.#admitted = false
    this.#rows.cache.heldBytes += VALUE_BYTES
    return true
  }

  override get table(): Table {
    return Table.Metadata
  }

  override get owner(): StoreObject {
    return this.object
  }

  override rowKey(): Buffer {
    return idKey(this.object.id)
  }

  override encodeRow(): Buffer {
    return this.lend()
  }

  override rowBytes(): number {
    return this.cachedBytes
  }

  override onClean(): void {
    if (this.#content !== undefined && this.object.droppedEpoch === 0) this.#admit(this.cachedBytes)
  }
}

/** A short Buffer as a latin1 string; everything else as it is. */
function settle(content: string | Buffer): string | Buffer {
  if (typeof content === 'string') return content.length <= TEXT_BYTES_MAX ? content : Buffer.from(content, 'latin1')
  return content.length <= TEXT_BYTES_MAX ? content.latin1Slice() : content
}

/** Whether a string of `length` bytes is packed. */
export function fitsRecord(rows: Rows, length: number): boolean {
  const bytesMax = packedBytesMax(rows)
  return bytesMax > 0 && length <= bytesMax
}

/** A new value with a copy of `content`, which fitsRecord(). */
export function packedString(rows: Rows, content: string | Buffer, form: StringForm = 'auto'): PackedString {
  return new PackedString(rows, PackedString.recordOf(content), form, StringValue.create)
}

/** A new value in the form that fits. @param content as for StringValue.assign() */
export function createString(rows: Rows, content: string | Buffer, form?: StringForm): PackedString | StringValue {
  return fitsRecord(rows, content.length) ? packedString(rows, content, form) : StringValue.create(rows, content, form)
}

export const stringType: TypeSpec = {
  name: 'string',
  code: 1,
  load: (rows, objectId, reloadHint) => StringValue.stored(rows, objectId, reloadHint),
  unpack: (rows, record, hint = 0) => new PackedString(rows, record, STRING_FORMS[hint], StringValue.create),
  dropUnloaded: (rows, objectId) => rows.drop(new StoreObject(objectId), []),
}
