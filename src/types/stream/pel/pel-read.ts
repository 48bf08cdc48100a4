// Long reads of a PEL: its records as they are now, a page at a time, all of them or those that one consumer owns.

import { CorruptionError } from '../../../base/errors.js'
import { compareIds, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { HeldView, ReadCost } from '../../../base/read-cost.js'
import type { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import type { TreeSnapshot } from '../../../storage/btree/tree-snapshot.js'
import { Table } from '../../../storage/row.js'
import type { RowsView } from '../../../storage/rows.js'
import { SnapshotRead, TreeRead } from '../../long-read.js'
import type { LongRead, ShowItems } from '../../long-read.js'
import { Consumer, CONSUMER_BYTES } from '../groups/consumer.js'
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
  return new TreeRead(snapshot, show, [owners])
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
class OwnersThen implements HeldView {
  readonly #consumers: Consumers
  #view: RowsView
  /** Those that the view may lack. */
  readonly #kept = new Map<number, Consumer>()
  readonly #stored = new Map<number, Consumer>()

  constructor(consumers: Consumers) {
    this.#consumers = consumers
    this.#view = this.#open()
    for (const consumer of consumers.loaded()) if (consumer.dirtyEpoch !== 0) this.#kept.set(consumer.number, consumer)
  }

  #open(): RowsView {
    const { rows, object } = this.#consumers.parent
    return rows.view(object.id)
  }

  get cost(): ReadCost {
    const ownBytes = (this.#kept.size + this.#stored.size) * CONSUMER_BYTES
    return { ownBytes, pinnedBytes: 0, diskBytes: this.#view.keptBytes }
  }

  renew(bytesMax: number): void {
    const { isOutdated, changes } = this.#view
    if (!isOutdated || changes.isAll) return
    const numbers = changes.numbers().filter(number => !this.#kept.has(number))
    if (numbers.length * CONSUMER_BYTES > bytesMax) return
    for (const number of numbers) {
      const consumer = this.#read(number)
      if (consumer !== undefined) this.#kept.set(number, consumer)
    }
    const view = this.#open()
    this.#view.close()
    this.#view = view
  }

  close(): void {
    this.#view.close()
  }

  numbered(number: number): Consumer {
    const known = this.#consumers.loadedWithId(number) ?? this.#kept.get(number) ?? this.#stored.get(number)
    if (known !== undefined) return known
    const consumer = this.#read(number)
    if (consumer === undefined)
      throw new CorruptionError(`group ${this.#consumers.parent.object.id} has no consumer ${number}`)
    if (this.#stored.size === STORED_OWNERS_MAX) this.#stored.clear()
    this.#stored.set(number, consumer)
    return consumer
  }

  #read(number: number): Consumer | undefined {
    const { parent } = this.#consumers
    const key = partKey(parent.object, PART.consumer, number)
    const value = this.#view.read(Table.Parts, key)
    const consumer = value && Consumer.decode(parent, key, value)
    consumer?.unload()
    return consumer
  }
}

/** What a consumer owns. Only the pages of records that hold its IDs are read. */
export class OwnedRead extends SnapshotRead<Snapshot, VisitPending> {
  readonly #ids: IdCursor
  readonly #owners: OwnersThen

  /** At most `max` of `owned` from rank `from` on, of which there are some. */
  constructor(tree: Tree, consumers: Consumers, owned: Tree, max: number, from: number) {
    const source = ownedIds(owned, from, Math.min(from + max, owned.count))
    const [ids, ahead, owners] = [source.open(), source.open(), new OwnersThen(consumers)]
    super(tree.snapshot(0, tree.count, false, pagesOf(ahead)), [ids, ahead, owners])
    this.#ids = ids
    this.#owners = owners
  }

  next(visit: VisitPending): boolean {
    const ids = this.#ids
    let { id } = ids
    if (id === undefined) return false
    const page = this.snapshot.next()?.page
    if (page === undefined) throw brokenPel(id)
    for (const last = page.keyAt(page.count - 1); id !== undefined && compareIds(id, last) <= 0; id = ids.id) {
      const index = page.indexOf(id)
      if (index < 0) throw brokenPel(id)
      visit(pendingAt(page, index, this.#owners))
      ids.advance()
    }
    return id !== undefined
  }
}
