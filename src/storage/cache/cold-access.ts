// How a command works with data that may be only on disk. Commands reach this object as `rows.misses`.
//
// The rule: read everything that the command needs before its first change, and let a PageMiss pass. The executor then
// fetches the records and runs the command again. A read after the first change is still correct, but blocks the
// server. A command that follows the rule needs nothing from this file. gather() and waitsFor() save it runs, and
// yield() divides a long load.

import { assert } from '../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import type { Attempt } from './attempt.js'
import { hashOfRow, PageMiss } from './page-misses.js'
import type { RowRef } from './page-misses.js'

const GATHERED_MAX = 128

export class ColdAccess {
  readonly #attempt: Attempt
  /** Set inside blocking() for work that keeps its progress. */
  #mayYield = false

  constructor(attempt: Attempt) {
    this.#attempt = attempt
  }

  /** The running command may be run again, and has changed nothing. */
  get armed(): boolean {
    return this.#attempt.armed
  }

  /** The running command has missed before, so more of its data are probably cold. */
  get retrying(): boolean {
    return this.armed && this.#attempt.arrived !== undefined
  }

  /** Whether requesting rows in advance is worth its cost: the store was read recently, or the command is a retry. */
  get isCold(): boolean {
    const attempt = this.#attempt
    return attempt.reads.coldCommandsLeft > 0 || (attempt.armed && attempt.arrived !== undefined)
  }

  // --- reading before the first change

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
    for (let i = 0, step = 1; i < count && (this.armed || isNeeded); i += step) {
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
    if (missed !== undefined && this.armed) throw new PageMiss([...missed.values()])
  }

  /**
   * Calls `request` if the command can be retried, and suspends the command if `request` returns a miss. Corruption is
   * ignored here, because the command reports the error if it needs the corrupt data.
   * @returns whether the command must return now
   * @throws PageMiss from a read that `request` makes
   */
  waitsFor(request: () => PageMiss | undefined): boolean {
    const miss = this.armed ? unlessCorrupt(request, undefined) : undefined
    if (miss !== undefined) this.suspend(miss)
    return miss !== undefined
  }

  /** Suspends the running command, which is retried after the fetch. The command must return at once. */
  suspend(miss: PageMiss): void {
    assert(this.armed, 'only a command that has changed nothing is suspended')
    this.#attempt.suspension = miss
  }

  suspendForAll(misses: readonly PageMiss[]): void {
    this.suspend(new PageMiss(misses.flatMap(({ rows }) => rows)))
  }

  /**
   * A miss with nothing to fetch, for a long load whose progress stays in the cache. The command is retried in a later
   * iteration, if it can be. Work that has a result of its own takes steps instead (base/steps.ts).
   * @throws PageMiss
   */
  yield(): void {
    if (this.armed || this.#mayYield) throw new PageMiss([])
  }

  // --- exceptions to the rule

  /** For a command that can reply with what it has read so far, instead of being retried. */
  isMiss(error: unknown): boolean {
    return error instanceof PageMiss
  }

  /** The running command has ended, or can no longer be retried: reads block from here on. */
  disarm(): void {
    this.#attempt.armed = false
  }

  /**
   * Runs `work` with blocking reads. What it changes does not count as a change by the running command, which can
   * still be retried afterwards.
   * @param mayYield whether yield() still throws inside `work`
   */
  blocking<T>(work: () => T, mayYield = false): T {
    const { armed, changes } = this.#attempt
    const { hasUnjournaled, firstNewId } = changes
    const outerMayYield = this.#mayYield
    this.#attempt.armed = false
    this.#mayYield = mayYield
    try {
      const result = work()
      changes.hasUnjournaled = hasUnjournaled
      return result
    } finally {
      changes.firstNewId = firstNewId
      this.#attempt.armed = armed
      this.#mayYield = outerMayYield
    }
  }

  /** Runs `read`, which must change nothing, on data in memory. Undefined if `read` needs a row from the store. */
  ifResident<T>(read: () => T): T | undefined {
    const attempt = this.#attempt
    const { armed, arrived, directReadsLeft } = attempt
    attempt.armed = true
    attempt.arrived = undefined
    attempt.directReadsLeft = 0
    try {
      return read()
    } catch (error) {
      if (error instanceof PageMiss) return undefined
      throw error
    } finally {
      attempt.armed &&= armed
      attempt.arrived = arrived
      attempt.directReadsLeft = directReadsLeft
    }
  }
}
