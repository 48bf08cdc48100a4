// The bytes of a string that is neither packed nor in chunks: one row of Table.Metadata that holds nothing else. It is
// resident while dirty, evictable when clean, and read again on demand.
//
// Invariants: (1) bytes that were handed out (to a checkpoint, a reply, a copy) never change: an append writes after
// them, and any other change copies first; (2) a row without content is clean; (3) short content is never a Buffer.

import { allocate } from '../../base/allocation.js'
import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import { idKey, Row, StoreObject, Table } from '../../storage/row.js'
import type { Evictable, Rows } from '../../storage/rows.js'

/** Content up to this length is a latin1 string: a Buffer costs four times the memory, and more time to make. */
export const TEXT_BYTES_MAX = 1024
/** A string that grows gets half its length as spare capacity, up to this. */
const SPARE_BYTES_MAX = 32 * 1024 * 1024
/** An estimate of the objects around the content. */
export const ROW_OBJECT_BYTES = 240

export class StringRow extends Row implements Evictable {
  usedTick = 0
  cacheSlot = -1
  readonly owner: StoreObject
  readonly #rows: Rows
  #content: string | Buffer | undefined = undefined
  /** Capacity after the end of the Buffer. */
  #spareBytes = 0
  /** The Buffer was handed out. */
  #shared = false
  /** The cache counts it as one of its items, and otherwise among its held bytes. */
  #admitted = false

  /** The row is read when it is used. */
  constructor(rows: Rows, objectId: number) {
    super()
    this.#rows = rows
    this.owner = new StoreObject(objectId)
    rows.cache.heldBytes += ROW_OBJECT_BYTES
  }

  /** Takes ownership of `content`. */
  static create(rows: Rows, content: string | Buffer): StringRow {
    const row = new StringRow(rows, rows.newId())
    row.#put(normalized(content), 0)
    rows.markNew(row)
    return row
  }

  /** Read-only, and valid until the next change. */
  content(): string | Buffer {
    this.usedTick = this.#rows.cache.tick
    return this.#content ?? this.#read()
  }

  /** Both rows share the bytes until one of them changes. */
  copy(): StringRow {
    const copy = StringRow.create(this.#rows, this.content())
    this.#shared = copy.#shared = true
    return copy
  }

  /** Takes ownership of `content`. */
  assign(content: string | Buffer): void {
    this.#rows.markDirty(this)
    this.#put(normalized(content), 0)
    this.#shared = false
  }

  /** As StringValue.overwrite(). @throws ReplyError when there is no memory; then the bytes are unchanged */
  overwrite(offset: number, part: Buffer): void {
    const before = this.content()
    const length = Math.max(before.length, offset + part.length)
    if (length <= TEXT_BYTES_MAX) {
      this.#rows.markDirty(this)
      const text = before as string
      return this.#put(
        text.slice(0, offset).padEnd(offset, '\0') + part.latin1Slice() + text.slice(offset + part.length),
        0,
      )
    }
    const added = length - before.length
    const newSpare = added === 0 || before.length === 0 ? 0 : Math.min(length >>> 1, SPARE_BYTES_MAX)
    let spare = this.#spareBytes - added
    // Growth gets its memory first, so that a refusal leaves the row clean.
    const grown = spare < 0 ? allocate(length + newSpare) : undefined
    // This precedes the test of `#shared`, because a running checkpoint may borrow the bytes now.
    this.#rows.markDirty(this)
    let bytes: Buffer
    if (typeof before !== 'string' && spare >= 0 && !(this.#shared && offset < before.length)) {
      bytes = added === 0 ? before : Buffer.from(before.buffer, before.byteOffset, length)
    } else {
      spare = newSpare
      bytes = (grown ?? allocate(length + spare)).subarray(0, length)
      if (typeof before === 'string') bytes.latin1Write(before, 0)
      else bytes.set(before)
      this.#shared = false
    }
    if (offset > before.length) bytes.fill(0, before.length, offset)
    bytes.set(part, offset)
    this.#put(bytes, spare)
  }

  #put(content: string | Buffer, spareBytes: number): void {
    const delta = content.length - (this.#content?.length ?? 0)
    if (this.#admitted) this.#rows.cache.resized(this, delta)
    else this.#rows.cache.heldBytes += delta
    this.#content = content
    this.#spareBytes = spareBytes
  }

  #read(): string | Buffer {
    assert(!this.owner.unloaded, 'an unloaded value is not read')
    assert(this.dirtyEpoch === 0, 'a dirty value is resident')
    const bytes = this.#rows.read(Table.Metadata, this.rowKey())
    if (bytes === undefined) throw new CorruptionError(`string object ${this.owner.id} has no row in heads`)
    const content = normalized(bytes)
    this.#put(content, 0)
    this.#shared = false
    // A full cache may evict it again at once.
    this.onClean()
    return content
  }

  preload(): void {
    if (this.#content === undefined) this.#read()
  }

  unload(): boolean {
    if (!this.owner.tryUnload()) return false
    this.#release()
    this.#content = undefined
    return true
  }

  drop(): void {
    this.#release()
    this.#rows.withdraw(this)
    this.#rows.drop(this.owner, [])
    // The dirty list keeps the row until the next checkpoint, but only a running one needs its bytes.
    if (this.dirtyEpoch === 0 || this.dirtyEpoch === this.owner.droppedEpoch) this.#content = undefined
  }

  #release(): void {
    if (this.#admitted) this.#rows.cache.forget(this)
    else this.#rows.cache.heldBytes -= this.cachedBytes
    this.#admitted = false
  }

  get cachedBytes(): number {
    return ROW_OBJECT_BYTES + (this.#content?.length ?? 0)
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0) return false
    this.#content = undefined
    this.#admitted = false
    this.#rows.cache.heldBytes += ROW_OBJECT_BYTES
    return true
  }

  override get table(): Table {
    return Table.Metadata
  }

  override rowKey(): Buffer {
    return idKey(this.owner.id)
  }

  override encodeRow(): Buffer {
    const content = this.content()
    this.#shared = true
    return typeof content === 'string' ? Buffer.from(content, 'latin1') : content
  }

  override rowBytes(): number {
    return this.cachedBytes
  }

  override onClean(): void {
    if (this.#admitted || this.#content === undefined || this.owner.droppedEpoch !== 0) return
    this.#admitted = true
    this.#rows.cache.heldBytes -= this.cachedBytes
    this.#rows.cache.admit(this)
  }
}

function normalized(content: string | Buffer): string | Buffer {
  if (typeof content === 'string') return content.length <= TEXT_BYTES_MAX ? content : Buffer.from(content, 'latin1')
  return content.length <= TEXT_BYTES_MAX ? content.latin1Slice() : content
}
