// The stream as the parts of its head see it. Implemented by: stream.

import type { StreamId } from '../../base/stream-id.js'
import type { Compression } from '../../native/row-codec.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'

export interface MetadataRow {
  readonly rows: Rows
  readonly object: StoreObject
  /** See Row. */
  readonly dirtyEpoch: number
  /** Of the pages of entries that are written from now on. */
  readonly compression: Compression
  /** To be called before a change of anything that the row holds, such as the root of a tree. */
  markDirty(): void
  /** See MacroNodes.soleIds(). Undefined also if the nodes are corrupt. */
  soleIds?(start: StreamId, count: number): StreamId[] | undefined
}
