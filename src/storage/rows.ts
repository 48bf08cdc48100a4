// What the layers above need of the store; implemented by store.ts (LMDB, journal, checkpoint) and, for unit tests, by
// memory-rows.ts (a Map).

import type { CommandBuffers } from './cache/command-buffers.js'
import type { PageArena } from './cache/page-arena.js'
import type { Attempt } from './cache/attempt.js'
import type { ColdAccess } from './cache/cold-access.js'
import type { RowRef } from './cache/page-misses.js'
import type { StoredRun } from './deltas/run-list.js'
import type { SpaceClaims } from './disk/space-claims.js'
import type { PackedStore } from './packed/packed-store.js'
import type { Row, StoreObject, Table } from './row.js'
import type { ReadSnapshot } from './lmdb/read-snapshot.js'
import type { Windows } from './cache/windows.js'
import type { ClockCache } from './cache/page-cache.js'
import type { ChangeWatch } from './row-changes.js'

export interface Rows {
  /** Nothing may be changed: markDirty() and its like are not to be called. */
  readonly readOnly?: boolean
  /** A checkpoint is still encoding its snapshot: not even a stored hint may change without markDirty(). */
  readonly snapshotPending?: boolean
  /** Row.dirtyEpoch of the rows that have changed since the last snapshot point. */
  readonly epoch?: number
  /** Without it every change rewrites its page. Needs `epoch`. */
  readonly takesDeltas?: boolean
  /** Call before a dirty row changes without markDirty(): a running checkpoint takes it as it is now. */
  capture?(row: Row): void
  /** Adds a function that runs right before each snapshot point, and may still change rows for that checkpoint. */
  beforeSnapshot?(prepare: () => void): void
  /** Without it, every value has rows of its own. */
  readonly packed?: PackedStore | undefined
  /** Counts stored data that the journal's size does not show. See PendingOutput. */
  noteOutput?(bytes: number): void
  /** A cheap sum that rises with what commands load, change and journal. Only its differences mean something. */
  readonly usedBytes?: number
  /** An estimate of the memory that LMDB will allocate for a checkpoint of the present changes. */
  readonly transactionBytes?: number
  /** What the checkpoint thread has yet to allocate for its start. */
  readonly writerStartBytes?: number
  /** Absent where no write is refused for lack of disk space. */
  readonly claims?: SpaceClaims
  /** A new id for an object or a tree; never given out twice in a data directory. */
  newId(): number
  /** Says that `row` is about to change. Cheap when the row is already dirty in this epoch. */
  markDirty(row: Row): void
  /** Each is shown the row at every call of markDirty(), and must change nothing. */
  readonly watchers?: Set<(row: Row) => void>
  /** As markDirty(), of a row that was made just now, of which no checkpoint knows. */
  markNew(row: Row): void
  /**
   * Forgets a row that was added a moment ago, so that short-lived keys cost no write. False if a checkpoint may know
   * of it, or it is older: the caller then removes it as usual.
   */
  withdraw(row: Row): boolean
  /** Stream entries were removed, `discardedBytes` of them from dirty pages. It affects when checkpoints start. */
  noteRemoval?(bytes: number, discardedBytes: number): void
  /** Notes that `bytes` were removed from a tree's pages. The total affects how soon disk space is returned. */
  noteFreed?(bytes: number): void
  /**
   * Reads a row as of the last committed checkpoint. Only right for rows that are not dirty in memory: the caller keeps
   * dirty rows resident. The bytes are the caller's own. Undefined when there is none.
   * @param mode 'pooled' is cheaper, for a caller that keeps no view of the bytes: one would retain a whole slab;
   * 'borrowed' bytes may change with the next read
   * @param bytes its likely length, which spares a copy
   * @throws CorruptionError when its checksum does not hold; PageMiss when `attempt` is armed
   */
  read(table: Table, key: Buffer, mode?: 'pooled' | 'borrowed', bytes?: number): Buffer | undefined
  /** One record of a shared block, valid until the next is read. @throws as read() */
  readRecord?(stored: StoredRun): Buffer
  /** Decides at each read whether to block, or to throw a PageMiss so that the command is retried. */
  readonly attempt: Attempt
  /** What commands use of the attempt. */
  readonly misses: ColdAccess
  /**
   * Whether read() would give the row without a miss. If not, its fetch has usually begun. Errors are left to read().
   * @param isAhead nobody needs the row yet, so the answer is also false where read() would block
   */
  request(row: RowRef, isAhead?: boolean): boolean
  readonly buffers: CommandBuffers
  /** Without them, all pages of streams are read through the cache. */
  readonly windows?: Windows
  /** Has rows read into memory off the main thread. Never rejects. */
  fetch(rows: readonly RowRef[]): Promise<void>
  /** Has the kernel cache rows that will be read soon. An empty key stands for the whole table. */
  readAhead?(rows: readonly RowRef[]): void
  /** Whether there is room to fetch rows that no command waits for yet. */
  readonly mayPrefetch?: boolean
  /**
   * Keeps the rows that are clean now readable as they are, until its close().
   * @param id the Row.partOf of the rows whose changes the view reports
   */
  view(id: number): RowsView
  /**
   * All rows of `table` whose key begins with `prefix`, in key order; as read().
   * @param behind only those whose key is above this one
   */
  scan(table: Table, prefix: Buffer, behind?: Buffer): Iterable<{ key: Buffer; value: Buffer }>
  /** As scan(), without copying the rows. */
  scanBorrowed(table: Table, prefix: Buffer): Iterable<BorrowedRow>
  /**
   * Drops `object` with every row that belongs to it: its metadata and child records, and all pages and blocks of the
   * trees named.
   * O(trees) for the caller; space is reclaimed in bounded background slices that survive restart.
   */
  drop(object: StoreObject, treeIds: readonly number[]): void
  /** Tells the page cache of bytes of clean, evictable memory. */
  readonly cache: ClockCache
  readonly arena: PageArena
}

