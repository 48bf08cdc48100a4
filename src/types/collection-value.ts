// A collection behind a key. While it is small it is packed: a cursor over its record, which is discarded with its
// key's entry. From packed-max-bytes on it has an object and a metadata record, which holds the same bytes for as long
// as Redis keeps such a value compact, and the roots of trees of pages afterwards. Compact contents of a metadata
// record are evictable: resident while dirty, read again on demand; of trees the head stays.
// Invariants: (1) the head is touched before it changes; (2) contents are resident while the row is dirty; (3) the
// cache is told of every change of `cachedBytes`; (4) no value is empty between commands: its key goes with its last
// item.

import { assert } from '../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../base/errors.js'
import type { Inspection } from '../storage/btree/inspection.js'
import type { Steps } from '../base/steps.js'
import type { PackedRecord } from '../storage/packed/packed-record.js'
import { idKey, Row, StoreObject, Table } from '../storage/row.js'
import type { Evictable, Rows } from '../storage/rows.js'
import { COLLECTION, COLLECTION_VERSION, recordOf } from './compact-record.js'
import { filledOrDropped, packedBytesMax } from './key-value.js'
import type { KeyValue, TypeName } from './key-value.js'

/** Objects around the contents of a metadata record in memory, as measured. */
const VALUE_BYTES = 700
/** What a packed value takes beside its record. */
export const PACKED_VALUE_BYTES = 48

/** What a collection holds, in one of the forms of its type. */
export interface Contents {
  /** Frozen on disk, per type. */
  readonly form: number
  readonly count: number
  /** Bytes it holds in memory, or for trees in their pages; an estimate. */
  readonly memoryBytes: number
  /** The trees it is kept in; of a compact form, undefined. */
  readonly trees?: Trees
  /** The bytes that it changes in place, if it is a cursor. */
  readonly record?: PackedRecord
  /** Moves compact contents to memory that outlives the command, unless they are in `record` alone. */
  keep?(): void
  /** What follows the form in the metadata record. */
  encode(): Buffer
}

export interface Trees {
  readonly ids: readonly number[]
  /** Adds copies of the pages of `other`, of the same form, to these empty trees. */
  fillFrom(other: Contents): void
  /** Their pages leave the cache; the trees are not used afterwards. */
  release(): void
  /** As KeyValue.check(), of the trees; true when they are whole. */
  check(inspection: Inspection): boolean
  /** As KeyValue.purge(). Absent where each change rewrites its page. */
  purge?(): Steps
}

/** Where the trees of a collection are made. */
export interface TreeParent {
  readonly rows: Rows
  readonly object: StoreObject
  /** Called before a change of their roots. */
  readonly markMetadataDirty: () => void
}

export abstract class CollectionValue<C extends Contents> extends Row implements KeyValue, Evictable {
  abstract readonly type: TypeName
  usedTick = 0
  cacheSlot = -1
  cachedBytes = VALUE_BYTES
  object: StoreObject | undefined = undefined
  record: PackedRecord | undefined = undefined
  #contents: C | undefined = undefined
  #admitted = false
  /** What of it the cache counts as held. */
  #heldBytes = 0

  /** Use one of asNew(), asPacked() and asStored() next. */
  constructor(readonly rows: Rows) {
    super()
  }

  /** @param contents compact, and no other value's */
  asNew(contents: C): this {
    this.#contents = contents
    this.record = contents.record ?? recordOf(contents.form, contents.encode())
    return this.record.length > packedBytesMax(this.rows) ? this.paged() : this
  }

  asPacked(record: PackedRecord): this {
    this.record = record
    return this
  }

  /** It is read when it is used. */
  asStored(objectId: number): this {
    this.object = new StoreObject(objectId)
    this.#hold(VALUE_BYTES)
    return this
  }

  abstract get encoding(): string
  abstract salvaged(step: () => void): KeyValue | undefined
  abstract digest(feed: (bytes: Uint8Array) => void): void
  /** @param bytes what encode() gave; they are copied. @throws CorruptionError */
  protected abstract decode(form: number, bytes: Buffer, what: string): C
  /** As decode(), of a record that is known to be well formed. */
  protected abstract cursorOver(record: PackedRecord): C
  /** New, empty trees that can take the pages of `trees`. */
  protected abstract treesLike(trees: C, parent: TreeParent): C

