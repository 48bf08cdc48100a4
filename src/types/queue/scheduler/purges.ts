// What XTENANT PURGE has ended and the background has yet to remove. Reads pass over these entries meanwhile. One walk
// in ID order removes those of all purged tenants. If FAIRBY changes before its end, routes no longer tell those
// tenants, and the entries are left out as they get their new routes. Layout: docs/format/delivery.md.

import { compareIds, formatId, getId, idKey } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { FieldFinder } from '../delivery/entry-fields.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, TREE } from './keys.js'
import { valueKey } from './route.js'

export const PURGE_FROM = 'purge-from'
export const PURGE_TO = 'purge-to'
export const PURGE_BY = 'purge-by'

export interface Purge {
  /** Of a tenant. */
  readonly key: string
  /** It covers the tenant's undelivered entries up to this one. */
  readonly lastId: StreamId
}

export class Purges {
  readonly #record: PolicyRecord
  readonly #tree: ItemTree

  constructor(record: PolicyRecord) {
    this.#record = record
    this.#tree = record.tree(TREE.PURGES)
  }

  /** Where the walk goes on; undefined without a purge. */
  get from(): StreamId | undefined {
    return this.#record.id(PURGE_FROM)
  }

  /** Where it ends. */
  get to(): StreamId | undefined {
    return this.#record.id(PURGE_TO)
  }

  /** The field whose values were purged. Undefined without a purge, and for one from before format version 17. */
  get field(): string | undefined {
    return this.#record.value(PURGE_BY)
  }

  /** Whether FAIRBY has changed since the purge. */
  get isByFormerField(): boolean {
    const { field } = this
    return field !== undefined && field !== this.#record.settings.fairBy
  }

  /** @param key of a tenant under the present FAIRBY */
  lastOf(key: string): StreamId | undefined {
    return this.#tree.count === 0 || this.isByFormerField ? undefined : this.#stored(key)
  }

  #stored(key: string): StreamId | undefined {
    const bytes = this.#tree.get(keyOf(key))
    return bytes && getId(bytes, 0)
  }

  /** Whether a purge by a former field covers the entry in bytes[from, to). */
  coversByFormerField(id: StreamId, bytes: Buffer, from: number, to: number): boolean {
    if (!this.isByFormerField) return false
    const finder = new FieldFinder([this.field])
    finder.find(bytes, from, to)
    const lastId = finder.starts[0] < 0 ? undefined : this.#stored(valueKey(bytes, finder.starts[0], finder.ends[0]))
    return lastId !== undefined && compareIds(id, lastId) <= 0
  }

  covers(key: string, id: StreamId): boolean {
    const lastId = this.lastOf(key)
    return lastId !== undefined && compareIds(id, lastId) <= 0
  }

  *all(): Generator<Purge, undefined> {
    for (const { key, value } of this.#tree.from()) yield { key: key.latin1Slice(), lastId: getId(value, 0) }
  }

  /** @param firstId none of its entries precedes it */
  add({ key, lastId }: Purge, firstId: StreamId): void {
    const { from, to } = this
    this.#tree.set(keyOf(key), idKey(lastId))
    if (from === undefined || compareIds(firstId, from) < 0) this.#record.setValue(PURGE_FROM, formatId(firstId))
    if (to === undefined || compareIds(lastId, to) > 0) this.#record.setValue(PURGE_TO, formatId(lastId))
  }

  clear(): void {
    if (this.from === undefined) return
    this.#tree.clear()
    for (const name of [PURGE_FROM, PURGE_TO, PURGE_BY]) this.#record.setValue(name, undefined)
  }
}
