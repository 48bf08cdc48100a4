// An open key: its name, type, expiry and value. An entry may be closed between any two commands, that of a packed key
// even while it is dirty, so whatever outlives a command keeps the name and looks it up again.

import { assert } from '../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../base/errors.js'
import { StoredWork } from '../storage/packed/block-format.js'
import type { RecordOwner } from '../storage/packed/packed-record.js'
import { Row, StoreObject, Table } from '../storage/row.js'
import type { KeyValue, TypeName, TypeSpec } from '../types/key-value.js'
import { stampMs, stampOf } from './access.js'
import { encodeDirectoryKey, encodeDirectoryValue } from './directory-row.js'
import type { RecordRef } from './key-records.js'
import type { Generation } from './generation.js'

/** The entry, its row, the header of its name, and its place in OpenKeys. */
const ENTRY_BYTES = 240
/** In place of an object id. */
export const PACKED = 0
const FORGOTTEN = -1

/** What an open key with rows of its own takes on the heap without its value. */
export function entryBytes(nameBytes: number): number {
  return ENTRY_BYTES + nameBytes
}

export const QUARANTINED =
  'The key is quarantined: its last changes needed damaged data. Delete it, or repair the data folder.'

function refuse(): never {
  throw new CorruptionError(QUARANTINED)
}

export class KeyEntry implements RecordOwner {
  /** Unix ms at which it expires. Set through its generation. */
  deadline: number | undefined = undefined
  /** Unix ms before which no field of its hash expires. Set through its generation. */
  fieldDeadline: number | undefined = undefined
  /** Looked up since the hand of OpenKeys last passed it. */
  referenced = false
  /** When or how often it was used, see access.ts. */
  stamp = 0
  /** See OpenKeys. */
  openIndex = 0
  /** The packed record was loaded for a first read. If unchanged, the record is evicted when the key is closed. */
  isReadOnce = false
  isOpen = true
  removed = false
  /** See KeyValue.reloadHint; meaningful while the value is not loaded. Of a stream it is a StoredWork. */
  reloadHint = 0
  /** Its row in the directory table, once that was changed. A packed key has one only in quarantine. */
  row: KeyRow | undefined = undefined
  #value: KeyValue | undefined = undefined
  /** Set while the value waits for its deferred replay. */
  #catchUp: ((entry: KeyEntry) => void) | undefined = undefined

  constructor(
    readonly generation: Generation,
    readonly name: string,
    readonly hash: number,
    /** Kept current while it is open. */
    public ref: RecordRef,
    public spec: TypeSpec,
    public objectId: number,
  ) {}

  get type(): TypeName {
    return this.spec.name
  }

  get isPacked(): boolean {
    return this.objectId === PACKED
  }

  /** Its row says that it is a stream without unread or pending entries. */
  get isSettled(): boolean {
    return this.reloadHint === StoredWork.Settled && !this.isPacked && this.type === 'stream'
  }

  /** Unix ms, or 0 for none. */
  get expireAtMs(): number {
    return this.deadline ?? 0
  }

  /** Unix ms of the last access, in whole seconds, for OBJECT IDLETIME and LRU. */
  get accessMs(): number {
    return stampMs(this.stamp)
  }
  set accessMs(ms: number) {
    this.stamp = stampOf(ms)
  }

  /** Loaded on first use. @throws PageMiss, CorruptionError */
  get value(): KeyValue {
    const { statsTable } = this.generation
    if (statsTable !== undefined && this.spec.name === 'stream' && this.isOpen) statsTable.used(this.ref)
    return this.#value !== undefined && this.#catchUp === undefined ? this.#value : this.#load()
  }

  /** The value if it is in memory and up to date. Loads nothing. */
  get openValue(): KeyValue | undefined {
    return this.#catchUp === undefined ? this.#value : undefined
  }

  /** False while the store has all of the value, and none of it is open. */
  get loaded(): boolean {
    return this.#value !== undefined || this.#catchUp !== undefined
  }

