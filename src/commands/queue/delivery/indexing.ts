// Keeps the scheduler of an indexed group up to date, in bounded steps: it indexes new entries, drops trimmed and
// purged ones, and gives turns to retries and tenants whose time has come. Timers, reads and XADD all take these steps.

import { compareIds, formatId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf } from '../../../types/queue/accessors.js'
import { REFRESH_FROM } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { needsIndex } from '../../../types/queue/delivery/group-policy.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { PLAIN_TO } from '../../../types/queue/scheduler/plain-run.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { retimeInUse } from '../clock/retiming.js'
import { ifPossible } from '../policy/policies.js'
import { schedulingGroups } from './deleted-entries.js'
import { lookAheadMax, SPACE_POLL_MS } from './disk-limits.js'
import { fillGap, indexTail, openGap, reroute } from './index-entries.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { PolicyOutcome } from './policy-outcome.js'
import { hasPurgeWork, purgeSome } from './purging.js'

/** XADD indexes once so many entries have gathered, so that no producer outruns the index. */
export const GATHERED_ENTRIES = 128
export const STEP_ENTRIES = 512
/** The step that a command takes which has given the index work. */
export const INDEXED_AT_ONCE = 4096
/** Trimmed entries that are in no sub-queue go by whole pages. */
const CUT_ENTRIES = 200_000

/** Takes one step of each kind, of at most `max` entries. @param wanted the COUNT of a read that follows */
export function advanceIndex(ctx: CommandContext, target: KeyedGroup, max: number, wanted = 0): void {
  const delivery = deliveryOf(target.group)!
  if (!delivery.isIndexed || delivery.reindexFrom !== undefined || !retimeInUse(ctx, target)) return
  const { backlog } = delivery.scheduler
  PolicyOutcome.record(ctx, target, outcome => {
    const { count, indexedTo, gap, staleCount } = backlog
    const cuts = staleCount > 0 && backlog.unroutedCount === count
    if (cuts) outcome.cut(Math.min(staleCount, CUT_ENTRIES))
    else if (staleCount > 0) outcome.drop(backlog.idsFrom(ID_MIN, Math.min(staleCount, max)))
    if (!cuts || staleCount <= CUT_ENTRIES) routeSome(outcome, max, wanted)
    purgeSome(outcome, max)
    if (count === 0 || gap !== undefined || backlog.count !== count || backlog.indexedTo !== indexedTo)
      raiseLowWaterMark(outcome)
    releaseDue(outcome, max)
  })
}

function routeSome(outcome: PolicyOutcome, max: number, wanted: number): void {
  const { ctx, delivery, target } = outcome
  const { backlog, plainRun } = delivery.scheduler
  const room = Math.min(indexRoom(ctx, delivery), max)
  const fillSome = (): void => {
    const count = Math.min(gapRoom(ctx, target.group), max)
    if (count > 0) fillGap(outcome, count)
  }
  fillSome()
  if (room > 0 && mayReroute(delivery)) reroute(outcome, backlog.unroutedFrom!, room)
  if (room <= 0 || backlog.unroutedFrom !== undefined || !hasTail(target.group)) return
  const end = delivery.sparesPlain ? plainRun.extend(delivery.router) : 'routed'
  if (end !== 'routed' && plainRun.isWorthStoring) outcome.setValue(PLAIN_TO, formatId(plainRun.lastId))
  if (end === 'routed' && backlog.gap === undefined && plainRun.count >= max) {
    openGap(outcome)
    fillSome()
  }
  const takesTurns = end === 'routed' || !delivery.scheduler.hasOnlyPlain
  // A read that empties the index gets just enough to fill its reply, and the next one needs no index.
  const missing = backlog.count > 0 || end === 'unchecked' ? wanted - backlog.count : 0
  if ((takesTurns || missing > 0) && hasTail(target.group))
    indexTail(outcome, takesTurns ? room : Math.min(missing, room))
}

function mayReroute({ scheduler: { backlog } }: GroupDelivery): boolean {
  const { gap, unroutedFrom } = backlog
  return unroutedFrom !== undefined && (gap === undefined || compareIds(unroutedFrom, gap.lastId) <= 0)
}

