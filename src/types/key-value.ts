// What every value of a key has in common.

import type { Inspection } from '../storage/btree/inspection.js'
import type { Steps } from '../base/steps.js'
import { PackedBound } from '../storage/packed/packed-bound.js'
import type { PackedRecord } from '../storage/packed/packed-record.js'
import type { Rows } from '../storage/rows.js'
import type { StoreObject } from '../storage/row.js'

export type TypeName = 'string' | 'list' | 'set' | 'zset' | 'hash' | 'stream'

export interface KeyValue {
  readonly type: TypeName
  /** As OBJECT ENCODING says it. */
  readonly encoding: string
  /** A value is either packed, and has a record, or has an object that owns its rows. */
  readonly object: StoreObject | undefined
  readonly record?: PackedRecord | undefined
  /** Of a packed value: the same with rows of its own. That may be this very object; otherwise this one is spent. */
  paged?(): KeyValue
  /** Of a value with rows: a packed copy, if it is small enough. @throws PageMiss, CorruptionError */
  packed?(): KeyValue | undefined
  /** How it comes back from the store, unless as its type's name says. */
  readonly spec?: TypeSpec
  /** Drops everything the value owns in the store, as far as it is not corrupt. O(trees). */
  drop(): void
  /**
   * Releases all its memory; the object must not be used again. False, and nothing happens, while any of it is dirty,
   * in a running checkpoint or pinned. Between commands only.
   */
  unload(): boolean
  /** State from 0 to 3 that replies show but the store lacks. Whoever unloads the value keeps it for TypeSpec.load. */
  readonly reloadHint?: number
  /** About how many objects drop() has to see to, the value's own included; undefined is one. Quickly told. */
  readonly dropEffort?: number
  /**
   * Drops about `max` of those; true while there is more. Between two calls it may be written and read again, but
   * nobody uses it otherwise any more.
   */
  dropSome?(max: number): boolean
  /** Reads the records that most commands on the value need. Changes nothing. @throws PageMiss, CorruptionError */
  preload?(): void
  /** As preload(), for drop(). */
  preloadDrop?(): void
  /** Reads what a change of these fields or members needs, while the command can still be retried or refused. */
  readMembers?(members: readonly string[]): void
  /**
   * Has the next checkpoint rewrite whatever part of its stored form still holds removed data. A packed value does it
   * at once. Any other gives steps, during which it must stay pinned and not be dropped.
   */
  purge?(): Steps | undefined
  /** Reads what a purge at once would read, so that the misses of many values can be fetched together. */
  preloadPurge?(): void
  /** A deep copy under a new object id, for COPY. */
  copy(): KeyValue
  /** Bytes of the value, in memory and on disk together, for MEMORY USAGE; an estimate from descriptors. */
  memoryUsage(): number
  /**
   * Feeds everything a client can see of the value, in pieces and an order that follow from the content alone (members
   * of a set sorted, say); for DEBUG DIGEST.
   * @param nowMs leaves out the idempotent IDs that have expired by then
   */
  digest?(feed: (bytes: Uint8Array) => void, nowMs?: number): void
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
  /** A cursor over a packed value. Absent for a form that is never packed. */
  unpack?(rows: Rows, record: PackedRecord, reloadHint?: number): KeyValue
  /** Drops a value that was never loaded. Given by types whose objects own nothing but their row in Heads. */
  dropUnloaded?(rows: Rows, objectId: number): void
}

const NOTHING_PACKED = new PackedBound()

export function packedBound(rows: Rows): PackedBound {
  return rows.packed?.bound ?? NOTHING_PACKED
}

/** The longest record that a value may have and be packed; 0 when none is. */
export function packedBytesMax(rows: Rows): number {
  return packedBound(rows).bytes
}

/** Rewriting this many bytes of a record takes about as long as one change to a paged value that is not in memory. */
const PAGED_CHANGE_BYTES = { list: 8 * 1024, hash: 14 * 1024, set: 14 * 1024, zset: 24 * 1024 } as const

/** As packedBytesMax(), for a collection that grows. It is lower while rewriting large records costs too much. */
export function growthBytesMax({ packed }: Rows, type: keyof typeof PAGED_CHANGE_BYTES): number {
  return packed?.rewriteCost.limit(packed.bound.bytes, PAGED_CHANGE_BYTES[type]) ?? 0
}

/** The packed copy of a value that no key has yet, if it is small; it replaces the value. */
export function packedIfSmall(value: KeyValue): KeyValue {
  const packed = value.packed?.()
  if (packed !== undefined) value.drop()
  return packed ?? value
}

/** Fills a new value that no key has yet. If that fails, the value is dropped, and nothing has changed. */
export function filledOrDropped<V extends KeyValue>({ attempt }: Rows, make: () => V, fill: (value: V) => void): V {
  const { hasUnjournaled } = attempt.changes
  const value = make()
  try {
    fill(value)
    return value
  } catch (error) {
    value.drop()
    attempt.changes.hasUnjournaled = hasUnjournaled
    throw error
  }
}
