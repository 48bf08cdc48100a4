// An open key: its name, type, expiry and value, and the Row that checkpoints write to the directory table. A clean
// entry may be closed between any two commands, so whatever outlives a command keeps the name and looks it up again.

import { assert } from '../base/assert.js'
import { CorruptionError, unlessDamaged } from '../base/errors.js'
import { Row, StoreObject, Table } from '../storage/row.js'
import { stampMs, stampOf } from './access.js'
import { encodeDirectoryKey, encodeDirectoryValue } from './directory-row.js'
import type { KeyValue, TypeName, TypeSpec } from '../types/key-value.js'
import type { Slot } from './slot.js'

/** The object, the header of its name, and its places in KeyTable and OpenKeys. */
const ENTRY_BYTES = 200
/** In place of an object id. */
const FORGOTTEN = -1

/** What an open key takes on the heap without its value. */
export function entryBytes(nameBytes: number): number {
  return ENTRY_BYTES + nameBytes
}

export const QUARANTINED =
  'The key is quarantined: its last changes needed damaged data, and are set aside in the data folder.'

function refuse(): never {
  throw new CorruptionError(QUARANTINED)
}

/** Stands for the type of a value that is withheld: that looks as if it were not loaded, and no other key pays. */
interface Withheld extends TypeSpec {
  readonly spec: TypeSpec
  readonly held: KeyValue | number
}

export class KeyEntry extends Row {
  /** Unix ms at which it expires. Set through its slot. */
  deadline: number | undefined = undefined
  /** Unix ms before which no field of its hash expires. Set through its slot. */
  fieldDeadline: number | undefined = undefined
  /** Looked up since the hand of OpenKeys last passed it. */
  referenced = false
  /** When or how often it was used, see access.ts. */
  stamp = 0
  #spec: TypeSpec | Withheld
  /** The value, or the object's id while the value is not loaded. */
  #held: KeyValue | number
  /** Its position in OpenKeys; -1 once it is closed or removed. */
  openIndex = -1
  /** See KeyValue.reloadHint; meaningful while the value is not loaded. */
  reloadHint = 0

  constructor(
    readonly slot: Slot,
    readonly name: string,
    readonly hash: number,
    spec: TypeSpec,
    held: KeyValue | number,
  ) {
    super()
    this.#spec = spec
    this.#held = held
  }

  get type(): TypeName {
    return this.#spec.name
  }

  /** Unix ms, or 0 for none. */
  get expireAtMs(): number {
    return this.deadline ?? 0
  }

  get isOpen(): boolean {
    return this.openIndex >= 0
  }

  /** Unix ms of the last access, in whole seconds, for OBJECT IDLETIME and LRU. */
  get accessMs(): number {
    return stampMs(this.stamp)
  }
  set accessMs(ms: number) {
    this.stamp = stampOf(ms)
  }

  /** The object behind the key; loaded from the store on first use. */
  get value(): KeyValue {
    const held = this.#held
    return typeof held === 'number' ? this.#load(held) : held
  }

  /** The value if it is in memory and not withheld. Loads nothing. */
  get openValue(): KeyValue | undefined {
    return typeof this.#held === 'number' ? undefined : this.#held
  }

