// Which rows of a tree, a string or a group have changed since a view was opened. A reader needs its old view only for
// those, so it can copy them and move to a newer view, which keeps no disk space yet.

import { assert } from '../base/assert.js'
import type { Row } from './row.js'

/** A log forgets its older half beyond this. Readers that are further behind then count all rows as changed. */
const ROWS_MAX = 65_536

/** The changes of the rows with one Row.partOf, shared by all who watch them. */
class ChangeLog {
  watchers = 0
  /** Counts the changes. */
  clock = 0
  /** What has changed up to this time is not known. */
  forgottenAt = 0
  /** The time of each row's last change, by Row.partNumber. The oldest come first. */
  readonly times = new Map<number, number>()

  add(number: number): void {
    const { times } = this
    times.delete(number)
    times.set(number, ++this.clock)
    if (times.size <= ROWS_MAX) return
    for (const [oldest, time] of times.entries().take(ROWS_MAX / 2)) {
      this.forgottenAt = time
      times.delete(oldest)
    }
  }
}

export class RowChanges {
  readonly #logs = new Map<number, ChangeLog>()

  get isWatched(): boolean {
    return this.#logs.size > 0
  }

  /** @param id a Row.partOf */
  watch(id: number): ChangeWatch {
    const log = this.#logs.getOrInsertComputed(id, () => new ChangeLog())
    log.watchers++
    return new ChangeWatch(log, () => {
      assert(log.watchers > 0, 'a watch is closed once')
      if (--log.watchers === 0) this.#logs.delete(id)
    })
  }

  willChange(row: Row): void {
    this.#logs.get(row.partOf)?.add(row.partNumber)
  }

  dropped(ids: readonly number[]): void {
    for (const id of ids) {
      const log = this.#logs.get(id)
      if (log !== undefined) log.forgottenAt = ++log.clock
    }
  }
}

/** The changes since one moment. */
export class ChangeWatch {
  readonly #log: ChangeLog
  readonly #since: number

  constructor(
    log: ChangeLog,
    readonly close: () => void,
  ) {
    this.#log = log
    this.#since = log.clock
  }

  /** Any row may have changed: their owner was dropped, or the changes were too many. */
  get isAll(): boolean {
    return this.#log.forgottenAt > this.#since
  }

  /** The changes will soon be too many to tell which rows they concern. */
  get areMany(): boolean {
    return this.#log.clock - this.#since > ROWS_MAX / 8
  }

  /** @param number a Row.partNumber */
  has(number: number): boolean {
    return this.isAll || (this.#log.times.get(number) ?? 0) > this.#since
  }

  /** Only unless `isAll`. */
  numbers(): number[] {
    assert(!this.isAll, 'the changed rows are known')
    return this.#log.times
      .keys()
      .filter(number => this.has(number))
      .toArray()
  }
}
