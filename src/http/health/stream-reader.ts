// Reads streams between commands, in time slices, without counting as an access. A task is a generator that yields
// wherever other work may run. Across a yield it may keep its stream, but must look groups and entries up again.

import { hashSlot } from 'millrace-shared/hash-slot'
import { CorruptionError, ReplyError } from '../../base/errors.js'
import { advance, nextSlice, sliceFromNow } from '../../base/task.js'
import type { Executor } from '../../exec/executor.js'
import type { Generation } from '../../keyspace/generation.js'
import { PACKED } from '../../keyspace/key-entry.js'
import { NO_RECORD } from '../../keyspace/key-records.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { KeyInfo, Keyspace } from '../../keyspace/keyspace.js'
import { State } from '../../keyspace/stream-stats-table.js'
import { PageMiss } from '../../storage/cache/page-misses.js'
import { ChunkSnapshot } from '../../storage/chunks.js'
import type { TypeName } from '../../types/key-value.js'
import { chunkSpans } from '../../types/stream/packed/sealed-entries.js'
import { PackedStream } from '../../types/stream/stream-api.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { HttpError } from '../http-error.js'

export type Task<T> = Generator<undefined, T, undefined>

const SLICE_US = 500

export class StreamReader {
  stopped = false

  constructor(readonly executor: Executor) {}

  get keyspace(): Keyspace {
    return this.executor.keyspace
  }

  get available(): boolean {
    const { loading, held, runner } = this.executor
    return !this.stopped && !loading && !held && !runner.dead
  }

  nowMs(): number {
    return this.executor.server.clock.nowMs()
  }

  /**
   * @param pause adds a wait between slices, and is told how long the last one took
   * @throws HttpError if the data are closed or replaced meanwhile
   */
  async run<T>(task: Task<T>, pause?: (sliceMs: number) => Promise<unknown>): Promise<T> {
    const { keyspace } = this
    const { clock } = this.executor.server
    let isOver = sliceFromNow(clock, SLICE_US)
    while (this.available && this.keyspace === keyspace) {
      const startUs = clock.monotonicUs()
      let step = undefined as IteratorResult<undefined, T> | undefined
      let failure: unknown
      this.executor.runner.background(() => {
        try {
          step = advance<undefined, T>(task, isOver)
        } catch (error) {
          failure = error
        }
      })
      if (failure !== undefined) throw failure
      if (step?.done === true) return step.value
      await pause?.((clock.monotonicUs() - startUs) / 1000)
      isOver = await nextSlice(clock, SLICE_US)
    }
    task[Symbol.dispose]()
    throw new HttpError('unavailable', 'The server is loading its data.')
  }

  /** Undefined unless the key is of this type and has not expired. Opens nothing. */
  find(db: number, key: string, type: TypeName = 'stream'): KeyInfo | undefined {
    const info = this.keyspace.database(db).info(key)
    return info?.type === type && this.shows(key, info.expireAtMs) ? info : undefined
  }

  /** Reads a value at once, and leaves it as loaded as it was. Undefined if the key is missing or damaged. */
  peek<Value, Result>(db: number, key: string, type: TypeName, use: (value: Value) => Result): Result | undefined {
    const info = this.find(db, key, type)
    try {
      return info && use(info.value as Value)
    } catch (error) {
      if (error instanceof CorruptionError || error instanceof ReplyError) return undefined
      throw error
    } finally {
      info?.release()
    }
  }

  /** Whether clients see a key that exists. While a slot moves, two shards have its keys. */
  shows(key: string, expireAtMs: number): boolean {
    if (this.executor.server.cluster?.router.owns(hashSlot(key)) === false) return false
    return expireAtMs === 0 || expireAtMs >= this.nowMs()
  }

  /**
   * Undefined if there is no such stream, or if it is deleted meanwhile.
   * @param afterwards what becomes of a stream that had to be loaded
   */
  *open<T>(
    db: number,
    key: string,
    afterwards: 'keep' | 'unload',
    use: (stream: StreamValue) => Task<T>,
  ): Task<T | undefined> {
    const info = this.find(db, key)
    if (info === undefined) return undefined
    const { keyspace } = this
    const exists = (): boolean => isSameStream(this.find(db, key), info.objectId)
    const value = info.value as StreamValue
    // A cursor is closed between commands.
    const chunks = value instanceof PackedStream && value.hasChunks ? snapshotOf(value) : undefined
    const stream = value instanceof PackedStream ? value.detached(chunks) : value
    if (info.isPacked && afterwards === 'unload') info.release()
    const task = use(stream)
    stream.object?.pin(false)
    try {
      do {
        const step = task.next()
        if (step.done === true) return step.value
        yield
      } while (exists())
      return undefined
    } finally {
      task[Symbol.dispose]()
      chunks?.close()
      stream.object?.unpin(false)
      if (afterwards === 'unload' && this.available && this.keyspace === keyspace && exists()) info.release()
    }
  }

  /** As open() with 'unload', but undefined for a corrupt stream, which must not hide the others of a list. */
  *openIfIntact<T>(db: number, key: string, use: (stream: StreamValue) => Task<T>): Task<T | undefined> {
    try {
      return yield* this.open(db, key, 'unload', use)
    } catch (error) {
      if (error instanceof CorruptionError) return undefined
      throw error
    }
  }

  /** As openIfIntact(), but the stream is not marked as used, so the ledger need not read it again. */
  *inspect<T>(db: number, key: string, use: (stream: StreamValue) => Task<T>): Task<T | undefined> {
    const { generation } = this.keyspace.database(db)
    const [ref, statsTable] = [refOf(generation, key), generation.startStatsTable()]
    const state = ref === NO_RECORD || generation.isDeferred(ref) ? State.None : statsTable.stateOf(ref)
    return yield* this.openIfIntact(db, key, stream => {
      if (state !== State.None) statsTable.setState(ref, state)
      return use(stream)
    })
  }
}

/** NO_RECORD unless the key is a stream. */
export function refOf(generation: Generation, key: string): RecordRef {
  const ref = generation.directory.find(generation.keys.hashOf(key), key)
  return ref !== NO_RECORD && generation.isStream(ref) ? ref : NO_RECORD
}

function snapshotOf({ rows, record }: PackedStream): ChunkSnapshot {
  return new ChunkSnapshot(
    rows,
    chunkSpans(record).map(({ id }) => id),
  )
}

/** A packed stream has no id, and may be promoted, so it passes for any stream of its name. */
export function isSameStream(found: KeyInfo | undefined, objectId: number): boolean {
  return found !== undefined && (found.objectId === objectId || objectId === PACKED)
}

/** Repeats `read`, which changes nothing, until the groups or consumers that it needs have been indexed. */
export function* stepwise<T>({ rows }: StreamValue, read: () => T): Task<T> {
  for (;;) {
    try {
      return rows.misses.blocking(read, true)
    } catch (error) {
      if (!(error instanceof PageMiss)) throw error
    }
    yield
  }
}
