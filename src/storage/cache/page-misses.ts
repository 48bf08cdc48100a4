// Tracks whether the running command may block on the device. If not, a command that needs a cold row ends with a
// PageMiss, and is retried once the row is fetched. A command that requests its rows in advance calls suspend() and
// returns; any other read throws the miss. The executor arms this object for a command, and the command's first change
// disarms it. The object also tracks whether the journal lacks a change, in case a command fails midway.
//
// Invariant: a command ends with a PageMiss only while it has changed nothing.

import { assert } from '../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import type { StoreObject, Table } from '../row.js'
import { RecentReads } from './recent-reads.js'
import { SequentialReads } from './sequential-reads.js'

export interface RowRef {
  readonly table: Table
  readonly key: Buffer
  /** For a part of a row of Table.Records: its first byte. */
  readonly from?: number | undefined
  /** The length of that part, or the likely length of the row. */
  readonly bytes?: number | undefined
  /** Reads it into the page cache, unless it is there or nobody wants it any more. @throws CorruptionError */
  readonly load?: (() => void) | undefined
}

/** The rows that were already fetched for a retried operation, and so cannot cause another miss. */
export interface ArrivedRows {
  has(row: RowRef): boolean
}

/** Aborts a command that will be retried. It is no Error, because a stack trace is costly and of no use. */
export class PageMiss {
  /**
   * @param rows none when the command only yields
   * @param isScan they are part of a long scan, which is throttled
   */
  constructor(
    readonly rows: readonly RowRef[],
    readonly isScan = false,
  ) {}

  /** The queue whose next members the command wants. Commands that wait for the same queue run in order. */
  queue: object | undefined = undefined

  at(queue: object): this {
    this.queue = queue
    return this
  }
}

/** Rows that one attempt of a command reads from the kernel's cache before it yields: about a millisecond. */
const DIRECT_READS_PER_RUN = 64
const GATHERED_MAX = 128
/** For this many commands after a read of the store, further reads count as likely. */
const COLD_COMMANDS = 64

export class PageMisses {
  readonly sequential = new SequentialReads()
  readonly recent = new RecentReads()
  #armed = false
  #coldCommandsLeft = 0
  #suspension: PageMiss | undefined = undefined
  /** It may yield with rest() but not miss, because what it has read is kept for it. */
  #mayRest = false
  /** The running command's partial result, which its retry finds here. Only while armed. */
  kept: unknown = undefined
  #arrived: ArrivedRows | undefined
  #mayScan = false
  #directReadsLeft = 0
  /** The running work has changed something since its last effect. */
  hasUnjournaled = false
  /** Counts all store reads and requests. */
  reads = 0
  /** Counts the store reads made while disarmed, which block if the row is cold. */
  readsUnarmed = 0
  /** Objects from this id on were made since then, and belong to no key yet. */
  #firstNewId = Infinity

