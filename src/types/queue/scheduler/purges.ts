// What XTENANT PURGE has ended and the background has yet to remove. Reads pass over these entries meanwhile. One walk
// in ID order removes those of all purged tenants. Layout: docs/format/delivery.md.

import { compareIds, formatId, getId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, TREE } from './keys.js'

export const PURGE_FROM = 'purge-from'
const PURGE_TO = 'purge-to'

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

  /** @param key of a tenant */
  lastOf(key: string): StreamId | undefined {
    const bytes = this.#tree.count === 0 ? undefined : this.#tree.get(keyOf(key))
    return bytes && getId(bytes, 0)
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
    const value = keyOf('', lastId).latin1Slice()
    this.#tree.set(keyOf(key), value)
    if (from === undefined || compareIds(firstId, from) < 0) this.#record.setValue(PURGE_FROM, formatId(firstId))
    if (to === undefined || compareIds(lastId, to) > 0) this.#record.setValue(PURGE_TO, formatId(lastId))
  }

  clear(): void {
    if (this.from === undefined) return
    this.#tree.clear()
    for (const name of [PURGE_FROM, PURGE_TO]) this.#record.setValue(name, undefined)
  }
}
