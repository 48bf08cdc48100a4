// Views of the store as it was at one moment, for reads that go on while others write.
//
// Invariants: (1) a row that is clean when a view is opened reads in it as it was then, whatever becomes of it; (2) a
// view keeps its snapshot until it or the store is closed.

import { assert } from '../../base/assert.js'
import type { RowRef } from '../cache/page-misses.js'
import type { StoredRun } from '../deltas/run-list.js'
import type { RecordReader } from '../packed/record-reader.js'
import { isDropped } from '../row.js'
import type { Row, Table } from '../row.js'
import type { RowsView } from '../rows.js'
import type { ReadSnapshot } from './read-snapshot.js'
import { Source } from './row-reader.js'
import type { Ownership, RowReader } from './row-reader.js'

export class ReadViews {
  readonly #open = new Set<View>()

  constructor(
    readonly reader: RowReader,
    readonly records: RecordReader,
  ) {}

  /** @param epoch the one that changes belong to now */
  open(epoch: number): RowsView {
    const view = new View(this, this.reader.snapshot.retain(), epoch)
    this.#open.add(view)
    return view
  }

  closed(view: View): void {
    this.#open.delete(view)
  }

  /** Ends all views: the store is being closed. */
  close(): void {
    for (const view of Array.from(this.#open)) view.close()
  }
}

class View implements RowsView {
  #closed = false

  constructor(
    readonly views: ReadViews,
    readonly snapshot: ReadSnapshot,
    readonly epoch: number,
  ) {}

  read(table: Table, key: Buffer): Buffer | undefined {
    return this.#read({ table, key }, 'own')
  }

  readRecord(stored: StoredRun): Buffer {
    return this.views.records.read(stored, row => this.#read(row, 'borrowed'))
  }

  #read(row: RowRef, ownership: Ownership): Buffer | undefined {
    assert(!this.#closed, 'a view is read while it is open')
    return this.views.reader.read(row, Source.Device, ownership, this.snapshot) as Buffer | undefined
  }

  fetch(rows: readonly RowRef[]): Promise<void> {
    return this.#closed ? Promise.resolve() : this.views.records.fetch(rows, this.snapshot)
  }

  isUnchanged(row: Row): boolean {
    // A dropped row becomes clean without having been written, and its page may have given its memory away.
    return row.dirtyEpoch === 0 && row.capturedEpoch < this.epoch && !isDropped(row)
  }

  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.views.closed(this)
    this.snapshot.release()
  }
}
