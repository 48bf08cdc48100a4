// What refers to an entry beside the stream itself: the groups that have it pending, and those that have yet to read
// it. The three policies of deleting ask for it: leave references alone (KEEPREF), take them along (DELREF), or delete
// only what nobody refers to (ACKED).

import { compareIds, equalIds, ID_MAX, ID_MIN, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { countWanted } from '../trim/trim.js'
import type { DroppedReferences } from './dropped-references.js'
import { ascending } from '../id-order.js'
import type { StreamValue } from '../stream-value.js'
import type { Stream } from '../stream.js'
import type { Trim } from '../trim/trim.js'
import type { Trimmable } from '../trim/trim-search.js'
import { hasManyGroups } from './many-groups.js'
import { referencedAmong } from './reference-search.js'

export type ReferencePolicy = 'keep' | 'drop' | 'acked'

/** Groups that catch up with each command: a round over all ends before much more than NOTED_MAX IDs are noted. */
const CATCH_UP_MIN = 8
const NOTED_MAX = 65_536
/** A loaded stream with so many ranges catches up all groups at once, up to this product of ranges and groups. */
const INHERITED_MAX = 32
const ROUND_AT_ONCE_MAX = 262_144

/** Entries compared in one go. */
const CHUNK_ENTRIES = 512

/**
 * Takes `ids`, of which no entry is left when the command ends, out of the pending entries of all groups; returns how
 * many those were. Of very many groups it is noted, and counts as one: see dropped-references.
 */
export function dropReferences(stream: StreamValue, ids: readonly StreamId[]): number {
  const sorted = ascending(ids)
  // What is above may be added yet, and is pending nowhere unless IDs went back.
  if (hasManyGroups(stream) && sorted.length > 0 && compareIds(sorted.at(-1)!, stream.lastId) <= 0) {
    note(stream, sorted.length, dropped => dropped.add(sorted))
    return 1
  }
  let dropped = 0
  for (const group of stream.groups()) {
    const pending = group.pendingAmong(sorted)
    if (pending.count > 0) dropped += group.ackAll(pending)
  }
  return dropped
}

/**
 * Removes from the front what `trim` asks for, entry by entry even if it is approximate, and the references to it.
 * References to entries that were gone before stay: XAUTOCLAIM has yet to tell of them. Returns how many entries went.
 */
export function trimWithReferences(stream: StreamValue, trim: Trim): number {
  const count = countWanted(stream, trim)
  let left = count
  while (left > 0 && stream.groupCount > 0 && compareIds(stream.firstId, stream.maxDeletedId) <= 0) {
    const ids = stream.idsIn(stream.firstId, ID_MAX, Math.min(left, CHUNK_ENTRIES))
    dropReferences(stream, ids)
    left -= removeFirst(stream, ids.length)
  }
  if (left === 0) return count
  // Behind the last hole a range of IDs stands for the entries in it.
  const first = stream.firstId
  removeFirst(stream, left)
  const last = stream.length === 0 ? stream.lastId : previousId(stream.firstId)!
  if (hasManyGroups(stream)) note(stream, 1, dropped => dropped.addRange(first, last))
  else for (const group of stream.groups()) group.dropPending(first, last)
  return count
}

function removeFirst(stream: StreamValue, count: number): number {
  return stream.trim({ by: 'maxlen', length: stream.length - count, approximate: false, limit: 0 })
}

/** Notes `ids` IDs, and has some groups catch up: the more, the more was noted. */
function note(stream: Stream, ids: number, add: (dropped: DroppedReferences) => void): void {
  // Unloading loses the place in a round, so a stream that is unloaded often would never finish one.
  const { inherited, size } = stream.dropped
  const finishes = inherited && size >= INHERITED_MAX && size * stream.groupCount <= ROUND_AT_ONCE_MAX
  stream.noteDropped(add)
  if (finishes) return stream.catchUpGroups(Infinity)
  stream.catchUpGroups(Math.max(CATCH_UP_MIN, Math.ceil((stream.groupCount * ids) / NOTED_MAX)))
}

/**
 * Removes what findTrimmable() has found, and the entry that was added since if that may go as well. Approximate or
 * not, such a trim stops at its target: only the limit of an approximate one is heeded as well.
 */
export function trimUnreferenced(stream: StreamValue, { leading, free, removable, end, next }: Trimmable): number {
  const removed = leading + remove(stream, leading, free)
  // Groups that were set beyond the end of the stream do not need what was added.
  if (free.length === removable || next !== undefined || end === undefined) return removed
  const { lastId } = stream
  if (compareIds(lastId, end) > 0 || !stream.has(lastId) || referencedAmong(stream, [lastId]).size > 0) return removed
  return removed + remove(stream, 0, [lastId])
}

/**
 * Removes `front` entries and those of `free`, which are there. What stands at the very front goes as by
 * any trim; the rest leaves holes, as XDEL does.
 */
function remove(stream: StreamValue, front: number, free: readonly StreamId[]): number {
  const count = free.length
  if (front > 0) removeFirst(stream, front)
  let leading = 0
  let from: StreamId | undefined = ID_MIN
  while (leading < count && from !== undefined) {
    const ids: StreamId[] = stream.idsIn(from, ID_MAX, Math.min(count - leading, CHUNK_ENTRIES))
    let same = 0
    while (same < ids.length && equalIds(ids[same], free[leading + same])) same++
    leading += same
    from = same > 0 && same === ids.length ? nextId(ids[same - 1]) : undefined
  }
  removeFirst(stream, leading)
  stream.deleteAll(free.slice(leading))
  return count
}
