// Raises the last delivered ID of an indexed group to just below the first entry that it has yet to deliver.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { positionAfter } from '../../../types/stream/groups/read-progress.js'
import { INDEXED_TO, UNROUTED_FROM } from '../../../types/stream/scheduler/backlog.js'
import type { Backlog } from '../../../types/stream/scheduler/backlog.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { PolicyOutcome } from './policy-outcome.js'

/** After entries have left the backlog. */
export function raiseLowWaterMark(outcome: PolicyOutcome): void {
  const { stream, group } = outcome.target
  const { backlog } = outcome.delivery.scheduler
  if (backlog.indexedTo === undefined) return
  const { lastDeliveredId } = group
  const lastId = lowWaterMark(stream, backlog)
  if (lastId !== undefined && compareIds(lastId, lastDeliveredId) > 0) {
    const entries = stream.countAfter(lastDeliveredId) - stream.countAfter(lastId)
    outcome.pass(lastId, positionAfter(stream, group.position, lastDeliveredId, { lastId, entries }))
  }
  if (backlog.count > 0) return
  outcome.setValue(INDEXED_TO, undefined)
  if (backlog.unroutedFrom !== undefined) outcome.setValue(UNROUTED_FROM, undefined)
}

function lowWaterMark(stream: StreamValue, backlog: Backlog): StreamId | undefined {
  const [first] = backlog.idsFrom(backlog.floor, 1)
  if (first === undefined) return backlog.indexedTo
  const rank = stream.rank(first)
  return rank === 0 ? undefined : stream.idAtRank(rank - 1)
}