  /** False while the value is deferred, or has rows of its own that are dirty or pinned. */
  unloadValue(): boolean {
    const value = this.#value
    if (this.#catchUp !== undefined) return false
    if (value === undefined) return true
    const { reloadHint = 0, record } = value
    record?.assertUnchanged()
    if (record !== undefined) record.close()
    else if (!value.unload()) return false
    this.#value = undefined
    if (!this.isSettled) this.reloadHint = reloadHint
    return true
  }

  /** Until release(), whoever asks for the value calls `catchUp` first, which must release it or throw. */
  defer(catchUp: (entry: KeyEntry) => void): void {
    this.#assertNotClosed()
    // Its cell may move while the entry stays open.
    if (this.isPacked) this.unloadValue()
    this.#catchUp = catchUp
  }

  release(): void {
    assert(this.#catchUp !== undefined, 'what is released was deferred')
    this.#catchUp = undefined
  }

  /** Its value lacks changes that were acknowledged, so no command may use it. */
  get quarantined(): boolean {
    return this.generation.quarantined?.has(this) ?? false
  }

  /** Until the value is dropped. */
  quarantine(): void {
    this.generation.quarantined ??= new Set()
    this.generation.quarantined.add(this)
    this.defer(refuse)
  }

  /** Another value behind the same key. Only its generation calls this. */
  replace(spec: TypeSpec, value: KeyValue): void {
    this.spec = spec
    this.reloadHint = 0
    this.objectId = value.object?.id ?? PACKED
    this.#value = value
    this.#catchUp = undefined
  }

  promoted(): void {
    this.generation.promoted(this, this.#value!)
  }

  /** Reads what dropValue() will need. @throws PageMiss, CorruptionError */
  preloadDrop(): void {
    if (this.isPacked && this.generation.ownsRows(this.ref)) this.generation.packed.load(this.ref)
    const needsValue = !this.isPacked && (this.loaded || this.spec.dropUnloaded === undefined)
    if (needsValue && this.#catchUp === undefined) this.value.preloadDrop?.()
  }

  /** Drops the rows of the value, corrupt or not; without loading it where its type can. */
  dropValue(): void {
    this.#assertNotClosed()
    if (this.generation.quarantined?.delete(this) === true) this.release()
    if (this.isPacked) return
    if (!this.loaded && this.spec.dropUnloaded !== undefined) {
      this.spec.dropUnloaded(this.generation.rows, this.objectId)
    } else {
      // Without its metadata record no tree is known. Its pages stay behind, and `millrace check` reports them.
      const value = unlessCorrupt(() => this.value, undefined)
      if (value === undefined) this.generation.rows.drop(new StoreObject(this.objectId), [])
      else value.drop()
    }
  }

  /** For a removed entry, whose row stays in the dirty list until a checkpoint and would keep the value alive. */
  forgetValue(): void {
    this.#value = undefined
    this.objectId = FORGOTTEN
  }

  /** See KeyValue.dropEffort. Loads the value unless its type can do without. */
  get dropEffort(): number {
    if (this.isPacked || (!this.loaded && this.spec.dropUnloaded !== undefined)) return 1
    return unlessCorrupt(() => this.value, undefined)?.dropEffort ?? 1
  }

  /** The key may have another entry by now, and two copies of a value would overwrite each other's changes. */
  #assertNotClosed(): void {
    assert(this.isOpen || this.removed, 'a closed entry is not used')
  }

  #load(): KeyValue {
    if (this.#catchUp !== undefined) {
      this.#catchUp(this)
      return this.value
    }
    this.#assertNotClosed()
    assert(this.objectId !== FORGOTTEN, 'a dropped value is not used')
    const { generation, spec, reloadHint } = this
    if (!this.isPacked) return (this.#value = spec.load(generation.rows, this.objectId, reloadHint))
    assert(this.isOpen, 'the record of a removed key is not used')
    return (this.#value = spec.unpack!(generation.rows, generation.packed.open(this), reloadHint))
  }
}

/** The row of a key in the directory table. */
export class KeyRow extends Row {
  readonly #entry: KeyEntry

  constructor(entry: KeyEntry) {
    super()
    this.#entry = entry
  }

  override get table(): Table {
    return Table.Directory
  }

  /** None: a key outlives the object it names, and its row must be deleted when the object is dropped. */
  override get owner(): StoreObject | undefined {
    return undefined
  }

  override rowKey(): Buffer {
    return encodeDirectoryKey(this.#entry.generation.number, this.#entry.name)
  }

  override encodeRow(): Buffer {
    const { name, spec, objectId, expireAtMs, fieldDeadline = 0, quarantined, isSettled } = this.#entry
    const fieldsExpireAtMs = fieldDeadline
    return encodeDirectoryValue({
      name,
      typeCode: spec.code,
      objectId,
      expireAtMs,
      fieldsExpireAtMs,
      quarantined,
      isSettled,
    })
  }

  override rowBytes(): number {
    return entryBytes(this.#entry.name.length)
  }
}
