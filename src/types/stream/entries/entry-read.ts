// What long reads of a stream show: a range of its entries, or those with given IDs.

import { compareIds, equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { addCosts, NO_COST } from '../../../base/read-cost.js'
import type { ReadCost } from '../../../base/read-cost.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import type { StoreObject } from '../../../storage/row.js'
import type { EntryTree } from '../../../storage/btree/entry-pages.js'
import { WindowSnapshot } from '../../../storage/btree/window-snapshot.js'
import type { LongRead } from '../../long-read.js'
import { pagesOf } from '../id-source.js'
import type { IdCursor, IdSource } from '../id-source.js'
import { EntryRun } from './entry-run.js'

/** Any number of IDs without an entry may precede a page. */
const IDS_AT_ONCE = 1024

/** Sees entries in ascending order, even in a read that goes backwards. They are valid during the call. */
export type VisitRun = (run: EntryRun) => void
/** Sees an entry, or that there is none: bytes is undefined then. */
export type VisitFound = (id: StreamId, bytes: Buffer | undefined, from: number, to: number) => void

/** The entries of a stream as they are now. */
export interface LiveEntries {
  /** Undefined once the stream is dropped. */
  readonly tree: EntryTree | undefined
  /** How many entries trims have removed, and how many were removed in any other way. */
  readonly trimmed: number
  readonly deleted: number
}

/** The entries of ranks [from, to). Entries never change, so while the rest of them exists, a later view has it too. */
export class RankedEntries implements LongRead<VisitRun> {
  readonly #live: LiveEntries
  readonly #object: StoreObject
  readonly #isBackwards: boolean
  readonly #deleted: number
  /** The rest, in ranks that count the trimmed entries too. */
  #from: number
  #to: number
  #snapshot: WindowSnapshot
  #isClosed = false

  /** @param object stays loaded, because only the loaded stream counts its removals */
  constructor(live: LiveEntries, object: StoreObject, from: number, to: number, isBackwards: boolean) {
    this.#live = live
    this.#object = object
    this.#isBackwards = isBackwards
    this.#deleted = live.deleted
    this.#from = from + live.trimmed
    this.#to = to + live.trimmed
    this.#snapshot = this.#take(live.tree!)
    object.pin(false)
  }

  get cost(): ReadCost {
    return this.#snapshot.cost
  }

  fetch(): Promise<void> | undefined {
    return this.#snapshot.fetch()
  }

  next(visit: VisitRun): boolean {
    const span = this.#snapshot.next()
    if (span === undefined) return false
    const entries = span.to - span.from
    if (this.#isBackwards) this.#to -= entries
    else this.#from += entries
    visit(new EntryRun(span.page, span.from, entries))
    this.#snapshot.release()
    return this.#from < this.#to
  }

  renew(): void {
    const { tree, trimmed, deleted } = this.#live
    if (this.#isClosed || this.#from === this.#to) return
    if (tree === undefined || trimmed > this.#from || deleted !== this.#deleted) return
    const old = this.#snapshot
    this.#snapshot = this.#take(tree)
    old.close()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#snapshot.close()
    this.#object.unpin(false)
  }

  #take(tree: EntryTree): WindowSnapshot {
    const { trimmed } = this.#live
    return new WindowSnapshot(
      tree.spans(this.#from - trimmed, this.#to - trimmed, this.#isBackwards),
      tree.rows.windows,
    )
  }
}

/** Entries with given, ascending IDs; pages without one are not read. */
export class FoundEntries implements LongRead<VisitFound> {
  readonly #ids: IdCursor
  readonly #ahead: IdCursor
  readonly #snapshot: WindowSnapshot | undefined
  /** The entries that the last call did not finish. */
  #page: WirePage | undefined

  constructor(tree: EntryTree, ids: IdSource) {
    // This cursor comes first, because opening it may fail, which must leave no snapshot open.
    this.#ahead = tree.rows.misses.blocking(() => ids(tree.blocks[0]?.firstKey))
    this.#ids = ids()
    if (tree.count === 0) return
    this.#snapshot = new WindowSnapshot(tree.spans(0, tree.count, false, pagesOf(this.#ahead)), tree.rows.windows)
  }

  get cost(): ReadCost {
    return addCosts(this.#snapshot?.cost ?? NO_COST, this.#ids.cost)
  }

  fetch(): Promise<void> | undefined {
    return this.#page === undefined ? this.#snapshot?.fetch() : undefined
  }

  next(visit: VisitFound): boolean {
    const ids = this.#ids
    if (ids.id === undefined) return false
    const page = this.#page ?? this.#snapshot?.next()?.page
    const last = page?.keyAt(page.count - 1)
    for (let left = IDS_AT_ONCE; left > 0; left--, ids.advance()) {
      const id: StreamId | undefined = ids.id
      if (id === undefined || (last !== undefined && compareIds(id, last) > 0)) {
        this.#page = undefined
        return true
      }
      const index = page?.lowerBound(id) ?? 0
      if (page !== undefined && equalIds(page.keyAt(index), id))
        visit(id, page.bytes, page.offsetOf(index), page.endOf(index))
      else visit(id, undefined, 0, 0)
    }
    // The stream's own page may change before the next call, but its bytes do not.
    this.#page ??= page && new WirePage(page.encodeBody(), page.count)
    return true
  }

  close(): void {
    this.#snapshot?.close()
    this.#ids.close()
    this.#ahead.close()
  }
}
