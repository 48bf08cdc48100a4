// The entries that an indexed group has yet to deliver, by ID. Such a group delivers out of ID order, so its last
// delivered ID is a low-water mark, which is safe for whoever knows nothing of the index. Above it, up to `indexedTo`,
// an entry is unread exactly when it is here. Beyond that, all are, and so are all in the *gap*: a long run of plain
// entries that the index has jumped over to reach a routed entry, and fills in afterwards.

import { assert } from '../../../base/assert.js'
import { compareIds, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { verifiesCheckpoints } from '../../../storage/checkpoint/snapshot-verifier.js'
import type { ReadStream } from '../../stream/stream-value.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, TREE } from './keys.js'
import type { Route, RoutedEntry } from './route.js'
import { UnreadRows } from './unread-rows.js'

export const INDEXED_TO = 'indexed-to'
export const UNROUTED_FROM = 'unrouted-from'
export const GAP_AFTER = 'gap-after'
export const GAP_TO = 'gap-to'
const IS_VERIFYING = verifiesCheckpoints()

/** The group that a backlog belongs to. */
export interface Reader {
  readonly stream: ReadStream
  readonly lastDeliveredId: StreamId
}

/** Its count includes stale entries. */
export class Backlog extends UnreadRows {
  readonly #record: PolicyRecord
  readonly #reader: Reader

  constructor(record: PolicyRecord, reader: Reader) {
    super(record.tree(TREE.UNREAD))
    this.#record = record
    this.#reader = reader
  }

  /** Undefined while it is empty. */
  get indexedTo(): StreamId | undefined {
    return this.#record.id(INDEXED_TO)
  }

  /** From this entry on, routes are outdated, and the entries are in no lane or sub-queue. */
  get unroutedFrom(): StreamId | undefined {
    return this.#record.id(UNROUTED_FROM)
  }

  /** The last ID that the group has looked at. */
  get reach(): StreamId {
    const { indexedTo = ID_MIN } = this
    const { lastDeliveredId } = this.#reader
    return compareIds(indexedTo, lastDeliveredId) > 0 ? indexedTo : lastDeliveredId
  }

  get gap(): { readonly afterId: StreamId; readonly lastId: StreamId } | undefined {
    const lastId = this.#record.id(GAP_TO)
    if (lastId === undefined) return undefined
    const [stored, { lastDeliveredId }] = [this.#record.id(GAP_AFTER)!, this.#reader]
    return { afterId: compareIds(stored, lastDeliveredId) > 0 ? stored : lastDeliveredId, lastId }
  }

  get gapCount(): number {
    const [{ gap }, { stream }] = [this, this.#reader]
    return gap === undefined ? 0 : Math.max(stream.countAfter(gap.afterId) - stream.countAfter(gap.lastId), 0)
  }

  /** Whether the index has yet to look at this ID. */
  isAhead(id: StreamId): boolean {
    const { gap } = this
    if (compareIds(id, this.reach) > 0) return true
    return gap !== undefined && compareIds(id, gap.afterId) > 0 && compareIds(id, gap.lastId) <= 0
  }

  /** As routesFrom(), with the entries of the gap, whose routes are empty. Those may be pending or cancelled. */
  *withGapFrom(start: StreamId): Generator<RoutedEntry, undefined> {
    const { gap } = this
    if (gap === undefined || compareIds(start, gap.lastId) > 0) return yield* this.routesFrom(start)
    for (const entry of this.routesFrom(start)) {
      if (compareIds(entry.id, gap.lastId) > 0) break
      yield entry
    }
    const first = compareIds(start, gap.afterId) > 0 ? start : (nextId(gap.afterId) ?? ID_MAX)
    for (const run of this.#reader.stream.range(first, gap.lastId, this.#reader.stream.length)) {
      for (const { firstId } of run.singly()) yield { id: firstId, route: '' }
    }
    yield* this.routesFrom(nextId(gap.lastId) ?? ID_MAX)
  }

  /** Entries below it are stale: they were trimmed, or XCLAIM has moved the group past them. */
  get floor(): StreamId {
    const { stream, lastDeliveredId } = this.#reader
    const next = nextId(lastDeliveredId) ?? ID_MAX
    if (stream.length === 0) return ID_MAX
    return compareIds(stream.firstId, next) > 0 ? stream.firstId : next
  }

  get staleCount(): number {
    return this.count === 0 ? 0 : this.rank(this.floor)
  }

  get unroutedCount(): number {
    const { unroutedFrom } = this
    return unroutedFrom === undefined ? 0 : this.count - this.rank(unroutedFrom)
  }

  /** Entries of the stream beyond its reach. */
  get tailCount(): number {
    return this.#reader.stream.countAfter(this.reach)
  }

  /** Whether has() reads nothing. */
  isResident(id: StreamId): boolean {
    return this.tree.isResident(keyOf('', id))
  }

  request(id: StreamId, requests: Requests): void {
    this.tree.request(keyOf('', id), requests)
  }

  /** Undefined unless the entry is here; empty while it is unrouted. */
  routeOf(id: StreamId): Route | undefined {
    return this.#unlessOutdated(id, this.get(id))
  }

  /** As routeOf(), and removes the entry. */
  override take(id: StreamId): Route | undefined {
    return this.#unlessOutdated(id, super.take(id))
  }

  /** Removes an entry that is here with this route, without looking it up. */
  removeRouted(id: StreamId, route: Route): void {
    assert(!IS_VERIFYING || this.routeOf(id) === route, 'an unread entry has the route that its turn names')
    this.remove(id)
  }

  #unlessOutdated(id: StreamId, route: Route | undefined): Route | undefined {
    const { unroutedFrom } = this
    return route !== undefined && unroutedFrom !== undefined && compareIds(id, unroutedFrom) >= 0 ? '' : route
  }

  /** The first `max` from `start` on. */
  idsFrom(start: StreamId, max: number): StreamId[] {
    const ids: StreamId[] = []
    for (const { id } of this.from(start)) if (ids.push(id) >= max) break
    return ids
  }

  /** As routeOf(), from `start` on. Nothing may change during the iteration. */
  *routesFrom(start: StreamId): Generator<RoutedEntry, undefined> {
    for (const { id, route } of this.from(start)) yield { id, route: this.#unlessOutdated(id, route)! }
  }

  /** Every entry after the last delivered ID is then unread. */
  override clear(): void {
    super.clear()
    for (const name of [INDEXED_TO, UNROUTED_FROM, GAP_AFTER, GAP_TO]) this.#record.setValue(name, undefined)
  }
}
