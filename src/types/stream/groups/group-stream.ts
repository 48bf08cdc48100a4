// The stream as its groups see it. Implemented by: stream.

import type { StreamId } from '../../../base/stream-id.js'
import type { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import type { PagedExtension } from '../extension.js'
import type { DroppedReferences } from './dropped-references.js'
import type { EntryFinder } from '../entries/entry-finder.js'
import type { EntryRun, WireSlice } from '../entries/entry-run.js'
import type { StreamCounters } from './read-progress.js'

/** What a group needs of its stream. */
export interface GroupStream extends StreamCounters {
  readonly rows: Rows
  readonly entryBytes: number
  readonly object: StoreObject
  readonly extension?: PagedExtension | undefined
  /** What groups have to catch up with. */
  readonly dropped: DroppedReferences
  /** At most `max` entries from `start` on, for a group that will continue after them. Valid until the command ends. */
  nextRuns(start: StreamId, max: number): EntryRun[]
  /** As nextRuns(), a run at a time, up to `end`. */
  range(start: StreamId, end: StreamId, max: number): Iterable<WireSlice>
  countFitting(start: StreamId, max: number, bytesMax: number): number
  isAboveLast(id: StreamId): boolean
  hasFrom(id: StreamId): boolean
  has(id: StreamId): boolean
  idsIn(start: StreamId, end: StreamId, max: number): StreamId[]
  /** See Entries.coldIdsOrCount(). */
  coldIdsOrCount(start: StreamId, max: number): StreamId[] | number
  rank(id: StreamId): number
  idAtRank(rank: number): StreamId
  get(id: StreamId): WireSlice | undefined
  peek(id: StreamId): WireSlice | undefined
  /** See StreamGroup.borrowEntry(). */
  borrow(id: StreamId): WireSlice | undefined
  finder(): EntryFinder
  countRange(start: StreamId, end: StreamId): number
  /** Entries with an ID above `id`. */
  countAfter(id: StreamId): number
}
