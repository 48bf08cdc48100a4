// Reads what a change to a consumer group will need, while the command can still be retried. These functions
// change nothing, and may throw PageMiss or CorruptionError. Of a packed stream, only the chunks can be cold.

import { unlessCorrupt } from '../../base/errors.js'
import { compareIds, ID_MAX, ID_MIN, nextId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { StreamIdList } from '../../base/stream-id-list.js'
import type { Position } from '../../storage/btree/page-tree.js'
import type { PageMiss } from '../../storage/cache/page-misses.js'
import { Requests } from '../../storage/cache/requests.js'
import type { RecordPage } from '../../storage/pages/record-page.js'
import type { Rows } from '../../storage/rows.js'
import type { EntryRange } from './entries/entry-reads.js'
import type { EntryRun, WireSlice } from './entries/entry-run.js'
import type { Consumer } from './groups/consumer.js'
import { ConsumerGroup } from './groups/group.js'
import { GROUPS_AT_ONCE } from './groups/many-groups.js'
import type { ReferencePolicy } from './groups/references.js'
import { preloadRanks, prepareRemoval } from './packed/packed-entries.js'
import { PackedStream } from './packed/packed-stream.js'
import type { GroupConsumer, Pending } from './pel/pending.js'
import type { StreamGroup, StreamValue } from './stream-value.js'
import type { Stream } from './stream.js'
import { countWanted } from './trim/trim.js'
import type { Trim } from './trim/trim.js'

export type { Requests }

/** More would be evicted again before it is used. */
const BYTES_MAX = 16 << 20
const CACHE_SHARE_MAX = 1 / 4
/** The claims that one lookup of a consumer's page may cover. */
const RUN_MAX = 64
const PROBED_MAX = 1024
const TRIMMED_IDS_MAX = 1024
const RANGE_BYTES_MAX = 128 * 1024
/** For a script, whose group, consumer and count are unknown. */
const GUESSED_PARTS_MAX = 8
const GUESSED_ENTRIES = 16

export function mayBeCold(stream: StreamValue): stream is Stream {
  return stream.object?.isResident === false
}

export function hasChunks(stream: StreamValue): stream is PackedStream {
  return stream instanceof PackedStream && stream.hasChunks
}

/** The bytes of entries that are worth preloading. */
export function preloadBytes({ cache }: Rows): number {
  return Math.min(BYTES_MAX, cache.bytesMax * CACHE_SHARE_MAX)
}

/** How many of these entries are worth preloading. */
export function preloadLimit(stream: StreamValue, ids: readonly StreamId[]): number {
  return countFittingAmong(stream, ids, preloadBytes(stream.rows))
}

/** As EntryList.countFitting(). A small stream needs no list for that, and corrupt data is left to the read. */
export function countFittingAmong(
  stream: StreamValue,
  ids: readonly StreamId[],
  bytesMax: number,
  extraBytes = 0,
): number {
  if (ids.length <= 1 || stream.entryBytes + ids.length * extraBytes <= bytesMax) return ids.length
  return unlessCorrupt(() => stream.list(ids).countFitting(bytesMax, extraBytes), ids.length)
}

/** The group's next `count` entries, as far as they are worth preloading. Undefined if it has none. */
export function rangeAhead({ stream, lastDeliveredId }: StreamGroup, count: number): EntryRange | undefined {
  if (compareIds(stream.lastId, lastDeliveredId) <= 0) return undefined
  const start = nextId(lastDeliveredId)!
  const bytesMax = Math.min(BYTES_MAX, stream.rows.windows?.rangeBytesMax ?? BYTES_MAX)
  return stream.range(start, ID_MAX, stream.countFitting(start, count, bytesMax), 'queue')
}

/**
 * Reads the group's next `count` entries, or suspends the command if they are cold. Gives them, unless they are too
 * many to be read ahead or cheaper to be read by the plan. Corrupt data is left to the plan.
 */
export function fetchNext(group: StreamGroup, count: number): readonly WireSlice[] | 'suspended' | undefined {
  let runs: readonly WireSlice[] | undefined
  const fetch = (): PageMiss | undefined => {
    let run = group.prefetched?.(count)
    const miss = run === undefined ? group.prefetch?.(count) : undefined
    if (miss !== undefined) return miss
    run ??= group.prefetched?.(count)
    const range = run === undefined && group.stream.mayBeCold ? rangeAhead(group, count) : undefined
    const rangeMiss = range?.fetch()
    if (run !== undefined) runs = [run]
    else if (rangeMiss === undefined && range?.count === count) runs = range.read()
    return rangeMiss
  }
  return group.stream.rows.misses.waitsFor(() => fetch()?.at(group)) ? 'suspended' : runs
}

/** An upper bound on what the group can deliver. It reads nothing, so only a packed stream's count is exact. */
export function waitingAtMost(group: StreamGroup): number {
  return group instanceof ConsumerGroup ? group.stream.length : group.lag() + group.releasedCount
}

/** If data are likely to be cold, calls `request` for each index, and waits once for all that is missing. */
export function requestTogether(rows: Rows, count: number, request: (i: number, requests: Requests) => void): void {
  if (rows.misses.isCold) requestAll(rows, count, request)
}

function requestAll(rows: Rows, count: number, request: (i: number, requests: Requests) => void): void {
  const requests = new Requests(rows)
  rows.misses.gather(count, i => request(i, requests))
  const { miss } = requests
  if (miss !== undefined && rows.misses.armed) throw miss
}

/** As requestTogether(), for later commands. It waits for nothing, and ignores corrupt data. */
export function requestAhead(rows: Rows, count: number, request: (i: number, requests: Requests) => void): void {
  const requests = new Requests(rows, true)
  for (let i = 0; i < count && rows.mayPrefetch === true; i++) unlessCorrupt(() => request(i, requests), undefined)
}

/** Reads the group's next `count` entries, as far as that is worth it, and what their delivery needs. */
export function preloadDelivery(
  stream: StreamValue,
  group: StreamGroup,
  consumer: GroupConsumer | undefined,
  { count, noAck }: { readonly count: number; readonly noAck: boolean },
): void {
  if (group.hasPrefetched?.(count) === true) return
  const runs = rangeAhead(group, count)?.read() ?? []
  if (runs.length > 0) preloadAppend(stream, group, consumer, runs, noAck)
}

/** Before StreamGroup.deliverRuns(). @param consumer undefined when it is new */
export function preloadAppend(
  stream: StreamValue,
  group: StreamGroup,
  consumer: GroupConsumer | undefined,
  runs: readonly WireSlice[],
  noAck: boolean,
): void {
  if (!mayBeCold(stream)) return
  const start = nextId(group.lastDeliveredId)!
  ;(group as ConsumerGroup).preloadPosition((runs[runs.length - 1] as EntryRun).lastId)
  // The group's read counters depend on these two.
  void stream.firstId
  if (compareIds(stream.maxDeletedId, start) >= 0) stream.countRange(start, stream.maxDeletedId)
  const lastPendingId = noAck || group.pendingCount === 0 ? undefined : group.lastPendingId()
  if (lastPendingId === undefined) return
  if (compareIds(lastPendingId, start) < 0) return void preloadOwned(consumer, [start])
  const ids = runs.flatMap(run => Array.from(run.singly(), entry => entry.firstId))
  preloadPending(group, ids, consumer)
}

/** Before the entries are read one by one. Outside a command there are no windows, so their pages are cached. */
export function preloadEntries(stream: StreamValue, ids: readonly StreamId[]): void {
  const { misses, buffers } = stream.rows
  if (!stream.mayBeCold || !misses.armed) return
  const worth = ids.slice(0, preloadLimit(stream, ids))
  if (buffers.isOpen || !mayBeCold(stream)) misses.gather(1, () => void stream.list(worth).read())
  else misses.gather(worth.length, i => stream.entries.loadFor(worth, i))
}

/** These entries were delivered, so their copies from Entries.keep() are not needed any more. */
export function forgetKept(stream: StreamValue, delivered: readonly { readonly id: StreamId }[]): void {
  if (mayBeCold(stream)) for (const { id } of delivered) stream.entries.cache.delete(id)
}

/** Waits once for these entries, and for their pending entries in `group`. Nothing is cached. */
export function requestEntries(stream: StreamValue, ids: readonly StreamId[], group?: StreamGroup): void {
  if (!stream.mayBeCold) return
  requestAll(stream.rows, 2, (part, requests) => {
    if (part === 1) stream.list(ids).request(requests)
    else if (group instanceof ConsumerGroup) group.requestPending(ids, requests)
  })
}

/** Waits once for the pending entries `ids`, if data are likely to be cold. */
export function requestPending(group: StreamGroup, ids: readonly StreamId[]): void {
  if (isCold(group)) requestTogether(group.rows, 1, (_, requests) => group.requestPending(ids, requests))
}

/** The first `max` IDs from `start` on that the consumer owns. Its own tree names them without the group's pages. */
export function ownedFrom(group: StreamGroup, consumer: GroupConsumer, start: StreamId, max: number): StreamId[] {
  if (group instanceof ConsumerGroup) return (consumer as Consumer).ownedIds(start).take(max).toArray()
  return Array.from(Iterator.from(group.pendingRange(start, ID_MAX, consumer)).take(max), ({ id }) => id)
}

/** Before a command asks only whether these entries exist. */
export function preloadExistence(stream: StreamValue, ids: readonly StreamId[]): void {
  if (mayBeCold(stream)) stream.list(ids.slice(0, PROBED_MAX)).exist(false)
}

/** Before the pending entries `ids` are removed, released, created or given to `newOwner`. */
export function preloadPending(group: StreamGroup, ids: readonly StreamId[], newOwner?: GroupConsumer): void {
  if (isCold(group)) findPending(group, ids, newOwner)
}

function isCold(group: StreamGroup): group is ConsumerGroup {
  return group instanceof ConsumerGroup && !group.stream.object.isResident
}

/** As preloadPending(), and returns the pending entry of each ID. */
export function findPending(
  group: StreamGroup,
  ids: readonly StreamId[],
  newOwner: GroupConsumer | undefined,
): (Pending | undefined)[] {
  if (!isCold(group)) return ids.map(id => group.pending(id))
  const rows: (Pending | undefined)[] = []
  group.rows.misses.readFirst(ids.length, i => {
    const row = (rows[i] = group.pending(ids[i]))
    // An ID below all others is missed without a read, but inserted into the first page.
    if (row === undefined) group.firstPendingId()
    if (row?.owner === newOwner) return
    preloadOwned(row?.owner, [ids[i]])
    preloadOwned(newOwner, [ids[i]])
  })
  return rows
}

/** As preloadPending(), for entries that were already looked up. */
export function preloadClaims(
  group: StreamGroup,
  claims: readonly { readonly row: Pending }[],
  newOwner: GroupConsumer | undefined,
): void {
  if (!isCold(group)) return
  const ids = claims.map(({ row }) => row.id)
  group.rows.misses.readFirst(claims.length, at => {
    const { owner } = claims[at].row
    let end = at + 1
    while (end < claims.length && claims[end].row.owner === owner && end < at + RUN_MAX) end++
    if (owner === newOwner) return end - at
    const run = ids.slice(at, end)
    return Math.min(preloadOwned(owner, run), preloadOwned(newOwner, run))
  })
}

/** Reads the consumer's page for the first of `ids`. Returns how many of them need no other. */
function preloadOwned(consumer: GroupConsumer | undefined, ids: readonly StreamId[]): number {
  // owned() would create a missing tree, which is a change.
  if (consumer === undefined || consumer.pendingCount === 0) return ids.length
  const owned = (consumer as Consumer).ownedPages()
  const node = owned.nodeFor(ids[0])
  if (node === undefined) return ids.length
  owned.page(node)
  return owned.countWithin(node, ids, 0)
}

/** Before ConsumerGroup.ackAll(). Entries that were delivered together cost one lookup. */
export function preloadAcks(group: StreamGroup, ids: StreamIdList): void {
  if (!(group instanceof ConsumerGroup) || group.pendingCount === 0 || group.areRecent(ids)) return
  group.rows.misses.readFirst(ids.count, at => {
    const found = group.locatePending(ids.at(at))
    const owned = found?.place && (found.row.owner as Consumer | undefined)?.ownedPages().find(found.row.id)
    if (found?.place === undefined || owned === undefined) return 1
    return runLength(owned, ids, at, runLength(found.place, ids, at, ids.count - at))
  })
}

/** About how many IDs from `at` on, up to `max`, are the records from this position on. */
function runLength(
  { node, index }: Position<StreamId, RecordPage>,
  ids: StreamIdList,
  at: number,
  max: number,
): number {
  const page = node.resident
  if (page === undefined) return 1
  let run = Math.min(max, page.count - index)
  while (run > 1 && !ids.equalsAt(at + run - 1, page.bytes, page.keyOffsetAt(index + run - 1))) run >>= 1
  return run
}

/** Before the entries `ids` are deleted. Deleting only some of them may read other chunks. */
export function preloadDeletion(stream: StreamValue, ids: readonly StreamId[], policy: ReferencePolicy): void {
  if (hasChunks(stream)) prepareRemoval(stream, ids)
  if (!mayBeCold(stream)) return
  const { misses } = stream.rows
  misses.readFirst(preloadLimit(stream, ids), i => stream.preloadDelete(ids[i]))
  if (policy === 'drop') preloadReferences(stream, ids)
}

/** Before trimWithReferences(), once `added` more entries are there. */
export function preloadTrimWithReferences(stream: Stream, trim: Trim, added: number): void {
  const count = Math.min(countWanted(stream, trim, added), stream.length)
  if (count <= 0) return
  stream.prepareTrim({ by: 'maxlen', length: stream.length - count, approximate: false, limit: 0 }, 0)
  if (stream.groupCount > 0) preloadReferences(stream, stream.idsIn(ID_MIN, ID_MAX, Math.min(count, TRIMMED_IDS_MAX)))
}

function preloadReferences(stream: Stream, ids: readonly StreamId[]): void {
  if (stream.groupCount > GROUPS_AT_ONCE) return stream.groupTable.open()
  stream.rows.misses.readFirst(stream.groupCount, i => preloadPending(stream.groups()[i], ids))
}

/** Before the entries of [start, end] are read, up to `count` of them from either end. */
export function preloadRange(stream: StreamValue, start: StreamId, end: StreamId, count: number): void {
  if (!stream.mayBeCold) return
  const max = stream.countFitting(count < 0 ? end : start, Math.abs(count), RANGE_BYTES_MAX, count < 0)
  const requests = new Requests(stream.rows)
  stream.range(start, end, max, count < 0 ? 'backwards' : 'forwards').request(requests)
  if (requests.missingCount > 0) throw requests.miss
}

/** As preloadLikely(): the chunk that each group delivers next, and the first chunk of a cold stream. */
export function preloadLikelyChunks(stream: PackedStream): void {
  const { misses } = stream.rows
  if (!stream.hasChunks || stream.groupCount > GUESSED_PARTS_MAX) return
  const groups = stream.groups()
  misses.gather(groups.length, i => void rangeAhead(groups[i], 1)?.read())
  if (misses.retrying) preloadRanks(stream, 0, 1)
}

/** What a script is likely to need of a stream: both ends if it is cold, and where its groups read and acknowledge. */
export function preloadLikely(stream: Stream): void {
  const { misses } = stream.rows
  if (misses.retrying)
    misses.gather(2, i => void (i === 0 ? stream.firstId : stream.range(ID_MIN, ID_MAX, 1, 'backwards').first()))
  if (stream.groupCount === 0 || stream.groupCount > GUESSED_PARTS_MAX) return
  const groups = stream.groups()
  misses.gather(groups.length, i => {
    const group = groups[i]
    preloadDelivery(stream, group, undefined, { count: GUESSED_ENTRIES, noAck: false })
    const ends = group.pendingCount > 0 ? [group.firstPendingId()!, group.lastPendingId()!] : []
    if (group.consumerCount > GUESSED_PARTS_MAX) return
    const consumers = group.consumers()
    for (const id of ends) misses.gather(consumers.length, k => void preloadOwned(consumers[k], [id]))
  })
}
