// A window holds pages of stream entries side by side in one pooled buffer, behind an index of their entries. A range
// of entries is then one slice, however many pages it covers. windows.ts decides when a window is read and dropped.
//
// Invariant: the bytes of a ready window never change, and whoever uses them holds the window or borrows its buffer.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { capacityFor, Holder, PooledBuffer } from '../../base/buffer-pool.js'
import type { EntryFilter } from '../../native/entry-filter.js'
import { ENTRY_INDEX_BYTES, placeEntries } from '../../native/page-items.js'
import { WINDOW_MARGIN_BYTES, WINDOW_PAGES_MAX } from '../../native/row-file.js'
import type { StoredPage } from '../../native/row-file.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import type { ReadSnapshot } from '../lmdb/read-snapshot.js'

/** It fits the processor's cache, and a longer range gives several threads a window each. One page may exceed it. */
export const WINDOW_BYTES = 256 * 1024
/** The main thread seldom looks into the window of a search, so what counts is the cost of each job. */
export const SEARCH_WINDOW_BYTES = 1024 * 1024

export const enum WindowState {
  /** It waits for memory. */
  Queued,
  Reading,
  Ready,
  Dropped,
}

interface PageInMemory {
  /** Returns the end of the copy. */
  copyBodyTo(target: Buffer, at: number): number
}

export class WindowPage implements StoredPage {
  readonly pageNo: number
  readonly count: number
  readonly bodyBytes: number
  window: Window | undefined = undefined
  /** The index of its first entry in the window. */
  firstEntry = 0
  /** Where its body ends, counted from the first body. */
  bodyEnd = 0
  /** The job could not read it. A read of this page alone reports why. */
  hasFailed = false
  /** A completed read has used it. */
  isUsed = false
  #isFirstTaken = false
  #isLastTaken = false

  /** @param source the page itself, if it is in memory and is to be copied */
  constructor(
    { pageNo, count, bodyBytes }: Omit<StoredPage, 'chunkId'>,
    readonly chunkId: number = NO_CHUNK,
    public source: PageInMemory | undefined = undefined,
  ) {
    this.pageNo = pageNo
    this.count = count
    this.bodyBytes = bodyBytes
  }

  noteTaken(first: boolean, last: boolean): void {
    this.window!.untakenEnds -= Number(first && !this.#isFirstTaken) + Number(last && !this.#isLastTaken)
    this.#isFirstTaken ||= first
    this.#isLastTaken ||= last
  }

  get isReady(): boolean {
    return this.window?.state === WindowState.Ready && !this.hasFailed
  }
}

export class Window {
  state = WindowState.Queued
  readonly pages: WindowPage[] = []
  /** It was planned for a search, and has room for a mark for each entry. */
  readonly isSearched: boolean
  readonly bodyBytes: number = 0
  /** A reader waits for it, or is about to use it. */
  isAwaited = false
  /** It was read before any reader needed it. */
  isAhead = false
  /** The running command uses it, and says with `stays` that a later one will. */
  isHeld = false
  stays = false
  /** How many first and last entries of its pages no range has taken yet. */
  untakenEnds = 0
  /** Nobody has used it since the last sweep. */
  isOld = false
  /** For whoever interprets the bytes of a ready window. */
  entries: unknown = undefined
  #buffer: PooledBuffer | undefined = undefined
  #count = 0
  #arrival: PromiseWithResolvers<void> | undefined = undefined

  /**
   * @param snapshot for a window of one reader, who sees the store as it was
   * @param filter with which its job marks the entries. It is reset if the window is filled without a job.
   */
  constructor(
    readonly treeId: number,
    readonly snapshot: ReadSnapshot | undefined = undefined,
    public filter: EntryFilter | undefined = undefined,
  ) {
    this.isSearched = filter !== undefined
  }

  /** Whether so much fits one window. */
  static holds(pages: number, entries: number, bodyBytes: number, bytesMax = WINDOW_BYTES): boolean {
    return pages <= WINDOW_PAGES_MAX && entries * ENTRY_INDEX_BYTES + bodyBytes + 2 * WINDOW_MARGIN_BYTES <= bytesMax
  }

  /** The memory that it takes from the start of its read. */
  get bytes(): number {
    return capacityFor(this.#marksAt + (this.isSearched ? this.#count : 0))
  }

  get #marksAt(): number {
    return this.bodiesAt + this.bodyBytes + WINDOW_MARGIN_BYTES
  }

  /** As EntryFilter.mark() of its intact pages, if its job has used an equal filter. */
  marksFor(filter: EntryFilter): Uint8Array | undefined {
    const at = this.#marksAt
    return filter.equals(this.filter) ? this.buffer.bytes.subarray(at, at + this.#count) : undefined
  }

  get buffer(): PooledBuffer {
    assert(this.#buffer !== undefined, 'a window has memory from the start of its read until it is dropped')
    return this.#buffer
  }

  /** Resolves when it is ready or dropped. */
  get arrival(): Promise<void> {
    if (this.state >= WindowState.Ready) return Promise.resolve()
    return (this.#arrival ??= Promise.withResolvers()).promise
  }

  get bodiesAt(): number {
    return this.#count * ENTRY_INDEX_BYTES + WINDOW_MARGIN_BYTES
  }

  /** False if the page belongs in another window. Pages are added in the order of their IDs. */
  add(this: Mutable<Window>, page: WindowPage): boolean {
    const { pages } = this
    const entries = this.#count + page.count
    const [markBytes, bytesMax] = this.isSearched ? [entries, SEARCH_WINDOW_BYTES] : [0, WINDOW_BYTES]
    const fits = Window.holds(pages.length + 1, entries, this.bodyBytes + page.bodyBytes + markBytes, bytesMax)
    if (pages.length > 0 && (!fits || (page.source === undefined) !== (pages[0].source === undefined))) return false
    page.window = this
    page.firstEntry = this.#count
    pages.push(page)
    this.#count += page.count
    this.untakenEnds += 2
    page.bodyEnd = this.bodyBytes += page.bodyBytes
    return true
  }

  /** Returns the memory for a job to fill. */
  begin(): Buffer {
    assert(this.state === WindowState.Queued, 'a window is read once')
    this.#buffer = PooledBuffer.take(this.bytes, Holder.Thread)
    this.state = WindowState.Reading
    return this.#buffer.bytes
  }

  /** In place of a job, for pages that are in memory. */
  copySources(): void {
    const { bytes, words } = this.buffer
    let at = this.bodiesAt
    this.filter = undefined
    for (const page of this.pages) {
      at = page.source!.copyBodyTo(bytes, at)
      page.source = undefined
    }
    this.complete(placeEntries(bytes, this.bodiesAt, at, this.#count, words) === 0 ? this.pages.length : 0)
  }

  /** @param intact how many of its pages were read */
  complete(intact: number): void {
    this.buffer.pass(Holder.Thread, Holder.Window)
    for (let i = intact; i < this.pages.length; i++) this.pages[i].hasFailed = true
    this.state = WindowState.Ready
    this.#arrival?.resolve()
  }

  /** No thread may be writing to it. @param isAbandoned its bytes may be used at any later time */
  drop(isAbandoned: boolean): void {
    const holder = this.state === WindowState.Reading ? Holder.Thread : Holder.Window
    if (isAbandoned) this.#buffer?.abandon(holder)
    else this.#buffer?.release(holder)
    this.#buffer = this.entries = undefined
    this.state = WindowState.Dropped
    this.#arrival?.resolve()
  }
}
