// Tasks that keep the ledgers and the health index of one keyspace up to date. Each opens only streams that the ledger
// points to. See docs/internals/execution.md#http.

import { queuesOf } from '../../commands/queue/queues-of.js'
import type { ConfigValues } from '../../config/config.js'
import { HTTP_GROUPS_MAX } from '../../config/config-options.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import type { Generation } from '../../keyspace/generation.js'
import { State } from '../../keyspace/stream-stats-table.js'
import { StoredWork } from '../../storage/packed/block-format.js'
import type { ReadyQueue } from '../../types/queue/prefix/ready-queue.js'
import type { Distance } from '../api.js'
import { sharedClockMs } from '../messages.js'
import { displayOrder, distanceOf, furthestBehind, worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import { HealthIndex } from './health-index.js'
import { LetterCensus } from './letter-census.js'
import { NO_QUEUE } from './lines.js'
import type { Observation } from './observation.js'
import { Pools } from './pools.js'
import { isSameStream } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'
import { StreamVisitor } from './stream-visitor.js'
import { Survey } from './survey.js'
import type { QueueTrouble } from './survey.js'

const KEYS_PER_STEP = 64
const VISITS_PER_STEP = 4
/** A stream with more takes long to read, and must not hold up the others. */
const GROUPS_MAX = 200
const BEHIND_MS_MAX = 1000
const USED = (1 << State.Changed) | (1 << State.Visited)

/** Returns the work that a stream needs, if any is left. */
type Action = (db: Database, ref: RecordRef) => Task<void> | undefined

export class GroupTracker {
  /** Every stream that had unfinished work at startup has been read. */
  complete = false
  /** An estimate of the groups that the index lacks. */
  unindexed = 0
  readonly pools: Pools
  /** By database. */
  readonly letters: readonly LetterCensus[]
  readonly keyspace: Keyspace
  readonly visitor: StreamVisitor
  readonly #index = new HealthIndex(HTTP_GROUPS_MAX)
  readonly #reader: StreamReader
  readonly #values: ConfigValues
  /** By database: the generation that was met there, and the cursor of its census until that ends. */
  readonly #generations: { generation: Generation; cursor: number | undefined }[] = []
  #survey: Survey | undefined
  /** A request's survey may overtake the one in the background. */
  #surveysBegun = 0
  #surveyed = 0
  #patterns: readonly string[]
  #stuckSeconds: number

  constructor(reader: StreamReader, values: ConfigValues) {
    this.#reader = reader
    this.#values = values
    this.#patterns = values.httpHealthStreams
    this.#stuckSeconds = values.httpStuckSeconds
    this.keyspace = reader.keyspace
    this.pools = new Pools(reader)
    this.letters = this.keyspace.databases.map(db => new LetterCensus(reader, db))
    this.visitor = new StreamVisitor(reader, values, this.#index, this.pools, this.letters)
  }

  /** Forgets what a flush, a swap or a new setting has made void. Returns whether there was any. */
  resume(): boolean {
    const { httpHealthStreams, httpStuckSeconds } = this.#values
    const isNew = this.#patterns !== httpHealthStreams || this.#stuckSeconds !== httpStuckSeconds
    this.#patterns = httpHealthStreams
    this.#stuckSeconds = httpStuckSeconds
    let forgot = false
    for (const { index, generation } of this.keyspace.databases) {
      const known = this.#generations.at(index)
      if (known?.generation === generation && !isNew) continue
      if (known?.generation !== generation) this.#index.deleteWhere(({ db }) => db === index)
      generation.startStatsTable()
      this.#generations[index] = { generation, cursor: generation.directory.size === 0 ? undefined : 0 }
      if (generation.directory.size > 0) this.complete = false
      forgot = true
    }
    if (isNew) this.#index.deleteWhere(({ key }) => !this.visitor.isRanked(key))
    return forgot
  }

  indexed(db: number, key: string): ReadonlyMap<string, Diagnosis> | undefined {
    return this.#index.groupsOf(db, key)
  }

  /** As of the last survey; undefined if none of its streams had unfinished work. */
  troubleOf(queue: ReadyQueue): QueueTrouble | undefined {
    return this.#survey?.queues.get(this.pools.numberOf(queue) ?? NO_QUEUE)
  }

  /** The first `count` visible groups in display order or by distance, and how many others are known. */
  *list(
    count: number,
    isVisible: (group: Observation) => boolean,
    by?: Distance,
  ): Task<{ first: Diagnosis[]; others: number }> {
    const first: Diagnosis[] = []
    let [others, visits] = [0, 0]
    const unindexed =
      by === undefined || this.unindexed === 0 ? [] : yield* this.#behindOutsideIndex(count, isVisible, by)
    const all = this.#index.all().concat(unindexed).sort(displayOrder)
    for (const diagnosis of by === undefined ? all : all.sort(furthestBehind(by))) {
      if (visits++ % KEYS_PER_STEP === 0) yield
      const { db, key, streamId } = diagnosis.observation
      if (!isVisible(diagnosis.observation)) continue
      // Deleted streams stay indexed for a while. They may inflate the count, but not raise it from 0.
      if (others === 0 && !isSameStream(this.#reader.find(db, key), streamId)) continue
      if (first.length < count) first.push(diagnosis)
      else others++
    }
    return { first, others }
  }

  /** Reads the streams that were used since they were last read. */
  readUsed(): Task<void> {
    return this.#each(USED, (db, ref) =>
      db.generation.statsTable!.groupsOf(ref) > GROUPS_MAX ? undefined : this.visitor.visit(db, ref, GROUPS_MAX),
    )
  }

  *takeCensus(): Task<void> {
    for (const db of this.keyspace.databases) yield* this.#census(db)
  }

  *countLetters(): Task<void> {
    for (const census of this.letters) yield* census.update()
  }

  /** Reads the streams that may be in trouble though nobody has used them. */
  *readDue(): Task<void> {
    const generations = [...this.#generations]
    const isCounted = generations.every(({ cursor }) => cursor === undefined)
    const isReplayed = this.keyspace.databases.every(db => db.generation.deferred === undefined)
    yield* this.#each(1 << State.Due, (db, ref) =>
      db.generation.isDeferred(ref) ? undefined : this.visitor.visit(db, ref, GROUPS_MAX),
    )
    if (this.complete || !isCounted || !isReplayed) return
    let visits = 0
    yield* this.readUsed()
    yield* this.readLarge()
    yield* this.#fill(1 << State.Idle, () => visits++ < HTTP_GROUPS_MAX)
    yield* this.takeSurvey()
    if (generations.every((known, index) => known === this.#generations[index])) this.complete = true
  }

  /** Reads the used streams that readUsed() leaves out. */
  readLarge(): Task<void> {
    return this.#each(USED, (db, ref) =>
      db.generation.statsTable!.groupsOf(ref) > GROUPS_MAX ? this.visitor.visit(db, ref) : undefined,
    )
  }

  *takeSurvey(): Task<void> {
    const nowMs = (): number => this.#reader.nowMs()
    const number = ++this.#surveysBegun
    const survey = new Survey(this.#index, this.pools, this.#stuckSeconds * 1000, nowMs())
    for (const db of this.keyspace.databases) yield* survey.of(db, nowMs)
    this.pools.marked(survey.turned)
    if (number < this.#surveyed) return
    this.#surveyed = number
    this.#survey = survey
    this.unindexed = Math.max(survey.groups - this.#index.size, 0)
  }

  /** Gives the room in the index to the worst groups outside it, and what is left to idle ones. */
  *refill(): Task<void> {
    for (const { db, key } of this.#survey?.newcomers.worstFirst() ?? []) {
      if (this.indexed(db, key) === undefined) yield* this.visitor.revisit(this.keyspace.database(db), key, GROUPS_MAX)
      yield
    }
    yield* this.#each(1 << State.Hidden, (db, ref) =>
      this.#reader.find(db.index, nameOf(db, ref)) === undefined ? undefined : this.visitor.visit(db, ref, GROUPS_MAX),
    )
    const isLacking = this.unindexed > (this.#survey?.dormantGroups ?? 0)
    yield* this.#fill((1 << State.Idle) | (isLacking ? 1 << State.Current : 0))
  }

  /** Reads the indexed groups again, worst first, for their ages. */
  *refreshIndexed(): Task<void> {
    const visited = new Set<unknown>()
    for (const { observation } of this.#index.all().sort(worstFirst)) {
      const { db, key } = observation
      const groups = this.indexed(db, key)
      if (groups === undefined || visited.has(groups)) continue
      visited.add(groups)
      yield* this.visitor.revisit(this.keyspace.database(db), key, GROUPS_MAX)
      yield
    }
  }

  /** Reads the streams that are furthest behind by the ledger, until no other can be among the first `count`. */
  *#behindOutsideIndex(count: number, isVisible: (group: Observation) => boolean, by: Distance): Task<Diagnosis[]> {
    const untilMs = sharedClockMs() + BEHIND_MS_MAX
    const visited = new Set<string>()
    let leaders: Diagnosis[] = []
    for (const { db, key, score } of this.#survey?.behind[by].worstFirst() ?? []) {
      const isSettled = leaders.length === count && distanceOf(leaders[count - 1].observation, by) >= score
      if (isSettled || sharedClockMs() > untilMs) break
      if (visited.has(`${db}:${key}`)) continue
      visited.add(`${db}:${key}`)
      const found = yield* this.visitor.diagnose(this.keyspace.database(db), key)
      leaders = leaders
        .concat(found.filter(({ observation }) => isVisible(observation)))
        .sort(furthestBehind(by))
        .slice(0, count)
      yield
    }
    return leaders.filter(({ observation: { db, key, group } }) => this.indexed(db, key)?.has(group) !== true)
  }

  /** Indexes the groups of streams in these states, while there is room. */
  *#fill(states: number, mayVisit = (): boolean => true): Task<void> {
    if (this.#index.isFull) return
    yield* this.#each(states, (db, ref) => {
      if (this.#index.isFull) return undefined
      const isListed = (this.indexed(db.index, nameOf(db, ref))?.size ?? 0) >= db.generation.statsTable!.groupsOf(ref)
      return isListed || !mayVisit() ? undefined : this.visitor.visit(db, ref, GROUPS_MAX)
    })
  }

  /**
   * Marks the streams of a generation that is met for the first time, or under new settings, from its directory alone.
   */
  *#census(db: Database): Task<void> {
    const known = this.#generations[db.index]
    const { generation } = known
    while (known.cursor !== undefined && this.#generations[db.index] === known && db.generation === generation) {
      const refs: RecordRef[] = []
      known.cursor = generation.directory.scan(known.cursor, KEYS_PER_STEP, refs) || undefined
      for (const ref of refs) if (generation.isStream(ref)) this.#classify(db, ref)
      yield
    }
  }

  #classify(db: Database, ref: RecordRef): void {
    const statsTable = db.generation.statsTable!
    const state = statsTable.stateOf(ref)
    if (((1 << state) & USED) !== 0) return
    const [key, lines, stored] = [nameOf(db, ref), statsTable.linesOf(ref), db.generation.storedWork(ref)]
    const groups = this.visitor.isRanked(key) && stored !== StoredWork.NoGroups ? statsTable.groupsOf(ref) || 1 : 0
    const wasRead = state === State.Current && statsTable.groupsOf(ref) > 0
    const isIdle = wasRead ? lines.length === 0 : stored !== StoredWork.Unknown
    // Elsewhere idle streams are opened for their metrics, but a prefix has its totals.
    const staysClosed = state === State.Dormant || (isIdle && !wasRead && queuesOf(db).prefixes?.covers(key) === true)
    const idle = groups > 0 ? State.Idle : State.Current
    statsTable.write(ref, staysClosed ? State.Dormant : isIdle ? idle : State.Due, groups, lines)
  }

  /** Applies `action` to each stream in one of the states. @param states a bit for each */
  *#each(states: number, action: Action): Task<void> {
    for (const db of this.keyspace.databases) {
      const { generation } = db
      const { pages } = generation.startStatsTable()
      for (let number = 0; number < pages.length && db.generation === generation; number++) {
        const page = pages[number]
        if (page === undefined || (page.states & states) === 0) continue
        for (let i = page.next(0, states), count = 1; i >= 0; i = page.next(i + 1, states), count++) {
          const task = action(db, page.first + i)
          if (task !== undefined) yield* task
          if (task !== undefined || count % VISITS_PER_STEP === 0) yield
          if (db.generation !== generation) break
        }
        page.recount()
        yield
      }
    }
  }
}

function nameOf({ generation }: Database, ref: RecordRef): string {
  return generation.directory.records.name(ref)
}
