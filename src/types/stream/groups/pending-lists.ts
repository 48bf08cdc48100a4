// The pending entries of a stream's groups as clients see them, for dumps. DELREF reaches many groups lazily, and a
// read-only group cannot catch up, so the IDs that it has yet to remove are left out here.

import { compareIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { GroupConsumer, Pending } from '../pel/pending.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'

type IdTest = (id: StreamId) => boolean

export interface CountedList<T = Pick<Pending, 'id'>> {
  /** May iterate over the entries. */
  count(): number
  entries(): Iterable<T>
}

export class PendingLists {
  readonly #isDropped: IdTest | undefined

  constructor(stream: StreamValue) {
    this.#isDropped = deferredDrops(stream)
  }

  /** By ID. */
  all(group: StreamGroup): CountedList<Pending> {
    return this.#list(group.pendingCount, () => group.pendingRange(ID_MIN, ID_MAX))
  }

  /** In the order of their release. */
  released(group: StreamGroup): CountedList<Pending> {
    return this.#list(group.releasedCount, () =>
      Iterator.from(group.oldestPending(0)).filter(({ owner }) => owner === undefined),
    )
  }

  /** By ID. Reads only the consumer's own tree. */
  ownedBy(consumer: GroupConsumer): CountedList {
    return this.#list(consumer.pendingCount, () => Iterator.from(consumer.ownedIds()).map(id => ({ id })))
  }

  #list<T extends Pick<Pending, 'id'>>(stored: number, entries: () => Iterable<T>): CountedList<T> {
    const isDropped = this.#isDropped
    // Listing nothing would create an empty tree.
    if (stored === 0) return { count: () => 0, entries: () => [] }
    return isDropped === undefined ? { count: () => stored, entries } : filtered(entries, ({ id }) => !isDropped(id))
  }
}

export function filtered<T>(source: () => Iterable<T>, keep: (entry: T) => boolean): CountedList<T> {
  const entries = (): IteratorObject<T> => Iterator.from(source()).filter(keep)
  return { count: () => entries().reduce(kept => kept + 1, 0), entries }
}

function deferredDrops({ rows, dropped }: StreamValue): IdTest | undefined {
  if (rows.readOnly !== true || dropped === undefined || dropped.size === 0) return undefined
  const { ranges, ids } = dropped.since(0)
  const spans = [...ranges, ...ids.map(id => ({ first: id, last: id }))].sort((a, b) => compareIds(a.first, b.first))
  let highest = ID_MIN
  const reach = spans.map(({ last }) => (highest = compareIds(last, highest) > 0 ? last : highest))
  return id => {
    let low = 0
    for (let high = spans.length; low < high;) {
      const middle = (low + high) >>> 1
      if (compareIds(spans[middle].first, id) <= 0) low = middle + 1
      else high = middle
    }
    return low > 0 && compareIds(id, reach[low - 1]) <= 0
  }
}
