// The background work of a group's delivery policy, in bounded batches: timeouts, idle consumers, dead letters that
// were refused, held entries that were trimmed, the pending entries after a change or a rewind, and the index.

import { formatId, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { REINDEX_FROM } from '../../../types/queue/delivery/group-delivery.js'
import { backoffMs } from '../../../types/queue/delivery/group-policy.js'
import { isAheadOfClock } from '../../../types/queue/policy/clock-steps.js'
import { DEAD_LETTER_RETRY_MS } from '../../../types/queue/policy/due-time.js'
import type { Pending } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { restartDeliveries, retimeInUse } from '../clock/retiming.js'
import { ifPossible } from '../policy/policies.js'
import { deadLetter, lettersWaitForDisk } from './dead-letters.js'
import { releaseTrimmedBatch } from './deleted-entries.js'
import { failuresThatFit, SPACE_POLL_MS } from './disk-limits.js'
import { adopt, fail, failureOf } from './failures.js'
import { expireConsumers } from './idle-consumers.js'
import { advanceIndex, nextAdvanceMs, STEP_ENTRIES } from './indexing.js'
import { PolicyOutcome } from './policy-outcome.js'
import { rewindPending } from './rewind.js'
import { BATCH_BYTES, BATCH_ENTRIES, batchOf } from './timer-batch.js'

/** Returns when to run again, in Unix ms. */
export function runGroupTimer(ctx: CommandContext, target: KeyedGroup): number {
  const delivery = deliveryOf(target.group)!
  const { scheduler } = delivery
  if (!retimeInUse(ctx, target)) return ctx.nowMs
  PolicyOutcome.record(ctx, target, reindexPending)
  PolicyOutcome.record(ctx, target, outcome => releaseTrimmedBatch(outcome, delivery.trimmedFrom))
  const timeoutsDueMs = expireDeliveries(ctx, target)
  if (delivery.consumersDueMs <= ctx.nowMs || delivery.consumerScan !== undefined) {
    delivery.consumersDueMs = expireConsumers(ctx, target)
  }
  if (scheduler.length(Queue.Dead) > 0 && delivery.deadLettersDueMs <= ctx.nowMs) {
    delivery.deadLettersDueMs = PolicyOutcome.record(ctx, target, retryDeadLetters)
  }
  advanceIndex(ctx, target, STEP_ENTRIES)
  if ((delivery.reindexFrom ?? delivery.trimmedFrom) !== undefined) return ctx.nowMs
  const deadLettersDueMs = scheduler.length(Queue.Dead) > 0 ? delivery.deadLettersDueMs : Infinity
  return Math.min(timeoutsDueMs, delivery.consumersDueMs, deadLettersDueMs, nextAdvanceMs(ctx, target.group))
}

/** Before a read, which should not wait for the timer to release entries. */
export function catchUpWithTimer(ctx: CommandContext, target: KeyedGroup): void {
  const delivery = deliveryOf(target.group)!
  if (retimeInUse(ctx, target)) expireDeliveries(ctx, target)
  if (delivery.consumerScan?.waitsForRoom === true) delivery.record.wakeAt(ctx.nowMs)
}

/** As the last change of a command that has outdated the routes. With few pending entries, deliveries do not pause. */
export function startReindexing(ctx: CommandContext, target: KeyedGroup): void {
  if (ctx.replaying) return
  ctx.journalRequest()
  ifPossible(() => PolicyOutcome.record(ctx, target, reindexPending))
}

export function reindexPending(outcome: PolicyOutcome): void {
  const { delivery, target } = outcome
  const from = delivery.reindexFrom
  if (from === undefined) return
  const rows = batchOf(target, target.group.pendingRange(from, ID_MAX))
  for (const { id } of rows) if (rewindPending(outcome, id)) reindex(outcome, id)
  const after = rows.length === 0 ? undefined : nextId(rows[rows.length - 1].id)
  const [next] = after === undefined ? [] : target.group.pendingRange(after, ID_MAX)
  outcome.setValue(REINDEX_FROM, next && formatId(next.id))
}

function reindex(outcome: PolicyOutcome, id: StreamId): void {
  const { delivery, target } = outcome
  const hold = delivery.scheduler.holdOf(id)
  if (hold?.queue === Queue.Dead) return
  const entry = target.group.entry(id)
  const { purges } = delivery.scheduler
  const isPurged = entry !== undefined && purges.coversByFormerField(id, entry.bytes, entry.from, entry.to)
  if (isPurged && delivery.scheduler.isSetAside(id)) return outcome.ack(id)
  if (entry === undefined && hold === undefined) {
    outcome.setRoute(id, delivery.routeInFlight(delivery.scheduler.survivingRouteOf(id)))
  } else if (entry !== undefined && hold !== undefined && !delivery.router.accepts(entry)) outcome.ack(id, 'filtered')
  else outcome.setRoute(id, delivery.routeFor(entry, hold !== undefined))
}

/** Fails a batch of the deliveries whose ACKWAIT has passed, and adopts released entries. Returns when to go on. */
function expireDeliveries(ctx: CommandContext, target: KeyedGroup): number {
  const { group } = target
  const { nowMs } = ctx
  const delivery = deliveryOf(group)!
  const { policy } = delivery
  if (delivery.timeoutsDueMs > nowMs) return delivery.timeoutsDueMs
  if (!delivery.hasPolicy) return (delivery.timeoutsDueMs = Infinity)
  const { ackWait = Infinity } = policy
  const { workerTime: time, steps } = ctx.server.timers!
  const { timeline } = steps
  const graceEndMs = time.graceEndMs(ackWait, nowMs)
  const mayTimeOut = ackWait !== Infinity && graceEndMs === undefined
  const overdueMs = mayTimeOut ? timeline.readingAt(time.overdueUpTo(ackWait, nowMs)) : -1
  // From the deadline, so that a late timer or a restart does not lengthen the backoff.
  const failedMs = (row: Pending): number => time.deadline(timeline.translate(row.deliveredMs), ackWait)
  const retryAtMs = (row: Pending): number =>
    row.owner === undefined ? 0 : failedMs(row) + backoffMs(policy, row.id, Number(row.deliveries), failedMs(row))
  // A read comes here each time, so the first entry is asked before a batch is loaded.
  const [first] = group.oldestUnheld(overdueMs)
  if (first !== undefined && failuresThatFit(ctx, delivery, [first], retryAtMs).length === 0) {
    return nowMs + SPACE_POLL_MS
  }
  const rows = failuresThatFit(ctx, delivery, batchOf(target, group.oldestUnheld(overdueMs)), retryAtMs)
  PolicyOutcome.record(ctx, target, outcome => {
    for (const row of rows) {
      if (row.owner === undefined) {
        adopt(outcome, row)
        continue
      }
      fail(outcome, failureOf(row, 'timeout'), failedMs(row))
      outcome.count('timed-out')
    }
  })
  const [next] = group.oldestUnheld(ackWait === Infinity ? -1 : Infinity)
  if (next === undefined) return (delivery.timeoutsDueMs = Infinity)
  if (isAheadOfClock(next.deliveredMs, nowMs)) {
    // The clock was set back before the group had a policy.
    const ahead = batchOf(target, group.oldestUnheld(Infinity))
    PolicyOutcome.record(ctx, target, outcome => restartDeliveries(outcome, ahead))
    return (delivery.timeoutsDueMs = 0)
  }
  const isOverdue = next.owner === undefined || next.deliveredMs <= overdueMs
  return (delivery.timeoutsDueMs = isOverdue ? 0 : Math.max(failedMs(next), graceEndMs ?? nowMs + 1))
}

function retryDeadLetters(outcome: PolicyOutcome): number {
  const { ctx, delivery, target } = outcome
  const { scheduler, policy } = delivery
  if ((policy.deadLetter ?? policy.maxDeliver) === undefined && policy.exhausted !== 'discard') return Infinity
  for (let entries = 0, bytes = 0; entries < BATCH_ENTRIES && bytes < BATCH_BYTES; entries++) {
    const [id] = scheduler.due(Queue.Dead, 0)
    if (id === undefined) break
    const [row, hold, entry] = [target.group.pending(id), scheduler.holdOf(id), target.group.entry(id)]
    if (row === undefined || hold === undefined || entry === undefined) outcome.ack(id, 'deleted')
    else if (deadLetter(outcome, { ...hold, id, deliveries: row.deliveries }, entry)) bytes += entry.bytesOf(1)
    else return ctx.nowMs + (lettersWaitForDisk(delivery) ? SPACE_POLL_MS : DEAD_LETTER_RETRY_MS)
  }
  return 0
}