  /**
   * @param arrived undefined for the first run
   * @param mayScan whether its long range reads are throttled
   */
  arm(arrived: ArrivedRows | undefined, kept?: unknown, mayScan = false): void {
    assert(this.#suspension === undefined, 'whoever runs a command takes its suspension')
    if (this.#coldCommandsLeft > 0) this.#coldCommandsLeft--
    this.#armed = true
    this.#mayScan = mayScan
    this.#directReadsLeft = DIRECT_READS_PER_RUN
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

  /** Whether requesting rows in advance is worth its cost: the store was read recently, or the command is a retry. */
  get isCold(): boolean {
    return this.#coldCommandsLeft > 0 || this.retrying
  }

  /** Call for each row that is requested from the store. */
  noteRead(): void {
    this.reads++
    if (!this.#armed) this.readsUnarmed++
    this.#coldCommandsLeft = COLD_COMMANDS
  }

  /** Suspends the running command, which is retried after the fetch. The command must return at once. */
  suspend(miss: PageMiss): void {
    assert(this.#armed, 'only a command that has changed nothing is suspended')
    this.#suspension = miss
  }

  suspendForAll(misses: readonly PageMiss[]): void {
    this.suspend(new PageMiss(misses.flatMap(({ rows }) => rows)))
  }

  /** After a command has returned: what it passed to suspend(), if anything. */
  takeSuspension(): PageMiss | undefined {
    const miss = this.#suspension
    if (miss === undefined) return undefined
    assert(this.#armed, 'a suspended command changes nothing more')
    this.#suspension = undefined
    return miss
  }

  /**
   * Calls `request` if the command can be retried, and suspends the command if `request` returns a miss. Corruption is
   * ignored here, because the command reports the error if it needs the corrupt data.
   * @returns whether the command must return now
   * @throws PageMiss from a read that `request` makes
   */
  waitsFor(request: () => PageMiss | undefined): boolean {
    const miss = this.#armed ? unlessCorrupt(request, undefined) : undefined
    if (miss !== undefined) this.suspend(miss)
    return miss !== undefined
  }

  get mayScan(): boolean {
    return this.#armed && this.#mayScan
  }

  /** Before a change to stored data. @param owner the object that changes, if it is one */
  changing(owner?: StoreObject): void {
    this.#armed = false
    if (!this.hasUnjournaled) this.hasUnjournaled = owner === undefined || owner.id < this.#firstNewId
  }

  created(objectId: number): void {
    if (objectId < this.#firstNewId) this.#firstNewId = objectId
  }

  /** Work begins, or its changes so far have their effects. */
  journaled(): void {
    this.hasUnjournaled = false
    this.#firstNewId = Infinity
  }

  /** Undoes disarm() for a command that has changed nothing since. */
  rearm(): void {
    this.#armed = true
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
    const { hasUnjournaled } = this
    const firstNewId = this.#firstNewId
    this.#armed = false
    this.#mayRest = mayYield
    try {
      const result = work()
      this.hasUnjournaled = hasUnjournaled
      return result
    } finally {
      this.#firstNewId = firstNewId
      this.#armed = armed
      this.#mayRest = mayRest
    }
  }

  /** Runs `read`, which must change nothing, on data in memory. Undefined if `read` needs a row from the store. */
  ifResident<T>(read: () => T): T | undefined {
    const [armed, arrived, directReadsLeft] = [this.#armed, this.#arrived, this.#directReadsLeft]
    this.#armed = true
    this.#arrived = undefined
    this.#directReadsLeft = 0
    try {
      return read()
    } catch (error) {
      if (error instanceof PageMiss) return undefined
      throw error
    } finally {
      this.#armed &&= armed
      this.#arrived = arrived
      this.#directReadsLeft = directReadsLeft
    }
  }

  /** Whether a read of this row throws a PageMiss rather than wait for the device. */
  mayMiss(row: RowRef): boolean {
    return this.#armed && this.#arrived?.has(row) !== true
  }

  /** The last command that was armed has used or given up some of its reads from the kernel's cache. */
  get hasReadDirectly(): boolean {
    return this.#directReadsLeft < DIRECT_READS_PER_RUN
  }

  /** Lets the running command read at most `count` more rows from the kernel's cache. */
  limitDirectReads(count: number): void {
    this.#directReadsLeft = Math.min(this.#directReadsLeft, count)
  }

  /** Counts a read from the kernel's cache. False when the command has had its share, and should miss instead. */
  takeDirectRead(): boolean {
    return --this.#directReadsLeft >= 0
  }

  /**
   * Calls `read` for each index below `count` and combines their misses into one. Does nothing unless armed. Corrupt
   * data are ignored: the command meets them itself if it needs them.
   * @param read changes nothing; may return how many indexes it has covered
   * @throws PageMiss
   */
  gather(count: number, read: (index: number) => number | void): void {
    this.#gather(count, read, false)
  }

  /**
   * As gather(), of what the command cannot do without. It reads even when it is not armed, so that corrupt data
   * fail the command before its first change.
   * @throws PageMiss, CorruptionError
   */
  readFirst(count: number, read: (index: number) => number | void): void {
    this.#gather(count, read, true)
  }

  #gather(count: number, read: (index: number) => number | void, isNeeded: boolean): void {
    let missed: Map<number, RowRef> | undefined
    for (let i = 0, step = 1; i < count && (this.#armed || isNeeded); i += step) {
      try {
        step = read(i) ?? 1
      } catch (error) {
        if (error instanceof CorruptionError && !isNeeded) return
        if (!(error instanceof PageMiss) || error.rows.length === 0 || count === 1) throw error
        const before = (missed ??= new Map()).size
        for (const row of error.rows) missed.set(hashOfRow(row), row)
        if (missed.size >= GATHERED_MAX) break
        // Neighbours often share a page, and a throw is costly. The retry finds whatever is skipped.
        step = missed.size === before ? 2 * step : 1
      }
    }
    if (missed !== undefined && this.#armed) throw new PageMiss([...missed.values()])
  }

  /**
   * Yields between two steps of long work whose progress is kept: the command is retried in a later iteration, if it
   * can be.
   * @throws PageMiss
   */
  rest(): void {
    if (this.#armed || this.#mayRest) throw this.resting()
  }

  /** What rest() throws. */
  resting(): PageMiss {
    return new PageMiss(NOTHING)
  }
}

/** Identifies a row by a 32-bit hash, which avoids building a string. Collisions are rare. */
export function hashOfRow({ table, key, from = -1 }: RowRef): number {
  let hash = Math.imul(table + 1, 0x9e3779b1) ^ Math.imul(from, 0x85ebca6b)
  for (let i = 0; i < key.length; i++) {
    hash = Math.imul(hash ^ key[i], 0x2c1b3c6d)
    hash ^= hash >>> 15
  }
  return hash
}

const NOTHING: readonly RowRef[] = []
