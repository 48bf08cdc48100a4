// Searches of a PEL in the order of its IDs: which of some IDs are pending, and XAUTOCLAIM's walk, row by row for a
// while, as Redis does, then over what is idle only, whole pages of other rows unread. Nothing is changed.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import type { PageNode } from '../../../storage/btree/page-node.js'
import type { PageTree, Position } from '../../../storage/btree/page-tree.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { lowerBoundFrom } from '../id-order.js'
import { pendingAt } from './pending.js'
import type { Located, Owners, Pending } from './pending.js'
import { consumerAt, deliveredMsAt, RELEASED } from './pel-record.js'

type Tree = PageTree<StreamId, RecordPage>
type Node = PageNode<StreamId, RecordPage>

/** See EntryFinder. */
export interface EntryLookup {
  readonly searches: number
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
  /** It pauses when it has opened so many more pages than it has found rows. */
  readonly pagesMax?: number
  /** Whether an idle row may be claimed; all may when undefined. */
  readonly accepts?: ((row: Pending) => boolean) | undefined
}

export interface PelMatches {
  /** Idle rows. Whether their entries exist is for the caller to find out, who may need the entries anyway. */
  readonly claims: readonly Pick<Located, 'row'>[]
  /** Other rows that were looked at one by one, and whose entry is not there. */
  readonly deletedIds: readonly StreamId[]
  /** The first row that was not looked at, behind `rowsMax` the first idle one; undefined at the end. */
  readonly next: StreamId | undefined
  /** What is left of `rowsMax`. */
  readonly rowsLeft: number
  /** `pagesMax` has ended it, and `next` is where it goes on. */
  readonly isPaused?: boolean
}

interface Bounds {
  /** No page whose summary is above it holds an idle row. */
  readonly summaryMax: number
  /** The rows from this ID on have their entries. */
  readonly intactFrom: StreamId | undefined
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
      if (page.compareAt(index, ids[at]) > 0) at = lowerBoundFrom(ids, page.keyAt(index), at + 1)
      if (at < ids.length && page.compareAt(index, ids[at]) === 0) found.push(ids[at++])
      if (at === ids.length) break
      // Mostly the next record, or a later page.
      index++
      if (index < page.count && page.compareAt(index, ids[at]) < 0) index = page.lowerBound(ids[at])
    }
  }
  return found
}

export class IdleSearch {
  readonly #claims: Pick<Located, 'row'>[] = []
  readonly #deletedIds: StreamId[] = []
  #rowsLeft: number
  #pages = 0

  constructor(
    readonly tree: Tree,
    readonly owners: Owners,
    readonly entries: EntryLookup,
    readonly query: PelSearch,
    readonly bounds: Bounds,
  ) {
    this.#rowsLeft = query.rowsMax
  }

  run(): PelMatches {
    const { tree, query } = this
    for (let position = tree.seek(query.start); position !== undefined; position = this.#after(position.node)) {
      const { node, index } = position
      const page = this.#open(node)
      const found = this.#found
      for (let i = index; i < page.count; i++, this.#rowsLeft--) {
        if (this.#isFull || (this.#rowsLeft === 0 && !query.goesOn)) return this.#upTo(page.keyAt(i))
        if (this.#rowsLeft === 0) return this.#skip(node, i)
        if (this.#isTired) return this.#upTo(page.keyAt(i), true)
        this.#take(page, i)
      }
      if (index === 0 && found === this.#found) this.#tighten(node, page)
    }
    return this.#upTo(undefined)
  }

  /** The next row to look at. Rows that are neither idle nor deleted are only counted, whole pages of them unread. */
  #after(node: Node): Position<StreamId, RecordPage> | undefined {
    const { tree } = this
    const { summaryMax, intactFrom } = this.bounds
    const next = tree.next(node)
    const isIntact = next !== undefined && intactFrom !== undefined && compareIds(next.firstKey, intactFrom) >= 0
    if (!isIntact || next.summary <= summaryMax || this.#isFull) return next && { node: next, index: 0 }
    const [rank, idle] = [tree.countBefore(next), tree.nextWithSummaryAtMost(next, summaryMax)]
    const passed = Math.min((idle === undefined ? tree.count : tree.countBefore(idle)) - rank, this.#rowsLeft)
    this.#rowsLeft -= passed
    return tree.at(rank + passed)
  }

  get #found(): number {
    return this.#claims.length + this.#deletedIds.length
  }

  get #isFull(): boolean {
    return this.#found >= this.query.foundMax
  }

  get #isTired(): boolean {
    return this.#pages + this.entries.searches - this.#found > (this.query.pagesMax ?? Infinity)
  }

  #open(node: Node): RecordPage {
    this.#pages++
    return this.tree.page(node)
  }

  #upTo(next: StreamId | undefined, isPaused = false): PelMatches {
    return { claims: this.#claims, deletedIds: this.#deletedIds, next, rowsLeft: this.#rowsLeft, isPaused }
  }

  /** Goes on from record `from` of the page of `first`, over idle rows only. */
  #skip(first: Node, from: number): PelMatches {
    const { tree } = this
    const { summaryMax } = this.bounds
    for (let node: Node | undefined = first; node !== undefined; node = tree.nextWithSummaryAtMost(node, summaryMax)) {
      const page = this.#open(node)
      const [start, found] = [node === first ? from : 0, this.#found]
      if (this.#isTired) return this.#upTo(page.keyAt(start), !this.#isFull)
      for (let i = page.firstAtMost(start, summaryMax); i < page.count; i = page.firstAtMost(i + 1, summaryMax)) {
        if (!this.#isIdle(page, i)) continue
        // The cursor is the next idle row, so that no call is made only to learn that there is none.
        if (this.#isFull) return this.#upTo(page.keyAt(i))
        this.#take(page, i)
      }
      if (start === 0 && found === this.#found) this.#tighten(node, page)
    }
    return this.#upTo(undefined)
  }

  /** For a page in which nothing was found. Tight bounds keep later searches away. */
  #tighten(node: Node, page: RecordPage): void {
    if (node.summary > this.bounds.summaryMax) return
    page.refreshSummary()
    this.tree.summaryRefreshed(node)
  }

  #isIdle(page: RecordPage, index: number): boolean {
    const at = page.payloadAt(index)
    return deliveredMsAt(page.bytes, at) <= this.query.deliveredMaxMs || consumerAt(page.bytes, at) === RELEASED
  }

  #take(page: RecordPage, index: number): void {
    const { intactFrom } = this.bounds
    const row = this.#isIdle(page, index) ? pendingAt(page, index, this.owners) : undefined
    if (row !== undefined && this.query.accepts?.(row) !== false) return void this.#claims.push({ row })
    if (intactFrom !== undefined && page.compareAt(index, intactFrom) >= 0) return
    if (!this.entries.has(page.bytes, page.keyOffsetAt(index))) this.#deletedIds.push(page.keyAt(index))
  }
}
