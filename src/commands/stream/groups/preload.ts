// What consumer group commands read before their first change, so that cold pages are fetched off the main thread.
// Everything here is a hint that changes nothing and may throw PageMiss.

import { nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import {
  ownedFrom,
  preloadBytes,
  preloadClaims,
  preloadDelivery,
  rangeAhead,
  requestEntries,
} from '../../../types/stream/preload.js'
import type { Pending, StreamValue } from '../../../types/stream/stream-api.js'
import type { Database } from '../../../keyspace/keyspace.js'
import { streamOf } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { claimable } from './claim-read.js'
import { ReadBudget } from '../read/budget.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'

/** Pending entries that are listed only to preload their stream entries. */
const LISTED_MAX = 10_000

/** Opens a group without counting a lookup or expiring the key. */
export function openGroup(db: Database, key: string, name: string): FoundGroup | undefined {
  const stream = streamOf(db.findEvenExpired(key))
  const group = stream?.group(name)
  return group && { stream: stream!, group }
}

/** Suspends an XREADGROUP of one stream if its next entries are cold. If true, the command must return at once. */
export function waitsForEntries({ stream, group }: FoundGroup, id: StreamId, options: ReadOptions): boolean {
  if (!stream.mayBeCold || id !== ID_NEW || options.claimIdleMs !== undefined) return false
  return stream.rows.misses.waitsFor(() =>
    group.isIndexed && !group.extension!.isAllPlain
      ? undefined
      : rangeAhead(group, likelyCount(stream, options))?.fetch()?.at(group),
  )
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