  get count(): number {
    return this.contents.count
  }

  /** Bytes of what it holds, about; of trees those in their pages. */
  get contentBytes(): number {
    return this.contents.memoryBytes
  }

  /** Undefined when the head cannot be read. */
  protected get readableContents(): C | undefined {
    return unlessCorrupt(() => this.contents, undefined)
  }

  protected get contents(): C {
    const { record } = this
    if (record !== undefined) {
      assert(!record.isClosed, 'a closed cursor is not read')
      return (this.#contents ??= this.cursorOver(record))
    }
    this.usedTick = this.rows.cache.tick
    return this.#contents ?? this.#read()
  }

  /** Gives the value rows of its own if it has none. */
  protected get parent(): TreeParent {
    return { rows: this.rows, object: this.paged().object!, markMetadataDirty: () => this.rows.markDirty(this) }
  }

  /**
   * Before a change of `contents`, which are those of this value. Trees touch the head themselves, after their reads.
   * @param growth bytes that it may add, about
   */
  protected willChange(contents: C, growth = 0): void {
    if (growth > 0 && this.record !== undefined && this.record.length + growth > packedBytesMax(this.rows)) this.paged()
    if (this.record !== undefined) {
      this.rows.packed?.noteChange(this.record)
      return this.record.willChange()
    }
    if (contents.trees !== undefined) return
    this.rows.markDirty(this)
    this.#contents = contents // a full cache may have taken them back before they were dirty
  }

  /** After a change: `contents` are those of the value from now on, in this form or another. */
  protected didChange(contents: C): void {
    const isOther = contents !== this.#contents
    this.#contents = contents
    if (this.record !== undefined) {
      if (contents.record !== this.record) this.#writeBack(contents, this.record)
      return
    }
    if (contents.trees !== undefined) return this.#leaveCache()
    if (isOther) keep(contents)
    const bytes = VALUE_BYTES + contents.memoryBytes
    if (this.#admitted) this.rows.cache.resized(this, bytes - this.cachedBytes)
    else this.#hold(bytes)
    this.cachedBytes = bytes
  }

  #writeBack(contents: C, record: PackedRecord): void {
    const body = contents.encode()
    if (COLLECTION.BODY + body.length > Math.max(packedBytesMax(this.rows), record.length)) return void this.paged()
    const at = record.splice(COLLECTION.BODY, record.length - COLLECTION.BODY, body.length)
    record.bytes[record.at + COLLECTION.FORM] = contents.form
    record.bytes.set(body, at)
    // A form that can be a cursor goes on as one.
    if (contents.record !== undefined) this.#contents = undefined
  }

  paged(): this {
    const { record } = this
    if (record === undefined) return this
    const { contents } = this
    const { owner } = record
    if (contents.record !== record) record.close()
    keep(contents)
    this.record = undefined
    this.object = new StoreObject(this.rows.newId())
    this.object.isResident = true
    this.didChange(contents)
    this.rows.markNew(this)
    owner?.promoted()
    return this
  }

  packed(): KeyValue | undefined {
    if (this.record !== undefined || packedBytesMax(this.rows) === 0) return undefined
    const { contents } = this
    if (contents.trees !== undefined) return undefined
    const record = recordOf(contents.form, contents.encode())
    return record.length > packedBytesMax(this.rows) ? undefined : this.#blank().asPacked(record)
  }

  /** Another value of this type, for asNew(), asPacked() or asStored(). */
  #blank(): this {
    return new (this.constructor as new (rows: Rows) => this)(this.rows)
  }

  copy(): this {
    const source = this.contents
    const twin = this.#blank()
    if (source.trees === undefined) return twin.asNew(this.cursorOver(recordOf(source.form, source.encode())))
    const make = (): this => {
      twin.asStored(this.rows.newId())
      this.rows.markNew(twin)
      twin.didChange(this.treesLike(source, twin.parent))
      return twin
    }
    return filledOrDropped(this.rows, make, copy => copy.contents.trees!.fillFrom(source))
  }

