// A round over many groups of a stream, in steps. Its owner, a generator, keeps it between them.
//
// Invariant: when run() returns true, each group that matters was visited as it is now. A group that changes between
// two steps is visited again. The round ends under any traffic, because a step that falls behind doubles the next.

import type { Row } from '../../../storage/row.js'
import type { Stream } from '../stream.js'
import type { GroupFilter } from './group-figures.js'
import { ConsumerGroup } from './group.js'

/** In about microseconds. */
const EFFORT = { STEP: 4000, SKIP: 0.1, VISIT: 2, LOAD: 30 } as const

export interface GroupVisitor {
  /** False only if visit() would do nothing. */
  readonly matters: GroupFilter
  /** Must not keep the group. Returns its effort beyond that of a lookup. It may be repeated. */
  visit(group: ConsumerGroup): number
  /** Called before the visit of a group that has changed, and also for one that is gone. */
  onChanged?(number: number): void
  /** True if the groups that have not changed need no visit any more. */
  readonly isSatisfied?: boolean
}

export class GroupRound implements Disposable {
  /** Last first. */
  #numbers: number[] = []
  readonly #changed = new Set<number>()
  #isKept = false
  #stepEffort: number = EFFORT.STEP
  #effortLeft = 0

  constructor(
    readonly stream: Stream,
    private readonly visitor: GroupVisitor,
  ) {}

  /** Begins, or begins again. @throws PageMiss */
  begin(): void {
    const { groupTable } = this.stream
    const { matters, isSatisfied } = this.visitor
    // Asking a loaded group costs more, and the round may end before its turn.
    const isListed: GroupFilter = one => one instanceof ConsumerGroup || matters(one)
    this.#numbers = isSatisfied === true ? [] : groupTable.numbersWhere(isListed).reverse()
  }

  /** Call at the start of each step. */
  refill(): void {
    this.#effortLeft = this.#stepEffort
  }

  /** Lets later steps do more, after work was undone. */
  hurry(): void {
    this.#stepEffort *= 2
  }

  /** Has the group visited again. */
  repeat(number: number): void {
    this.#changed.add(number)
  }

  /** Returns whether the round is over. If not, call keep(), or drop it. @throws PageMiss only to yield */
  run(): boolean {
    for (const number of this.#changed) {
      if (this.#effortLeft <= 0) {
        this.hurry()
        return false
      }
      this.visitor.onChanged?.(number)
      this.#visit(number)
    }
    const numbers = this.#numbers
    for (; numbers.length > 0 && this.visitor.isSatisfied !== true; numbers.pop()) {
      if (this.#effortLeft <= 0) return false
      this.#visit(numbers.at(-1)!)
    }
    return true
  }

  #visit(number: number): void {
    const { groupTable } = this.stream
    const loaded = groupTable.loadedWithId(number)
    if (loaded !== undefined && !this.visitor.matters(loaded)) this.#effortLeft -= EFFORT.SKIP
    else {
      this.#effortLeft -= loaded === undefined ? EFFORT.LOAD : EFFORT.VISIT
      groupTable.visit(number, group => void (this.#effortLeft -= this.visitor.visit(group)))
    }
    this.#changed.delete(number)
  }

  /** Before the end of its first step: the stream stays loaded and tells it of changes, until it is disposed of. */
  keep(): void {
    if (this.#isKept) return
    this.#isKept = true
    this.stream.object.pin(false)
    this.stream.rows.watchers?.add(this.#note)
  }

  readonly #note = (row: Row): void => {
    if (row instanceof ConsumerGroup && row.owner === this.stream.object) this.#changed.add(row.number)
  };

  [Symbol.dispose](): void {
    if (!this.#isKept) return
    const { stream } = this
    this.#isKept = false
    stream.object.unpin(false)
    stream.rows.watchers?.delete(this.#note)
  }
}
