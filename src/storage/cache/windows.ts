// The windows of a store, within one bound on their memory. A command finds its windows here when it runs again after
// the wait for them, and so does the next command of a reader that goes on. See docs/internals/execution.md#windows.
//
// Invariants: (1) a page that find() gives ends with the entries that the tree's page has now, because a tree calls
// forget() before any other change than a trim; (2) a window that a thread is writing to is not dropped.

import { assert } from '../../base/assert.js'
import type { EntryFilter } from '../../native/entry-filter.js'
import { RowStatus } from '../../native/row-file.js'
import type { Attempt } from './attempt.js'
import { CommandEnd } from './command-buffers.js'
import type { CommandBuffers } from './command-buffers.js'
import type { RowRef } from './page-misses.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import type { FetchBudget } from '../lmdb/fetched-rows.js'
import type { ReadSnapshot } from '../lmdb/read-snapshot.js'
import { isReadError } from '../lmdb/row-reader.js'
import type { RowReader } from '../lmdb/row-reader.js'
import { numberedKey, Table } from '../row.js'
import { Window, WindowState } from './window.js'
import type { WindowPage } from './window.js'

/** Stands for the tree of the chunks of packed streams, whose ids then stand for page numbers. */
export const NO_TREE = 0
const BYTES_MIN = 2 << 20
const BYTES_MAX = 32 << 20
const CACHE_SHARE_MAX = 1 / 8
const AHEAD_SHARE = 3 / 4
/** Decoding this much from the kernel's cache costs less than a thread and a second run of the command. */
const DIRECT_BYTES_MAX = 128 * 1024
/** A read that finds nothing there starts the device, which is work for a thread. So many may skip the attempt. */
const DIRECT_SKIPS_MAX = 63
/** A command that could do without windows holds this much in them, and reads further pages into the cache. */
const HELD_BYTES_MAX = 4 << 20
/** How long queued windows leave the ready ones to the commands that are about to run. */
const ROOM_WAIT_MS = 1

export interface WindowParts {
  readonly reader: RowReader
  readonly attempt: Attempt
  readonly buffers: CommandBuffers
  readonly cache: FetchBudget
}

export class Windows {
  bytes = 0
  /** The part of `bytes` that the running command holds. */
  #heldBytes = 0
  readonly #parts: WindowParts
  /** By tree and page number. */
  readonly #pages = new Map<number, Map<number, WindowPage>>()
  /** Those that have memory, the least recently used first. */
  readonly #windows = new Set<Window>()
  readonly #queued: Window[] = []
  readonly #held: Window[] = []
  #reading = 0
  /** Attempts at the kernel's cache back off exponentially while they miss. */
  #backOff = 0
  #skipsLeft = 0
  #roomTimer: NodeJS.Timeout | undefined = undefined

  constructor(parts: WindowParts) {
    this.#parts = parts
  }

