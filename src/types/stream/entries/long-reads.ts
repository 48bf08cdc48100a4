// The long reads of a range and of a list of IDs, over a snapshot of either stored form.

import { NO_COST } from '../../../base/read-cost.js'
import { compareIds, equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntrySnapshot } from '../../../storage/btree/window-snapshot.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import { SnapshotRead } from '../../long-read.js'
import type { IdCursor } from '../id-source.js'
import type { LongRange, VisitFound, VisitRun } from './entry-reads.js'
import { EntryRun } from './entry-run.js'

/** Any number of IDs without an entry may precede a page. */
const IDS_AT_ONCE = 1024

export const NO_ENTRIES: EntrySnapshot = {
  cost: NO_COST,
  nextBytes: 0,
  fetch: () => undefined,
  next: () => undefined,
  release: () => undefined,
  renew: () => undefined,
  close: () => undefined,
}

export class RangeSnapshot extends SnapshotRead<EntrySnapshot, VisitRun> implements LongRange {
  #rest: number

  constructor(
    snapshot: EntrySnapshot,
    readonly count: number,
  ) {
    super(snapshot)
    this.#rest = count
  }

  next(visit: VisitRun, bytesMax?: number): boolean {
    const span = this.snapshot.next(bytesMax)
    if (span === undefined) return false
    this.#rest -= span.to - span.from
    visit(new EntryRun(span.page, span.from, span.to - span.from))
    this.snapshot.release()
    return this.#rest > 0
  }
}

export class ListSnapshot extends SnapshotRead<EntrySnapshot, VisitFound> {
  readonly #ids: IdCursor
  /** The entries that the last call did not finish. */
  #page: WirePage | undefined = undefined

  /** @param cursors the first gives the IDs. Any other is the snapshot's, and ends with it. */
  constructor(snapshot: EntrySnapshot, cursors: readonly IdCursor[]) {
    super(snapshot, cursors)
    this.#ids = cursors[0]
  }

  override get nextBytes(): number {
    return this.#page === undefined ? super.nextBytes : 0
  }

  override fetch(): Promise<void> | undefined {
    return this.#page === undefined ? super.fetch() : undefined
  }

  next(visit: VisitFound, bytesMax?: number): boolean {
    const ids = this.#ids
    if (ids.id === undefined) return false
    const span = this.#page === undefined ? this.snapshot.next(bytesMax) : undefined
    const page = this.#page ?? span?.page.view(span.from, span.to)
    const last = page?.keyAt(page.count - 1)
    this.#page = undefined
    for (
      let left = IDS_AT_ONCE;
      ids.id !== undefined && (last === undefined || compareIds(ids.id, last) <= 0);
      left--
    ) {
      const id: StreamId = ids.id
      if (left === 0) {
        // The stream's own page may change before the next call, but its bytes do not.
        this.#page = page && new WirePage(page.encodeBody(), page.count)
        return true
      }
      const index = page?.lowerBound(id) ?? 0
      if (page !== undefined && equalIds(page.keyAt(index), id))
        visit(id, page.bytes, page.offsetOf(index), page.endOf(index))
      else visit(id, undefined, 0, 0)
      ids.advance()
    }
    this.snapshot.release()
    return true
  }
}
