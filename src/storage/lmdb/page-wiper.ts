// Overwrites every byte of data.mdb that belongs to no row, for VACUUM. It runs in steps on the thread that writes to
// LMDB, between its transactions. See docs/internals/storage.md#erasure.
//
// Invariants: (1) LMDB writes no page with stray bytes, so a page that it has written during the pass is done; (2) in a
// page that is in use, only bytes that no seal or checksum covers change, so a torn write is harmless; (3) a whole page
// is wiped under the rules of page-returner.ts, or if neither a tree nor the free list has it.

import { fdatasyncSync, fstatSync, readSync } from 'node:fs'
import { isOutOfSpace, withFile, writeAll } from '../../base/durable-file.js'
import type { IsOver } from '../../base/task.js'
import { punchHole } from '../disk/holes.js'
import { isZeros } from '../disk/sparse-copy.js'
import type { Environment } from './environment.js'
import { FreeListCheck } from './free-list-check.js'
import type { VisitPage } from './free-list-check.js'
import type { Meta } from './meta-pages.js'
import { eachLargeValue, gapOf, hasFlag, META_PAGES, PAGE, PAGE_FLAG, PageSet } from './page-file.js'
import { PageFile } from './page-file.js'
import { freePagesOf, lastMeta, unloadFreeList } from './page-returner.js'
import type { WipeProgress } from './page-returner.js'

const RUN_BYTES_MAX = 1 << 20
/** A shorter run is overwritten, because many small holes fragment the file. */
const HOLE_BYTES_MIN = 64 << 10

export interface WipeRequest {
  readonly wipe: 'begin' | 'continue' | 'end'
  readonly mayPunch: boolean
  /** As in ReturnRequest. */
  readonly isUrgent: boolean
}

/** Each step runs with the file open anew. */
interface Step {
  readonly fd: number
  readonly request: WipeRequest
  readonly isOver: IsOver
}

type Steps<T = void> = Generator<WipeProgress, T, undefined>

export class PageWiper {
  readonly #environment: Environment
  readonly #buffer = Buffer.allocUnsafeSlow(RUN_BYTES_MAX)
  #pass: Steps | undefined
  #step!: Step
  #hasWritten = false

  constructor(environment: Environment) {
    this.#environment = environment
  }

  /** While it is true, LMDB's free list must be unloaded before each transaction. */
  get isActive(): boolean {
    return this.#pass !== undefined
  }

