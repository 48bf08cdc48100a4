// What commands can do with a stream, whether it is packed or in pages.

import type { StreamId } from '../../base/stream-id.js'
import type { StreamIdList } from '../../base/stream-id-list.js'
import type { Rows } from '../../storage/rows.js'
import type { KeyValue } from '../key-value.js'
import type { LongRead } from '../long-read.js'
import type { Count } from './count.js'
import type { EntryList, EntryRange, RangeOrder, VisitFound } from './entries/entry-reads.js'
import type { EncodedEntries, WireSlice } from './entries/entry-run.js'
import type { GroupExtension, PackedExtension, PagedExtension } from './extension.js'
import type { DroppedReferences } from './groups/dropped-references.js'
import type { GroupCounters, StreamCounters } from './groups/read-progress.js'
import type { IdSource } from './id-source.js'
import type { IdempotenceWindow } from './idempotence-window.js'
import type { PelMatches, PelSearch } from './pel/pel-search.js'
import type { Claimable, GroupConsumer, Located, Pending, Redelivery } from './pel/pending.js'
import type { StreamCapacity } from './stream-capacity.js'
import type { OpenNode } from './stream-metadata.js'
import type { MacroNode, NodeLimits } from './trim/node-rules.js'
import type { Trim } from './trim/trim.js'
import type { PageMiss } from '../../storage/cache/page-misses.js'

/** Entries with the macro nodes that count them, both ascending. The stream must not change while they are read. */
export interface StoredEntries {
  runs(): Iterable<EncodedEntries>
  /** A closed node has no field names. */
  nodes(): Iterable<OpenNode>
  /** The last node takes more entries. */
  readonly isOpen: boolean
}

export interface StreamValue extends KeyValue, StreamCounters {
  readonly rows: Rows
  /** Whether it has an extension; cheaper than asking for that. */
  readonly isExtended: boolean
  readonly extension: PagedExtension | PackedExtension<never> | undefined
  /** Whether anything was ever set or noted about idempotence. */
  readonly usesIdempotence: boolean
  /** A packed stream must have room before this changes. */
  readonly idempotence: IdempotenceWindow
  readonly entryBytes: number
  /** Macro nodes, as XINFO's radix-tree-keys shows them. */
  readonly nodeCount: number
  readonly groupCount: number
  /** Paged streams only: the first entry's ID, if known without a read. */
  readonly cachedFirstId?: StreamId | undefined
  /** Only in pages: references that its groups have yet to remove. */
  readonly dropped?: DroppedReferences
  noteDropped?(add: (dropped: DroppedReferences) => void): void

  /** The ID that XADD makes at Unix ms `nowMs`; undefined after the last possible one. */
  idAt(nowMs: number): StreamId | undefined
  /**
   * Appends an entry, whose ID must be above lastId.
   * @param pairs of field and value, which `fields[from, to)` holds as RESP bulk strings; they are copied
   */
  append(id: StreamId, pairs: number, fields: Buffer, from: number, to: number, limits: NodeLimits): void
  /** XDEL of `ids`, which ascend; whether each was there. */
  deleteAll(ids: readonly StreamId[]): boolean[]
  /** Returns the number of entries removed. */
  trim(trim: Trim): number
  /** XSETID, checked by the caller. */
  setId(lastId: StreamId, entriesAdded: Count | undefined, maxDeletedId: StreamId | undefined): void

  // Entries are read in two ways: see entries/entry-reads.ts.
  /** At most `count` entries of [start, end]; the last ones when going backwards. */
  range(start: StreamId, end: StreamId, count: number, order?: RangeOrder): EntryRange
  list(ids: readonly StreamId[]): EntryList
  /** As list(), of one ID. */
  get(id: StreamId): WireSlice | undefined
  /** As list(), for a long read. The IDs ascend, and need not fit in memory. */
  openList(ids: IdSource): LongRead<VisitFound>
  /** False if nothing of it needs a read of the store. */
  readonly mayBeCold: boolean

  has(id: StreamId): boolean
  /** Number of entries below `id`. */
  rank(id: StreamId): number
  /** `rank` must be below the length. */
  idAtRank(rank: number): StreamId
  /** The fewest entries from the front that have `bytes` together. */
  countCovering(bytes: number): number
  /** The bytes of the first `count` entries. Reads one page at most. */
  bytesBefore(count: number): number
  /** About the bytes of the first `max` entries from `start` on. Reads no entry. */
  bytesFrom(start: StreamId, max: number, backwards?: boolean): number
  /**
   * Lowers `max` so that the entries from `start` on exceed `bytesMax` by about one entry at most. Reads no entry.
   * @param extraBytes what each entry counts beside its own bytes
   */
  countFitting(start: StreamId, max: number, bytesMax: number, backwards?: boolean, extraBytes?: number): number
  /** Number of entries in [start, end]. */
  countRange(start: StreamId, end: StreamId): number
  /** Number of entries above `id`. */
  countAfter(id: StreamId): number
  /** IDs of the first `max` entries of [start, end]. */
  idsIn(start: StreamId, end: StreamId, max: number): StreamId[]
  /** Ascending. The stream must not change meanwhile. */
  macroNodes(): Iterable<MacroNode>
  /** What is kept for replay, and what for deliveries. */
  capacity(): StreamCapacity
  entriesToCopy(): StoredEntries
  /** Appends entries with their nodes. setId() counts them afterwards. */
  restoreEntries(entries: StoredEntries): void

