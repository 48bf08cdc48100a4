// The stream as its groups see it. Implemented by: stream.

import type { StreamId } from '../../../base/stream-id.js'
import type { StoreObject } from '../../../storage/row.js'
import type { Entries } from '../entries/entries.js'
import type { EntryRun, WireSlice } from '../entries/entry-run.js'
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
  /** At most `max` entries from `start` on, for a group that will continue after them. Valid until the command ends. */
  nextRuns(start: StreamId, max: number): EntryRun[]
  isAboveLast(id: StreamId): boolean
  /** See StreamGroup.borrowEntry(). */
  borrow(id: StreamId): WireSlice | undefined
}
