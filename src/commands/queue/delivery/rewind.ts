// What XGROUP SETID does to the pending entries after the new ID: each starts over, as if it had never been delivered.
// A waiting one leaves the PEL at once. One in flight keeps its owner and its ORDERBY value, and is marked, so that it
// starts over however its delivery ends. The pass that renews the routes of pending entries does this, and deliveries
// pause until it has ended.

import { compareIds, formatId, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamIdList } from '../../../base/stream-id-list.js'
import { deliveryOf, isQuiet } from '../../../types/queue/accessors.js'
import { REINDEX_FROM, REWOUND_TO } from '../../../types/queue/delivery/group-delivery.js'
import { HOLD_NEW, Queue } from '../../../types/queue/scheduler/hold.js'
import { REWOUND } from '../../../types/queue/scheduler/marks.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { PolicyOutcome } from './policy-outcome.js'

/** An upper bound for what startOver() journals. */
const ENTRY_JOURNAL_BYTES = 1024

/** Makes room in the journal for beginRewind(), or for so many entries that start over. @throws ReplyError */
export function reserveRewind(ctx: CommandContext, { key, group }: KeyedGroup, entries = 1): void {
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + group.name.length + (entries + 1) * ENTRY_JOURNAL_BYTES)
}

/** Schedules the pass if entries are pending that the group has yet to reach. */
export function beginRewind(outcome: PolicyOutcome): void {
  const { delivery, target } = outcome
  // Otherwise the group reads plainly, and takes such entries from their owners as Redis does.
  if (!delivery.hasPolicy && !delivery.isScheduling && !delivery.tracksOwned) return
  const { reach, reindexFrom } = delivery
  if (compareIds(target.group.lastPendingId() ?? ID_MIN, reach) <= 0) return
  if (reindexFrom === undefined || compareIds(reindexFrom, reach) > 0) {
    outcome.setValue(REINDEX_FROM, formatId(nextId(reach)!))
  }
}

/** The pass's work for one pending entry. Returns whether the entry is still pending. */
export function rewindPending(outcome: PolicyOutcome, id: StreamId): boolean {
  const { backlog, marks } = outcome.delivery.scheduler
  if (!backlog.isAhead(id) || entryToRepeat(outcome, id) === undefined) return true
  if (outcome.target.group.pending(id)!.owner === undefined) return !startOver(outcome, id)
  if (marks.isCancelled(id)) outcome.skip(id)
  else if (!marks.isRewound(id)) markRewound(outcome, id)
  return true
}

export function markRewound(outcome: PolicyOutcome, id: StreamId): void {
  noteRewound(outcome, id)
  outcome.mark(id, REWOUND)
}

function noteRewound(outcome: PolicyOutcome, id: StreamId): void {
  if (compareIds(id, outcome.delivery.rewoundTo ?? ID_MIN) <= 0) return
  outcome.setValue(REWOUND_TO, formatId(outcome.target.group.lastPendingId() ?? id))
}

/** The stream's entry, unless it is gone, the group passes over it, or a redriven entry only shares its ID. */
function entryToRepeat({ delivery, target }: PolicyOutcome, id: StreamId): WireSlice | undefined {
  const entry = delivery.scheduler.skips.has(id) ? undefined : target.stream.get(id)
  return entry !== undefined && delivery.router.accepts(entry) && !delivery.isShadowed(id, entry) ? entry : undefined
}

/** Has the entry wait for its first delivery, in its place by ID. False, and nothing changes, if it cannot get one. */
export function startOver(outcome: PolicyOutcome, id: StreamId): boolean {
  const { delivery, target } = outcome
  const { scheduler } = delivery
  const { backlog } = scheduler
  const entry = entryToRepeat(outcome, id)
  if (entry === undefined) return false
  const route = delivery.routeFor(entry, true)
  noteRewound(outcome, id)
  // The record of a dead job must learn that its letter will not come.
  if (scheduler.holdOf(id)?.queue === Queue.Dead) outcome.ack(id)
  else if (target.group.pending(id) !== undefined) outcome.unpend(id)
  if (backlog.isAhead(id)) return true
  const { indexedTo, unroutedFrom } = backlog
  if (indexedTo === undefined || compareIds(id, target.group.lastDeliveredId) <= 0) {
    outcome.hold(id, 0, HOLD_NEW, route)
  } else {
    outcome.addUnread([{ id, route: unroutedFrom !== undefined && compareIds(id, unroutedFrom) >= 0 ? '' : route }])
  }
  return true
}

/**
 * Before `ids` are acknowledged. An acknowledgement can answer a delivery from before a rewind, even after that has
 * timed out. Returns what has such entries start over afterwards; undefined if there is none. @throws PageMiss
 */
export function prepareRepeats(ctx: CommandContext, target: KeyedGroup, ids: StreamIdList): (() => void) | undefined {
  const delivery = ctx.replaying || isQuiet(target.stream) ? undefined : deliveryOf(target.group)
  const rewoundTo = delivery?.rewoundTo
  if (delivery === undefined || rewoundTo === undefined) return undefined
  const { scheduler } = delivery
  const repeats = new Map<string, StreamId>()
  for (let i = 0; i < ids.count; i++) {
    const id = ids.at(i)
    if (compareIds(id, rewoundTo) > 0) continue
    if (scheduler.marks.isRewound(id) || scheduler.isSetAside(id)) repeats.set(formatId(id), id)
  }
  if (repeats.size === 0) return undefined
  reserveRewind(ctx, target, repeats.size)
  return () => {
    ctx.journalRequest()
    PolicyOutcome.record(ctx, target, outcome => repeats.forEach(id => startOver(outcome, id)))
  }
}