  group(name: string): StreamGroup | undefined
  /** Loads all of them, so it is only for few: see groups/many-groups.ts. Names ascending by bytes. */
  groups(): readonly StreamGroup[]
  /** In no order, loading each only when its turn comes. */
  eachGroupLazily(): Iterator<StreamGroup>
  /** As groups(), for any number: each is valid only until the next is taken. See PartTable.inOrder(). */
  eachGroup(): Iterable<StreamGroup>
  /**
   * As eachGroup(), but on read-only rows in stored order.
   * @param intactOnly the stored ones that are not corrupt
   */
  groupsToCopy(intactOnly?: boolean): Iterable<StreamGroup>
  /** The name must be new. @param entriesRead undefined when it is unknown */
  createGroup(name: string, lastDeliveredId: StreamId, entriesRead: Count | undefined): StreamGroup
  /** False when there is no such group. @param freeLazily gets a large group, inside a stream without a key */
  destroyGroup(name: string, freeLazily?: (rest: KeyValue) => void): boolean
}

/** What a group shows of its stream. */
export type ReadStream = Pick<
  StreamValue,
  'length' | 'entriesAdded' | 'firstId' | 'lastId' | 'entryBytes' | 'countAfter' | 'countFitting' | 'range'
>

/** Consumers that its methods take are its own. */
export interface StreamGroup {
  /** latin1. */
  readonly name: string
  readonly rows: Rows
  readonly stream: StreamValue
  readonly extension: GroupExtension | undefined
  /** As that of its extension; cheaper than asking for that. */
  readonly isIndexed: boolean
  /** Likewise. */
  readonly holdsBack: boolean
  /** It or its stream is gone: only the figures that it had can be asked for. */
  readonly dropped: boolean
  readonly lastDeliveredId: StreamId
  /** As Redis 7.0 counts; undefined when it is unknown. */
  readonly entriesRead: Count | undefined
  /** Entries ever added up to lastDeliveredId: entries-read without the ways in which Redis 7.0 loses it. */
  readonly position: Count | undefined
  readonly pendingCount: number
  /** Pending entries that nobody owns. */
  readonly releasedCount: number
  readonly consumerCount: number
  /** Unix ms of its newest consumer, if that was created since the group was loaded. */
  readonly consumerCreatedMs: number

  /** Bytes of its consumers and pending entries, about. */
  memoryUsage(): number
  /** Takes out what was dropped from all groups since it was last looked at. */
  catchUp(): void
  /** As Redis 7.0's rule computes it; undefined for null. */
  estimatedLag(): Count | undefined
  /** Entries that are there for XREADGROUP to deliver. */
  lag(): number
  hasNew(): boolean
  /** The first entry after lastDeliveredId. */
  firstUndeliveredId(): StreamId | undefined
  /** An entry of the stream, or the copy that the group's extension keeps. */
  entry(id: StreamId): WireSlice | undefined
  /** Whether entry() would give one. Reads no large entry. */
  hasEntry(id: StreamId): boolean
  setId(id: StreamId, entriesRead: Count | undefined): void
  /** As setId(), for an indexed group that has delivered everything up to `id`. */
  passTo(id: StreamId, entriesRead: Count | undefined): void
  /** As setId(), of an ID that XCLAIM learns from a replica: what was counted stays. */
  raiseLastDeliveredId(id: StreamId): void

  consumer(name: string): GroupConsumer | undefined
  /** Names ascending by bytes. */
  consumers(): readonly GroupConsumer[]
  /** Those of consumers() that have pending entries. The others stay unloaded. */
  owners(): readonly GroupConsumer[]
  /** For a scan that spans commands. */
  consumerNumbers(): Float64Array
  /** Loads nothing, so the consumer may have been deleted. */
  peekConsumer(number: number): Pick<GroupConsumer, 'name' | 'seenMs'> | undefined
  /** Visits each consumer, in no order, without keeping it loaded. `visit` must change nothing. */
  inspectConsumers(visit: (consumer: GroupConsumer) => void): void
  /** As StreamValue.groupsToCopy(). */
  consumersToCopy(intactOnly?: boolean): Iterable<GroupConsumer>
  /** The consumer, and whether it is new: then it was seen at `nowMs` and never active. */
  ensureConsumer(name: string, nowMs: number): { consumer: GroupConsumer; created: boolean }
  /** Drops its pending entries too; returns how many those were, undefined when there is no such consumer. */
  deleteConsumer(name: string): number | undefined

