// All followed keys of the server. A change of a key makes its follows ready and wakes their sets' readers, so it costs
// the same in a set of any size.
//
// Invariant: the follows of a key form a chain. Its first is in the table of its database, and each other one is in
// `later` of its set, so every follow takes one entry of one Map.

import { assert } from '../../../base/assert.js'
import { ReplyError, replyErrors, unlessCorrupt } from '../../../base/errors.js'
import type { CorruptionError } from '../../../base/errors.js'
import { fitsInHeap, requireEntries, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import type { Database, KeyEntry, Keyspace } from '../../../keyspace/keyspace.js'
import { FOLLOW_BYTES, State } from './follow-set.js'
import type { Follow, FollowSet } from './follow-set.js'

export const FOLLOWED_MAX = 1_000_000
const TOO_MANY = `ERR a connection can follow at most ${FOLLOWED_MAX} streams`
export const DISCARD_STEP = 4096
/** The keys that one step of assessSome() looks up, and the follows that it passes. */
export const ASSESS_STEP = 2048
const PASS_STEP = 32 * ASSESS_STEP

/** What this needs of the executor. */
export interface FollowersHost {
  /** The store is being reopened or loaded, so nothing may be read, and what is replayed is no news. */
  isLoading(): boolean
  /** Has the set's blocked reader, if there is one, served after the running command. */
  wake(set: FollowSet): void
  /** The set's memory has changed. */
  resized(set: FollowSet): void
  /** Reports corrupt data, and returns the error text for the client. */
  corrupt(error: CorruptionError, key: string): string
}

export class Followers {
  /** The follows of all sets. */
  size = 0
  #bytes = 0
  /** By database and key: the first follow. */
  readonly #tables: (Map<string, Follow> | undefined)[] = []

  constructor(readonly host: FollowersHost) {}

  find(set: FollowSet, key: string): Follow | undefined {
    const first = this.#tables[set.database]?.get(key)
    return first === undefined || first.set === set ? first : set.later.get(key)
  }

  has(database: number, key: string): boolean {
    return this.#tables[database]?.has(key) === true
  }

  keysIn(database: number): Iterable<string> {
    return this.#tables[database]?.keys() ?? []
  }

  /** @throws ReplyError unless the set may grow by `count` keys, whose names have `nameBytes` */
  requireRoom(set: FollowSet, count: number, nameBytes: number): void {
    if (set.size + count > FOLLOWED_MAX) throw new ReplyError(TOO_MANY)
    requireEntries(this.size, count)
    // Many small calls with long names must not add up unchecked.
    const bytes = count * FOLLOW_BYTES + nameBytes
    if ((this.#bytes % UNCHECKED_BYTES) + bytes >= UNCHECKED_BYTES && !fitsInHeap(UNCHECKED_BYTES + bytes))
      throw new ReplyError(replyErrors.noMemory)
  }

  /** Replaces its set's follow of the same key. Call requireRoom() first, and settle() after the last. */
  add(follow: Follow): void {
    const { set, key } = follow
    const old = this.find(set, key)
    if (old !== undefined) this.delete(old)
    const table = (this.#tables[set.database] ??= new Map())
    const first = table.get(key)
    if (first === undefined) table.set(key, follow)
    else {
      follow.previousOfKey = first
      follow.nextOfKey = first.nextOfKey
      if (first.nextOfKey !== undefined) first.nextOfKey.previousOfKey = follow
      first.nextOfKey = follow
      set.later.set(key, follow)
    }
    set.add(follow)
    this.size++
    this.#bytes += FOLLOW_BYTES + follow.nameBytes
  }

  delete(follow: Follow): void {
    const { set, key, previousOfKey, nextOfKey } = follow
    const table = this.#tables[set.database]!
    if (nextOfKey !== undefined) nextOfKey.previousOfKey = previousOfKey
    if (previousOfKey !== undefined) {
      previousOfKey.nextOfKey = nextOfKey
      assert(set.later.delete(key), 'a later follow of a key is known to its set')
    } else if (nextOfKey !== undefined) {
      table.set(key, nextOfKey)
      assert(nextOfKey.set.later.delete(key), 'a later follow of a key is known to its set')
    } else assert(table.delete(key), 'the first follow of a key is in the table')
    set.delete(follow)
    this.size--
    this.#bytes -= FOLLOW_BYTES + follow.nameBytes
  }

  /** After a command has changed the set, which may be another client's. */
  settle(set: FollowSet): void {
    this.host.resized(set)
    if (set.firstReady !== undefined) this.host.wake(set)
  }

  /** Its owner must not use the set again, because a large one is emptied in steps. */
  discard(set: FollowSet): void {
    for (let left = Math.min(set.size, DISCARD_STEP); left > 0; left--) this.delete(set.any!)
    if (set.size > 0) setImmediate(() => this.discard(set))
  }

  signalModified(database: number, key: string): void {
    for (let follow = this.#tables[database]?.get(key); follow !== undefined; follow = follow.nextOfKey) {
      follow.state = changed(follow.state)
      follow.set.makeReady(follow)
      this.host.wake(follow.set)
    }
  }

  signalAllModified(database: number): void {
    const sets = new Set<FollowSet>()
    let set: FollowSet | undefined
    eachFollow(this.#tables[database], follow => {
      if ((follow.state & State.Ready) === 0) follow.onReady()
      follow.state = changed(follow.state) | State.Ready
      if (follow.set !== set) sets.add((set = follow.set))
    })
    for (set of sets) {
      set.allAreReady()
      this.host.wake(set)
    }
  }

  /** See KeyspaceHooks.onRemovingStream. */
  removing(db: Database, entry: KeyEntry): void {
    if (this.size === 0 || this.host.isLoading()) return
    for (let follow = this.#tables[db.index]?.get(entry.name); follow !== undefined; follow = follow.nextOfKey) {
      // Only an open stream shows that its change left nothing unread. That is not worth a blocking read.
      if (isBehind(follow) && !entry.loaded)
        unlessCorrupt(() => db.generation.rows.misses.ifResident(() => entry.value), undefined)
      follow.onRemoving(isBehind(follow) && follow.wouldLose(entry))
    }
  }

  /** See KeyspaceHooks.onRemovingAll. */
  removingAll(db: Database): void {
    if (this.size === 0 || this.host.isLoading()) return
    eachFollow(this.#tables[db.index], follow => {
      assess(follow, db)
      follow.onRemoving(isBehind(follow) && (follow.state & State.Loses) !== 0)
    })
  }

  /** For assessSome(). Follows may come and go meanwhile. */
  *followsIn(databases: readonly number[]): Generator<Follow, void, undefined> {
    for (const database of databases) {
      for (const first of this.#tables[database]?.values() ?? [])
        for (let follow: Follow | undefined = first; follow !== undefined; follow = follow.nextOfKey) yield follow
    }
  }

  /** A full sync has replaced the store. Readers are woken once it is loaded. */
  resynced(): void {
    for (const table of this.#tables) {
      eachFollow(table, follow => {
        follow.onResynced()
        follow.state = changed(follow.state)
        follow.set.makeReady(follow)
      })
    }
  }
}

function isBehind({ state }: Follow): boolean {
  return (state & State.Behind) !== 0
}

function changed(state: number): number {
  return (state | State.Behind) & ~(State.Assessed | State.Loses)
}

/** Returns whether it had to look the key up. */
function assess(follow: Follow, db: Database): boolean {
  if ((follow.state & (State.Behind | State.Assessed)) !== State.Behind) return false
  const entry = db.findEvenExpired(follow.key)
  follow.state |= entry?.type === 'stream' && follow.wouldLose(entry) ? State.Assessed | State.Loses : State.Assessed
  return true
}

/** A step before removingAll(), which then looks up only the keys that have changed since. False after the last. */
export function assessSome(follows: Iterator<Follow, void>, keyspace: Keyspace): boolean {
  for (let lookups = 0, passed = 0; lookups < ASSESS_STEP && passed < PASS_STEP; passed++) {
    const { value: follow } = follows.next()
    if (follow === undefined) return false
    if (assess(follow, keyspace.database(follow.set.database))) lookups++
  }
  return true
}

function eachFollow(table: Map<string, Follow> | undefined, visit: (follow: Follow) => void): void {
  for (const first of table?.values() ?? [])
    for (let follow: Follow | undefined = first; follow !== undefined; follow = follow.nextOfKey) visit(follow)
}
