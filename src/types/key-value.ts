// What every value of a key has in common.

import type { Inspection } from '../storage/btree/inspection.js'
import type { Rows } from '../storage/rows.js'
import type { StoreObject } from '../storage/row.js'

export type TypeName = 'string' | 'list' | 'set' | 'zset' | 'hash' | 'stream'

export const PREFETCH_DEPTHS = 3

export interface KeyValue {
  readonly type: TypeName
  /** As OBJECT ENCODING says it. */
  readonly encoding: string
  readonly object: StoreObject
  /** How it comes back from the store, unless as its type's name says. */
  readonly spec?: TypeSpec
  /** Drops everything the value owns in the store, as far as it is not damaged. O(trees). */
  drop(): void
  /**
   * Releases all its memory; the object must not be used again. False, and nothing happens, while any of it is dirty,
   * in a running checkpoint or pinned. Between commands only.
   */
  unload(): boolean
  /** State from 0 to 3 that replies show but the store lacks. Whoever unloads the value keeps it for TypeSpec.load. */
  readonly reloadHint?: number
  /** About how many objects drop() has to see to, the value's own included; undefined is one. Quickly told. */
  readonly dropPieces?: number
  /**
   * Drops about `max` of those; true while there is more. Between two calls it may be written and read again, but
   * nobody uses it otherwise any more.
   */
  dropSome?(max: number): boolean
  /**
   * Reads a number of each object in memory that its commonest command needs, the farther ones at a greater `depth`
   * (below PREFETCH_DEPTHS), and returns any mix of them. Loads and changes nothing. See exec/key-prefetch.
   */
  prefetch?(depth: number): number
  /** Reads the records that most commands on the value need. Changes nothing. @throws PageMiss, CorruptionError */
  preload?(): void
  /** A deep copy under a new object id, for COPY. */
  copy(): KeyValue
  /** Bytes of the value, in memory and on disk together, for MEMORY USAGE; an estimate from descriptors. */
  memoryUsage(): number
  /**
   * Feeds everything a client can see of the value, in pieces and an order that follow from the content alone (members
   * of a set sorted, say); for DEBUG DIGEST.
   */
  digest?(feed: (bytes: Uint8Array) => void): void
  /**
   * Reads all of the value and tells what it owns and what contradicts itself in it. The value must be clean.
   * @throws CorruptionError when nothing of it can be read
   */
  check(inspection: Inspection): void
  /**
   * A new value of what can be read of this one, for repair; undefined when that is nothing.
   * @param step called between two changes of it: what there is may be written then
   */
  salvaged(step: () => void): KeyValue | undefined
}

/** How a type, or a form of one, comes back from the store; registered in types/types.ts. */
export interface TypeSpec {
  readonly name: TypeName
  /** Code in directory rows. Frozen. */
  readonly code: number
  /** @param objectId key of its row in Heads */
  load(rows: Rows, objectId: number, reloadHint?: number): KeyValue
  /** Drops a value that was never loaded. Given by types whose objects own nothing but their row in Heads. */
  dropUnloaded?(rows: Rows, objectId: number): void
}
