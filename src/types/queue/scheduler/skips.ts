// The entries that XCANCEL has ended before their group reached them. Reads and the index pass over these entries, and
// the group then forgets them. Layout: docs/format/delivery.md.
//
// Invariant: every item beyond the group's reach or in its gap, from the stream's first ID on, is the ID of an entry in
// the stream. All other items are stale, and precede those.

import { compareIds, getId, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import type { Backlog, Reader } from './backlog.js'
import { keyOf, TREE } from './keys.js'

export class Skips {
  readonly #tree: ItemTree
  readonly #reader: Reader
  readonly #backlog: Backlog

  constructor(record: PolicyRecord, reader: Reader, backlog: Backlog) {
    this.#tree = record.tree(TREE.SKIPS)
    this.#reader = reader
    this.#backlog = backlog
  }

  /** The number of items, including stale items. */
  get count(): number {
    return this.#tree.count
  }

  /** The number of items that the group has passed, or whose entries were trimmed. */
  get staleCount(): number {
    if (this.count === 0) return 0
    const { stream } = this.#reader
    const next = nextId(this.#backlog.gap?.afterId ?? this.#backlog.reach)
    if (next === undefined || stream.length === 0) return this.count
    return this.#tree.rank(keyOf('', compareIds(stream.firstId, next) > 0 ? stream.firstId : next))
  }

  get aheadCount(): number {
    return this.count - this.staleCount
  }

  has(id: StreamId): boolean {
    return this.count > 0 && this.#tree.has(keyOf('', id))
  }

  /** Whether an item is among the next `entries` beyond the group's reach. */
  isAmongNext(entries: number): boolean {
    const first = this.count === 0 ? undefined : this.#tree.at(this.staleCount)
    if (first === undefined) return false
    return this.#backlog.tailCount - this.#reader.stream.countAfter(getId(first.key, 0)) <= entries
  }

  /** The IDs that are not stale, ascending. Nothing may change during the iteration. */
  *ahead(): Generator<StreamId, undefined> {
    const first = this.#tree.at(this.staleCount)
    if (first !== undefined) for (const { key } of this.#tree.from(first.key)) yield getId(key, 0)
  }

  /** Reads what add() will need. */
  preload(id: StreamId): void {
    this.#tree.preload(keyOf('', id))
  }

  add(id: StreamId): void {
    this.#tree.set(keyOf('', id))
  }

  delete(id: StreamId): void {
    this.#tree.delete(keyOf('', id))
  }

  dropStale(): void {
    this.#tree.dropFirst(this.staleCount)
  }
}
