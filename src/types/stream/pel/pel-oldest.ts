// The pending entries of a group by age, without an index of their own: blocks and pages are opened in the order of the
// lower bounds that descriptors keep of the delivery times in them, so that what is found costs the pages it lies in,
// however many entries are younger.
//
// Order: the released ones by their place, then the others by delivery time; alike, by ID. What is known of a block or
// a page is a bound of both kinds of time, and places are small numbers: below `placesEnd` a bound may stand for
// either.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { DescriptorBlock } from '../../../storage/btree/descriptor-block.js'
import type { OrderedPages, PageNode } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { consumerAt, deliveredMsAt, RELEASED } from './pel-record.js'

type Tree = OrderedPages<StreamId, RecordPage>
type Node = PageNode<StreamId, RecordPage>
type Block = DescriptorBlock<StreamId, RecordPage>

/** Whether the stream certainly has no entry in [first, next). */
export type IsGone = (first: StreamId, next: StreamId) => boolean

export interface OldestQuery {
  readonly deliveredMaxMs: number
  /** Above the place of every released record; 0 when there is none. */
  readonly placesEnd: number
  /** Whether hidden records are found as well. */
  readonly hidden: boolean
  /** Blocks and pages whose entries are all gone are hidden without being read. */
  readonly isGone?: IsGone | undefined
}

/** Where a record lies. Void once the tree changes. */
export interface RecordPlace {
  readonly page: RecordPage
  readonly index: number
}

/** Something in the queue: a block or page to be opened, or a record (page and index). */
class Candidate {
  constructor(
    readonly released: boolean,
    /** Place or delivery time; of a block or page a lower bound of those in it. */
    readonly time: number,
    readonly id: StreamId,
    readonly block: Block | undefined,
    readonly node: Node | undefined,
    readonly page: RecordPage | undefined,
    readonly index: number,
  ) {}
}

/** A search yields after so many pages in which it found nothing. Their bounds are tight then, so it gets further. */
export const LOOSE_PAGES_MAX = 16
/** Above every time and place. */
const NOTHING_VISIBLE = Number.MAX_SAFE_INTEGER

/**
 * Records that were released, or delivered at `deliveredMaxMs` or before. The tree must not change meanwhile. However
 * early the walk ends, the pages and blocks that it has opened have tight bounds, so the next walk passes over them.
 */
export function* oldestFirst(tree: Tree, query: OldestQuery): Generator<RecordPlace> {
  const walk = new Walk(tree, query)
  try {
    for (let first = walk.queue.pop(); first !== undefined; first = walk.queue.pop()) {
      if (first.page !== undefined) yield { page: first.page, index: first.index }
      else if (first.node !== undefined) walk.openPage(first.node, first.time)
      else walk.openBlock(first.block!)
    }
  } finally {
    walk.tighten()
  }
}

class Walk {
  readonly queue = new Queue()
  readonly #timeMax: number
  readonly #nodes: Node[] = []
  readonly #blocks: Block[] = []
  #loosePages = 0

  constructor(
    private readonly tree: Tree,
    private readonly query: OldestQuery,
  ) {
    this.#timeMax = Math.max(query.deliveredMaxMs, query.placesEnd - 1)
    for (const block of tree.blocks) {
      this.#add(query.hidden ? block.summaryMin : block.visibleMin, block.firstKey, block, undefined)
    }
  }

  #add(time: number, id: StreamId, block: Block | undefined, node: Node | undefined): void {
    if (time > this.#timeMax) return
    this.queue.push(new Candidate(time < this.query.placesEnd, time, id, block, node, undefined, 0))
  }

  #isGone(first: StreamId, next: StreamId | undefined): boolean {
    return next !== undefined && this.query.isGone?.(first, next) === true
  }

  openBlock(block: Block): void {
    if (this.#isGone(block.firstKey, this.tree.blocks[block.index + 1]?.firstKey)) {
      block.visibleMin = NOTHING_VISIBLE
      return
    }
    for (const node of this.tree.nodesOf(block)) {
      this.#add(this.query.hidden ? node.summary : node.visibleSummary, node.firstKey, undefined, node)
    }
    this.#blocks.push(block)
  }

  /** @param bound under which the page was queued */
  openPage(node: Node, bound: number): void {
    const { tree, query } = this
    if (this.#isGone(node.firstKey, tree.keyAfter(node))) {
      node.visibleSummary = NOTHING_VISIBLE
      return
    }
    const page = tree.page(node)
    tighten(tree, node)
    const time = query.hidden ? page.summary : page.visibleSummary
    if (time > this.#timeMax && ++this.#loosePages === LOOSE_PAGES_MAX) tree.rows.misses.yield()
    // The page waits for its real turn, so that the queue does not collect the records of every loose page.
    if (time > bound) return this.#add(time, node.firstKey, undefined, node)
    const { bytes, count } = page
    for (let i = nextIn(page, 0, query, this.#timeMax); i < count; i = nextIn(page, i + 1, query, this.#timeMax)) {
      const at = page.payloadAt(i)
      const deliveredMs = deliveredMsAt(bytes, at)
      const released = consumerAt(bytes, at) === RELEASED
      if (!released && deliveredMs > query.deliveredMaxMs) continue
      this.queue.push(new Candidate(released, deliveredMs, page.keyAt(i), undefined, undefined, page, i))
    }
    if (!query.hidden) this.#nodes.push(node)
  }

  /** Records may have been hidden since their page was opened. Reads nothing. */
  tighten(): void {
    for (const node of this.#nodes) tighten(this.tree, node)
    for (const block of this.#blocks) if (block.body !== undefined) this.tree.blockRefreshed(block)
  }
}

function tighten(tree: Tree, node: Node): void {
  node.resident?.refreshSummary()
  tree.summaryRefreshed(node)
}

function nextIn(page: RecordPage, from: number, { hidden }: OldestQuery, timeMax: number): number {
  return hidden ? page.firstAtMost(from, timeMax) : page.firstVisible(from, timeMax)
}

function comesBefore(a: Candidate, b: Candidate): boolean {
  if (a.released !== b.released) return a.released
  if (a.time !== b.time) return a.time < b.time
  const order = compareIds(a.id, b.id)
  // A page begins at or before its first record, and is to be opened before that record is given out.
  return order === 0 ? a.page === undefined && b.page !== undefined : order < 0
}

/** A binary heap. */
class Queue {
  readonly #heap: Candidate[] = []

  push(candidate: Candidate): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(candidate)
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!comesBefore(candidate, heap[parent])) break
      heap[at] = heap[parent]
      at = parent
    }
    heap[at] = candidate
  }

  pop(): Candidate | undefined {
    const heap = this.#heap
    const top = heap[0]
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return top
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && comesBefore(heap[child + 1], heap[child])) child++
      if (!comesBefore(heap[child], last)) break
      heap[at] = heap[child]
      at = child
    }
    heap[at] = last
    return top
  }
}