  /** Reduces the value to its object id. False while it is dirty, pinned or withheld. */
  unloadValue(): boolean {
    const held = this.#held
    if (typeof held === 'number') return !('held' in this.#spec)
    const { object, reloadHint = 0 } = held
    if (!held.unload()) return false
    this.#held = object.id
    this.reloadHint = reloadHint
    return true
  }

  /** See KeyValue.prefetch(). */
  prefetch(depth: number): number {
    const held = this.#held
    return typeof held === 'number' ? 0 : (held.prefetch?.(depth) ?? 0)
  }

  /** Until release(), whoever asks for the value calls `catchUp` first, which must release it or throw. */
  withhold(catchUp: (entry: KeyEntry) => void): void {
    this.#assertNotClosed()
    const spec = this.#spec
    const load = (): KeyValue => {
      catchUp(this)
      return this.value
    }
    this.#spec = { name: spec.name, code: spec.code, load, spec, held: this.#held }
    this.#held = this.objectId
  }

  release(): void {
    const withheld = this.#spec
    assert('held' in withheld, 'what is released was withheld')
    this.#spec = withheld.spec
    this.#held = withheld.held
  }

  /** Its value lacks changes that were acknowledged, and is given to nobody. */
  get quarantined(): boolean {
    return this.slot.quarantined?.has(this) ?? false
  }

  /** Until the value is dropped. */
  quarantine(): void {
    this.slot.quarantined ??= new Set()
    this.slot.quarantined.add(this)
    this.withhold(refuse)
  }

  /** False while only the object's id is in memory, and the store has all of the value. */
  get loaded(): boolean {
    return typeof this.#held !== 'number' || 'held' in this.#spec
  }

  get objectId(): number {
    return typeof this.#held === 'number' ? this.#held : this.#held.object.id
  }

  /** Another value behind the same key. The caller has touched the row and settles what becomes of the old value. */
  replace(spec: TypeSpec, value: KeyValue): void {
    this.#spec = spec
    this.#held = value
  }

  /** Drops the value, damaged or not; without loading it where its type can. */
  dropValue(): void {
    this.#assertNotClosed()
    if (this.quarantined) {
      this.slot.quarantined?.delete(this)
      this.release()
    }
    if (typeof this.#held === 'number' && this.#spec.dropUnloaded !== undefined) {
      this.#spec.dropUnloaded(this.slot.rows, this.#held)
    } else {
      // Of a value whose head is damaged no tree is known: its pages stay behind, and `millrace check` tells of them.
      const value = unlessDamaged(() => this.value, undefined)
      if (value === undefined) this.slot.rows.drop(new StoreObject(this.objectId), [])
      else value.drop()
    }
  }

  /** For a removed entry, which stays in the dirty list until a checkpoint and would keep its dropped value alive. */
  forgetValue(): void {
    this.#held = FORGOTTEN
  }

  /** See KeyValue.dropPieces. Loads the value unless its type can do without. */
  get dropPieces(): number {
    if (!this.loaded && this.#spec.dropUnloaded !== undefined) return 1
    return unlessDamaged(() => this.value, undefined)?.dropPieces ?? 1
  }

  /** Drops about `max` pieces of a value that has more than that; true while there is more. */
  dropSome(max: number): boolean {
    const { value } = this
    assert(value.dropSome !== undefined, 'a value of many pieces is dropped in pieces')
    return value.dropSome(max)
  }

  /** The key may have another entry by now, and two copies of a value would overwrite each other's changes. */
  #assertNotClosed(): void {
    assert(this.isOpen || this.removed, 'a closed entry is not used')
  }

  #load(objectId: number): KeyValue {
    this.#assertNotClosed()
    assert(objectId !== FORGOTTEN, 'a dropped value is not used')
    const value = this.#spec.load(this.slot.rows, objectId, this.reloadHint)
    this.#held = value
    return value
  }

  override get table(): Table {
    return Table.Directory
  }

  /** None: a key outlives the object it names, and its row must be deleted when the object is dropped. */
  override get owner(): StoreObject | undefined {
    return undefined
  }

  override rowKey(): Buffer {
    return encodeDirectoryKey(this.slot.number, this.name)
  }

  override encodeRow(): Buffer {
    return encodeDirectoryValue({
      name: this.name,
      typeCode: this.#spec.code,
      objectId: this.objectId,
      expireAtMs: this.expireAtMs,
      fieldsExpireAtMs: this.fieldDeadline ?? 0,
      quarantined: this.quarantined,
    })
  }

  override rowBytes(): number {
    return entryBytes(this.name.length)
  }
}
