// Refills an emptied timer index by visiting every stream. Streams that move meanwhile register themselves.
//
// A device can fail a read and serve it later. So the index stays incomplete until one pass has read every stream.

import { unlessCorrupt } from '../../base/errors.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import { policyRecordOf } from '../../types/queue/accessors.js'
import { PassPause } from '../../types/queue/policy/pass-pause.js'
import type { TimerIndex } from '../../types/queue/policy/timer-index.js'
import { reindexTimer } from '../../types/queue/prefix/counting.js'
import { openSomeGroups } from '../../types/stream/groups/many-groups.js'
import type { Stream, StreamValue } from '../../types/stream/stream-api.js'

const KEYS_PER_STEP = 16
const GROUPS_PER_STEP = 64

export class IndexRebuild {
  readonly #keyspace: Keyspace
  readonly #timers: TimerIndex
  readonly #databaseOf: (generation: number) => Database | undefined
  #pass: Generator<void, boolean, undefined> | undefined
  /** The index's count of resets when this rebuild began. */
  #resets = 0
  readonly #pause = new PassPause()

  /** @param databaseOf the database that has a generation now */
  constructor(keyspace: Keyspace, databaseOf: (generation: number) => Database | undefined) {
    this.#keyspace = keyspace
    this.#timers = queuesOf(keyspace).timers
    this.#databaseOf = databaseOf
  }

  /** @param nowUs a monotonic time */
  hasWork(nowUs: number): boolean {
    return this.#timers.incomplete && (!this.#pause.lasts(nowUs / 1000) || this.#timers.resets !== this.#resets)
  }

  /** Runs between commands. */
  step(nowUs: number): void {
    const timers = this.#timers
    if (timers.resets !== this.#resets) {
      this.#resets = timers.resets
      this.#pass = undefined
      this.#pause.reset()
    }
    const { done, value: hasReadAll } = (this.#pass ??= this.#visitStreams()).next()
    if (done !== true || timers.resets !== this.#resets) return
    this.#pass = undefined
    if (hasReadAll) timers.markComplete()
    else this.#pause.begin(nowUs / 1000)
  }

  /** Returns whether every stream was readable. */
  *#visitStreams(): Generator<void, boolean, undefined> {
    const generations = [...this.#keyspace.allDatabases()].filter(db => db.size > 0).map(db => db.generationNumber)
    let hasReadAll = true
    for (const generation of generations) {
      let cursor = 0n
      do {
        const db = this.#databaseOf(generation)
        if (db === undefined) break
        const found = db.scanner.scanAll(cursor, KEYS_PER_STEP)
        for (const { name, type } of found.entries) {
          if (type === 'stream' && !unlessCorrupt(() => enterTimers(db, name), false)) hasReadAll = false
        }
        cursor = found.cursor
        yield
      } while (cursor !== 0n)
    }
    const { crowdedStreams } = this.#timers
    for (const streamId of crowdedStreams) {
      crowdedStreams.delete(streamId)
      if (!(yield* this.#visitGroups(streamId))) hasReadAll = false
    }
    return hasReadAll
  }

  /** Returns whether every group was readable. A group that is created meanwhile registers its own timers. */
  *#visitGroups(streamId: number): Generator<void, boolean, undefined> {
    let left: number[] | undefined
    const visitSome = (turn: number): 'done' | 'more' => {
      const stream = this.#streamWithId(streamId)
      if (stream === undefined) return 'done'
      if (!openSomeGroups(stream, turn)) return 'more'
      left ??= stream.groupTable.numbersWhere(figures => figures.isExtended)
      for (const number of left.splice(-GROUPS_PER_STEP)) {
        stream.groupTable.visit(number, group => policyRecordOf(group)?.reindex())
      }
      return left.length === 0 ? 'done' : 'more'
    }
    for (let turn = 0; ; turn++) {
      const outcome = unlessCorrupt(() => visitSome(turn), undefined)
      yield
      if (outcome !== 'more') return outcome === 'done'
    }
  }

  #streamWithId(streamId: number): Stream | undefined {
    const location = this.#timers.locationOf({ streamId, groupId: 0, groupName: '' })
    const entry = location && this.#databaseOf(location.generation)?.findEvenExpired(location.key)
    if (entry?.type !== 'stream' || entry.isPacked || entry.quarantined) return undefined
    const stream = entry.value as Stream
    return stream.object.id === streamId ? stream : undefined
  }
}

/** Returns false if a timer may be missing. @throws CorruptionError */
function enterTimers(db: Database, key: string): boolean {
  const [queues, entry] = [queuesOf(db), db.findEvenExpired(key)!]
  if (entry.quarantined) return true
  if (!entry.isPacked) return queues.indexStream(key, entry.value as Stream)
  if (queues.isTracked(entry)) reindexTimer(queues, key, entry.value as StreamValue)
  return true
}
