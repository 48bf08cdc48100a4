// Searches of a PEL in the order of its IDs: which of some IDs are pending, and XAUTOCLAIM's walk, row by row for a
// while, as Redis does, then over what is idle only, whole pages of other rows unread. Nothing is changed.

import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import type { PageNode } from '../../../storage/btree/page-node.js'
import type { PageTree } from '../../../storage/btree/page-tree.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import type { Located, Pending } from './pending.js'
import { consumerAt, deliveredMsAt, RELEASED } from './pel-record.js'

type Tree = PageTree<StreamId, RecordPage>
type Node = PageNode<StreamId, RecordPage>

/** See EntryFinder. */
export interface EntryLookup {
  has(bytes: Uint8Array, at: number): boolean
}

export interface PelSearch {
  readonly start: StreamId
  /** What was released, or delivered then or before, is idle; Unix ms. */
  readonly deliveredMaxMs: number
  /** It ends when so many were found. */
  readonly foundMax: number
  /** Rows that are looked at one by one. */
  readonly rowsMax: number
  /** Whether it goes on behind those. */
  readonly goesOn: boolean
  /** Whether an idle row may be claimed; all may when undefined. */
  readonly accepts?: ((row: Pending) => boolean) | undefined
}

export interface PelMatches {
  /** Idle rows whose entry is there. */
  readonly claims: readonly Located[]
  /** Rows whose entry is not there: all that were looked at one by one, behind those the idle ones. */
  readonly deletedIds: readonly StreamId[]
  /** The first row that was not looked at, behind `rowsMax` the first idle one; undefined at the end. */
  readonly next: StreamId | undefined
  /** What is left of `rowsMax`. */
  readonly rowsLeft: number
}

/** How the PEL reads a record. */
export type ReadRecord = (page: RecordPage, index: number) => Pending

/** @param summaryMax no page whose summary is above it holds an idle row */
export function search(
  tree: Tree,
  read: ReadRecord,
  entries: EntryLookup,
  query: PelSearch,
  summaryMax: number,
): PelMatches {
  return new Walk(tree, read, entries, query, summaryMax).run()
}

/**
 * Those of `ids`, which ascend, that have a record: a step for each record between them or for each of them, whichever
 * are fewer.
 */
export function recordsAmong(tree: Tree, ids: readonly StreamId[]): StreamIdList {
  const found = new StreamIdList()
  for (let at = 0; at < ids.length;) {
    const position = tree.seek(ids[at])
    if (position === undefined) break
    const page = tree.page(position.node)
    let { index } = position
    while (index < page.count && at < ids.length) {
      if (page.compareAt(index, ids[at]) > 0) at = firstFrom(ids, at, page, index)
      if (at < ids.length && page.compareAt(index, ids[at]) === 0) found.push(ids[at++])
      if (at === ids.length) break
      // Mostly the next record, or a later page.
      index++
      if (index < page.count && page.compareAt(index, ids[at]) < 0) index = page.lowerBound(ids[at])
    }
  }
  return found
}

/** The first of `ids` from place `from` on that is not below record `index`; ids[from] is. */
function firstFrom(ids: readonly StreamId[], from: number, page: RecordPage, index: number): number {
  let low = from
  let step = 1
  while (low + step < ids.length && page.compareAt(index, ids[low + step]) > 0) {
    low += step
    step *= 2
  }
  let high = Math.min(low + step, ids.length)
  while (high - low > 1) {
    const middle = (low + high) >>> 1
    if (page.compareAt(index, ids[middle]) > 0) low = middle
    else high = middle
  }
  return high
}

class Walk {
  readonly #claims: Located[] = []
  readonly #deletedIds: StreamId[] = []
  #rows = 0

  constructor(
    readonly tree: Tree,
    readonly read: ReadRecord,
    readonly entries: EntryLookup,
    readonly query: PelSearch,
    readonly summaryMax: number,
  ) {}

  run(): PelMatches {
    const { tree, query } = this
    let rowsLeft = query.rowsMax
    let position = tree.seek(query.start)
    while (position !== undefined) {
      const { node, index } = position
      const page = tree.page(node)
      const end = Math.min(page.count, index + rowsLeft)
      for (let i = index; i < end; i++) {
        if (this.#isFull) return this.#upTo(page.keyAt(i))
        this.#take(node, page, i)
        this.#rows++
      }
      rowsLeft -= end - index
      if (end < page.count) {
        if (!query.goesOn || this.#isFull) return this.#upTo(page.keyAt(end))
        return this.#skip(node, end)
      }
      const next = tree.next(node)
      position = next && { node: next, index: 0 }
    }
    return this.#upTo(undefined)
  }

  get #isFull(): boolean {
    return this.#claims.length + this.#deletedIds.length >= this.query.foundMax
  }

  #upTo(next: StreamId | undefined): PelMatches {
    return { claims: this.#claims, deletedIds: this.#deletedIds, next, rowsLeft: this.query.rowsMax - this.#rows }
  }

  /** Goes on from record `from` of the page of `first`. */
  #skip(first: Node, from: number): PelMatches {
    const { tree, summaryMax } = this
    let start = from
    let node: Node | undefined = first.summary > summaryMax ? this.#nextBehind(first) : first
    if (node !== first) start = 0
    while (node !== undefined) {
      const page = tree.page(node)
      const found = this.#claims.length + this.#deletedIds.length
      for (let i = page.firstAtMost(start, summaryMax); i < page.count; i = page.firstAtMost(i + 1, summaryMax)) {
        if (!this.#isIdle(page, i)) continue
        // The cursor is the next idle row, so that no call is made only to learn that there is none.
        if (this.#isFull) return this.#upTo(page.keyAt(i))
        this.#take(node, page, i)
      }
      // One in which nothing is found had loose bounds; tight ones keep searches away.
      if (start === 0 && found === this.#claims.length + this.#deletedIds.length) {
        page.refreshSummary()
        tree.summaryRefreshed(node)
      }
      start = 0
      node = this.#nextBehind(node)
    }
    return this.#upTo(undefined)
  }

  #nextBehind(node: Node): Node | undefined {
    return this.tree.nextWithSummaryAtMost(node, this.summaryMax)
  }

  #isIdle(page: RecordPage, index: number): boolean {
    const at = page.payloadAt(index)
    return deliveredMsAt(page.bytes, at) <= this.query.deliveredMaxMs || consumerAt(page.bytes, at) === RELEASED
  }

  #take(node: Node, page: RecordPage, index: number): void {
    const { entries } = this
    if (!entries.has(page.bytes, page.keyOffsetAt(index))) {
      this.#deletedIds.push(page.keyAt(index))
    } else if (this.#isIdle(page, index)) {
      const row = this.read(page, index)
      if (this.query.accepts?.(row) !== false) this.#claims.push({ row, place: { node, index } })
    }
  }
}
