// A key as walks and samples return it: a copy of its directory record, made without opening the key.

import { assert } from '../base/assert.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import { typeByCode } from '../types/types.js'
import { PACKED } from './key-entry.js'
import type { KeyEntry } from './key-entry.js'
import { Field, Mark, NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'
import type { Generation } from './generation.js'

export class KeyInfo {
  readonly name: string
  readonly type: TypeName
  /** 0 for a packed key. */
  readonly objectId: number
  /** Unix ms, or 0 for none. */
  readonly expireAtMs: number
  /** See access.ts. */
  readonly stamp: number
  readonly #generation: Generation
  readonly #hash: number
  /** What reading `value` has brought into memory; each includes those after it. */
  #acquired: 'record' | 'entry' | 'value' | undefined = undefined

  constructor(generation: Generation, ref: RecordRef) {
    const { records, expiries } = generation.directory
    this.name = records.name(ref)
    this.type = typeByCode(records.typeCode(ref))!.name
    this.objectId = records.objectId(ref)
    this.expireAtMs = expiries.get(ref)
    this.stamp = generation.openEntry(ref)?.stamp ?? records.get(ref, Field.Stamp)
    this.#generation = generation
    this.#hash = records.get(ref, Field.Hash)
  }

  get isPacked(): boolean {
    return this.objectId === PACKED
  }

  /** See KeyEntry.loaded. */
  get loaded(): boolean {
    return this.#openEntry?.loaded ?? false
  }

  /** Reading `value` has read its packed record from the store. */
  get wasCold(): boolean {
    return this.#acquired === 'record'
  }

  /** Opens the key, which must still exist. */
  get value(): KeyValue {
    const generation = this.#generation
    const ref = generation.directory.find(this.#hash, this.name)
    assert(ref !== NO_RECORD, 'the key still exists')
    const { records } = generation.directory
    const open = generation.openEntry(ref)
    if (open !== undefined) this.#acquired ??= open.loaded ? undefined : 'value'
    else this.#acquired ??= records.has(ref, Mark.Packed) && !records.has(ref, Mark.Resident) ? 'record' : 'entry'
    return (open ?? generation.open(ref, this.name, this.#hash)).value
  }

  /** Unloads what reading `value` has loaded. Safe inside a command, provided nobody else has used the key since. */
  release(): void {
    const acquired = this.#acquired
    const entry = acquired === undefined ? undefined : this.#openEntry
    this.#acquired = undefined
    if (entry === undefined) return
    if (acquired === 'value') entry.unloadValue()
    else if (this.#generation.close(entry) && acquired === 'record' && entry.isPacked)
      this.#generation.packed.evict(entry.ref)
  }

  get #openEntry(): KeyEntry | undefined {
    const ref = this.#generation.directory.find(this.#hash, this.name)
    return ref === NO_RECORD ? undefined : this.#generation.openEntry(ref)
  }
}
