// Reads a range of a paged stream's entries inside a command. The descriptors tell which pages the range needs, so all
// are requested before the first is read. Cold pages and those in the arena go into windows, and get neither a node nor
// a place in the cache until they are read again.

import { availableParallelism } from 'node:os'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import { compareIds, ID_MAX, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { BlockBody } from '../../../storage/btree/block-body.js'
import { DescriptorCursor } from '../../../storage/btree/descriptor-cursor.js'
import type { PageMiss } from '../../../storage/cache/page-misses.js'
import { Requests } from '../../../storage/cache/requests.js'
import { NO_CHUNK } from '../../../storage/deltas/stored-chunk.js'
import { shareBelow } from '../../../storage/pages/stream-id-key.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import { cachedChunkPage, coldWindowPage, entriesIn } from '../../../storage/btree/entry-pages.js'
import type { EntryCursor, EntryTree } from '../../../storage/btree/entry-pages.js'
import { WINDOW_BYTES, WindowPage } from '../../../storage/cache/window.js'
import type { Window } from '../../../storage/cache/window.js'
import type { RangeOrder } from './entry-reads.js'
import { EntryRun } from './entry-run.js'
import type { EntrySearch } from './entry-search.js'
import { readOnFrom, searchOnFrom } from './read-ahead.js'

/** The reader of a longer range is likely to go on. */
const SHORT_BYTES_MAX = 64 * 1024
/** A search may soon have its matches, so its steps are short until it reaches a window that was read ahead. */
const SEARCH_BYTES = { FIRST: 192 * 1024, LATER: 2 << 20 } as const
/** So many steps are searched ahead, which keeps the device and all cores busy. */
const STEPS_AHEAD = Math.min(Math.max(availableParallelism() / 2, 2), 8)

export interface RangeQuery {
  /** The read goes from this ID towards `until`, and includes both. */
  readonly from: StreamId
  readonly until: StreamId
  readonly count: number
  readonly order: RangeOrder
}

/** A page of the range, as its descriptor has it. */
interface Step {
  readonly body: BlockBody<StreamId, WirePage>
  readonly index: number
  readonly count: number
  /** Undefined for a page that comes from the cache. */
  readonly inWindow: WindowPage | undefined
  /** The entries of the page that were taken. */
  from: number
  to: number
}

interface Span {
  readonly page: WirePage
  from: number
  to: number
}

export class RangeRead {
  readonly #tree: EntryTree
  readonly #query: RangeQuery
  readonly #isBackwards: boolean
  readonly #requests: Requests
  readonly #cursor: EntryCursor
  readonly #steps: Step[] = []
  readonly #spans: Span[] = []
  #left: number
  #bytes = 0
  #bytesMax = Infinity
  #search: EntrySearch | undefined = undefined
  /** The part of a search's #bytes that no reader thread matches. */
  #ownBytes = 0

  constructor(tree: EntryTree, query: RangeQuery, requests: Requests = new Requests(tree.rows)) {
    this.#tree = tree
    this.#query = query
    this.#isBackwards = query.order === 'backwards'
    this.#requests = requests
    this.#cursor = new DescriptorCursor(tree, this.#requests)
    this.#left = query.count
  }

  /** Has the pages of the range read for a later command. */
  request(): void {
    if (!this.#seek()) return
    this.#plan(true)
    if (this.#steps[0].inWindow === undefined) this.#take(this.#steps[0], true)
  }

  /**
   * Returns the entries, each run ascending and the runs in reading order, valid until the command ends. Otherwise the
   * miss that the command must wait for.
   * @param bytesMax ends the range early, after two pages at least
   * @throws CorruptionError, and PageMiss for a page that comes from the cache
   */
  run(bytesMax = Infinity): EntryRun[] | PageMiss {
    this.#bytesMax = bytesMax
    const [steps, requests] = [this.#steps, this.#requests]
    const { isOpen } = this.#tree.rows.buffers
    let taken = 0
    for (let isOnPage = this.#seek(); isOnPage; isOnPage = this.#left > 0 && this.#step()) {
      this.#plan(isOpen)
      if (requests.missingCount > 0) break
      for (; taken < steps.length && this.#left > 0; taken++) this.#take(steps[taken], taken === 0)
    }
    if (requests.missingCount > 0) return requests.miss!
    if (steps.some(({ inWindow }) => inWindow !== undefined)) this.#noteUse(taken)
    return this.#spans.map(({ page, from, to }) => new EntryRun(page, from, to - from))
  }

  /** See EntryRange.search(). @throws as run() */
  search(search: EntrySearch): boolean | PageMiss {
    const [tree, steps, requests] = [this.#tree, this.#steps, this.#requests]
    this.#search = search
    if (!this.#seek()) return requests.miss ?? true
    const { windows } = tree.rows
    const goesOn = windows?.find(tree.treeId, this.#cursor.page.pageNo)?.window!.isAhead === true
    this.#bytesMax = goesOn ? Math.min(SEARCH_BYTES.LATER, windows!.rangeBytesMax / 2) : SEARCH_BYTES.FIRST
    const aheadBytes = goesOn ? STEPS_AHEAD * this.#bytesMax : this.#bytesMax
    this.#plan(tree.rows.buffers.isOpen)
    const last = steps.at(-1)!
    const examined = requests.missingCount > 0 ? undefined : this.#examine(search)
    if (examined === undefined || examined === steps.length || search.isFull)
      unlessCorrupt(() => searchOnFrom(tree, last.body, last.index, this.#query, search.filter, aheadBytes), undefined)
    if (examined === undefined) return requests.miss!
    // A window stays if the search has not passed its end, or if another reader has had it read.
    for (let i = 0; i < steps.length; i++) {
      const { inWindow } = steps[i]
      const window = inWindow?.isReady === true ? inWindow.window : undefined
      if (window === undefined) continue
      window.stays = i >= examined || inWindow !== window.pages.at(this.#isBackwards ? 0 : -1) || !window.isSearched
    }
    const { next } = search
    return next === undefined || (this.#isBackwards ? -1 : 1) * compareIds(next, this.#query.until) > 0
  }

  /** Returns how many of the planned pages the search has examined to their end. */
  #examine(search: EntrySearch): number {
    const steps = this.#steps
    let window: Window | undefined
    let marks: Uint8Array | undefined
    let mayMatch = true
    let at = 0
    for (; at < steps.length; at++) {
      const { inWindow } = steps[at]
      const current = inWindow?.isReady === true ? inWindow.window : undefined
      if (current !== window) {
        marks = (window = current)?.marksFor(search.filter)
        mayMatch = marks?.includes(1) ?? true
      }
      if (!search.goesOn(marks)) break
      if (mayMatch) this.#take(steps[at], at === 0)
      else search.examinedBytes += inWindow!.bodyBytes
      const span = this.#spans.pop()
      const run = span && new EntryRun(span.page, span.from, span.to - span.from)
      if (run !== undefined && !search.examine(run, this.#isBackwards, marks)) return at
    }
    // An ID before the border would have the next step read that page again.
    search.next = this.#borderAfter(steps[at - 1])
    return at
  }

  /** The first ID in reading order that belongs to a further page, if there is one. */
  #borderAfter({ body, index }: Step): StreamId | undefined {
    if (this.#isBackwards) return index + body.block.index === 0 ? undefined : previousId(body.keyAt(index))
    this.#cursor.moveTo(body, index)
    return this.#cursor.nextKey
  }

  /** False for a range that lies before the first page of the tree. */
  #seek(): boolean {
    const [cursor, { from, until }] = [this.#cursor, this.#query]
    if (this.#left <= 0 || !cursor.seek(from)) return false
    return cursor.body.compareAt(cursor.index, this.#isBackwards ? from : until) <= 0
  }

  #step(): boolean {
    const { until } = this.#query
    const search = this.#search
    if (this.#bytes >= this.#bytesMax && (this.#steps.length > 1 || search !== undefined)) return false
    if (search !== undefined && this.#ownBytes >= search.ownBytesLeft) return false
    return this.#isBackwards ? this.#cursor.previous(until) : this.#cursor.next(until === ID_MAX ? undefined : until)
  }

  /** Adds the pages from the cursor on that the rest of the range is likely to need. */
  #plan(mayUseWindows: boolean): void {
    const [tree, cursor, steps] = [this.#tree, this.#cursor, this.#steps]
    const inWindows: WindowPage[] = []
    let wanted = this.#left + (steps.length === 0 ? this.#entriesPassedOver() : 0)
    try {
      do {
        const { body, index, page } = cursor
        this.#bytes += page.bodyBytes
        const inWindow = mayUseWindows ? this.#windowPage() : undefined
        if (inWindow !== undefined) inWindows.push(inWindow)
        if (this.#search !== undefined && (inWindow === undefined || inWindow.source !== undefined)) {
          this.#ownBytes += page.bodyBytes
          if (inWindow === undefined) this.#requests.add(cursor.rows())
        }
        steps.push({ body, index, count: page.count, inWindow, from: 0, to: 0 })
        wanted -= page.count
      } while (wanted > 0 && this.#step())
    } catch (error) {
      // The estimate may reach into a corrupt block that the range does not need.
      if (!(error instanceof CorruptionError)) throw error
    }
    if (this.#isBackwards) inWindows.reverse()
    if (inWindows.length > 0)
      this.#requests.waitFor(tree.rows.windows!.request(tree.treeId, inWindows, this.#search?.filter))
  }

  #windowPage(): WindowPage | undefined {
    const [tree, cursor] = [this.#tree, this.#cursor]
    const { windows, buffers } = tree.rows
    const resident = cursor.node?.resident
    if (resident === undefined) return coldWindowPage(tree, cursor.page) ?? cachedChunkPage(tree, cursor.page)
    // Moving a page out of the arena allocates a buffer, and every few megabytes of those cost a full collection. The
    // last page may grow, so it gets no copy.
    if (resident.arena === undefined || windows === undefined || !buffers.isOpen || cursor.isOnLastPage)
      return undefined
    return windows.usable(tree.treeId, cursor.page.pageNo) ?? new WindowPage(cursor.page, NO_CHUNK, resident)
  }

  /** Too low an estimate costs a second wait, and too high an estimate costs a needless read. */
  #entriesPassedOver(): number {
    const { body, index, page, node } = this.#cursor
    const { from, count } = this.#query
    if (page.count === 1) return this.#isBackwards || body.compareAt(index, from) >= 0 ? 0 : 1
    const nextKey = count === 1 || node?.resident !== undefined ? undefined : this.#cursor.nextKey
    if (nextKey === undefined) return 0
    const share = Math.min(Math.max(shareBelow(from, body.keyAt(index), nextKey), 0), 1)
    const below = Math.min(Math.floor(share * page.count), page.count - 1)
    return this.#isBackwards ? page.count - 1 - below : below
  }

  /** Takes the entries of the page that belong to the rest of the range. */
  #take(step: Step, isFirst: boolean): void {
    const { from, until } = this.#query
    const { inWindow, count } = step
    const isInWindow = inWindow?.isReady === true
    const page = isInWindow ? entriesIn(inWindow.window!) : this.#cachedPage(step)
    const begin = isInWindow ? inWindow.firstEntry + inWindow.count - count : 0
    const [low, high] = this.#isBackwards ? [until, from] : [from, until]
    let first = begin
    let end = begin + count
    if ((isFirst || this.#isBackwards) && page.compareAt(first, low) < 0) first = Math.min(page.lowerBound(low), end)
    if (high !== ID_MAX && page.compareAt(end - 1, high) > 0) end = Math.max(upperBound(page, high), first)
    if (this.#isBackwards) first = Math.max(first, end - this.#left)
    else end = Math.min(end, first + this.#left)
    step.from = first - begin
    step.to = end - begin
    if (end === first) return
    this.#left -= end - first
    const last = this.#spans.at(-1)
    if (last?.page === page && last.to === first) last.to = end
    else if (last?.page === page && last.from === end) last.from = first
    else this.#spans.push({ page, from: first, to: end })
  }

  #cachedPage({ body, index }: Step): WirePage {
    const tree = this.#tree
    // A search has requested what it needs, and must not bring the pages beside it into the cache.
    const items = this.#search !== undefined ? 0 : this.#isBackwards ? -this.#left : this.#left
    return tree.page(tree.nodeAt(body.block, index), items, this.#query.until)
  }

  /** Keeps the windows with entries for the next range, or for another reader. */
  #keepUntaken(goesOn: boolean): void {
    for (const { inWindow, count, from, to } of this.#steps) {
      if (inWindow?.isReady !== true) continue
      const window = inWindow.window!
      if (to > from) inWindow.noteTaken(from === 0, to === count)
      window.stays = window.untakenEnds > 0 && (goesOn || window.bodyBytes > this.#bytes)
    }
  }

  /** Only a complete read counts as a use, because a read that misses runs again over the same pages. */
  #noteUse(taken: number): void {
    const [tree, steps] = [this.#tree, this.#steps]
    const { attempt, cache } = tree.rows
    const isQueue = this.#query.order === 'queue'
    // A stream that the cache cannot hold would be evicted before its next replay.
    const mayCache = this.#bytes < WINDOW_BYTES || tree.bodyBytes < cache.roomBytes
    let hasNew = false
    for (const { body, index, count, inWindow, from, to } of steps) {
      if (inWindow?.isReady !== true || inWindow.isUsed || to === from) continue
      hasNew = inWindow.isUsed = true
      if (!mayCache || (isQueue && body.nodeIfAny(index)?.resident !== undefined)) continue
      // Reading the rest of a page is tracked separately, because a reader that resumes there repeats no entry.
      const isRest = this.#isBackwards ? from === 0 && to < count : from > 0 && to === count
      const part = 2 * inWindow.pageNo + Number(isRest)
      if (attempt.reads.recent.isRepeated(tree.treeId, part, inWindow.bodyBytes, cache.bytesMax)) {
        tree.page(tree.nodeAt(body.block, index)).own()
      }
    }
    const [first, last] = [steps.find(({ from, to }) => to > from), steps[taken - 1]]
    if (first === undefined) return
    const { sequential } = attempt.reads
    const streak = this.#isBackwards
      ? 0
      : sequential.continued(tree.treeId, placeOf(first, first.from), placeOf(last, last.to))
    this.#keepUntaken(isQueue || streak >= 2 || this.#bytes > SHORT_BYTES_MAX)
    if (!hasNew || (!isQueue && streak < 2)) return
    const bytes = this.#spans.reduce((sum, { page, from, to }) => sum + page.offsetOf(to) - page.offsetOf(from), 0)
    unlessCorrupt(() => readOnFrom(tree, last.body, last.index, bytes, streak), undefined)
  }
}

/** Names the place before an entry of a page, which is negative to tell it from the number of a page. */
function placeOf({ body, index, count }: Step, entry: number): number {
  return entry === count ? ~(body.pageNoAfter(index) << 10) : ~((body.pageNoAt(index) << 10) + entry)
}

/** The first index whose ID is above `id`. */
export function upperBound(page: WirePage, id: StreamId): number {
  const index = page.lowerBound(id)
  return index < page.count && page.isAt(index, id) ? index + 1 : index
}