/** The store as it was at one moment. */
export interface RowsView {
  /** The free pages of the store that the view keeps from being reused, about. */
  readonly keptBytes: number
  /** It is worth moving to a newer view. */
  readonly isOutdated: boolean
  /** A later view has the same contents in all rows but these. */
  readonly changes: ChangeWatch
  /** For windows. */
  readonly snapshot?: ReadSnapshot
  /** As Rows.read(), of rows that were clean when the view was opened. */
  read(table: Table, key: Buffer): Buffer | undefined
  readRecord?(stored: StoredRun): Buffer
  /** Has these rows read off the main thread, so that read() need not wait for the disk. Never rejects for a row. */
  fetch(rows: readonly RowRef[]): Promise<void>
  /** True when a row that was clean at that moment is neither changed nor dropped: it may stand for what is stored. */
  isUnchanged(row: Row): boolean
  close(): void
}

/** Something the page cache may throw away when it is clean. */
export interface Evictable {
  /** Set by the cache at each use; the cache evicts by second chance. */
  usedTick: number
  /** Its place among the cache's items, -1 while it is none of them. Owned by the cache. */
  cacheSlot: number
  /** Bytes it occupies. */
  readonly cachedBytes: number
  /** Frees the memory if it is clean, and says whether it did. */
  evict(): boolean
  /** Frees most of the item's memory but keeps the item cached. On success, lowers `cachedBytes` and returns true. */
  shrink?(): boolean
}

/** Bytes that are good until the next row is asked for, or anything is read: key[keyFrom, keyTo), value[0, valueTo). */
export interface BorrowedRow {
  readonly key: Buffer
  readonly keyFrom: number
  readonly keyTo: number
  /** Its own length means nothing. */
  readonly value: Buffer
  readonly valueTo: number
}

/** Holds many parts of one value, such as groups, that can be unloaded one by one. */
export interface PartHolder {
  /** Looks at a few of its parts and unloads the clean ones. False when that ended a pass over all of them. */
  unloadSome(): boolean
}
