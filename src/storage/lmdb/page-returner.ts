// Returns free pages of data.mdb to the file system by punching holes. It runs in steps on the thread that writes to
// LMDB, between its transactions. See docs/internals/storage.md#returning-space.
//
// Invariants: (1) a page is punched only if LMDB's next transaction may overwrite it, so no reader and neither meta
// page reaches it; (2) from reading the free list to the punch there is no commit, and the punch holds LMDB's write
// lock; (3) the stored free list was checked against the trees, and every transaction since has allocated from it.

import { fdatasyncSync, fstatSync, statfsSync, statSync } from 'node:fs'
import { assert } from '../../base/assert.js'
import { hasCode, isOutOfSpace, withFile } from '../../base/durable-file.js'
import { CorruptionError } from '../../base/errors.js'
import type { IsOver } from '../../base/task.js'
import { allocatedBytes, lacksHoles, nextData, punchHole, unallocatedBytes } from '../disk/holes.js'
import { lmdb } from './binding.js'
import type { Environment, ReadTransaction } from './environment.js'
import { FreeListCheck } from './free-list-check.js'
import { eachFreeRun, readFreeRecords } from './free-list.js'
import { intactMetas } from './meta-pages.js'
import type { Meta } from './meta-pages.js'
import { META_PAGES, PageFile, PageSet } from './page-file.js'

/** Limits each hole, because disk reads of the file block while a hole is punched. */
const HOLE_BYTES_MAX = 4 << 20
/** Seeking in a changed file makes ZFS sync its pool, so this many runs are examined before the first is punched. */
const RUNS_PER_BATCH = 256

export interface ReturnRequest {
  /** This many of the most recently freed bytes keep their blocks, because LMDB takes them first. */
  readonly keepBytes: number
  /** The disk is nearly full, so the free-list check runs in one step: its read transaction blocks page reuse. */
  readonly isUrgent: boolean
}

export interface ReturnReply {
  /** The pass has ended, and the next step begins a new pass. */
  readonly isDone: boolean
  readonly returnedBytes: number
  /** Why no further pass should be tried. */
  readonly failure?: string | undefined
  /** Of a WipeRequest that has succeeded. */
  readonly wiped?: WipeProgress
  /** Of a SeparatorRequest that has succeeded. */
  readonly stale?: StaleSeparators
}

export interface WipeProgress {
  /** An estimate, from 0 to 1. */
  readonly fraction: number
  /** The pages that are left need another commit, or are held by a reader. */
  readonly isWaiting?: boolean
}

export interface StaleSeparators {
  /** Names of deleted keys in the branches of the directory table. */
  readonly separators: readonly Uint8Array[]
  /** Where the search goes on, unless it has ended. */
  readonly next: Uint8Array | undefined
}

export const NO_HOLES = 'the file system cannot punch holes'

interface Pass {
  /** The pass has handled all pages below this number. */
  nextPage: number
  check?: { readonly walk: FreeListCheck; readonly transaction: ReadTransaction } | undefined
  /** The pages to punch; valid only until the next commit. */
  plan?: { readonly meta: Meta; readonly pages: PageSet }
}

/** The free pages [first, end), and the first page from there on that has blocks. */
interface Run {
  readonly first: number
  readonly end: number
  readonly dataPage: number
}

export class PageReturner {
  readonly #environment: Environment
  #pass: Pass | undefined
  /** Whether invariant (3) holds. */
  #isChecked = false

  constructor(environment: Environment) {
    this.#environment = environment
  }

