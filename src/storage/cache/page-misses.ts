// Decides whether a read of the store may run on the main thread. If not, it throws a PageMiss, and the command is
// retried once the records are fetched. The executor arms it for a command; the first change disarms it.
//
// Invariant: a PageMiss is thrown only while the running command has changed nothing.

import { CorruptionError } from '../../base/errors.js'
import type { Table } from '../row.js'
import { KernelCache } from './kernel-cache.js'

export interface RowRef {
  readonly table: Table
  readonly key: Buffer
  /** Reads it into the page cache, unless it is there or nobody wants it any more. @throws CorruptionError */
  readonly load?: (() => void) | undefined
}

/** Thrown through a command that is to be run again. No Error: nobody wants to know where, and a stack costs. */
export class PageMiss {
  /** @param atOnce the kernel has them, it seems: no fetch is needed, only a turn to read them in */
  constructor(
    readonly rows: readonly RowRef[],
    readonly atOnce: boolean,
    /** Fetched with `rows` for later commands, into the kernel's cache only. */
    readonly readAhead: readonly RowRef[] = NOTHING,
  ) {}
}

/** Records that one attempt of a command reads from the kernel's cache before it yields: about a millisecond. */
const DIRECT_READS_PER_RUN = 64
/** The same for the range reads of all scans in one event-loop iteration. */
const SCAN_READS_PER_TICK = 4
const GATHERED_MAX = 128
const READ_AHEAD_MAX = 16_384

export class PageMisses {
  readonly kernel = new KernelCache()
  #armed = false
  /** It may not miss, but rest(): what it reads is kept for it wherever it is left. */
  #mayRest = false
  /** What the running command has worked out so far, to find it here when it comes back. Only while armed. */
  kept: unknown = undefined
  /** Misses that led to a fetch, ever; rows read at once instead, ever. */
  thrown = 0
  readAtOnce = 0
  #arrived: ReadonlySet<string> | undefined
  #ahead: readonly RowRef[] = NOTHING
  #load: (() => void) | undefined
  /** Names of records that were read ahead and not used yet. */
  readonly #readAhead = new Set<string>()
  #isScan = false
  #runReadsLeft = 0
  #scanReadsLeft = SCAN_READS_PER_TICK
  /** The read that check() last allowed was not prefetched. */
  #direct = false

  /**
   * @param arrived what was fetched for this command (nameOf each): read at once
   * @param isScan whether its range reads are throttled
   */
  arm(arrived: ReadonlySet<string> | undefined, kept?: unknown, isScan = false): void {
    this.#armed = true
    this.#isScan = isScan
    this.#runReadsLeft = DIRECT_READS_PER_RUN
    this.kept = kept
    this.#arrived = arrived
  }

  /** The running command may be run again, and has changed nothing. */
  get armed(): boolean {
    return this.#armed
  }

  /** The running command has missed before, so more of its data are probably cold. */
  get retrying(): boolean {
    return this.#armed && this.#arrived !== undefined
  }

  /** The running command has ended, or can no longer be retried: reads block from here on. */
  disarm(): void {
    this.#armed = false
  }

  /**
   * Runs `work` with blocking reads. What it changes does not count as a change by the running command, which can
   * still be retried afterwards.
   * @param mayYield whether rest() still throws inside `work`
   */
  suspended<T>(work: () => T, mayYield = false): T {
    const armed = this.#armed
    const mayRest = this.#mayRest
    this.#armed = false
    this.#mayRest = mayYield
    try {
      return work()
    } finally {
      this.#armed = armed
      this.#mayRest = mayRest
    }
  }

  /** A tick is over. */
  tickOver(): void {
    this.#scanReadsLeft = SCAN_READS_PER_TICK
  }

  /** What will be wanted after the row that is read next. @param load as RowRef.load of that row itself */
  expect(rows: readonly RowRef[], load?: () => void): void {
    this.#ahead = rows
    this.#load = load
  }

  /** Before a row is read; only while armed. @throws PageMiss when the row should be fetched first */
  check(table: Table, key: Buffer): void {
    const ahead = this.#ahead
    const load = this.#load
    this.#ahead = NOTHING
    this.#load = undefined
    this.#direct = false
    if (this.#arrived?.has(nameOf({ table, key })) === true) return
    const atOnce = this.kernel.probablyHolds(table)
    if (atOnce) {
      const left = this.#isScan && ahead.length > 0 ? (this.#scanReadsLeft -= 1 + ahead.length) : --this.#runReadsLeft
      this.#direct = left >= 0
      this.readAtOnce += this.#direct ? 1 : 1 + ahead.length
      if (this.#direct) return
    }
    if (this.#readAhead.delete(nameOf({ table, key }))) return
    throw new PageMiss([{ table, key, load }, ...ahead], atOnce)
  }

  /** The fetch for `miss` has completed. */
  fetched({ rows, readAhead }: PageMiss): void {
    this.kernel.fetched(rows.length + readAhead.length)
    if (this.#readAhead.size > READ_AHEAD_MAX) this.#readAhead.clear()
    for (const row of readAhead) this.#readAhead.add(nameOf(row))
  }

  /**
   * Calls `read` for each index below `count` and combines their misses into one. Does nothing unless armed. Corrupt
   * data are ignored: the command meets them itself if it needs them.
   * @param read changes nothing; may return how many indexes it has covered
   * @throws PageMiss
   */
  gather(count: number, read: (index: number) => number | void): void {
    let missed: Map<string, RowRef> | undefined
    let readAhead = NOTHING
    let atOnce = true
    for (let i = 0, step = 1; i < count && this.#armed; i += step) {
      try {
        step = read(i) ?? 1
      } catch (error) {
        if (error instanceof CorruptionError) return
        if (!(error instanceof PageMiss) || error.rows.length === 0 || count === 1) throw error
        const before = (missed ??= new Map()).size
        for (const row of error.rows) missed.set(nameOf(row), row)
        if (readAhead.length < GATHERED_MAX) readAhead = readAhead.concat(error.readAhead)
        atOnce &&= error.atOnce
        if (missed.size >= GATHERED_MAX) break
        // Neighbours often share a page, and a throw is costly. The retry finds whatever is skipped.
        step = missed.size === before ? 2 * step : 1
      }
    }
    if (missed !== undefined && this.#armed) throw new PageMiss([...missed.values()], atOnce, readAhead)
  }

  /**
   * Between two parts of work that lasts, of which nothing is lost when it is left here: the running command comes back
   * in a later turn, unless it cannot. @throws PageMiss
   */
  rest(): void {
    if (this.#armed || this.#mayRest) throw this.resting()
  }

  /** What rest() throws. */
  resting(): PageMiss {
    return new PageMiss(NOTHING, true)
  }

  /** The read that check() allowed took so many microseconds. */
  timed(us: number): void {
    if (this.#direct) this.kernel.read(us)
  }
}

/**
 * What to throw in place of `error`, which a sequential read threw.
 * @param readMore the same read, extended by what later commands will probably want
 */
export function withReadAhead(error: unknown, readMore: () => void): unknown {
  if (!(error instanceof PageMiss) || error.atOnce) return error
  try {
    readMore()
  } catch (wider) {
    if (!(wider instanceof PageMiss)) throw wider
    return new PageMiss(error.rows, false, wider.rows.slice(error.rows.length))
  }
  return error
}

export function nameOf({ table, key }: RowRef): string {
  return `${table}:${key.latin1Slice()}`
}

const NOTHING: readonly RowRef[] = []