  get #bytesMax(): number {
    return Math.min(Math.max(this.#parts.cache.bytesMax * CACHE_SHARE_MAX, BYTES_MIN), BYTES_MAX)
  }

  /** The longest range whose windows are sure to fit together. */
  get rangeBytesMax(): number {
    return this.#bytesMax / 2
  }

  get mayHoldMore(): boolean {
    return this.#heldBytes < HELD_BYTES_MAX
  }

  /** Whether `bytes` may be read that nobody waits for yet. They displace nothing. */
  hasRoomAhead(bytes: number): boolean {
    return this.#queued.length === 0 && this.bytes + bytes <= this.#bytesMax * AHEAD_SHARE
  }

  find(treeId: number, pageNo: number): WindowPage | undefined {
    return this.#pages.get(treeId)?.get(pageNo)
  }

  forget(treeId: number, pageNo: number): void {
    const pages = this.#pages.get(treeId)
    if (pages?.delete(pageNo) === true && pages.size === 0) this.#pages.delete(treeId)
  }

  /** As find(), but a command that cannot wait gets no page that is still being read. */
  usable(treeId: number, pageNo: number): WindowPage | undefined {
    const page = this.find(treeId, pageNo)
    return page === undefined || page.window!.state === WindowState.Ready || this.#parts.attempt.armed
      ? page
      : undefined
  }

  /**
   * Has the pages read that lack a window, and returns what the caller must wait for. Without a wait, each page is
   * ready or has failed, and in a command it stays so until the command ends.
   * @param pages in the order of their IDs
   * @param filter for the jobs of new windows
   */
  request(treeId: number, pages: readonly WindowPage[], filter?: EntryFilter): RowRef[] {
    const { attempt } = this.#parts
    const windows = this.#plan(treeId, pages, undefined, filter)
    const waits: RowRef[] = []
    // Making room must not drop what the caller already has.
    for (const window of windows) if (window.state === WindowState.Ready) this.hold(window)
    for (const window of windows) {
      if (window.state === WindowState.Queued && !window.isAwaited) this.#read(window, windows.length === 1)
      if (window.state === WindowState.Ready) this.hold(window)
      else {
        attempt.noteRead()
        window.isAwaited = true
        waits.push(rowOf(window))
      }
    }
    return waits
  }

  /** Keeps a ready window for the running command, if there is one. */
  hold(window: Window): void {
    const { buffers } = this.#parts
    window.isOld = false
    if (!buffers.isOpen || window.isHeld) return
    window.isHeld = true
    this.#held.push(window)
    this.#heldBytes += window.bytes
    buffers.lender = this
  }

  /** Runs `work`, whose result refers to no entry, so that the command need not hold the windows that `work` uses. */
  briefly<T>(work: () => T): T {
    const { length } = this.#held
    const result = work()
    this.release(CommandEnd.Done, length)
    return result
  }

  /** Lets go of the windows that the command holds, but for the first `from`. */
  release(end: CommandEnd, from = 0): void {
    for (const window of this.#held.splice(from)) {
      const stays = end === CommandEnd.Suspended || (end === CommandEnd.Done && window.stays)
      this.#heldBytes -= window.bytes
      window.isAwaited = end === CommandEnd.Suspended
      window.isHeld = window.stays = false
      if (!stays) this.#remove(window, end === CommandEnd.Abandoned)
      else if (this.#windows.delete(window)) this.#windows.add(window)
    }
    if (this.#queued.length > 0) this.#startQueued(false)
  }

  /** Has a thread read the pages, after hasRoomAhead(). */
  readAhead(treeId: number, pages: readonly WindowPage[], filter?: EntryFilter): void {
    for (const window of this.#plan(treeId, pages, undefined, filter)) {
      window.isAhead = true
      this.#submit(window)
    }
  }

  /** Has a thread read pages that fit one window. It is the caller's alone, but may be dropped unless it is awaited. */
  readAsOf(snapshot: ReadSnapshot, treeId: number, pages: readonly WindowPage[], isAwaited: boolean): Window {
    const [window, other] = this.#plan(treeId, pages, snapshot)
    assert(other === undefined, 'the pages fit one window')
    window.isAwaited = isAwaited
    this.#enqueue(window)
    return window
  }

  /** A window that a thread or the running command is using stays until it is swept or displaced. */
  drop(window: Window): void {
    window.isAwaited = false
    if (window.isHeld || window.state === WindowState.Reading || window.state === WindowState.Dropped) return
    if (window.state === WindowState.Queued) this.#queued.splice(this.#queued.indexOf(window) >>> 0, 1)
    this.#remove(window)
  }

  /** Drops the windows that nobody has used since the last sweep. */
  sweep(): void {
    for (const window of this.#windows) {
      if (window.isOld) this.drop(window)
      else window.isOld = window.state === WindowState.Ready
    }
  }

  /** After the reader threads have ended. Those who wait go on. */
  close(): void {
    clearTimeout(this.#roomTimer)
    for (const window of [...this.#windows, ...this.#queued.splice(0)]) this.#remove(window)
  }

  /** Gives the pages without a window a new one, and returns the windows of all. */
  #plan(treeId: number, pages: readonly WindowPage[], snapshot?: ReadSnapshot, filter?: EntryFilter): Window[] {
    const windows: Window[] = []
    let open: Window | undefined
    let known: Map<number, WindowPage> | undefined
    for (const page of pages) {
      if (page.window !== undefined) {
        if (!windows.includes(page.window)) windows.push(page.window)
        continue
      }
      if (open?.add(page) !== true) {
        windows.push((open = new Window(treeId, snapshot, filter)))
        open.add(page)
      }
      if (snapshot !== undefined) continue
      known ??= this.#pages.get(treeId) ?? this.#pages.set(treeId, new Map()).get(treeId)!
      known.set(page.pageNo, page)
    }
    return windows
  }

  #read(window: Window, isAlone: boolean): void {
    const { attempt, reader } = this.#parts
    if (window.pages[0].source !== undefined) {
      this.#begin(window)
      return window.copySources()
    }
    attempt.noteRead()
    const mustBlock = !attempt.mayMiss(rowOf(window))
    const isDirect =
      isAlone && window.bodyBytes <= DIRECT_BYTES_MAX && this.#queued.length === 0 && --this.#skipsLeft < 0
    if (!mustBlock && !(isDirect && attempt.takeDirectRead() && this.#makeRoom(window, false))) {
      return this.#enqueue(window)
    }
    const target = this.#begin(window)
    // A search bounds what it matches on this thread, so the read leaves that to it.
    const { filter } = window
    window.filter = undefined
    const intact = unlessUnreadable(() => reader.readWindow(window, target, mustBlock))
    this.#skipsLeft = this.#backOff =
      intact === RowStatus.NotCached ? Math.min(2 * this.#backOff + 1, DIRECT_SKIPS_MAX) : 0
    if (intact !== RowStatus.NotCached) return window.complete(intact)
    window.filter = filter
    this.#send(window)
  }

  #enqueue(window: Window): void {
    this.#queued.push(window)
    this.#startQueued(false)
  }

  /** @param isOverdue nothing else will free memory, so even windows that are awaited may go */
  #startQueued(isOverdue: boolean): void {
    const queued = this.#queued
    while (queued.length > 0 && this.#makeRoom(queued[0], isOverdue)) this.#submit(queued.shift()!)
    if (queued.length === 0 || this.#reading > 0) return
    this.#roomTimer ??= setTimeout(() => {
      this.#roomTimer = undefined
      this.#startQueued(true)
    }, ROOM_WAIT_MS)
  }

  /** A window larger than the bound gets memory when no other has any. */
  #makeRoom({ bytes }: Window, isOverdue: boolean): boolean {
    const bytesMax = Math.max(this.#bytesMax - bytes, 0)
    if (this.bytes <= bytesMax) return true
    for (const window of this.#windows) {
      if (isOverdue || !window.isAwaited) this.drop(window)
      if (this.bytes <= bytesMax) return true
    }
    return false
  }

  #begin(window: Window): Buffer {
    this.#makeRoom(window, false)
    try {
      const target = window.begin()
      this.#windows.add(window)
      this.#charge(window.bytes)
      return target
    } catch (error) {
      this.#remove(window)
      throw error
    }
  }

  #submit(window: Window): void {
    // Whoever waits for a window that gets no memory reads its pages again, and meets the same error.
    if (unlessUnreadable(() => this.#begin(window).length) > 0) this.#send(window)
  }

  #send(window: Window): void {
    this.#reading++
    const done = (intact: number): void => {
      this.#reading--
      window.complete(intact)
      if (this.#queued.length > 0) this.#startQueued(false)
    }
    try {
      this.#parts.reader.submitWindow(window, window.buffer.bytes, done)
    } catch (error) {
      if (!isReadError(error)) throw error
      this.#reading--
      window.complete(0)
    }
  }

  #remove(window: Window, isAbandoned = false): void {
    if (this.#windows.delete(window)) this.#charge(-window.bytes)
    for (const page of window.pages)
      if (this.find(window.treeId, page.pageNo) === page) this.forget(window.treeId, page.pageNo)
    window.drop(isAbandoned)
  }

  #charge(bytes: number): void {
    this.bytes += bytes
    this.#parts.cache.heldBytes += bytes
  }
}

/** A window is named by the row of its first page. */
function rowOf(window: Window): RowRef {
  const [{ pageNo, chunkId }] = window.pages
  const key = chunkId === NO_CHUNK ? numberedKey(window.treeId, pageNo) : numberedKey(chunkId, 0)
  return { table: Table.Pages, key, from: 0, window }
}

function unlessUnreadable(read: () => number): number {
  try {
    return read()
  } catch (error) {
    if (isReadError(error)) return 0
    throw error
  }
}
