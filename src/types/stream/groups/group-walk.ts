// Goes through the groups of a stream while others change them, and comes back to those that have changed. It loads one
// group at a time, and keeps only names and numbers.

import type { Row } from '../../../storage/row.js'
import { Consumer } from './consumer.js'
import { ConsumerGroup } from './group.js'
import type { Groups } from './groups.js'

export class GroupWalk {
  readonly #groups: Groups
  /** The groups that were created, changed or destroyed since their visit. */
  readonly changed = new Set<string>()
  /** Of the groups that existed when the walk began. */
  #numbers: Float64Array | undefined
  #names: string[] = []
  #next = 0

  /** The stream must stay loaded, and note() must see every row that is marked dirty. */
  constructor(groups: Groups) {
    this.#groups = groups
  }

  get hasBegun(): boolean {
    return this.#numbers !== undefined
  }

  /** True if the row is that of one of the groups, or of one of their consumers. */
  readonly note = (row: Row): boolean => {
    const group = row instanceof Consumer ? this.#groups.loadedWithId(row.owner.id) : row
    if (!(group instanceof ConsumerGroup) || group.owner !== this.#groups.parent.object) return false
    if (this.hasBegun) this.changed.add(group.name)
    return true
  }

  /** After the end of a pass: the next one visits the groups that have changed until now. */
  beginPass(): void {
    if (!this.hasBegun) return
    this.#numbers = new Float64Array()
    this.#names = [...this.changed]
    this.#next = 0
  }

  /** The name whose turn it is, or undefined at the end of the pass. @throws PageMiss, CorruptionError */
  get name(): string | undefined {
    const numbers = (this.#numbers ??= this.#groups.numbers())
    for (; this.#next < numbers.length; this.#next++) {
      const group = this.#groups.withId(numbers[this.#next])
      if (group !== undefined) return group.name
    }
    return this.#names.at(this.#next)
  }

  next(): void {
    this.#next++
  }
}
