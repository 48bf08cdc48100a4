// Reads one stream, and writes what it finds to the ledger and the health index.

import { CorruptionError } from '../../base/errors.js'
import { globMatch } from '../../base/glob.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { ConfigValues } from '../../config/config.js'
import { KeyInfo } from '../../keyspace/key-info.js'
import { Mark, NO_RECORD } from '../../keyspace/key-records.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { Database } from '../../keyspace/keyspace.js'
import { LINE_WORDS, State } from '../../keyspace/stream-stats-table.js'
import { membershipOf, policyOf } from '../../types/queue/accessors.js'
import { hasPolicyState } from '../../types/queue/packed/section.js'
import { groupCountOf, isSettled } from '../../types/stream/packed/settled.js'
import type { ReadyQueue } from '../../types/queue/prefix/ready-queue.js'
import type { PackedStream, StreamGroup } from '../../types/stream/stream-api.js'
import { streamType } from '../../types/stream/stream.js'
import { NAME_BYTES_MAX } from '../names.js'
import { diagnose, worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import type { HealthIndex } from './health-index.js'
import type { LetterCensus } from './letter-census.js'
import { Word } from './lines.js'
import { observe, openGroup } from './observation.js'
import type { OpenStream } from './observation.js'
import type { Pools } from './pools.js'
import { StreamLines } from './stream-lines.js'
import { refOf, stepwise } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'

const NO_LINES: readonly number[] = []

export class StreamVisitor {
  readonly #reader: StreamReader
  readonly #values: ConfigValues
  readonly #index: HealthIndex
  readonly #pools: Pools
  readonly #letters: readonly LetterCensus[]
  readonly #listeners = new Set<(diagnosis: Diagnosis) => void>()

  /** @param letters by database */
  constructor(
    reader: StreamReader,
    values: ConfigValues,
    index: HealthIndex,
    pools: Pools,
    letters: readonly LetterCensus[],
  ) {
    this.#reader = reader
    this.#values = values
    this.#index = index
    this.#pools = pools
    this.#letters = letters
  }

  isRanked(key: string): boolean {
    return this.#values.httpHealthStreams.some(pattern => pattern === '*' || globMatch(pattern, key))
  }

  /**
   * Reads a packed stream at once. For another it returns a task, which must begin before anything else runs.
   * @param groupsMax a stream with more is only counted, and stays marked as changed
   */
  visit(db: Database, ref: RecordRef, groupsMax = Infinity): Task<void> | undefined {
    const { records, expiries } = db.generation.directory
    const statsTable = db.generation.startStatsTable()
    const key = records.name(ref)
    this.#letters[db.index].noteUse(key)
    if (!this.#reader.shows(key, expiries.get(ref))) return this.#pass(db, ref, key, State.Hidden, 0)
    const isRanked = this.isRanked(key)
    if (!isRanked && queuesOf(db).prefixes?.covers(key) !== true) return this.#pass(db, ref, key, State.Current, 0)
    const isUnchanged = statsTable.stateOf(ref) !== State.Changed && statsTable.stateOf(ref) !== State.Visited
    // With several groups a line may stand for any of them.
    const line = isUnchanged && statsTable.groupsOf(ref) <= 1 ? statsTable.linesOf(ref) : NO_LINES
    const sinceS = line.at(Word.SinceS - LINE_WORDS) ?? Infinity
    if (!records.has(ref, Mark.Packed)) return this.#readPaged(db, ref, key, sinceS, groupsMax)
    try {
      return this.#readPacked(db, ref, key, sinceS, isRanked)
    } catch (error) {
      this.#pass(db, ref, key, State.Dormant, Number(isRanked))
      if (!(error instanceof CorruptionError)) throw error
      return undefined
    }
  }

  /** As visit(), of a key that may be gone. Of a stream with more than `groupsMax` groups it reads the indexed ones. */
  *revisit(db: Database, key: string, groupsMax: number): Task<void> {
    const ref = refOf(db.generation, key)
    if (ref === NO_RECORD) return this.#forget(db.index, key)
    const statsTable = db.generation.startStatsTable()
    const state = statsTable.stateOf(ref)
    const indexed = this.#index.groupsOf(db.index, key)
    if (statsTable.groupsOf(ref) <= groupsMax || state === State.None || indexed === undefined) {
      return yield* this.visit(db, ref, groupsMax) ?? []
    }
    yield* this.#reader.inspect(db.index, key, stream =>
      this.#updateAll({ db: db.index, key, stream }, Array.from(indexed.values()).sort(worstFirst)),
    )
  }

  /** Reads a stream as revisit() does, and returns its groups whether or not the index takes them. */
  *diagnose(db: Database, key: string): Task<Diagnosis[]> {
    const found = new Map<string, Diagnosis>()
    const listener = (diagnosis: Diagnosis): void => {
      const { observation } = diagnosis
      if (observation.db === db.index && observation.key === key) found.set(observation.group, diagnosis)
    }
    this.#listeners.add(listener)
    try {
      yield* this.revisit(db, key, Infinity)
    } finally {
      this.#listeners.delete(listener)
    }
    return [...found.values()]
  }

  /** Observes one group, and indexes it if its stream is ranked. @param sinceS that of its line, if that holds */
  *update(at: OpenStream, name: string, sinceS = Infinity): Task<Diagnosis | undefined> {
    const group = yield* openGroup(at.stream, name)
    if (group === undefined) return void this.#index.delete(at.db, at.key, name)
    return this.#judge(at, group, this.#pools.queuesOf(at, name), sinceS, this.isRanked(at.key))
  }

  get #stuckMs(): number {
    return this.#values.httpStuckSeconds * 1000
  }

  #judge(at: OpenStream, group: StreamGroup, queues: ReadyQueue[], sinceS: number, isRanked: boolean): Diagnosis {
    const previous = this.#index.groupsOf(at.db, at.key)?.get(group.name)?.observation
    let poolReadMs = 0
    for (const queue of queues) poolReadMs = Math.max(poolReadMs, this.#pools.lastReadMs(at.db, queue))
    const seen = observe(this.#reader, at, group, { previous, waitingSinceMs: sinceS * 1000, poolReadMs })
    const diagnosis = diagnose(seen, this.#stuckMs)
    if (isRanked && Math.max(at.key.length, group.name.length) <= NAME_BYTES_MAX) this.#index.put(diagnosis)
    for (const listener of this.#listeners) listener(diagnosis)
    return diagnosis
  }

  *#updateAll(at: OpenStream, groups: readonly Diagnosis[]): Task<void> {
    for (const { observation } of groups) {
      yield* this.update(at, observation.group)
      yield
    }
  }

  /** Leaves the stream without lines and outside the index. */
  #pass(db: Database, ref: RecordRef, key: string, state: Exclude<State, State.None>, groups: number): undefined {
    db.generation.statsTable!.write(ref, state, groups, NO_LINES)
    this.#forget(db.index, key)
    return undefined
  }

  #forget(db: number, key: string, exists = (_group: string): boolean => false): void {
    for (const name of this.#index.groupsOf(db, key)?.keys() ?? []) if (!exists(name)) this.#index.delete(db, key, name)
  }

  /** It works on a copy of the record, so the stream keeps its form. */
  #readPacked(db: Database, ref: RecordRef, key: string, sinceS: number, isRanked: boolean): undefined {
    const { generation } = db
    let stream: PackedStream
    if (
      generation.directory.records.has(ref, Mark.Resident) &&
      !generation.isDeferred(ref) &&
      generation.quarantined === undefined
    ) {
      const record = generation.packed.peek(ref)
      const groups = isRanked ? groupCountOf(record) : 0
      const isListed = (groups > 0 && !this.#index.isFull) || this.#index.groupsOf(db.index, key) !== undefined
      // The common case on a large server: its workers have kept up.
      if (!isListed && isSettled(record) && !hasPolicyState(record)) {
        return void generation.statsTable!.write(ref, State.Current, groups, NO_LINES)
      }
      stream = streamType.unpack!(generation.rows, record.copy()) as PackedStream
    } else {
      const info = new KeyInfo(generation, ref)
      const value = info.value as PackedStream
      // Replay has caught up with it, and promoted it: it is marked as changed.
      if (value.record === undefined) return undefined
      stream = value.detached()
      info.release()
    }
    const at = { db: db.index, key, stream }
    const lines = new StreamLines(this.#pools, this.#stuckMs)
    const groups = stream.groups()
    for (const group of groups) {
      const queues = this.#pools.queuesOf(at, group.name)
      lines.add(this.#judge(at, group, queues, groups.length === 1 ? sinceS : Infinity, isRanked), queues)
    }
    this.#forget(db.index, key, name => stream.group(name) !== undefined)
    return void generation.statsTable!.write(ref, State.Current, isRanked ? groups.length : 0, lines.end(isRanked))
  }

  *#readPaged(db: Database, start: RecordRef, key: string, sinceS: number, groupsMax: number): Task<void> {
    const { generation } = db
    const statsTable = generation.statsTable!
    const isRanked = this.isRanked(key)
    const find = (): RecordRef => (db.generation === generation ? refOf(generation, key) : NO_RECORD)
    try {
      const found = yield* this.#reader.open(db.index, key, 'unload', stream => {
        const isLeft = isRanked && stream.groupCount > groupsMax
        statsTable.write(
          start,
          isLeft ? State.Changed : State.Visited,
          isRanked ? stream.groupCount : 0,
          statsTable.linesOf(start),
        )
        return this.#readGroups(db, isLeft ? undefined : { db: db.index, key, stream }, sinceS)
      })
      const ref = find()
      if (found === undefined || ref === NO_RECORD) return
      // If it was used meanwhile, or read by another task, these lines may not be the latest.
      const state = statsTable.stateOf(ref) === State.Visited ? State.Current : State.Changed
      statsTable.write(ref, state, statsTable.groupsOf(ref), found.end(isRanked))
    } catch (error) {
      if (find() !== NO_RECORD) this.#pass(db, find(), key, State.Dormant, Number(isRanked))
      if (!(error instanceof CorruptionError)) throw error
    }
  }

  *#readGroups(db: Database, at: OpenStream | undefined, sinceS: number): Task<StreamLines | undefined> {
    if (at === undefined) return undefined
    const { stream } = at
    const lines = new StreamLines(this.#pools, this.#stuckMs)
    const writes = policyOf(stream)?.writes
    const unseen = new Set(this.#index.groupsOf(at.db, at.key)?.keys())
    const groups = yield* stepwise(stream, () => stream.eachGroupLazily())
    for (let next = groups.next(), visits = 0; next.done !== true; next = groups.next()) {
      const { name } = next.value
      if (visits++ > 0) yield
      const diagnosis = yield* this.update(at, name, stream.groupCount === 1 ? sinceS : Infinity)
      if (diagnosis !== undefined) lines.add(diagnosis, this.#pools.queuesOf(at, name))
      unseen.delete(name)
    }
    this.#forget(at.db, at.key, name => !unseen.has(name))
    // Commands do not tell this of a stream with many groups, but they do withdraw it.
    const isIdle = lines.isIdle && policyOf(stream)?.writes === writes
    if (isIdle && membershipOf(stream)?.isCounted === true) queuesOf(db).noteSettled(at.key, true)
    return lines
  }
}
