// Reads one stream, and writes what it finds to the ledger and the health index.

import { CorruptionError } from '../../base/errors.js'
import { globMatch } from '../../base/glob.js'
import type { ConfigValues } from '../../config/config.js'
import { Mark, NO_RECORD } from '../../keyspace/key-records.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { Database } from '../../keyspace/keyspace.js'
import { LINE_WORDS, State } from '../../keyspace/stream-ledger.js'
import { groupCountOf, isSettled } from '../../types/stream/packed/settled.js'
import { NAME_BYTES_MAX } from '../names.js'
import { diagnose, steadyForMs, worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import type { HealthIndex } from './health-index.js'
import { addLine, NO_QUEUE, Word } from './lines.js'
import { observe, openGroup } from './observation.js'
import type { OpenStream } from './observation.js'
import type { Pools } from './pools.js'
import { stepwise } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'

const NO_LINES: readonly number[] = []

export class StreamVisitor {
  readonly #reader: StreamReader
  readonly #values: ConfigValues
  readonly #index: HealthIndex
  readonly #pools: Pools

  constructor(reader: StreamReader, values: ConfigValues, index: HealthIndex, pools: Pools) {
    this.#pools = pools
    this.#reader = reader
    this.#values = values
    this.#index = index
  }

  isRanked(key: string): boolean {
    return this.#values.httpHealthStreams.some(pattern => pattern === '*' || globMatch(pattern, key))
  }

  /** The common case on a large server, without opening the key: a packed stream whose workers have kept up. */
  settle({ index: db, slot }: Database, ref: RecordRef): boolean {
    const { records } = slot.directory
    if (!records.has(ref, Mark.Resident) || slot.isDeferred(ref)) return false
    const record = slot.packed.peek(ref)
    if (!isSettled(record)) return false
    const key = records.name(ref)
    const groups = this.isRanked(key) ? groupCountOf(record) : 0
    if ((groups > 0 && !this.#index.isFull) || this.#index.groupsOf(db, key) !== undefined) return false
    slot.ledger!.write(ref, State.Current, groups, NO_LINES)
    return true
  }

  /** @param groupsMax a stream with more is only counted, and stays marked as changed */
  *visit(db: Database, key: string, groupsMax = Infinity): Task<void> {
    const { slot } = db
    const ledger = slot.startLedger()
    const find = (): RecordRef => (db.slot === slot ? slot.directory.find(slot.keys.hashOf(key), key) : NO_RECORD)
    const end = (state: Exclude<State, State.None>, groups: number, lines = NO_LINES): void => {
      const ref = find()
      if (ref !== NO_RECORD && ledger.stateOf(ref) !== State.None) ledger.write(ref, state, groups, lines)
    }
    const isRanked = this.isRanked(key)
    const unseen = new Set(this.#index.groupsOf(db.index, key)?.keys())
    if (this.#reader.find(db.index, key) === undefined) end(State.Hidden, 0)
    else if (!isRanked && db.prefixes?.covers(key) !== true) end(State.Current, 0)
    else {
      const start = find()
      const wasUsed = ledger.stateOf(start) === State.Changed || ledger.stateOf(start) === State.Visited
      const before = ledger.linesOf(start)
      const read = function* (this: StreamVisitor, at: OpenStream): Task<void> {
        const groups = isRanked ? at.stream.groupCount : 0
        if (groups > groupsMax) {
          unseen.clear()
          return ledger.write(start, State.Changed, groups, before)
        }
        ledger.setState(start, State.Visited)
        const lines = yield* this.#readGroups(at, unseen, wasUsed ? NO_LINES : before)
        end(ledger.stateOf(find()) === State.Visited ? State.Current : State.Changed, groups, lines)
      }
      try {
        yield* this.#reader.open(db.index, key, 'unload', stream => read.call(this, { db: db.index, key, stream }))
      } catch (error) {
        end(State.Dormant, Number(isRanked))
        if (!(error instanceof CorruptionError)) throw error
      }
    }
    for (const name of unseen) this.#index.delete(db.index, key, name)
  }

  /** As visit(), but of a stream with more than `groupsMax` groups it reads those in the index. */
  *refresh(db: Database, key: string, groupsMax: number): Task<void> {
    const { ledger, directory, keys } = db.slot
    const ref = directory.find(keys.hashOf(key), key)
    if ((ledger?.groupsOf(ref) ?? 0) <= groupsMax) return yield* this.visit(db, key, groupsMax)
    const state = ledger!.stateOf(ref)
    const names = Array.from(this.#index.groupsOf(db.index, key)?.values() ?? []).sort(worstFirst)
    const read = function* (this: StreamVisitor, at: OpenStream): Task<void> {
      if (state !== State.None) ledger!.setState(ref, state)
      for (const { observation } of names) {
        yield* this.update(at, observation.group)
        yield
      }
    }
    try {
      yield* this.#reader.open(db.index, key, 'unload', stream => read.call(this, { db: db.index, key, stream }))
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
    }
  }

  /**
   * Observes one group, and indexes it if its stream is ranked.
   * @param sinceS that of its line, if that still holds
   */
  *update(at: OpenStream, name: string, sinceS = Infinity): Task<Diagnosis | undefined> {
    const group = yield* openGroup(at.stream, name)
    if (group === undefined) return void this.#index.delete(at.db, at.key, name)
    const previous = this.#index.groupsOf(at.db, at.key)?.get(name)?.observation
    const poolReadMs = Math.max(0, ...this.#pools.queuesOf(at, name).map(one => this.#pools.lastReadMs(at.db, one)))
    const seen = observe(this.#reader, at, group, { previous, waitingSinceMs: sinceS * 1000, poolReadMs })
    const diagnosis = diagnose(seen, this.#values.httpStuckSeconds * 1000)
    if (this.isRanked(at.key) && Math.max(at.key.length, name.length) <= NAME_BYTES_MAX) this.#index.put(diagnosis)
    return diagnosis
  }

  /**
   * Returns the stream's lines.
   * @param unseen loses the names of the groups that exist
   * @param unchanged its last lines, if it has not been used since
   */
  *#readGroups(at: OpenStream, unseen: Set<string>, unchanged: readonly number[]): Task<number[]> {
    const lines: number[] = []
    if (at.stream.groupCount === 0) return lines
    const stuckMs = this.#values.httpStuckSeconds * 1000
    const sinceS = at.stream.groupCount === 1 ? unchanged.at(Word.SinceS - LINE_WORDS) : undefined
    let worst: Diagnosis | undefined
    let [steadyMs, visits] = [Infinity, 0]
    const groups = yield* stepwise(at.stream, () => at.stream.eachGroupLazily())
    for (let next = groups.next(); next.done !== true; next = groups.next()) {
      const { name } = next.value
      if (visits++ > 0) yield
      const diagnosis = yield* this.update(at, name, sinceS)
      if (diagnosis === undefined) continue
      unseen.delete(name)
      const queues = this.#pools.queuesOf(at, name)
      for (const queue of queues) {
        const hasPool = this.#pools.isAlive(at.db, queue, stuckMs)
        addLine(lines, this.#pools.enrol(at.db, queue, stuckMs), diagnosis, steadyForMs(diagnosis, stuckMs, hasPool))
      }
      if (queues.length > 0) continue
      steadyMs = Math.min(steadyMs, steadyForMs(diagnosis, stuckMs))
      if (worst === undefined || worstFirst(diagnosis, worst) < 0) worst = diagnosis
    }
    if (worst !== undefined && this.isRanked(at.key)) addLine(lines, NO_QUEUE, worst, steadyMs)
    return lines
  }
}
