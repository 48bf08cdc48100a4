// What consumer group commands read before their first change, so that cold pages are fetched off the main thread.
// Everything here is a hint that changes nothing and may throw PageMiss.

import { nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import {
  fetchNext,
  ownedFrom,
  preloadBytes,
  preloadClaims,
  preloadDelivery,
  requestEntries,
} from '../../../types/stream/preload.js'
import type { Pending, StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import type { Database } from '../../../keyspace/keyspace.js'
import { streamOf } from '../lookup.js'
import type { FoundGroup, ReadTarget } from '../target.js'
import { claimable } from './claim-read.js'
import { ReadBudget } from '../read/budget.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'

/** Pending entries that are listed only to preload their stream entries. */
const LISTED_MAX = 10_000
/** Such a stream has too few pages for a search among them to cost anything. */
const SHORT_STREAM_BYTES = 64 * 1024

/** Opens a group without counting a lookup or expiring the key. */
export function openGroup(db: Database, key: string, name: string): FoundGroup | undefined {
  const stream = streamOf(db.findEvenExpired(key))
  const group = stream?.group(name)
  return group && { stream: stream!, group }
}

/**
 * Reads the next entries for an XREADGROUP of one stream, and suspends the command if they are cold. It must then
 * return at once. Gives the entries if they are all that COUNT asks for or that the stream has.
 */
export function fetchUnread(
  { stream, group, id }: ReadTarget,
  options: ReadOptions,
): readonly WireSlice[] | 'suspended' | undefined {
  if (id !== ID_NEW || options.claimIdleMs !== undefined || !stream.rows.misses.armed) return undefined
  if (!stream.mayBeCold && stream.entryBytes <= SHORT_STREAM_BYTES) return undefined
  if (group.isIndexed && !group.extension!.isAllPlain) return undefined
  const count = likelyCount(stream, options)
  const fetched = fetchNext(group, count)
  return count === options.count || fetched === 'suspended' ? fetched : undefined
}

/** For one stream of an XREADGROUP. @param id ID_NEW, or where the history begins */
export function preloadRead(found: FoundGroup, id: StreamId, options: ReadOptions, nowMs: number): void {
  const { stream, group } = found
  if (!stream.mayBeCold) return
  const consumer = group.consumer(options.consumer)
  let count = likelyCount(stream, options)
  if (id !== ID_NEW) {
    const start = nextId(id)
    if (start === undefined || consumer === undefined || consumer.pendingCount === 0) return
    return requestEntries(stream, ownedFrom(group, consumer, start, Math.min(count, LISTED_MAX)), group)
  }
  if (group.isIndexed && !group.extension!.isAllPlain) return
  const idleMsMin = options.claimIdleMs
  if (idleMsMin !== undefined) {
    if (stream.rows.misses.retrying) requestEntries(stream, firstIds(group.oldestUnheld(nowMs - idleMsMin), count))
    const max = Math.min(count, LISTED_MAX)
    const claims = claimable(group, { nowMs, idleMsMin, max }, new ReadBudget(max, preloadBytes(stream.rows)))
    preloadClaims(group, claims, consumer)
    count -= claims.length
  }
  if (count > 0) preloadDelivery(stream, group, consumer, { count, noAck: options.noAck })
}

/** COUNT, MAXCOUNT and MAXSIZE as a number of entries. The mean entry will do, as preloading has its own limit. */
function likelyCount(stream: StreamValue, { count, countMax = count, sizeMax }: ReadOptions): number {
  const fitting = sizeMax === undefined ? count : Math.ceil((sizeMax * stream.length) / (stream.entryBytes + 1)) + 1
  return Math.min(count, countMax, fitting)
}

/** The IDs of the first `max` of `pending`, or of as many as are worth preloading. */
export function firstIds(pending: Iterable<Pending>, max: number): StreamId[] {
  return Array.from(Iterator.from(pending).take(Math.min(max, LISTED_MAX)), ({ id }) => id)
}
