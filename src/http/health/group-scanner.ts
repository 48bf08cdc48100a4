// Tasks that observe the groups of one keyspace and keep its health index up to date.

import { CorruptionError } from '../../base/errors.js'
import { globMatch } from '../../base/glob.js'
import type { ConfigValues } from '../../config/config.js'
import { HTTP_GROUPS_MAX } from '../../config/config-options.js'
import { stampMs } from '../../keyspace/access.js'
import type { KeyInfo, Keyspace } from '../../keyspace/keyspace.js'
import { NAME_BYTES_MAX } from '../names.js'
import { diagnose, displayOrder, worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import { HealthIndex } from './health-index.js'
import { observe, openGroup } from './observation.js'
import type { OpenStream } from './observation.js'
import { isSameStream, stepwise } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'

const KEYS_PER_STEP = 64

export class GroupScanner {
  /** Every stream has been visited. */
  complete = false
  readonly keyspace: Keyspace
  readonly patterns: readonly string[]
  readonly #index = new HealthIndex(HTTP_GROUPS_MAX)
  readonly #reader: StreamReader
  readonly #values: ConfigValues
  /** As of the last scan of all streams. */
  #unindexed = 0
  #dropsSeen = 0
  #recentSinceMs = 0

  constructor(reader: StreamReader, values: ConfigValues) {
    this.#reader = reader
    this.#values = values
    this.keyspace = reader.keyspace
    this.patterns = values.httpHealthStreams
  }

  /** An estimate of the groups that the index lacks; at least 1 if it has dropped any. */
  get unindexed(): number {
    return Math.max(this.#unindexed, this.#index.drops > this.#dropsSeen ? 1 : 0)
  }

  indexed(db: number, key: string): ReadonlyMap<string, Diagnosis> | undefined {
    return this.#index.groupsOf(db, key)
  }

  /** The first `count` visible groups in display order, and how many others the index has. */
  *list(count: number, isVisible: (db: number, key: string) => boolean): Task<{ first: Diagnosis[]; others: number }> {
    const first: Diagnosis[] = []
    let [others, visits] = [0, 0]
    for (const diagnosis of this.#index.all().sort(displayOrder)) {
      if (visits++ % KEYS_PER_STEP === 0) yield
      const { db, key, streamId } = diagnosis.observation
      if (!isVisible(db, key)) continue
      // Deleted streams stay indexed for a while. They may inflate the count, but not raise it from 0.
      if (others === 0 && !isSameStream(this.#reader.find(db, key), streamId)) continue
      if (first.length < count) first.push(diagnosis)
      else others++
    }
    return { first, others }
  }

  *scanAll(): Task<void> {
    const index = this.#index
    const [startMs, dropsBefore] = [this.#reader.nowMs(), index.drops]
    const groups = yield* this.#scan(() => true)
    this.#unindexed = index.drops === dropsBefore ? 0 : Math.max(groups - index.size, 1)
    this.#dropsSeen = index.drops
    this.#recentSinceMs = Math.max(this.#recentSinceMs, startMs)
    this.complete = true
  }

  /** Opens only the streams that were accessed since the last scan began. */
  *scanRecent(): Task<void> {
    if (!this.complete) return yield* this.scanAll()
    const [startMs, sinceMs] = [this.#reader.nowMs(), this.#recentSinceMs]
    // Access times are whole seconds, or minutes under an LFU policy.
    const groups = yield* this.#scan(({ stamp }) => stampMs(stamp) + (stamp < 0 ? 60_000 : 1000) > sinceMs)
    if (this.unindexed > 0) this.#unindexed = Math.max(this.#unindexed, groups - this.#index.size)
    this.#recentSinceMs = startMs
  }

  /** Observes the indexed groups again, worst first. */
  *refreshIndexed(): Task<void> {
    const visited = new Set<unknown>()
    for (const { observation } of this.#index.all().sort(worstFirst)) {
      const groups = this.indexed(observation.db, observation.key)
      if (groups === undefined || visited.has(groups)) continue
      visited.add(groups)
      yield* this.#visit(observation.db, observation.key, false)
    }
  }

  /** Observes one group, and indexes it if its stream is selected. */
  *update(at: OpenStream, name: string): Task<Diagnosis | undefined> {
    const group = yield* openGroup(at.stream, name)
    if (group === undefined) return void this.#index.delete(at.db, at.key, name)
    const previous = this.indexed(at.db, at.key)?.get(name)?.observation
    const diagnosis = diagnose(observe(this.#reader, at, group, previous), this.#values.httpStuckSeconds * 1000)
    if (!this.#isSelected(at.key)) return diagnosis
    if (Math.max(at.key.length, name.length) > NAME_BYTES_MAX) this.#index.drops++
    else this.#index.put(diagnosis)
    return diagnosis
  }

  #isSelected(key: string): boolean {
    return this.patterns.some(pattern => pattern === '*' || globMatch(pattern, key))
  }

  /** Returns the number of groups met. */
  *#scan(isWanted: (key: KeyInfo) => boolean): Task<number> {
    let groups = 0
    for (const db of this.keyspace.databases) {
      if (db.size === 0) continue
      let cursor = 0n
      do {
        const step = db.look(cursor, KEYS_PER_STEP)
        cursor = step.cursor
        const keys = step.entries.filter(key => key.type === 'stream' && isWanted(key) && this.#isSelected(key.name))
        for (const { name } of keys) groups += yield* this.#visit(db.index, name, true)
        yield
      } while (cursor !== 0n)
    }
    return groups
  }

  /** Returns the stream's number of groups. @param discover also observes groups that are not indexed */
  *#visit(db: number, key: string, discover: boolean): Task<number> {
    const known = new Set(this.indexed(db, key)?.keys())
    let groups: number | undefined
    try {
      groups = yield* this.#reader.open(db, key, 'unload', stream =>
        this.#visitGroups({ db, key, stream }, known, discover),
      )
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      this.#index.drops++
    }
    if (groups === undefined) for (const name of known) this.#index.delete(db, key, name)
    yield
    return groups ?? 0
  }

  *#visitGroups(at: OpenStream, known: ReadonlySet<string>, discover: boolean): Task<number> {
    const { stream } = at
    let visits = 0
    for (const name of known) {
      if (visits++ > 0) yield
      yield* this.update(at, name)
    }
    if (!discover || stream.groupCount === 0) return stream.groupCount
    const groups = yield* stepwise(stream, () => stream.eachGroupLazily())
    for (let next = groups.next(); next.done !== true; next = groups.next()) {
      const { name } = next.value
      if (known.has(name)) continue
      if (visits++ > 0) yield
      yield* this.update(at, name)
    }
    return stream.groupCount
  }
}