  /**
   * Call before each write transaction. LMDB keeps a part of its free list in memory, and exhausts that part before it
   * looks at pages that were freed later, so a steady load would fill every hole in turn. Once the part is unloaded,
   * LMDB takes the most recently freed pages first.
   * @param isWiping a PageWiper relies on invariant (3)
   */
  beforeWrite(isWiping = false): void {
    if (isWiping || this.#pass !== undefined || this.#hasHoles()) unloadFreeList(this.#environment)
    else this.#isChecked = false
  }

  /** Continues or begins a pass over the file. Makes some progress even if `isOver` is true from the start. */
  step(request: ReturnRequest, isOver: IsOver): ReturnReply {
    const pass = (this.#pass ??= { nextPage: META_PAGES })
    try {
      return withFile(this.#environment.path, 'r+', fd => {
        if (pass.check === undefined) return this.#returnSome(fd, pass, request.keepBytes, isOver)
        if (pass.check.walk.advance(fd, request.isUrgent ? () => false : isOver)) {
          this.#endCheck(pass)
          this.#isChecked = true
        }
        return { isDone: false, returnedBytes: 0 }
      })
    } catch (error) {
      this.stop()
      // The file system may need a block to describe a new hole.
      const isTransient = isOutOfSpace(error) || hasCode(error, 'EMFILE', 'ENFILE', 'ENOMEM')
      const failure = isTransient ? undefined : lacksHoles(error) ? NO_HOLES : (error as Error).message
      return { isDone: true, returnedBytes: 0, failure }
    }
  }

  /** Ends the pass, if there is one. */
  stop(): void {
    if (this.#pass !== undefined) this.#endCheck(this.#pass)
    this.#pass = undefined
  }

  #returnSome(fd: number, pass: Pass, keepBytes: number, isOver: IsOver): ReturnReply {
    const environment = this.#environment
    const before = allocatedBytes(fstatSync(fd))
    // The transaction changes nothing, so it commits nothing.
    const isDone = environment.root.transactionSync(() => {
      if (pass.plan?.meta.transaction !== environment.lastCommit) pass.plan = freePagesOf(environment, fd, keepBytes)
      const { meta, pages } = pass.plan
      assert(environment.root.getWriteTxnId() === meta.transaction + 1, 'holes are punched under the write lock')
      return this.#punchSome(fd, pass, meta, pages, isOver)
    })
    if (isDone) this.stop()
    else if (!this.#isChecked) this.#beginCheck(fd, pass)
    const returnedBytes = Math.max(before - allocatedBytes(fstatSync(fd)), 0)
    // A file system may count the blocks as free only once its own journal has the change.
    if (returnedBytes > 0) fdatasyncSync(fd)
    return { isDone, returnedBytes }
  }

  /** True at the end of the file. Stops before the first hole if the free list is not checked yet. */
  #punchSome(fd: number, pass: Pass, meta: Meta, pages: PageSet, isOver: IsOver): boolean {
    const { pageBytes, pageCount } = meta
    let runs: Run[] = []
    do {
      if (runs.length === 0) runs = this.#runsFrom(fd, pass.nextPage, meta, pages)
      if (runs.length === 0) return true
      const { first, end, dataPage } = runs.shift()!
      if (dataPage < end) {
        if (!this.#isChecked) return false
        assert(first >= META_PAGES && pages.nextAbsent(first, end) === end, 'a hole covers only planned pages')
        punchHole(fd, first * pageBytes, end * pageBytes)
      }
      pass.nextPage = Math.min(Math.max(end, dataPage), pageCount)
    } while (!isOver())
    return false
  }

  #runsFrom(fd: number, from: number, { pageBytes, pageCount }: Meta, pages: PageSet): Run[] {
    // Punching part of a block would rewrite the block, whose other pages may be in use.
    const unit = Math.max(Math.ceil(statfsSync(this.#environment.path).frsize / pageBytes), 1)
    const pagesMax = unit * Math.ceil(HOLE_BYTES_MAX / pageBytes / unit)
    const runs: Run[] = []
    while (runs.length < RUNS_PER_BATCH) {
      const first = Math.ceil(pages.nextPresent(from, pageCount) / unit) * unit
      if (first >= pageCount) break
      const end = Math.floor(pages.nextAbsent(first, Math.min(first + pagesMax, pageCount)) / unit) * unit
      const dataPage = end > first ? Math.floor(nextData(fd, first * pageBytes) / pageBytes) : first + 1
      runs.push({ first, end, dataPage })
      from = Math.max(end, dataPage)
    }
    return runs
  }

  #beginCheck(fd: number, pass: Pass): void {
    unloadFreeList(this.#environment)
    const walk = new FreeListCheck(fd, lastMeta(this.#environment, fd))
    this.#environment.refresh()
    pass.check = { walk, transaction: this.#environment.beginRead() }
  }

  #endCheck(pass: Pass): void {
    if (pass.check === undefined) return
    pass.check.transaction.done()
    pass.check = undefined
    this.#environment.refresh()
  }

  /** Ignores errors, because the transaction that follows reports a failing disk. */
  #hasHoles(): boolean {
    try {
      return unallocatedBytes(statSync(this.#environment.path)) > 0
    } catch {
      return false
    }
  }
}

/**
 * The free pages that may be overwritten, and those that a reader or the older meta page still holds. Call under the
 * write lock: a reader that begins later gets the last commit, which reaches none of them.
 * @param keepBytes see ReturnRequest
 */
export function freePagesOf(
  environment: Environment,
  fd: number,
  keepBytes = 0,
): { meta: Meta; pages: PageSet; held: PageSet } {
  const meta = lastMeta(environment, fd)
  // LMDB reuses only records below `firstHeld`. The last commit's record lists pages that the older meta page uses.
  const firstHeld = Math.min(meta.transaction, environment.oldestReader())
  const records = readFreeRecords(new PageFile(fd, meta.pageBytes, meta.pageCount), meta.freeList)
  const [pages, held] = [new PageSet(meta.pageCount), new PageSet(meta.pageCount)]
  let keptPages = Math.ceil(keepBytes / meta.pageBytes)
  for (const record of records.toReversed()) {
    eachFreeRun(record, (first, count) => {
      const kept = Math.min(count, keptPages)
      keptPages -= kept
      if (record.commit < firstHeld) pages.addRun(first + kept, count - kept)
      else held.addRun(first, count)
    })
  }
  // LMDB tolerates a page in two records, so a page that any held record lists must not be overwritten.
  for (const record of records) {
    if (record.commit >= firstHeld) eachFreeRun(record, (first, count) => pages.deleteRun(first, count))
  }
  return { meta, pages, held }
}

/** No commit may be in progress. @throws CorruptionError */
export function lastMeta(environment: Environment, fd: number): Meta {
  const [meta] = intactMetas(environment.path, fd)
  if (meta.transaction !== environment.lastCommit) throw new CorruptionError('The newer meta page is corrupt.')
  return meta
}

/** LMDB forgets the records that it has loaded when a transaction is aborted. */
export function unloadFreeList({ root }: Environment): void {
  root.transactionSync(() => lmdb().ABORT)
}