/** On a full disk the gap has a window of its own, because the entries after it may be waiting for it. */
function gapRoom(ctx: CommandContext, group: StreamGroup): number {
  const delivery = deliveryOf(group)!
  const { backlog } = delivery.scheduler
  const { gap } = backlog
  if (gap === undefined || mayReroute(delivery)) return 0
  const [first] = backlog.gapCount === 0 ? [] : group.stream.range(nextId(gap.afterId)!, ID_MAX, 1)
  if (first !== undefined && delivery.isShadowed(first.firstId, first)) return 0
  return lookAheadMax(ctx) - backlog.rank(gap.lastId)
}

/** When advanceIndex() has work, in Unix ms. */
export function nextAdvanceMs(ctx: CommandContext, group: StreamGroup): number {
  const delivery = deliveryOf(group)!
  if (!delivery.isIndexed) return Infinity
  const { scheduler, record } = delivery
  const { backlog } = scheduler
  const isDrained = backlog.count === 0 && backlog.indexedTo !== undefined && backlog.gap === undefined
  if (isDrained || backlog.staleCount > 0 || record.value(REFRESH_FROM) !== undefined) return ctx.nowMs
  if (hasPurgeWork(scheduler) || gapRoom(ctx, group) > 0) return ctx.nowMs
  const { hasPlainTail } = delivery
  const retryMs = hasPlainTail && backlog.count === 0 ? Infinity : scheduler.firstDueMs(Queue.Retry)
  const gapMs = backlog.gap === undefined ? Infinity : ctx.nowMs + SPACE_POLL_MS
  const dueMs = Math.min(retryMs, gapMs, scheduler.tenants.firstRefillMs)
  const needsTail = (): boolean => (!hasPlainTail || scheduler.plainRun.isWorthStoring) && hasTail(group)
  if (!(backlog.unroutedFrom === undefined ? needsTail() : mayReroute(delivery))) return dueMs
  return Math.min(dueMs, ctx.nowMs + (indexRoom(ctx, delivery) > 0 ? 0 : SPACE_POLL_MS))
}

/** As the last change of an XADD. */
export function indexAdded(ctx: CommandContext, key: string, stream: StreamValue): void {
  if (!gathersEntries(stream, stream.length)) return
  if (ctx.replaying || Number(stream.entriesAdded) % GATHERED_ENTRIES !== 0) return
  ctx.journalRequest()
  ifPossible(() => {
    for (const group of schedulingGroups(stream)) {
      const { isIndexed, scheduler } = deliveryOf(group)!
      const isBehind = isIndexed && scheduler.backlog.tailCount >= GATHERED_ENTRIES
      if (isBehind) advanceIndex(ctx, { key, stream, group }, STEP_ENTRIES)
    }
  })
}

/** Whether indexAdded() may have work at this length. Most packed streams are too short to open their policy. */
export function gathersEntries(stream: StreamValue, length: number): boolean {
  return length >= GATHERED_ENTRIES && policyOf(stream)?.hasIndexedGroups === true
}

/** On a full disk the index holds only a window of the backlog. */
function indexRoom(ctx: CommandContext, { scheduler: { backlog } }: GroupDelivery): number {
  const max = lookAheadMax(ctx)
  return max === Infinity ? max : max - (backlog.count - backlog.unroutedCount)
}

/** A group whose policy no longer needs an index only empties it, unless a busy lane or a purge needs more. */
function hasTail(group: StreamGroup): boolean {
  const { stream } = group
  const delivery = deliveryOf(group)!
  const { policy, scheduler } = delivery
  const readsTail = needsIndex(policy) || (policy.orderBy ?? scheduler.purges.field) !== undefined
  const start = readsTail ? nextId(scheduler.backlog.reach) : undefined
  if (start === undefined || compareIds(start, stream.lastId) > 0) return false
  const [first] = stream.range(start, ID_MAX, 1)
  return first !== undefined && !delivery.isShadowed(first.firstId, first)
}

function releaseDue(outcome: PolicyOutcome, max: number): void {
  const { nowMs } = outcome.ctx
  const { scheduler, record } = outcome.delivery
  const { tenants } = scheduler
  if (scheduler.firstDueMs(Queue.Retry) <= nowMs && !outcome.delivery.isAllPlain) {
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
