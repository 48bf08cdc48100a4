// Which of many groups may refuse a command's new entries. It takes steps, and its result holds in the last one.
//
// An addition uses up room without changing a group. So the survey notes for how many additions each answer holds, and
// asks again when those have come.

import type { Stream } from '../stream.js'
import type { GroupFilter } from './group-figures.js'
import { GroupRound } from './group-round.js'
import type { ConsumerGroup } from './group.js'
import { CHOSEN_MAX } from './many-groups.js'

/** See GroupVisitor.visit(). */
const EFFORT_PER_ENTRY = 5
/** A group with room for fewer other entries is left to the last step, unless there are many like it. */
const SPARE_MIN = 256

export interface RoomQuestion {
  /** False only for a group that refuses nothing. */
  readonly matters: GroupFilter
  /** How many entries the command adds. */
  readonly entries: number
  /** Counts the entries that are added to the stream, from any start. */
  readonly additions: number
  /** How many other entries may come before the group may refuse one of the command's. Negative if it may do so now. */
  spareIn(group: ConsumerGroup): number
}

/** The generator that makes it disposes of it. */
export class RoomSurvey implements Disposable {
  #round: GroupRound | undefined = undefined
  #question: RoomQuestion | undefined = undefined
  readonly #doubtful = new Set<number>()
  /** Up to so many additions, all other groups that were visited have room. */
  #holdsUntil = Infinity

  isOn(stream: unknown): boolean {
    return this.#round?.stream === stream
  }

  /** The numbers of the groups that may refuse, after the last step. */
  get doubtful(): ReadonlySet<number> {
    return this.#doubtful
  }

  /** Takes a step, and returns whether it was the last. It may be called again after that. @throws PageMiss */
  advance(stream: Stream, question: RoomQuestion): boolean {
    this.#question = question
    const round = this.isOn(stream) ? this.#round! : this.#begin(stream)
    round.refill()
    if (!round.run()) return false
    if (this.isSatisfied || question.additions <= this.#holdsUntil) return true
    round.hurry()
    round.begin()
    this.#holdsUntil = Infinity
    return false
  }

  #begin(stream: Stream): GroupRound {
    this[Symbol.dispose]()
    const round = new GroupRound(stream, this)
    round.begin()
    round.keep()
    return (this.#round = round)
  }

  /** A group that has no room for a single entry settles the question. */
  isSatisfied = false

  readonly matters: GroupFilter = figures => this.#question!.matters(figures)

  visit(group: ConsumerGroup): number {
    const { additions, entries, spareIn } = this.#question!
    const spare = spareIn(group)
    if (spare < 0 || (spare < SPARE_MIN && this.#doubtful.size < CHOSEN_MAX)) this.#doubtful.add(group.number)
    else if (!this.#doubtful.has(group.number)) this.#holdsUntil = Math.min(this.#holdsUntil, additions + spare)
    this.isSatisfied ||= spare < 0 && entries === 1
    return entries * EFFORT_PER_ENTRY
  }

  [Symbol.dispose](): void {
    this.#round?.[Symbol.dispose]()
    this.#round = undefined
    this.#doubtful.clear()
    this.#holdsUntil = Infinity
    this.isSatisfied = false
  }
}
