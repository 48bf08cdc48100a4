// Long reads of a PEL: its records as they are now, a page at a time, all of them or those that one consumer owns.

import { CorruptionError } from '../../../base/errors.js'
import { compareIds, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { addCosts } from '../../../base/read-cost.js'
import type { ReadCost } from '../../../base/read-cost.js'
import type { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import type { TreeSnapshot } from '../../../storage/btree/tree-snapshot.js'
import { Table } from '../../../storage/row.js'
import type { RowsView } from '../../../storage/rows.js'
import { TreeRead } from '../../long-read.js'
import type { LongRead, ShowItems } from '../../long-read.js'
import { Consumer } from '../groups/consumer.js'
import type { Consumers } from '../groups/consumers.js'
import { ownedIds, pagesOf } from '../id-source.js'
import type { IdCursor } from '../id-source.js'
import { PART, partKey } from '../part-key.js'
import { brokenPel } from './pel-trees.js'
import { pendingAt } from './pending.js'
import type { Pending } from './pending.js'

type Tree = OrderedPages<StreamId, RecordPage>
type Snapshot = TreeSnapshot<StreamId, RecordPage>

/** Bounds what a long read remembers of the owners that it has read from the store. */
const STORED_OWNERS_MAX = 1024

export type VisitPending = (row: Pending) => void

/** At most `max` records of `tree` from rank `from` on, of which there are some. */
export function pelRead(tree: Tree, consumers: Consumers, max: number, from: number): LongRead<VisitPending> {
  const owners = new OwnersThen(consumers)
  const snapshot = tree.snapshot(from, Math.min(from + max, tree.count))
  const show: ShowItems<RecordPage, VisitPending> = (page, first, end, visit) => {
    for (let i = first; i < end; i++) visit(pendingAt(page, i, owners))
  }
  return new TreeRead(snapshot, show, () => owners.close())
}

/** Ranks in one of the two trees. */
export interface Span {
  readonly from: number
  readonly to: number
}

/** The first `max` of those with start <= ID <= end. */
export function spanOf(tree: Tree, start: StreamId, end: StreamId, max: number): Span {
  const from = tree.rank(start)
  const behind = nextId(end)
  const to = behind === undefined ? tree.count : tree.rank(behind)
  return { from, to: Math.max(from, Math.min(to, from + max)) }
}

/** The consumers of the moment when a read began, which may be deleted since. Only owners are read from the store. */
class OwnersThen {
  readonly #consumers: Consumers
  readonly #view: RowsView
  /** Those that the view may lack. */
  readonly #dirty = new Map<number, Consumer>()
  readonly #stored = new Map<number, Consumer>()

  constructor(consumers: Consumers) {
    this.#consumers = consumers
    this.#view = consumers.parent.rows.view()
    for (const consumer of consumers.loaded()) if (consumer.dirtyEpoch !== 0) this.#dirty.set(consumer.number, consumer)
  }

  close(): void {
    this.#view.close()
  }

  numbered(number: number): Consumer {
    return (
      this.#consumers.loadedWithId(number) ?? this.#dirty.get(number) ?? this.#stored.get(number) ?? this.#read(number)
    )
  }

  #read(number: number): Consumer {
    const { parent } = this.#consumers
    const key = partKey(parent.object, PART.consumer, number)
    const value = this.#view.read(Table.Parts, key)
    if (value === undefined) throw new CorruptionError(`group ${parent.object.id} has no consumer ${number}`)
    const consumer = Consumer.decode(parent, key, value)
    consumer.unload()
    if (this.#stored.size === STORED_OWNERS_MAX) this.#stored.clear()
    this.#stored.set(number, consumer)
    return consumer
  }
}

/** What a consumer owns. Only the pages of records that hold its IDs are read. */
export class OwnedRead implements LongRead<VisitPending> {
  readonly #ids: IdCursor
  readonly #ahead: IdCursor
  readonly #records: Snapshot
  readonly #owners: OwnersThen

  /** At most `max` of `owned` from rank `from` on, of which there are some. */
  constructor(tree: Tree, consumers: Consumers, owned: Tree, max: number, from: number) {
    const ids = ownedIds(owned, from, Math.min(from + max, owned.count))
    this.#ids = ids()
    this.#ahead = ids()
    this.#records = tree.snapshot(0, tree.count, false, pagesOf(this.#ahead))
    this.#owners = new OwnersThen(consumers)
  }

  get cost(): ReadCost {
    return addCosts(this.#ids.cost, this.#records.cost)
  }

  fetch(): Promise<void> | undefined {
    return this.#records.fetch()
  }

  next(visit: VisitPending): boolean {
    const ids = this.#ids
    let { id } = ids
    if (id === undefined) return false
    const page = this.#records.next()?.page
    if (page === undefined) throw brokenPel(id)
    for (const last = page.keyAt(page.count - 1); id !== undefined && compareIds(id, last) <= 0; id = ids.id) {
      const index = page.indexOf(id)
      if (index < 0) throw brokenPel(id)
      visit(pendingAt(page, index, this.#owners))
      ids.advance()
    }
    return id !== undefined
  }

  close(): void {
    for (const part of [this.#ids, this.#ahead, this.#records, this.#owners]) part.close()
  }
}
