// A key as walks and samples return it: a copy of its directory record, made without opening the key.

import { assert } from '../base/assert.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import { typeByCode } from '../types/types.js'
import type { KeyEntry } from './key-entry.js'
import { Field } from './key-records.js'
import type { RecordRef } from './key-records.js'
import type { Slot } from './slot.js'

export class KeyInfo {
  readonly name: string
  readonly type: TypeName
  readonly objectId: number
  /** Unix ms, or 0 for none. */
  readonly expireAtMs: number
  readonly #slot: Slot
  readonly #hash: number
  readonly #recordStamp: number
  /** What reading `value` has brought into memory. */
  #acquired: 'entry' | 'value' | undefined = undefined

  constructor(slot: Slot, ref: RecordRef) {
    const { records, expiries } = slot.directory
    this.name = records.name(ref)
    this.type = typeByCode(records.typeCode(ref))!.name
    this.objectId = records.objectId(ref)
    this.expireAtMs = expiries.get(ref)
    this.#slot = slot
    this.#hash = records.get(ref, Field.Hash)
    this.#recordStamp = records.get(ref, Field.Stamp)
  }

  /** See access.ts. */
  get stamp(): number {
    return this.#openEntry?.stamp ?? this.#recordStamp
  }

  /** See KeyEntry.loaded. */
  get loaded(): boolean {
    return this.#openEntry?.loaded ?? false
  }

  /** Opens the key, which must still exist. */
  get value(): KeyValue {
    const open = this.#openEntry
    if (open?.loaded !== true) this.#acquired ??= open === undefined ? 'entry' : 'value'
    const entry = open ?? this.#slot.keys.find(this.name)
    assert(entry !== undefined, 'the key still exists')
    return entry.value
  }

  /** Unloads what reading `value` has loaded. Safe inside a command, provided nobody else has used the key since. */
  release(): void {
    const entry = this.#acquired === undefined ? undefined : this.#openEntry
    if (entry !== undefined && this.#acquired === 'entry') this.#slot.close(entry)
    else entry?.unloadValue()
    this.#acquired = undefined
  }

  get #openEntry(): KeyEntry | undefined {
    return this.#slot.keys.findOpen(this.#hash, this.name)
  }
}
