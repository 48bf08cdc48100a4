// Which key goes when memory is short, by maxmemory-policy.
//
// Like Redis it does not order all keys but draws maxmemory-samples of each database and keeps the best of what it drew
// in a small pool from one round to the next. By TTL no drawing is needed: expiries are kept in order.
// A stream with consumer groups is passed over unless maxmemory-evict-grouped-streams says otherwise: it is a queue,
// and what is pending in it is somebody's work.

import { unlessCorrupt } from '../base/errors.js'
import type { ConfigValues } from '../config/config.js'
import { stampMs } from '../keyspace/access.js'
import type { Database, KeyInfo, Keyspace } from '../keyspace/keyspace.js'
import type { StreamValue } from '../types/stream/stream-value.js'

export type EvictionPolicy = ConfigValues['maxmemoryPolicy']

const POOL_MAX = 16
/** Rounds of drawing that may meet nothing that can go before it is believed that there is nothing. */
const ROUNDS_MAX = 16

interface Candidate {
  readonly db: Database
  readonly entry: KeyInfo
  /** The higher, the sooner it goes. */
  readonly score: number
}

export class Eviction {
  policy: EvictionPolicy = 'noeviction'
  /** maxmemory-samples. */
  samples = 5
  /** maxmemory-evict-grouped-streams. */
  groupedStreams = false
  readonly #pick: () => number
  /** Ascending by score. */
  #pool: Candidate[] = []
  #nextDatabase = 0

  /** @param pick gives [0, 1) */
  constructor(pick: () => number) {
    this.#pick = pick
  }

  /** What was drawn under another policy, or of other data, is forgotten. */
  reset(): void {
    this.#pool = []
  }

  /** The key to evict next; undefined when none may go. */
  choose(keyspace: Keyspace): { db: Database; entry: KeyInfo } | undefined {
    const { policy } = this
    if (policy === 'noeviction') return undefined
    const databases = keyspace.databases.filter(db => (this.#volatile ? db.expirer.expiringCount : db.size) > 0)
    if (databases.length === 0) return undefined
    if (policy === 'allkeys-random' || policy === 'volatile-random') return this.#anyOf(databases)
    if (policy === 'volatile-ttl') return this.#soonestOf(databases) ?? this.#bestOf(databases, keyspace)
    return this.#bestOf(databases, keyspace)
  }

  get #volatile(): boolean {
    return this.policy.startsWith('volatile')
  }

  #mayGo(db: Database, entry: KeyInfo): boolean {
    if (!db.mayChange(entry.name)) return false
    if (this.groupedStreams || entry.type !== 'stream') return true
    const value = unlessCorrupt(() => entry.value, undefined)
    const ungrouped = (value as StreamValue | undefined)?.groupCount === 0
    entry.release()
    return ungrouped
  }

  /** Goes round the databases, so that each gives some. */
  #anyOf(databases: readonly Database[]): Candidate | undefined {
    for (let tries = ROUNDS_MAX * databases.length; tries > 0; tries--) {
      const db = databases[this.#nextDatabase++ % databases.length]
      const entry = db.scanner.sample(this.#volatile, this.#pick)
      if (entry !== undefined && this.#mayGo(db, entry)) return { db, entry, score: 0 }
    }
    return undefined
  }

  #soonestOf(databases: readonly Database[]): Candidate | undefined {
    let best: Candidate | undefined
    for (const db of databases) {
      const entry = db.scanner.soonestToExpire()
      if (entry === undefined || !this.#mayGo(db, entry)) continue
      if (best === undefined || -entry.expireAtMs > best.score) best = { db, entry, score: -entry.expireAtMs }
    }
    return best
  }

  #bestOf(databases: readonly Database[], keyspace: Keyspace): Candidate | undefined {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      for (const db of databases) {
        for (let i = 0; i < this.samples; i++) this.#draw(db, keyspace)
      }
      for (let best = this.#pool.pop(); best !== undefined; best = this.#pool.pop()) {
        // The pool outlives commands: the key may be gone, or be another one under the same name.
        const entry = best.db.info(best.entry.name)
        if (entry?.objectId !== best.entry.objectId || (entry.isPacked && entry.stamp !== best.entry.stamp)) continue
        if ((!this.#volatile || entry.expireAtMs !== 0) && this.#mayGo(best.db, entry)) return { ...best, entry }
      }
    }
    return undefined
  }

  #draw(db: Database, keyspace: Keyspace): void {
    const entry = db.scanner.sample(this.#volatile, this.#pick)
    if (entry === undefined) return
    const pool = this.#pool
    const score = this.#scoreOf(entry, keyspace)
    if (pool.length === POOL_MAX && score <= pool[0].score) return
    if (pool.some(candidate => candidate.db === db && candidate.entry.name === entry.name) || !this.#mayGo(db, entry))
      return
    pool.splice(pool.findLastIndex(candidate => candidate.score <= score) + 1, 0, { db, entry, score })
    if (pool.length > POOL_MAX) pool.shift()
  }

  #scoreOf(entry: KeyInfo, { frequencies, nowMs }: Keyspace): number {
    if (this.policy === 'volatile-ttl') return -entry.expireAtMs
    return frequencies === undefined ? nowMs - stampMs(entry.stamp) : -frequencies.of(entry, nowMs)
  }
}
