// A range of a paged stream's entries. What is in memory comes from its page, and the rest through windows.

import { compareIds, ID_MAX, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { DescriptorCursor } from '../../../storage/btree/descriptor-cursor.js'
import { mayHold } from '../../../storage/btree/entry-pages.js'
import type { EntryTree } from '../../../storage/btree/entry-pages.js'
import { WindowSnapshot } from '../../../storage/btree/window-snapshot.js'
import { PageMiss } from '../../../storage/cache/page-misses.js'
import { Requests } from '../../../storage/cache/requests.js'
import { WIRE_BODY_BYTES_MAX } from '../../../storage/pages/wire-page.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import type { EntryRange, LongRange, RangeOrder } from './entry-reads.js'
import { EntryRun } from './entry-run.js'
import type { EntrySearch } from './entry-search.js'
import { sizeOfRange } from './entry-sizes.js'
import { NO_ENTRIES, RangeSnapshot } from './long-reads.js'
import { RangeRead, upperBound } from './range-read.js'
import type { RangeQuery } from './range-read.js'

/** A reader that needs more commands than this to pass a page in memory is served best by the page itself. */
const READS_PER_PAGE_MAX = 8
/** What an iteration reads at once of cold pages. It doubles, because the caller may stop early. */
const STRIDE_BYTES_MIN = 64 * 1024
const STRIDE_BYTES_MAX = 1 << 20
const NO_RUNS: readonly EntryRun[] = []

/** What a range needs of the stream's entries. See Entries. */
export interface RangeSource {
  readonly tree: EntryTree
  readonly count: number
  readonly bodyBytes: number
  readonly isResident: boolean
  tailFrom(id: StreamId): WirePage | undefined
  rank(id: StreamId): number
  countAfter(id: StreamId): number
}

export class PagedRange implements EntryRange<EntryRun>, RangeQuery {
  readonly #source: RangeSource
  readonly from: StreamId
  readonly until: StreamId
  readonly count: number
  readonly order: RangeOrder
  #runs: readonly EntryRun[] | undefined = undefined
  /** Of the index block without which the range's size is unknown. */
  #miss: PageMiss | undefined = undefined

  constructor(source: RangeSource, start: StreamId, end: StreamId, count: number, order: RangeOrder) {
    this.#source = source
    this.from = order === 'backwards' ? end : start
    this.until = order === 'backwards' ? start : end
    this.count = end === ID_MAX || compareIds(start, end) <= 0 ? count : 0
    this.order = order
  }

  exceeds(bytes: number): boolean {
    const [source, isBackwards] = [this.#source, this.order === 'backwards']
    if (source.bodyBytes <= bytes || this.count <= 0) return false
    const tail = isBackwards ? undefined : source.tailFrom(this.from)
    if (tail !== undefined && tail.bodyBytes <= bytes) return false
    if (!source.isResident) {
      const requests = new Requests(source.tree.rows)
      new DescriptorCursor(source.tree, requests).seek(this.from)
      if ((this.#miss = requests.miss) !== undefined) return false
    }
    return sizeOfRange(source.tree, this.from, this.count, bytes, isBackwards, 0, this.until).bytes > bytes
  }

  fetch(): PageMiss | undefined {
    const runs = this.#miss ?? this.#runs ?? this.#atHand() ?? new RangeRead(this.#source.tree, this).run()
    if (runs instanceof PageMiss) return runs
    this.#runs = runs
    return undefined
  }

  request(requests: Requests): void {
    new RangeRead(this.#source.tree, this, requests).request()
  }

  read(): readonly EntryRun[] {
    const miss = this.fetch()
    if (miss !== undefined) throw miss
    return this.#runs!
  }

  first(): EntryRun | undefined {
    return this.#runFrom(this.from, this.count, STRIDE_BYTES_MIN)
  }

  *[Symbol.iterator](): Generator<EntryRun> {
    let from: StreamId | undefined = this.from
    for (
      let rest = this.count, bytes = STRIDE_BYTES_MIN;
      from !== undefined;
      bytes = Math.min(2 * bytes, STRIDE_BYTES_MAX)
    ) {
      const run = this.#runFrom(from, rest, bytes)
      if (run === undefined) return
      rest -= run.entries
      from = this.order === 'backwards' ? previousId(run.firstId) : nextId(run.lastId)
      yield run
    }
  }

  open(): LongRange {
    const [source, isBackwards] = [this.#source, this.order === 'backwards']
    const { tree } = source
    const [start, end] = isBackwards ? [this.until, this.from] : [this.from, this.until]
    tree.rows.misses.gather(2, i => void (i === 0 ? source.rank(start) : source.countAfter(end)))
    const [from, to] = [source.rank(start), source.count - source.countAfter(end)]
    const count = Math.min(to - from, this.count)
    if (count <= 0) return new RangeSnapshot(NO_ENTRIES, 0)
    const spans = isBackwards ? tree.spans(to - count, to, true) : tree.spans(from, from + count)
    return new RangeSnapshot(new WindowSnapshot(spans, tree.rows.windows), count)
  }

  search(search: EntrySearch): boolean | PageMiss {
    return new RangeRead(this.#source.tree, this).search(search)
  }

  /** The entries if they need no window: they are in the last page, or few and in memory. */
  #atHand(): readonly EntryRun[] | undefined {
    const [source, { from, count }] = [this.#source, this]
    if (this.order === 'backwards') return undefined
    const tail = source.tailFrom(from)
    const run = tail && this.#runIn(tail, from, count)
    if (tail !== undefined) return run === undefined ? NO_RUNS : [run]
    const isShort = count * READS_PER_PAGE_MAX * source.bodyBytes < WIRE_BODY_BYTES_MAX * source.count
    if (!source.isResident || !isShort) return undefined
    const first = this.#runFrom(from, count, 0)
    return first === undefined ? NO_RUNS : first.entries === count ? [first] : Array.from(this)
  }

  /** The next entries that lie side by side. @param strideBytes how much is read with them if they are cold */
  #runFrom(from: StreamId, count: number, strideBytes: number): EntryRun | undefined {
    const { until, order } = this
    const isBackwards = order === 'backwards'
    if (count <= 0 || (isBackwards ? compareIds(from, until) < 0 : compareIds(from, until) > 0)) return undefined
    const tail = isBackwards ? undefined : this.#source.tailFrom(from)
    if (tail !== undefined) return this.#runIn(tail, from, count)
    const { tree } = this.#source
    for (
      let node = tree.nodeFor(from);
      node !== undefined;
      node = isBackwards ? tree.previous(node) : tree.next(node)
    ) {
      if (node.resident === undefined && mayHold(tree)) {
        const runs = new RangeRead(tree, { from, until, count, order }).run(strideBytes)
        if (runs instanceof PageMiss) throw runs
        return runs[0]
      }
      const run = this.#runIn(tree.page(node, isBackwards ? -count : count, until), from, count)
      if (run !== undefined) return run
      const border = isBackwards ? node.firstKey : tree.keyAfter(node)
      if (border === undefined || (isBackwards ? compareIds(border, until) <= 0 : compareIds(border, until) > 0)) break
    }
    return undefined
  }

  #runIn(page: WirePage, from: StreamId, count: number): EntryRun | undefined {
    const isBackwards = this.order === 'backwards'
    const high = isBackwards ? from : this.until
    const first = page.lowerBound(isBackwards ? this.until : from)
    const end = high === ID_MAX ? page.count : upperBound(page, high)
    const entries = Math.min(count, end - first)
    return entries > 0 ? new EntryRun(page, isBackwards ? end - entries : first, entries) : undefined
  }
}
