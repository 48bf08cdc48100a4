// What long reads of a stream show: slices of its pages, entries one by one, or those with given IDs.

import { compareIds, equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { TreeSnapshot } from '../../../storage/btree/tree-snapshot.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import type { LongRead } from '../../long-read.js'
import { pagesOf } from '../id-source.js'
import type { IdCursor, IdSource } from '../id-source.js'

/** Any number of IDs without an entry may precede a page. */
const IDS_AT_ONCE = 1024

/** Sees stored entries that lie side by side: bytes that never change. */
export type VisitSlice = (bytes: Buffer, from: number, to: number) => void
/** Sees an entry, or that there is none: bytes is undefined then. */
export type VisitFound = (id: StreamId, bytes: Buffer | undefined, from: number, to: number) => void

export function showEntries(page: WirePage, from: number, to: number, visit: VisitSlice): void {
  visit(page.bytes, page.offsetOf(from), page.endOf(to - 1))
}

export function showEntriesBackwards(page: WirePage, from: number, to: number, visit: VisitSlice): void {
  for (let i = to - 1; i >= from; i--) visit(page.bytes, page.offsetOf(i), page.endOf(i))
}

/** Entries with given, ascending IDs; pages without one are not read. */
export class FoundEntries implements LongRead<VisitFound> {
  readonly #ids: IdCursor
  readonly #ahead: IdCursor
  readonly #snapshot: TreeSnapshot<StreamId, WirePage> | undefined
  /** The page that the last call did not finish. */
  #page: WirePage | undefined

  constructor(tree: OrderedPages<StreamId, WirePage>, ids: IdSource) {
    // This cursor comes first, because opening it may fail, which must leave no snapshot open.
    this.#ahead = tree.rows.misses.blocking(() => ids(tree.blocks[0]?.firstKey))
    this.#ids = ids()
    if (tree.count > 0) this.#snapshot = tree.snapshot(0, tree.count, false, pagesOf(this.#ahead))
  }

  get pinnedBytes(): number {
    return (this.#snapshot?.pinnedBytes ?? 0) + this.#ids.pinnedBytes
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
