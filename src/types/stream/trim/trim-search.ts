// One step of a trim that spares what groups need. It may remove the first entries that all groups have come to and
// none has pending.
//
// The entries at the front that no group needs are counted by rank, so a trim of a long acknowledged backlog lists and
// reads none of them. The others are looked at in chunks, each of which all groups are asked about.

import { compareIds, equalIds, ID_MAX, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { extensionType } from '../extension-type.js'
import { finishedAtLeast, hasManyGroups, lowestReach } from '../groups/many-groups.js'
import { findNeeded } from '../groups/reference-search.js'
import type { ReferenceSearch } from '../groups/reference-search.js'
import type { StreamValue } from '../stream-value.js'
import type { Trim } from './trim.js'

/** Entries looked at in one go: the fewer are wanted, the fewer. */
const CHUNK_MIN = 64
const CHUNK_MAX = 512
/** Among many groups, each chunk costs a look at all of them. */
const MANY_GROUPS = { CHUNK: 1024, CHUNKS: 2 } as const

/** How far one step goes. */
export interface SearchRange {
  /** No entry below is looked at. */
  readonly from: StreamId
  /** The entries that it looks at, and those of them that it gives. */
  readonly seenMax: number
  readonly freeMax: number
  /** Lowers a count of entries at the front to what one step removes. */
  frontStep(count: number): number
  readonly search: ReferenceSearch | undefined
}

export interface TrimQuery extends SearchRange {
  readonly stream: StreamValue
  readonly trim: Trim
  /** Entries that are added before it is carried out. */
  readonly added: number
}

export interface Trimmable {
  /** So many entries at the front go before those in `free`. They are counted, not listed. */
  readonly leading: number
  /** Ascending, all of them there. */
  readonly free: readonly StreamId[]
  /** How many entries after the leading ones are to go at most. */
  readonly removable: number
  /** No entry with a higher ID may go; undefined: none may. */
  readonly end: StreamId | undefined
  /** Where the next step goes on, unless this is the last one. */
  readonly next: StreamId | undefined
}

/** @throws PageMiss */
export function findTrimmable(query: TrimQuery): Trimmable {
  const { stream, trim, from, search } = query
  const wanted = removableOf(query)
  if (search?.advance(stream) === false) return { leading: 0, free: [], removable: wanted, end: undefined, next: from }
  const end = wanted === 0 ? undefined : lastFreeId(stream, trim)
  if (end === undefined) return { leading: 0, free: [], removable: wanted, end, next: undefined }
  const resumed = search?.idsIn(stream)
  if (resumed !== undefined && equalIds(resumed[0], from)) return resume(query, resumed, wanted, end)
  const finished = finishedCount(query, wanted, end)
  const leading = query.frontStep(finished)
  const removable = wanted - leading
  if (leading < finished) return { leading, free: [], removable, end, next: from }
  const start = leading === 0 ? from : nextId(stream.idAtRank(leading - 1))
  return { leading, removable, end, ...searchFrom(query, start, removable, end) }
}

type Found = Pick<Trimmable, 'free' | 'next'>

function searchFrom(query: TrimQuery, start: StreamId | undefined, removable: number, end: StreamId): Found {
  const { stream, seenMax, freeMax } = query
  const isCostly = hasManyGroups(stream)
  const free: StreamId[] = []
  let from = start
  for (let [seen, size, chunks] = [0, 0, 0]; free.length < removable && mayHaveEntries(stream, from, end); chunks++) {
    if (seen >= seenMax || (isCostly && chunks === MANY_GROUPS.CHUNKS)) return { free, next: from }
    size = Math.max(2 * (removable - free.length), 2 * size, CHUNK_MIN, isCostly && chunks > 0 ? Infinity : 0)
    size = Math.min(size, isCostly ? MANY_GROUPS.CHUNK : CHUNK_MAX, seenMax - seen)
    const ids = stream.idsIn(stream.isExtended ? extensionType().pastUnread(stream, from) : from, end, size)
    if (ids.length === 0) break
    const isNeeded = findNeeded(stream, ids, query.search)
    if (isNeeded === undefined) return { free, next: ids[0] }
    for (const [i, id] of ids.entries()) if (!isNeeded[i] && free.length < removable) free.push(id)
    if (free.length > freeMax) return { free: free.slice(0, freeMax), next: free[freeMax] }
    seen += ids.length
    from = ids.length < size ? undefined : nextId(ids[size - 1])
  }
  return { free, next: undefined }
}

/** Goes on with a chunk that an earlier step has chosen. Some of its entries may be gone. */
function resume(query: TrimQuery, ids: readonly StreamId[], removable: number, end: StreamId): Trimmable {
  const { stream, freeMax } = query
  const isNeeded = findNeeded(stream, ids, query.search)
  if (isNeeded === undefined) return { leading: 0, free: [], removable, end, next: ids[0] }
  const free = ids.filter((id, i) => !isNeeded[i] && compareIds(id, end) <= 0 && stream.has(id)).slice(0, removable)
  const after = free.length > freeMax ? free[freeMax] : nextId(ids[ids.length - 1])
  const isLast = Math.min(free.length, freeMax) === removable || !mayHaveEntries(stream, after, end)
  return { leading: 0, free: free.slice(0, freeMax), removable, end, next: isLast ? undefined : after }
}

function mayHaveEntries(stream: StreamValue, from: StreamId | undefined, end: StreamId): from is StreamId {
  return from !== undefined && compareIds(from, end) <= 0 && compareIds(from, stream.lastId) <= 0
}

/** How many entries may go before the first one that a group needs. 0 if a search is as cheap. */
function finishedCount({ stream, from }: TrimQuery, wanted: number, end: StreamId): number {
  let count = Math.min(wanted, stream.length)
  if (count <= CHUNK_MAX || stream.rank(from) > 0) return 0
  count = Math.min(count, stream.length - stream.countAfter(end))
  if (count === 0) return 0
  if (hasManyGroups(stream)) return Math.min(count, finishedAtLeast(stream))
  for (const group of stream.groups()) {
    // Pending entries that were trimmed earlier do not count.
    const [pending] = group.pendingRange(stream.firstId, ID_MAX)
    if (pending !== undefined) count = Math.min(count, stream.rank(pending.id))
    if (group.isIndexed) count = Math.min(count, stream.length - stream.countAfter(group.lastDeliveredId))
  }
  return count
}

/** How many entries are to go at most. */
function removableOf({ stream, trim, added }: TrimQuery): number {
  const length = stream.length + added
  const wanted = trim.by === 'maxlen' ? Math.max(length - trim.length, 0) : length
  return trim.limit > 0 ? Math.min(wanted, trim.limit) : wanted
}

/** The last ID that all groups have come to and `trim` may take; undefined when there is none. */
function lastFreeId(stream: StreamValue, trim: Trim): StreamId | undefined {
  const end = trim.by === 'minid' ? previousId(trim.id) : ID_MAX
  const reach = lowestReach(stream)
  return end !== undefined && compareIds(reach, end) < 0 ? reach : end
}
