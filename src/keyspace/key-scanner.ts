// Iterates over the keys of a database and draws random ones, without opening them.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import type { Database } from './database.js'
import { KeyInfo } from './key-info.js'
import { NO_RECORD } from './key-records.js'
import type { RecordRef } from './key-records.js'
import type { Keyspace } from './keyspace.js'

/** Expired keys that RANDOMKEY meets and removes before it gives up, so that one call stays short. */
const RANDOM_TRIES_MAX = 100

export interface ScanStep {
  /** Unsigned 64-bit; 0 begins and ends a scan. */
  readonly cursor: bigint
  readonly entries: KeyInfo[]
}

export class KeyScanner {
  readonly #db: Database
  readonly #keyspace: Keyspace

  constructor(db: Database, keyspace: Keyspace) {
    this.#db = db
    this.#keyspace = keyspace
  }

  /**
   * Every live key, in no order. The database must not change meanwhile. A value that the caller loads is valid until
   * the next step, which unloads it again.
   */
  *keys(): Iterable<KeyInfo> {
    const { generation } = this.#db
    for (const { first, count } of generation.directory.records.runs()) {
      for (let i = 0; i < count; i++) {
        const key = new KeyInfo(generation, first + i)
        if (this.#hasExpired(key) || this.#keyspace.hides(key.name)) continue
        yield key
        key.release()
      }
    }
  }

  /** In cluster mode only. Includes expired keys that are not removed yet. */
  countInHashSlot(hashSlot: number): number {
    return this.#db.generation.directory.hashSlots?.count(hashSlot) ?? 0
  }

  /**
   * The keys that countInHashSlot() counts at the first step, less those removed before their turn. The database may
   * change between steps. Call return() on an abandoned iteration.
   */
  *keysInHashSlot(hashSlot: number): Generator<KeyInfo, void, undefined> {
    const { generation } = this.#db
    for (const ref of generation.directory.hashSlots?.records(hashSlot) ?? []) {
      if (generation !== this.#db.generation) return
      yield new KeyInfo(generation, ref)
    }
  }

  /**
   * One step of SCAN, with `count` keys or a few more. A key that exists from the first step to the last is returned at
   * least once. Expired keys are removed on the way.
   */
  scan(cursor: bigint, count: number): ScanStep {
    const step = this.scanAll(cursor, count)
    return { cursor: step.cursor, entries: step.entries.filter(key => this.#isVisible(key)) }
  }

  /** As scan(), but it changes nothing, and also returns expired keys and those of other nodes' slots. */
  scanAll(cursor: bigint, count: number): ScanStep {
    const { generation } = this.#db
    const refs: RecordRef[] = []
    // Like Redis, this accepts any number as a cursor, even one that it never returned.
    const next = generation.directory.scan(Number(cursor & 0xffffffffn), count, refs)
    return { cursor: BigInt(next), entries: refs.map(ref => new KeyInfo(generation, ref)) }
  }

  /** A live key, each with the same chance; `pick` gives [0, 1). */
  random(pick: () => number): KeyInfo | undefined {
    for (let tries = 0; tries < RANDOM_TRIES_MAX; tries++) {
      const key = this.sample(false, pick)
      if (key === undefined || this.#isVisible(key)) return key
    }
    return this.#anyOwned(pick)
  }

  /** A random key for eviction, possibly an expired one. With `volatile`, only keys with an expiry are drawn. */
  sample(volatile: boolean, pick: () => number): KeyInfo | undefined {
    const { records, expiries } = this.#db.generation.directory
    const population = volatile ? expiries : records
    return this.#infoAt(population.at(Math.floor(pick() * population.size)))
  }

  /** The key that expires first, or has already. */
  soonestToExpire(): KeyInfo | undefined {
    return this.#infoAt(this.#db.generation.directory.expiries.at(0))
  }

  #infoAt(ref: RecordRef): KeyInfo | undefined {
    return ref === NO_RECORD ? undefined : new KeyInfo(this.#db.generation, ref)
  }

  /** For a cluster node whose keys are nearly all hidden. */
  #anyOwned(pick: () => number): KeyInfo | undefined {
    const { scope } = this.#keyspace
    if (scope === undefined) return undefined
    for (let i = 0, slot = Math.floor(pick() * SLOT_COUNT); i < SLOT_COUNT; i++, slot = (slot + 1) % SLOT_COUNT) {
      if (!scope.ownsSlot(slot) || this.countInHashSlot(slot) === 0) continue
      const [key] = this.keysInHashSlot(slot)
      if (!this.#hasExpired(key)) return key
    }
    return undefined
  }

  /** Removes the key if it has expired. */
  #isVisible(key: KeyInfo): boolean {
    return !this.#keyspace.hides(key.name) && !(this.#hasExpired(key) && this.#db.peek(key.name) === undefined)
  }

  #hasExpired({ expireAtMs }: KeyInfo): boolean {
    return expireAtMs !== 0 && this.#db.expirer.isDue(expireAtMs)
  }
}
