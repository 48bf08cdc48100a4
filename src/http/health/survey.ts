// One pass over the ledger's lines, which opens no stream: it marks those that time has made due, finds groups that
// belong in the index or are furthest behind, and sums up the trouble in each queue.

import type { Database } from '../../keyspace/keyspace.js'
import { LINE_WORDS, State, STATE_BITS, STATE_MASK } from '../../keyspace/stream-stats-table.js'
import type { StatsPage } from '../../keyspace/stream-stats-table.js'
import { scoreOf, SEVERITIES, worstFirst } from './diagnosis.js'
import type { Rank } from './diagnosis.js'
import type { HealthIndex } from './health-index.js'
import { isDue, levelOf, NO_QUEUE, queueOf, waitedMsOf, Word } from './lines.js'
import type { Pools } from './pools.js'
import type { Task } from './stream-reader.js'

const NEWCOMERS_MAX = 1000
const BEHIND_MAX = 1000
/** The index is not refreshed all at once, so its scores are a little behind those computed here. */
const NEWCOMER_MARGIN = 1.25
/** Of one queue, and of all together unless that leaves fewer than the minimum for each. */
const WORST_MAX = 50
const WORST_MIN = 5
const WORST_IN_ALL = 10_000

export interface Suspect extends Rank {
  readonly db: number
  readonly key: string
  readonly entries: number
  readonly waitedMs: number
}

/** The worst of any number that are offered, in bounded memory. */
class Shortlist {
  #items: Suspect[] = []
  #last: Rank | undefined

  constructor(readonly capacity: number) {}

  wants(level: number, score: number): boolean {
    const last = this.#last
    return last === undefined || level > last.level || (level === last.level && score > last.score)
  }

  add(suspect: Suspect): void {
    if (this.#items.push(suspect) >= 2 * this.capacity) this.#last = this.worstFirst().at(-1)
  }

  worstFirst(): Suspect[] {
    return (this.#items = this.#items.sort(worstFirst).slice(0, this.capacity))
  }
}

export interface QueueTrouble {
  /** Streams with unfinished work, by level. */
  readonly streams: number[]
  oldestMs: number
  readonly worst: Shortlist
}

export class Survey {
  /** Of all ranked streams. One that was never read counts as one. */
  groups = 0
  /** Those of them whose streams stay closed. */
  dormantGroups = 0
  /** Groups outside the index that rank above some in it. */
  readonly newcomers = new Shortlist(NEWCOMERS_MAX)
  /** Their `score` is at least the distance of the group. */
  readonly behind = { lag: new Shortlist(BEHIND_MAX), age: new Shortlist(BEHIND_MAX) }
  readonly queues = new Map<number, QueueTrouble>()
  readonly turned: ReadonlyMap<number, number>
  readonly #index: HealthIndex
  readonly #stuckMs: number
  readonly #nowMs: number
  readonly #worstMax: number

  constructor(index: HealthIndex, pools: Pools, stuckMs: number, nowMs: number) {
    this.turned = pools.turned(stuckMs)
    this.#index = index
    this.#stuckMs = stuckMs
    this.#nowMs = nowMs
    this.#worstMax = Math.min(Math.max(Math.floor(WORST_IN_ALL / pools.size), WORST_MIN), WORST_MAX)
  }

  *of(db: Database, nowMs: () => number): Task<void> {
    const { generation } = db
    const statsTable = generation.startStatsTable()
    for (let number = 0; number < statsTable.pages.length && db.generation === generation; number++) {
      const page = statsTable.pages[number]
      if (page === undefined) continue
      this.#countGroups(page.marks)
      let lanes = 0
      while (lanes < page.lanes.length && this.#readLane(db, page, page.lanes[lanes], nowMs())) lanes++
      statsTable.dropLanes(page, lanes)
      yield
    }
  }

  #countGroups(marks: Uint16Array): void {
    let [groups, dormant] = [0, 0]
    for (let i = 0; i < marks.length; i++) {
      groups += marks[i] >>> STATE_BITS
      if ((marks[i] & STATE_MASK) === State.Dormant) dormant += marks[i] >>> STATE_BITS
    }
    this.groups += groups
    this.dormantGroups += dormant
  }

  /** False if it has no line. @param clockMs unlike the survey's own time, never before that of a line */
  #readLane(db: Database, { first, marks }: StatsPage, lane: Uint32Array, clockMs: number): boolean {
    const { statsTable, directory } = db.generation
    const nowS = Math.floor(clockMs / 1000)
    let [lastQueue, hasTurned] = [0, false]
    let trouble: QueueTrouble | undefined
    for (let i = 0, at = 0; i < marks.length; i++, at += LINE_WORDS) {
      const tag = lane[at + Word.Tag]
      if (tag === 0) continue
      if (queueOf(tag) !== lastQueue) {
        trouble = this.#troubleOf((lastQueue = queueOf(tag)))
        hasTurned = this.turned.has(lastQueue)
      }
      if ((hasTurned || isDue(tag, nowS)) && (marks[i] & STATE_MASK) === State.Current)
        statsTable!.setState(first + i, State.Due)
      const level = levelOf(tag)
      const entries = lane[at + Word.Entries]
      const waitedMs = waitedMsOf(lane[at + Word.SinceS], this.#nowMs)
      const score = scoreOf(entries, waitedMs, this.#stuckMs)
      if (trouble !== undefined) {
        trouble.streams[level]++
        if (waitedMs > trouble.oldestMs) trouble.oldestMs = waitedMs
      }
      const isWorst = trouble?.worst.wants(level, score) === true
      const isRanked = marks[i] >>> STATE_BITS > 0
      const isLagging = isRanked && this.behind.lag.wants(0, entries)
      const isOld = isRanked && this.behind.age.wants(0, waitedMs)
      const mayEnter =
        isRanked && this.#index.admits(level, score / NEWCOMER_MARGIN) && this.newcomers.wants(level, score)
      if (!isWorst && !mayEnter && !isLagging && !isOld) continue
      const suspect = { db: db.index, key: directory.records.name(first + i), level, score, entries, waitedMs }
      if (isLagging) this.behind.lag.add({ ...suspect, level: 0, score: entries })
      if (isOld) this.behind.age.add({ ...suspect, level: 0, score: waitedMs })
      if (isWorst) trouble!.worst.add(suspect)
      if (mayEnter && this.#index.groupsOf(db.index, suspect.key) === undefined) this.newcomers.add(suspect)
    }
    return lastQueue !== 0
  }

  #troubleOf(queue: number): QueueTrouble | undefined {
    if (queue === NO_QUEUE) return undefined
    const none = (): QueueTrouble => ({
      streams: SEVERITIES.map(() => 0),
      oldestMs: 0,
      worst: new Shortlist(this.#worstMax),
    })
    return this.queues.getOrInsertComputed(queue, none)
  }
}
