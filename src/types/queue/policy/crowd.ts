// What writes have left to do for a stream with more scheduling groups than one command may visit. The stream's timer
// does it in steps. It is kept only in memory: a group that misses a deletion finds out when it comes to the entry.

import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../../stream/count.js'

const DELETED_MAX = 65_536

export class Crowd {
  /** The IDs that were deleted one by one. */
  readonly deleted: StreamId[] = []
  /** True at first, because a restart may have cut off a round. */
  wasTrimmed = true
  /** The stream's count of added entries when the last round over all groups began. */
  entriesAdded: Count | undefined = undefined
  /** The names of the groups that have changed since the last round began. */
  readonly written = new Set<string>()

  noteTrimmed(): void {
    this.wasTrimmed = true
  }

  noteDeleted(ids: readonly StreamId[]): void {
    for (const id of ids.slice(0, Math.max(DELETED_MAX - this.deleted.length, 0))) this.deleted.push(id)
  }
}
