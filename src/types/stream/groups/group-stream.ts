// The stream as its groups see it. Implemented by: stream.

import type { StreamId } from '../../../base/stream-id.js'
import type { StoreObject } from '../../../storage/row.js'
import type { Entries } from '../entries/entries.js'
import type { EntryRange, RangeOrder } from '../entries/entry-reads.js'
import type { EntryRun } from '../entries/entry-run.js'
import type { PagedExtension } from '../extension.js'
import type { StreamValue } from '../stream-value.js'
import type { DroppedReferences } from './dropped-references.js'

/** What a group needs of its stream. */
export interface GroupStream extends StreamValue {
  readonly object: StoreObject
  readonly entries: Entries
  readonly extension: PagedExtension | undefined
  /** What groups have to catch up with. */
  readonly dropped: DroppedReferences
  range(start: StreamId, end: StreamId, count: number, order?: RangeOrder): EntryRange<EntryRun>
  isAboveLast(id: StreamId): boolean
  isCachedFrom(id: StreamId): boolean
}