  /** Undefined once the pass has ended. @throws CorruptionError, or the system's error */
  step(request: WipeRequest, isOver: IsOver): WipeProgress | undefined {
    if (request.wipe !== 'continue') this.stop()
    if (request.wipe === 'end') return undefined
    const pass = request.wipe === 'begin' ? (this.#pass = this.#steps()) : this.#pass
    if (pass === undefined) throw new Error('the checkpoint thread has restarted')
    return withFile(this.#environment.path, 'r+', fd => {
      this.#step = { fd, request, isOver }
      this.#hasWritten = false
      this.#environment.refresh()
      const progress = pass.next().value ?? undefined
      this.#environment.refresh()
      if (this.#hasWritten) fdatasyncSync(fd)
      return progress
    })
  }

  stop(): void {
    this.#pass?.return()
    this.#pass = undefined
  }

  *#steps(): Steps {
    unloadFreeList(this.#environment)
    yield* this.#wipeSlack()
    const { unused, leaked, end } = yield* this.#findUnused()
    while (!(yield* this.#wipeUnused(unused, leaked, end))) yield { fraction: 1, isWaiting: true }
  }

  get #meta(): Meta {
    return lastMeta(this.#environment, this.#step.fd)
  }

  /** Follows the trees of whichever commit is the last, so it holds no pages. */
  *#wipeSlack(): Steps {
    const { pageBytes, pageCount } = this.#meta
    const walk = new FreeListCheck(this.#step.fd, this.#meta)
    let pages = 0
    const visit: VisitPage = (page, number) => {
      this.#wipeGap(page, number)
      pages++
      if (!hasFlag(page, PAGE_FLAG.LEAF)) return
      eachLargeValue(page, (first, count, _, bytes) => {
        this.#zero(first * pageBytes + PAGE.BODY + bytes, (first + count) * pageBytes)
        pages += count
      })
    }
    for (let isDone = false; !isDone;) {
      isDone = walk.advance(this.#step.fd, this.#step.isOver, this.#meta, visit)
      yield { fraction: Math.min(pages / pageCount, 1) / 2 }
    }
  }

  /** The pages below `end` that one commit does not use, and those of them that its free list lacks as well. */
  *#findUnused(): Steps<{ unused: PageSet; leaked: PageSet; end: number }> {
    const meta = this.#meta
    const { pageBytes, pageCount } = meta
    // A failed transaction leaves pages behind the last one.
    const end = Math.max(pageCount, Math.ceil(fstatSync(this.#step.fd).size / pageBytes))
    const [unused, leaked] = [new PageSet(end), new PageSet(end)]
    unused.addRun(META_PAGES, end - META_PAGES)
    const walk = new FreeListCheck(this.#step.fd, meta)
    const file = new PageFile(this.#step.fd, pageBytes, pageCount)
    for (const [first, count] of walk.ownPages) {
      unused.deleteRun(first, count)
      const page = file.page(first)!
      if (!hasFlag(page, PAGE_FLAG.OVERFLOW)) this.#wipeGap(page, first)
    }
    const visit: VisitPage = (page, number) => {
      unused.deleteRun(number, 1)
      if (hasFlag(page, PAGE_FLAG.LEAF)) eachLargeValue(page, (first, count) => unused.deleteRun(first, count))
    }
    const isOver = (): boolean => !this.#step.request.isUrgent && this.#step.isOver()
    const transaction = this.#environment.beginRead()
    try {
      while (!walk.advance(this.#step.fd, isOver, undefined, visit)) yield { fraction: 1 / 2 }
    } finally {
      transaction.done()
      this.#environment.refresh()
    }
    for (let page = 0; (page = unused.nextPresent(page, pageCount)) < pageCount; page++) {
      if (!walk.free.has(page)) leaked.add(page)
    }
    return { unused, leaked, end }
  }

  /** Takes each page that is done out of `left`. False if some have to wait. */
  *#wipeUnused(left: PageSet, leaked: PageSet, end: number): Steps<boolean> {
    const environment = this.#environment
    let [page, isComplete] = [0, true]
    let plan: ReturnType<typeof freePagesOf> | undefined
    const wipeSome = (): void => {
      if (plan?.meta.transaction !== environment.lastCommit) plan = freePagesOf(environment, this.#step.fd)
      const { meta, pages, held } = plan
      const mayWipe = (one: number): boolean =>
        left.has(one) && (one >= meta.pageCount || pages.has(one) || leaked.has(one))
      while ((page = left.nextPresent(page, end)) < end) {
        const first = page
        while (mayWipe(page) && (page - first) * meta.pageBytes < RUN_BYTES_MAX) page++
        if (page > first) this.#wipeRun(first * meta.pageBytes, page * meta.pageBytes)
        else if (held.has(page++)) isComplete = false
        // A page that is neither free nor held has been written since.
        if (!held.has(first)) left.deleteRun(first, page - first)
        if (this.#step.isOver()) return
      }
    }
    while (page < end) {
      // The transaction changes nothing, and only takes the write lock.
      environment.root.transactionSync(wipeSome)
      if (page < end) yield { fraction: (1 + page / end) / 2 }
    }
    return isComplete
  }

  #wipeGap(page: Buffer, number: number): void {
    const [from, to] = gapOf(page)
    if (!isZeros(page, from, to)) this.#zero(number * page.length + from, number * page.length + to)
  }

  /** On a full disk a hole may need a block, and so may an overwrite, so each stands in for the other. */
  #wipeRun(from: number, to: number): void {
    const punch = (): void => {
      punchHole(this.#step.fd, from, to)
      this.#hasWritten = true
    }
    const zero = (): void => this.#zero(from, to)
    const [first, second] = this.#step.request.mayPunch && to - from >= HOLE_BYTES_MIN ? [punch, zero] : [zero, punch]
    try {
      first()
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      second()
    }
  }

  /** Writes only where the file is not zero, so a hole stays one. */
  #zero(from: number, to: number): void {
    const [{ fd }, buffer, { pageBytes }] = [this.#step, this.#buffer, this.#environment]
    for (let start = from; start < to;) {
      const length = readSync(fd, buffer, 0, Math.min(to - start, buffer.length), start)
      if (length === 0) return
      for (let at = 0, end = 0; at < length; at = end) {
        end = Math.min(at + pageBytes - ((start + at) % pageBytes), length)
        if (isZeros(buffer, at, end)) continue
        writeAll(fd, buffer.subarray(at, end).fill(0), start + at)
        this.#hasWritten = true
      }
      start += length
    }
  }
}