  #decodeRow(row: Buffer | undefined, what: string): C {
    if (row === undefined) throw new CorruptionError(`${what} is missing`)
    if (row.length < COLLECTION.BODY) throw new CorruptionError(`${what} is cut off`)
    const version = row[COLLECTION.VERSION]
    if (version !== COLLECTION_VERSION) {
      throw new CorruptionError(`${what} has version ${version}, not ${COLLECTION_VERSION}`)
    }
    return this.decode(row[COLLECTION.FORM], row.subarray(COLLECTION.BODY), what)
  }

  get #what(): string {
    return this.object === undefined ? `packed ${this.type}` : `head of ${this.type} ${this.object.id}`
  }

  #read(): C {
    assert(!this.owner.unloaded, 'an unloaded value is not read')
    const contents = this.#decodeRow(this.rows.read(Table.Metadata, this.rowKey()), this.#what)
    this.#contents = contents
    if (contents.trees === undefined) {
      keep(contents)
      this.cachedBytes = VALUE_BYTES + contents.memoryBytes
      this.#admit()
    }
    return contents
  }

  #admit(): void {
    if (this.#admitted) return
    this.#admitted = true
    this.#hold(0)
    this.rows.cache.admit(this)
  }

  #leaveCache(): void {
    if (this.#admitted) this.rows.cache.forget(this)
    this.#admitted = false
    this.cachedBytes = VALUE_BYTES
    this.#hold(VALUE_BYTES)
  }

  #hold(bytes: number): void {
    this.rows.cache.heldBytes += bytes - this.#heldBytes
    this.#heldBytes = bytes
  }

  preload(): void {
    if (this.record === undefined) void this.contents
  }

  preloadDrop(): void {
    this.preload()
  }

  /** Whether it is kept in trees of which some pages may not be in memory. */
  protected get mayHaveColdPages(): boolean {
    return this.object?.isResident === false && this.contents.trees !== undefined
  }

  unload(): boolean {
    if (this.object === undefined) return true
    if (!this.object.tryUnload()) return false
    this.#leaveCache()
    this.#hold(0)
    this.#contents?.trees?.release()
    this.#contents = undefined
    return true
  }

  drop(): void {
    const { object } = this
    if (object === undefined) return
    const trees = unlessCorrupt(() => this.contents.trees, undefined)
    this.#leaveCache()
    trees?.release()
    this.#hold(0)
    this.rows.withdraw(this)
    this.rows.drop(object, trees?.ids ?? [])
    // As for strings: what no running checkpoint has to write is free at once.
    if (this.dirtyEpoch === 0 || this.dirtyEpoch === object.droppedEpoch) this.#contents = undefined
  }

  check(inspection: Inspection): void {
    if (this.object !== undefined) inspection.owns(this.object.id)
    const { count, trees } =
      this.record === undefined ? this.contents : this.#decodeRow(this.record.slice(), this.#what)
    if (count === 0) inspection.found(`${this.#what} is empty`)
    trees?.check(inspection)
  }

  purge(): Steps | undefined {
    return this.contents.trees?.purge?.()
  }

  memoryUsage(): number {
    return (this.record === undefined ? VALUE_BYTES : PACKED_VALUE_BYTES) + this.contents.memoryBytes
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0) return false
    this.owner.noteEviction()
    this.#contents = undefined
    this.#admitted = false
    this.#hold(VALUE_BYTES)
    return true
  }

  override get table(): Table {
    return Table.Metadata
  }

  /** Only a value with an object is a row. */
  override get owner(): StoreObject {
    return this.object!
  }

  override rowKey(): Buffer {
    return idKey(this.owner.id)
  }

  override encodeRow(): Buffer {
    const contents = this.contents
    return Buffer.concat([Buffer.from([COLLECTION_VERSION, contents.form]), contents.encode()])
  }

  override rowBytes(): number {
    return this.cachedBytes
  }

  override onClean(): void {
    const contents = this.#contents
    if (contents !== undefined && contents.trees === undefined && this.owner.droppedEpoch === 0) this.#admit()
  }
}

function keep(contents: Contents): void {
  contents.record?.detach(true)
  contents.keep?.()
}