  /** Its next `count` entries, if prefetch() has copied them all. @throws PageMiss, CorruptionError */
  prefetched?(count: number): WireSlice | undefined
  /** Whether prefetched() would probably give them. It also answers outside a command. */
  hasPrefetched?(count: number): boolean
  /**
   * Copies entries for its next deliveries of `count` each, if that pays. Returns what the command must wait for.
   * @throws PageMiss, CorruptionError
   */
  prefetch?(count: number): PageMiss | undefined
  /**
   * Moves lastDeliveredId and entriesRead past `runs`, which are its next entries and must not be empty. Puts them
   * into the PEL unless `noAck`; one that is pending already moves to this consumer with the count 1, as in Redis.
   */
  deliverRuns(runs: readonly WireSlice[], consumer: GroupConsumer, nowMs: number, noAck: boolean): void
  /** As deliverRuns(), for at most `max` entries that the caller does not hold. Returns their number. */
  deliverUnread(consumer: GroupConsumer, max: number, nowMs: number, noAck: boolean): number

  pending(id: StreamId): Pending | undefined
  /** As pending(), with its place. */
  locatePending(id: StreamId): Located | undefined
  firstPendingId(): StreamId | undefined
  lastPendingId(): StreamId | undefined
  /** Pending entries of [start, end], ascending, of one consumer or of all. They may change while they are taken. */
  pendingRange(start: StreamId, end: StreamId, consumer?: GroupConsumer): Iterable<Pending>
  /** As pendingRange(), without what was delivered after `deliveredMaxMs`. A released entry counts as before. */
  pendingIdleRange(start: StreamId, end: StreamId, deliveredMaxMs: number, consumer?: GroupConsumer): Iterable<Pending>
  /** False only if no entry of [start, end] is pending. */
  mayHavePending(start: StreamId, end: StreamId): boolean
  /** How many entries of [start, end] are pending. */
  countPending(start: StreamId, end: StreamId): number
  /** As pendingIdleRange(), of all, in the order in which they are to be claimed. They must not change meanwhile. */
  oldestPending(deliveredMaxMs: number): Iterable<Pending>
  /** As oldestPending(), without the entries that its extension holds, which come last there. */
  oldestUnheld(deliveredMaxMs: number): Iterable<Pending>
  /** As oldestPending(), of those whose entry is in the stream. */
  claimable(deliveredMaxMs: number): Iterable<Claimable<WireSlice>>
  /** Nothing that claimable() gives was delivered before, Unix ms; beyond all times when there is none. */
  claimableSinceMs(): number
  /** What an XAUTOCLAIM finds. */
  searchIdle(query: PelSearch): PelMatches
  /** Those of `ids`, which ascend, that are pending. */
  pendingAmong(ids: readonly StreamId[]): StreamIdList

  ack(id: StreamId): boolean
  /** Returns how many were pending. */
  ackAll(ids: StreamIdList): number
  /** Forgets what is pending of [start, end]; returns how many that was. */
  dropPending(start: StreamId, end: StreamId): number
  /** Creates or overwrites the pending entry `id`. Call settlePending() after the last of many. */
  setPending(id: StreamId, owner: GroupConsumer, deliveredMs: number, deliveries: Count): void
  /** As setPending() for each in turn, but faster for neighbours. */
  setAllPending(changes: readonly Redelivery[], owner: GroupConsumer, deliveredMs: number): void
  /** As setPending(), of one that was located. */
  setLocated(found: Located, owner: GroupConsumer, deliveredMs: number, deliveries: Count): void
  /** Keeps what searches look at tight. */
  settlePending(): void
  /** Takes the entry, pending or not, from whoever owns it, and puts it behind all that were released before. */
  release(id: StreamId, deliveries: Count): void
  /** As release(), for an entry that its extension holds: searches by time pass over it. */
  hold(id: StreamId, deliveries: Count): void

  // These copy a group exactly as it is stored: see stream-parts.ts.
  readonly counters: GroupCounters
  restoreCounters(counters: GroupCounters): void
  /** The number and the name must be new. */
  addConsumer(number: number, name: string, seenMs: number): GroupConsumer
  /** The bodies of the PEL's pages. There must be pending entries. */
  pendingRecords(): Iterable<Buffer>
  /** Adds the records of one such body. Their owners must exist. */
  restorePending(records: Buffer): void
}
