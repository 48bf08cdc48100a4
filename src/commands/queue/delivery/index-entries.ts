// Reads the routes of entries into the index of their group: those of its tail, of its gap, and outdated ones.

import { compareIds, formatId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import type { RoutedEntry } from '../../../types/queue/scheduler/route.js'
import { countFittingAmong, preloadEntries } from '../../../types/stream/preload.js'
import { GAP_AFTER, GAP_TO, INDEXED_TO, UNROUTED_FROM } from '../../../types/queue/scheduler/backlog.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import { jobsToChange } from '../jobs/job-store.js'
import { endRemovedAmong } from '../jobs/removed-jobs.js'
import type { PolicyOutcome } from './policy-outcome.js'
import { BATCH_BYTES } from './timer-batch.js'

/** The three values of a gap must be journaled together. */
const GAP_JOURNAL_BYTES = 2048

export function indexTail(outcome: PolicyOutcome, max: number): void {
  const { reach } = outcome.delivery.scheduler.backlog
  indexRange(outcome, { afterId: reach, lastId: ID_MAX }, max, id => outcome.setValue(INDEXED_TO, formatId(id)))
}

/** Moves the reach past the plain run. */
export function openGap(outcome: PolicyOutcome): void {
  const { backlog, plainRun } = outcome.delivery.scheduler
  const lastId = formatId(plainRun.lastId)
  outcome.reserve(GAP_JOURNAL_BYTES)
  outcome.setValue(GAP_AFTER, formatId(backlog.reach))
  outcome.setValue(GAP_TO, lastId)
  outcome.setValue(INDEXED_TO, lastId)
}

export function fillGap(outcome: PolicyOutcome, max: number): void {
  const { backlog } = outcome.delivery.scheduler
  if (backlog.gapCount > 0) indexRange(outcome, backlog.gap!, max, id => outcome.setValue(GAP_AFTER, formatId(id)))
  if (backlog.gapCount === 0) for (const name of [GAP_TO, GAP_AFTER]) outcome.setValue(name, undefined)
}

/** @param moveTo stores the last ID that it has looked at */
function indexRange(
  outcome: PolicyOutcome,
  range: { readonly afterId: StreamId; readonly lastId: StreamId },
  max: number,
  moveTo: (id: StreamId) => void,
): void {
  const { delivery, target } = outcome
  const { stream, group } = target
  const { router, scheduler } = delivery
  const lastPendingId = group.lastPendingId() ?? ID_MIN
  const entries: RoutedEntry[] = []
  const [skipped, filtered, purged]: StreamId[][] = [[], [], []]
  let lastId = range.afterId
  const count = stream.countFitting(nextId(lastId) ?? ID_MAX, max, BATCH_BYTES)
  const take = (id: StreamId, bytes: Buffer, from: number, to: number): boolean => {
    if (compareIds(id, range.lastId) > 0) return false
    const isSkipped = scheduler.skips.has(id)
    // After XGROUP SETID, an entry that is still pending keeps its owner, its count and its place.
    if (compareIds(id, lastPendingId) <= 0 && group.pending(id) !== undefined) {
      if (delivery.isShadowed(id, stream.get(id)!)) return false
    } else if (!isSkipped) {
      const route = router.routeIfAccepted(bytes, from, to)
      if (route === undefined) filtered.push(id)
      else if (scheduler.purges.coversByFormerField(id, bytes, from, to)) purged.push(id)
      else entries.push({ id, route })
    }
    if (isSkipped) skipped.push(id)
    lastId = id
    return true
  }
  eachEntry(stream, nextId(lastId)!, count, take)
  preloadRoutes(target, entries)
  moveTo(lastId)
  outcome.addUnread(entries)
  outcome.dropStaleSkips()
  if (scheduler.backlog.gap !== undefined) for (const id of skipped) outcome.unskip(id)
  outcome.count('filtered', filtered.length)
  const ended = [...filtered, ...purged]
  const jobs = ended.length === 0 ? undefined : jobsToChange(outcome.ctx, target.key, stream, group)
  if (jobs !== undefined) endRemovedAmong(outcome.ctx, jobs, ended)
}

/** Until `visit` returns false. */
function eachEntry(
  stream: StreamValue,
  start: StreamId,
  count: number,
  visit: (id: StreamId, bytes: Buffer, from: number, to: number) => boolean,
): void {
  for (const slice of stream.range(start, ID_MAX, count, 'queue').read()) if (!slice.every(visit)) return
}

/** Stops at the gap, because lanes need their entries in order. */
export function reroute(outcome: PolicyOutcome, from: StreamId, max: number): void {
  const { delivery, target } = outcome
  const { stream } = target
  const { backlog, purges } = delivery.scheduler
  const { lastId = ID_MAX } = backlog.gap ?? {}
  const ids = backlog.idsFrom(from, max + 1).filter(id => compareIds(id, lastId) <= 0)
  const [next = nextId(lastId)] = ids.splice(Math.min(max, countFittingAmong(stream, ids, BATCH_BYTES)))
  preloadEntries(stream, ids)
  const entries: RoutedEntry[] = []
  const dropped: StreamId[] = []
  let filtered = 0
  for (const id of ids) {
    const entry = stream.get(id)
    const route = entry && delivery.router.routeIfAccepted(entry.bytes, entry.from, entry.to)
    if (route === undefined || purges.coversByFormerField(id, entry!.bytes, entry!.from, entry!.to)) dropped.push(id)
    else entries.push({ id, route })
    if (route === undefined && entry !== undefined) filtered++
  }
  preloadRoutes(target, entries)
  // In this order: the outdated routes must not be taken for current ones.
  outcome.drop(dropped)
  outcome.setValue(UNROUTED_FROM, next && formatId(next))
  outcome.addUnread(entries)
  outcome.count('filtered', filtered)
}

function preloadRoutes({ stream, group }: KeyedGroup, entries: readonly RoutedEntry[]): void {
  const { misses } = stream.rows
  if (!misses.armed || !stream.mayBeCold) return
  const distinct = [...new Map(entries.map(entry => [entry.route, entry])).values()]
  misses.gather(distinct.length, i => deliveryOf(group)!.scheduler.preload(distinct[i].id, distinct[i].route))
}
