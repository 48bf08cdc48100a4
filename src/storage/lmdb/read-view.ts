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
import { RowChanges } from '../row-changes.js'
import type { ChangeWatch } from '../row-changes.js'
import type { RowsView } from '../rows.js'
import type { ReadSnapshot } from './read-snapshot.js'
import { Source } from './row-reader.js'
import type { Ownership, RowReader } from './row-reader.js'
import { READERS_MAX } from './store-files.js'

/** Each takes a slot in LMDB's table of readers. */
const GENERATIONS_MAX = READERS_MAX / 4

/** The views that were opened between two checkpoints. They share a read transaction. */
interface Generation {
  readonly snapshot: ReadSnapshot
  views: number
  /** The least since the first was opened. The pages that are freed meanwhile only add to the free ones. */
  freeBytesMin: number
}

export class ReadViews {
  readonly changes = new RowChanges()
  readonly #open = new Set<View>()
  /** The oldest first. */
  readonly #generations: Generation[] = []
  #current: Generation | undefined = undefined

  constructor(
    readonly reader: RowReader,
    readonly records: RecordReader,
    /** Of the store's free pages that have disk blocks. */
    private readonly freeBytes: () => number,
  ) {}

  /** As Rows.view(). @param epoch the one that changes belong to now */
  open(epoch: number, id: number): RowsView {
    if (this.#current === undefined) {
      this.#current = { snapshot: this.reader.snapshot.retain(), views: 0, freeBytesMin: this.freeBytes() }
      this.#generations.push(this.#current)
    }
    const view = new View(this, this.#current, epoch, this.changes.watch(id))
    this.#current.views++
    this.#open.add(view)
    return view
  }

  /** Later views get a new transaction. Call after each commit, and when a transaction may have met a corrupt page. */
  refresh(): void {
    this.#current = undefined
    for (const one of this.#generations) one.freeBytesMin = Math.min(one.freeBytesMin, this.freeBytes())
  }

  isCurrent(generation: Generation): boolean {
    return generation === this.#current
  }

  /** Infinity for the oldest if there are too many. */
  keptBytes(generation: Generation): number {
    const excess = this.#generations.length - GENERATIONS_MAX
    if (excess > 0 && this.#generations.indexOf(generation) < excess) return Infinity
    return Math.max(this.freeBytes() - generation.freeBytesMin, 0)
  }

  closed(view: View): void {
    const { generation } = view
    this.#open.delete(view)
    if (--generation.views > 0) return
    this.#generations.splice(this.#generations.indexOf(generation), 1)
    if (this.#current === generation) this.#current = undefined
    generation.snapshot.release()
  }

  /** Ends all views: the store is being closed. */
  close(): void {
    for (const view of Array.from(this.#open)) view.close()
  }
}

class View implements RowsView {
  readonly snapshot: ReadSnapshot
  #closed = false

  constructor(
    readonly views: ReadViews,
    readonly generation: Generation,
    readonly epoch: number,
    readonly changes: ChangeWatch,
  ) {
    this.snapshot = generation.snapshot
  }

  get keptBytes(): number {
    return this.#closed ? 0 : this.views.keptBytes(this.generation)
  }

  get isOutdated(): boolean {
    return !this.#closed && (!this.views.isCurrent(this.generation) || this.changes.areMany)
  }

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
    this.changes.close()
    this.views.closed(this)
  }
}
