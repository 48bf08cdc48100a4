// What is known about the streams of one generation without opening them, in typed arrays beside the directory's
// records: a mark for each stream, and a few lines for one with unfinished work. The keyspace only marks a stream when
// it is used; whoever watches reads it later and writes its lines. See docs/internals/execution.md#http.

import type { DirectoryMemory } from './directory-memory.js'
import { CELL_BITS, CELL_MASK, NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'

export const enum State {
  /** No stream, or one that the watcher has not met. */
  None,
  /** Its lines hold. */
  Current,
  /** Used since it was last read. */
  Changed,
  /** Being read. */
  Visited,
  /** Unchanged, but never read, or its lines may be out of date. */
  Due,
  /** Not read since startup; the store says that it has no unfinished work. */
  Idle,
  /** Not to be opened until it is used. */
  Dormant,
  /** Hidden from clients for now: in another shard's slot, or expired. */
  Hidden,
}

/** A mark is a State, and above it a number of groups. */
export const STATE_BITS = 3
export const STATE_MASK = (1 << STATE_BITS) - 1
const GROUPS_MAX = 0xffff >>> STATE_BITS
/** The watcher gives the words their meaning. The first is 0 only where there is no line. */
export const LINE_WORDS = 3
/** Pages grow by so many records. */
const GROWTH_MIN = 16
const GROWTH_MAX = 256

/** Of the records in one chunk of the directory. */
export class StatsPage {
  marks = new Uint16Array(0)
  /** The nth line of each stream. */
  readonly lanes: Uint32Array[] = []
  /** Bit s is set if a mark may have State s. */
  states = 0
  streams = 0

  constructor(readonly first: RecordRef) {}

  /** The first mark from `index` on in one of the states, or -1. @param states a bit for each */
  next(index: number, states: number): number {
    const { marks } = this
    for (let i = index; i < marks.length; i++) if (((states >>> (marks[i] & STATE_MASK)) & 1) !== 0) return i
    return -1
  }

  /** Makes `states` exact. */
  recount(): void {
    const { marks } = this
    let states = 0
    for (let i = 0; i < marks.length; i++) states |= 1 << (marks[i] & STATE_MASK)
    this.states = states
  }
}

export class StreamStatsTable {
  readonly pages: (StatsPage | undefined)[] = []
  readonly #memory: DirectoryMemory

  constructor(memory: DirectoryMemory) {
    this.#memory = memory
  }

  /** The stream is about to be read or changed. */
  used(ref: RecordRef): void {
    this.setState(ref, State.Changed)
  }

  stateOf(ref: RecordRef): State {
    return this.#markOf(ref) & STATE_MASK
  }

  /** Its groups when it was last read, up to a few thousand. */
  groupsOf(ref: RecordRef): number {
    return this.#markOf(ref) >>> STATE_BITS
  }

  linesOf(ref: RecordRef): number[] {
    const at = (ref & CELL_MASK) * LINE_WORDS
    const lines: number[] = []
    for (const lane of this.#markOf(ref) === 0 ? [] : this.pages[ref >>> CELL_BITS]!.lanes) {
      if (lane[at] !== 0) for (let i = 0; i < LINE_WORDS; i++) lines.push(lane[at + i])
    }
    return lines
  }

  setState(ref: RecordRef, state: Exclude<State, State.None>): void {
    const index = ref & CELL_MASK
    let page = this.pages[ref >>> CELL_BITS]
    if (page === undefined || index >= page.marks.length) page = this.#grow(ref)
    const mark = page.marks[index]
    if (mark === 0) page.streams++
    page.marks[index] = (mark & ~STATE_MASK) | state
    page.states |= 1 << state
  }

  /** @param lines LINE_WORDS words for each */
  write(ref: RecordRef, state: Exclude<State, State.None>, groups: number, lines: readonly number[]): void {
    this.setState(ref, state)
    const { marks, lanes } = this.pages[ref >>> CELL_BITS]!
    const index = ref & CELL_MASK
    marks[index] = (Math.min(groups, GROUPS_MAX) << STATE_BITS) | state
    while (lanes.length * LINE_WORDS < lines.length) {
      lanes.push(this.#counted(new Uint32Array(marks.length * LINE_WORDS)))
    }
    for (let lane = 0, from = 0; lane < lanes.length; lane++, from += LINE_WORDS) {
      if (from >= lines.length) lanes[lane][index * LINE_WORDS] = 0
      else for (let i = 0; i < LINE_WORDS; i++) lanes[lane][index * LINE_WORDS + i] = lines[from + i]
    }
  }

  /** The key is gone, or has another value. @param movedFrom the record that has taken its place */
  removed(ref: RecordRef, movedFrom: RecordRef = NO_RECORD): void {
    this.#clear(ref)
    const state = movedFrom === NO_RECORD ? State.None : this.stateOf(movedFrom)
    if (state === State.None) return
    this.write(ref, state, this.groupsOf(movedFrom), this.linesOf(movedFrom))
    this.#clear(movedFrom)
  }

  /** The page has no line in this lane or a later one. */
  dropLanes(page: StatsPage, from: number): void {
    for (const lane of page.lanes.splice(from)) this.#memory.allocatedBytes -= lane.byteLength
  }

  #markOf(ref: RecordRef): number {
    const marks = this.pages[ref >>> CELL_BITS]?.marks
    return marks !== undefined && (ref & CELL_MASK) < marks.length ? marks[ref & CELL_MASK] : 0
  }

  #clear(ref: RecordRef): void {
    if (this.#markOf(ref) === 0) return
    const page = this.pages[ref >>> CELL_BITS]!
    page.marks[ref & CELL_MASK] = 0
    for (const lane of page.lanes) lane[(ref & CELL_MASK) * LINE_WORDS] = 0
    if (--page.streams === 0) this.#drop(page)
  }

  #drop(page: StatsPage): void {
    this.dropLanes(page, 0)
    this.#memory.allocatedBytes -= page.marks.byteLength
    page.marks = new Uint16Array(0)
    this.pages[page.first >>> CELL_BITS] = undefined
  }

  #grow(ref: RecordRef): StatsPage {
    const [number, index] = [ref >>> CELL_BITS, ref & CELL_MASK]
    while (this.pages.length <= number) this.pages.push(undefined)
    const page = (this.pages[number] ??= new StatsPage(ref - index))
    const length = Math.min(index + Math.min(Math.max(index, GROWTH_MIN), GROWTH_MAX), CELL_MASK + 1)
    page.marks = this.#counted(new Uint16Array(length), page.marks)
    for (const [i, lane] of page.lanes.entries()) {
      page.lanes[i] = this.#counted(new Uint32Array(length * LINE_WORDS), lane)
    }
    return page
  }

  #counted<T extends Uint16Array | Uint32Array>(array: T, replaced?: T): T {
    if (replaced !== undefined) array.set(replaced)
    this.#memory.allocatedBytes += array.byteLength - (replaced?.byteLength ?? 0)
    return array
  }
}
