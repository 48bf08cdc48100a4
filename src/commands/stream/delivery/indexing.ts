// Keeps the scheduler of an indexed group up to date, in bounded steps: it indexes new entries, drops trimmed and
// purged ones, and gives turns to retries and tenants whose time has come. Timers, reads and XADD all take these steps.

import { ReplyError, unlessCorrupt } from '../../../base/errors.js'
import { compareIds, formatId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { REFRESH_FROM } from '../../../types/stream/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/stream/delivery/group-delivery.js'
import { needsIndex } from '../../../types/stream/delivery/group-policy.js'
import { mayBeCold, preloadEntries } from '../../../types/stream/preload.js'
import { INDEXED_TO, UNROUTED_FROM } from '../../../types/stream/scheduler/backlog.js'
import { Queue } from '../../../types/stream/scheduler/hold.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { retimeInUse } from '../clock/retiming.js'
import { schedulingGroups } from './deleted-entries.js'
import { lookAheadMax, SPACE_POLL_MS } from './disk-limits.js'
import type { KeyedGroup, RoutedEntry } from './group-changes.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { PolicyOutcome } from './policy-outcome.js'
import { hasPurgeWork, purgeSome } from './purging.js'
import { BATCH_BYTES } from './timer-batch.js'

/** XADD indexes once so many entries have gathered, so that no producer outruns the index. */
export const GATHERED_ENTRIES = 128
export const STEP_ENTRIES = 512
/** The step that a command takes which has given the index work. */
export const INDEXED_AT_ONCE = 4096
/** Trimmed entries that are in no sub-queue go by whole pages. */
const CUT_ENTRIES = 200_000

/** Takes one step of each kind, of at most `max` entries. */
export function advanceIndex(ctx: CommandContext, target: KeyedGroup, max: number): void {
  const delivery = target.group.delivery!
  if (!delivery.isIndexed || delivery.reindexFrom !== undefined || !retimeInUse(ctx, target)) return
  const { backlog } = delivery.scheduler
  PolicyOutcome.record(ctx, target, outcome => {
    const { count, indexedTo } = backlog
    const { staleCount } = backlog
    const cuts = staleCount > 0 && backlog.unroutedCount === count
    if (cuts) outcome.cut(Math.min(staleCount, CUT_ENTRIES))
    else if (staleCount > 0) outcome.drop(backlog.idsFrom(ID_MIN, Math.min(staleCount, max)))
    const room = cuts && staleCount > CUT_ENTRIES ? 0 : Math.min(indexRoom(ctx, delivery), max)
    if (room > 0 && backlog.unroutedFrom !== undefined) reroute(outcome, backlog.unroutedFrom, room)
    if (room > 0 && backlog.unroutedFrom === undefined && hasTail(target.group)) indexTail(outcome, room)
    purgeSome(outcome, max)
    if (count === 0 || backlog.count !== count || backlog.indexedTo !== indexedTo) raiseLowWaterMark(outcome)
    releaseDue(outcome, max)
  })
}

/** When advanceIndex() has work, in Unix ms. */
export function nextAdvanceMs(ctx: CommandContext, group: StreamGroup): number {
  const delivery = group.delivery!
  if (!delivery.isIndexed) return Infinity
  const { scheduler, record } = delivery
  const { backlog } = scheduler
  const isDrained = backlog.count === 0 && backlog.indexedTo !== undefined
  if (isDrained || backlog.staleCount > 0 || record.value(REFRESH_FROM) !== undefined) return ctx.nowMs
  if (hasPurgeWork(scheduler)) return ctx.nowMs
  const dueMs = Math.min(scheduler.firstDueMs(Queue.Retry), scheduler.tenants.firstRefillMs)
  if (backlog.unroutedFrom === undefined && !hasTail(group)) return dueMs
  return Math.min(dueMs, ctx.nowMs + (indexRoom(ctx, delivery) > 0 ? 0 : SPACE_POLL_MS))
}

/** Checks the length first, so that most packed streams need not open their policy. */
export function mayNeedIndexing(stream: StreamValue): boolean {
  return stream.length >= GATHERED_ENTRIES && stream.policy?.hasIndexedGroups === true
}

/** As the last change of an XADD to a stream with indexed groups. */
export function indexAdded(ctx: CommandContext, key: string, stream: StreamValue): void {
  if (ctx.replaying || Number(stream.entriesAdded) % GATHERED_ENTRIES !== 0) return
  ctx.journalRequest?.()
  try {
    unlessCorrupt(() => {
      for (const group of schedulingGroups(stream)) {
        const isBehind = group.delivery!.isIndexed && group.delivery!.scheduler.backlog.tailCount >= GATHERED_ENTRIES
        if (isBehind) advanceIndex(ctx, { key, stream, group }, STEP_ENTRIES)
      }
    }, undefined)
  } catch (error) {
    // The entry stands without room in the journal.
    if (!(error instanceof ReplyError)) throw error
  }
}

/** For the stream's timer, which runs after writes: hands the work that they have left to the timers of the groups. */
export function wakeIndexedGroups(ctx: CommandContext, stream: Stream): void {
  if (stream.policy?.hasIndexedGroups !== true) return
  for (const group of schedulingGroups(stream)) group.policy!.wakeAt(nextAdvanceMs(ctx, group))
}

/** On a full disk the index holds only a window of the backlog. */
function indexRoom(ctx: CommandContext, { scheduler: { backlog } }: GroupDelivery): number {
  const max = lookAheadMax(ctx)
  return max === Infinity ? max : max - (backlog.count - backlog.unroutedCount)
}

/** A group whose policy no longer needs an index only empties it, unless that may take entries behind a busy lane. */
function hasTail(group: StreamGroup): boolean {
  const { stream, delivery } = group
  const { policy, scheduler } = delivery!
  const start = needsIndex(policy) || policy.orderBy !== undefined ? nextId(scheduler.backlog.reach) : undefined
  if (start === undefined || compareIds(start, stream.lastId) > 0) return false
  const [first] = stream.range(start, ID_MAX, 1)
  return first !== undefined && !delivery!.isShadowed(first.firstId, first)
}

function indexTail(outcome: PolicyOutcome, max: number): void {
  const { delivery, target } = outcome
  const { stream, group } = target
  const { router, scheduler } = delivery
  const lastPendingId = group.lastPendingId() ?? ID_MIN
  const entries: RoutedEntry[] = []
  let [lastId, filtered] = [scheduler.backlog.reach, 0]
  const count = Math.min(max, Math.ceil((BATCH_BYTES * stream.length) / stream.entryBytes))
  const take = (id: StreamId, bytes: Buffer, from: number, to: number): boolean => {
    // After XGROUP SETID, an entry that is still pending keeps its owner, its count and its place.
    if (compareIds(id, lastPendingId) <= 0 && group.pending(id) !== undefined) {
      if (delivery.isShadowed(id, stream.get(id)!)) return false
    } else if (!scheduler.skips.has(id)) {
      const route = router.routeIfAccepted(bytes, from, to)
      if (route === undefined) filtered++
      else entries.push({ id, route })
    }
    lastId = id
    return true
  }
  eachEntry(stream, nextId(lastId)!, count, take)
  preloadRoutes(target, entries)
  outcome.setValue(INDEXED_TO, formatId(lastId))
  outcome.addUnread(entries)
  outcome.dropStaleSkips()
  outcome.count('filtered', filtered)
}

/** Until `visit` returns false. */
function eachEntry(
  stream: StreamValue,
  start: StreamId,
  count: number,
  visit: (id: StreamId, bytes: Buffer, from: number, to: number) => boolean,
): void {
  if (stream instanceof Stream) {
    for (const { page, index, entries } of stream.runsFrom(start, count)) {
      for (let i = index; i < index + entries; i++)
        if (!visit(page.keyAt(i), page.bytes, page.offsetOf(i), page.endOf(i))) return
    }
    return
  }
  for (const slice of stream.range(start, ID_MAX, count)) {
    for (const { firstId, bytes, from, to } of slice.singly()) if (!visit(firstId, bytes, from, to)) return
  }
}

function reroute(outcome: PolicyOutcome, from: StreamId, max: number): void {
  const { delivery, target } = outcome
  const { stream } = target
  const count = Math.min(max, Math.ceil((BATCH_BYTES * (stream.length + 1)) / (stream.entryBytes + 1)))
  const ids = delivery.scheduler.backlog.idsFrom(from, count + 1)
  const next = ids.length > count ? ids.pop() : undefined
  preloadEntries(stream, ids)
  const entries: RoutedEntry[] = []
  const dropped: StreamId[] = []
  let filtered = 0
  for (const id of ids) {
    const entry = stream.get(id)
    const route = entry && delivery.router.routeIfAccepted(entry.bytes, entry.from, entry.to)
    if (route === undefined) dropped.push(id)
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
  if (!misses.armed || !mayBeCold(stream)) return
  const distinct = [...new Map(entries.map(entry => [entry.route, entry])).values()]
  misses.gather(distinct.length, i => group.delivery!.scheduler.preload(distinct[i].id, distinct[i].route))
}

function releaseDue(outcome: PolicyOutcome, max: number): void {
  const { nowMs } = outcome.ctx
  const { scheduler, record } = outcome.delivery
  const { tenants } = scheduler
  if (scheduler.firstDueMs(Queue.Retry) <= nowMs) {
    const ids: StreamId[] = []
    for (const id of scheduler.due(Queue.Retry, nowMs)) if (ids.push(id) === max) break
    outcome.makeDue(ids)
  }
  if (tenants.firstRefillMs <= nowMs) outcome.refresh(tenants.refilled(nowMs, max))
  const from = record.value(REFRESH_FROM)
  if (from === undefined) return
  const keys = tenants.keysFrom(from, max + 1)
  outcome.setValue(REFRESH_FROM, keys.length > max ? keys.pop() : undefined)
  outcome.refresh(keys)
}
