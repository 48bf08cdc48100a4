// Raises the last delivered ID of a group to just below the first entry that it has yet to deliver.

import { compareIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { positionAfter } from '../../../types/stream/groups/read-progress.js'
import { INDEXED_TO, UNROUTED_FROM } from '../../../types/queue/scheduler/backlog.js'
import type { Backlog } from '../../../types/queue/scheduler/backlog.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { PolicyOutcome } from './policy-outcome.js'

/** The most cancelled entries that passSkipped() moves past. A later read skips the rest. */
const PASSED_MAX = 10_000

/** Call after entries have left the backlog of an indexed group. */
export function raiseLowWaterMark(outcome: PolicyOutcome): void {
  const { stream, group } = outcome.target
  const { backlog } = outcome.delivery.scheduler
  if (backlog.indexedTo === undefined) return
  const lastId = lowWaterMark(stream, backlog)
  if (lastId !== undefined && compareIds(lastId, group.lastDeliveredId) > 0) passTo(outcome, lastId)
  if (backlog.count > 0 || backlog.gap !== undefined) return
  outcome.setValue(INDEXED_TO, undefined)
  if (backlog.unroutedFrom !== undefined) outcome.setValue(UNROUTED_FROM, undefined)
}

/** Moves a group without an index past the cancelled entries that are next, so that trims need not wait for a read. */
export function passSkipped(outcome: PolicyOutcome): void {
  const lastId = lastOfNextSkipped(outcome)
  if (lastId !== undefined) passTo(outcome, lastId)
  outcome.dropStaleSkips()
}

function lastOfNextSkipped({
  target: { stream, group },
  delivery: { scheduler },
}: PolicyOutcome): StreamId | undefined {
  if (!scheduler.skips.isAmongNext(1)) return undefined
  let lastId: StreamId | undefined
  for (const run of stream.range(nextId(group.lastDeliveredId)!, ID_MAX, PASSED_MAX)) {
    for (const { firstId } of run.singly()) {
      if (!scheduler.skips.has(firstId)) return lastId
      lastId = firstId
    }
  }
  return lastId
}

function passTo(outcome: PolicyOutcome, lastId: StreamId): void {
  const { stream, group } = outcome.target
  const { lastDeliveredId } = group
  const entries = stream.countAfter(lastDeliveredId) - stream.countAfter(lastId)
  outcome.pass(lastId, positionAfter(stream, group.position, lastDeliveredId, { lastId, entries }))
}

function lowWaterMark(stream: StreamValue, backlog: Backlog): StreamId | undefined {
  const [first] = backlog.idsFrom(backlog.floor, 1)
  const { gap } = backlog
  if (gap !== undefined && (first === undefined || compareIds(first, gap.afterId) > 0)) return gap.afterId
  if (first === undefined) return backlog.indexedTo
  const rank = stream.rank(first)
  return rank === 0 ? undefined : stream.idAtRank(rank - 1)
}
