// Deletes the idempotent producers that have no known ID left, so that a stream without further idempotent adds keeps
// neither their names nor their memory. Clients cannot tell such a producer from a missing one, so a server that cannot
// journal the deletion may still make it.

import { CorruptionError } from '../base/errors.js'
import { PageMiss } from '../storage/cache/page-misses.js'
import type { StreamValue } from '../types/stream/stream-api.js'
import type { Database, Keyspace } from './keyspace.js'

/** A packed stream is watched only while fewer streams are. Its few producers leave memory with its record. */
const WATCHED_MAX = 65_536
/** The least time between two looks at the watched streams. */
const PAUSE_MS = 1000

/** Watches the streams that have had idempotent adds since the start. Those of other streams go with a purge. */
export class ProducerExpiry {
  /** Journals a deletion, if the server may. */
  onExpired: ((db: Database, key: string, nowMs: number) => void) | undefined = undefined
  readonly #keyspace: Keyspace
  /** By the number of the database and the key: when the stream's next producer may expire, in Unix ms. */
  readonly #watched = new Map<number, Map<string, number>>()
  #count = 0
  #dueMs = Infinity
  #pass: Generator<void, void> | undefined

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace
  }

  /** Between commands. Deletes the first few, and returns false if there was none. @throws PageMiss, CorruptionError */
  expireSome(db: Database, key: string, stream: StreamValue): boolean {
    const { nowMs, rows } = this.#keyspace
    if (!stream.usesIdempotence || !stream.idempotence.hasExpired(nowMs)) return false
    rows.misses.blocking(() => stream.idempotence.expire(nowMs))
    if (db.mayChange(key)) this.onExpired?.(db, key, nowMs)
    return true
  }

  /** Call after an idempotent ID was noted. */
  watch(db: Database, key: string, stream: StreamValue): void {
    if (this.#watched.get(db.index)?.has(key) === true) return
    if (stream.record !== undefined && this.#count >= WATCHED_MAX) return
    const dueMs = stream.idempotence.nextExpiryMs
    this.#watched.getOrInsertComputed(db.index, () => new Map()).set(key, dueMs)
    this.#count++
    this.#dueMs = Math.min(this.#dueMs, dueMs)
  }

  hasWork(nowMs: number): boolean {
    return this.#pass !== undefined || this.#dueMs <= nowMs
  }

  /** Between commands. Its reads block, and are bounded. */
  step(): void {
    if ((this.#pass ??= this.#visitDue()).next().done === true) this.#pass = undefined
  }

  *#visitDue(): Generator<void, void> {
    const keyspace = this.#keyspace
    let soonestMs = (this.#dueMs = Infinity)
    for (const [index, keys] of this.#watched) {
      for (const [key, dueMs] of keys) {
        const nextMs = dueMs > keyspace.nowMs ? dueMs : yield* this.#visit(index, key)
        soonestMs = Math.min(soonestMs, nextMs)
        if (nextMs === Infinity) this.#count -= Number(keys.delete(key))
        else if (nextMs !== dueMs) keys.set(key, nextMs)
      }
    }
    this.#dueMs = Math.max(Math.min(this.#dueMs, soonestMs), keyspace.nowMs + PAUSE_MS)
  }

  /** Returns when to come back. It yields only before a step, so that no add outdates the result. */
  *#visit(index: number, key: string): Generator<void, number> {
    const keyspace = this.#keyspace
    for (let before: StreamValue | undefined; ;) {
      yield
      const db = keyspace.database(index)
      const entry = db.mayChange(key) ? db.findEvenExpired(key) : undefined
      if (entry?.type !== 'stream' || entry.quarantined) return Infinity
      try {
        const stream = entry.value as StreamValue
        // A stream that was unloaded meanwhile holds no memory, and would be read from its start again.
        if (stream !== (before ??= stream) && stream.record === undefined) return Infinity
        const hasDeleted = (): boolean => db.fenced(key, () => this.expireSome(db, key, stream))
        if (!keyspace.rows.misses.blocking(hasDeleted, true)) return stream.idempotence.nextExpiryMs
      } catch (error) {
        if (error instanceof CorruptionError) return Infinity
        if (!(error instanceof PageMiss)) throw error
      }
    }
  }
}
