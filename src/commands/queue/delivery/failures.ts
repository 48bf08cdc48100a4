// What becomes of a delivery that failed: a retry after the backoff, or a dead letter.

import { ReplyError } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, isMember, jobsOfGroup } from '../../../types/queue/accessors.js'
import { COUNT_MAX } from '../../../types/stream/count.js'
import { LETTER } from '../../../types/queue/jobs/job-record.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { unansweredMark } from '../../../types/queue/scheduler/marks.js'
import { backoffMs } from '../../../types/queue/delivery/group-policy.js'
import { PackedStream } from '../../../types/stream/stream-api.js'
import type { Count, Pending, StreamGroup, WireSlice } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { jobsToChange } from '../jobs/job-store.js'
import { keepInheritedLetterStream } from '../jobs/letter-streams.js'
import { TextRoom } from '../jobs/text-room.js'
import { awaitsCheck, CHECK_POLL_MS } from '../prefix/unchecked.js'
import { attemptErrorOf, deadLetter, deathOf } from './dead-letters.js'
import type { Failure } from './dead-letters.js'
import { limitsConsumers } from '../../stream/groups/disk-limits.js'
import { requireNackRoom } from './disk-limits.js'
import { errorText } from './letter-header.js'
import { PolicyOutcome } from './policy-outcome.js'
import { startOver } from './rewind.js'

/** The values of `dead.reason`. */
export type Reason = 'timeout' | 'nack' | 'fatal' | 'consumer-expired' | 'max-deliveries'

const RETRY_ERROR_BYTES_MAX = 160
const BAD_NUMBER = 'ERR DELIVERY must be a positive integer'

/** The value of the option DELIVERY. @throws ReplyError */
export function takeDeliveryNumber(a: Args): Count {
  const number = a.int64(BAD_NUMBER)
  if (number < 1) throw new ReplyError(BAD_NUMBER)
  return number
}

export function failureOf({ id, deliveries, ownerName }: Pending, reason: Reason): Failure {
  return { id, deliveries, consumer: ownerName, reason }
}

/** @param delayMs replaces the backoff */
export function fail(outcome: PolicyOutcome, failure: Failure, failedMs: number, delayMs?: number): void {
  const { id, deliveries, reason, error } = failure
  const { group } = outcome.target
  // XNACK DELAY also works on a group that never had a policy.
  const delivery = deliveryOf(group)
  if (delivery?.scheduler.marks.isCancelled(id) === true) return outcome.ack(id)
  if (!group.hasEntry(id)) return outcome.ack(id, 'deleted')
  if (delivery?.isRewound(id) === true && startOver(outcome, id)) return
  const entry = delivery?.router.readsFields === true ? group.entry(id) : undefined
  const retry = (sinceMs: number, waitMs: number): void => {
    const route = entry === undefined ? '' : delivery!.routeOfRetry(entry)
    const kept = retryError(outcome.ctx, error)
    const hold = { queue: Queue.Retry, dueMs: sinceMs + waitMs, waitMs, consumer: '', reason: '', error: kept }
    outcome.withJob(id, { kind: 'failed', error: attemptErrorOf(failure) }, () =>
      outcome.hold(id, deliveries, hold, route),
    )
    markAnswer(outcome, failure)
  }
  if (reason === 'fatal' || delivery?.isExhausted(failure) === true) {
    const { ctx, target } = outcome
    const discards = reason !== 'fatal' && delivery!.policy.exhausted === 'discard'
    // The read that later finds this retry due decides again, under the prefix definitions of that time.
    if (discards && awaitsCheck(ctx, target.key)) return retry(ctx.nowMs, CHECK_POLL_MS)
    return giveUp(outcome, failure, entry ?? group.entry(id)!)
  }
  if (entry !== undefined && !delivery!.router.accepts(entry))
    return outcome.ack(id, 'filtered', { kind: 'cancelled', error: attemptErrorOf(failure) })
  retry(failedMs, delayMs ?? backoffMs(delivery?.policy ?? {}, id, Number(deliveries), failedMs))
}

/** The job is dead from now on, even if its letter has to wait. */
function giveUp(outcome: PolicyOutcome, failure: Failure, entry: WireSlice): void {
  const { ctx, target } = outcome
  const { id, deliveries, consumer, reason } = failure
  const hasClaim = jobsOfGroup(target.stream, target.group) !== undefined
  const error = hasClaim && failure.error ? new TextRoom(ctx).cut(failure.error) : failure.error
  if (deadLetter(outcome, { ...failure, error }, entry))
    return keepInheritedLetterStream(ctx, jobsToChange(ctx, target.key, target.stream, target.group))
  // It leaves its lane, so that a target that refuses does not stall the source.
  const hold = { queue: Queue.Dead, dueMs: 0, consumer, reason, error }
  outcome.withJob(id, deathOf(failure, LETTER.WAITS), () => outcome.hold(id, deliveries, hold, ''))
  outcome.count('dead-letter-failures')
}

/** What a retry keeps of the error, for an operator to see. A full disk has no room for it. */
function retryError(ctx: CommandContext, error: string | undefined): string | undefined {
  if (!error || limitsConsumers(ctx)) return undefined
  return error.length <= RETRY_ERROR_BYTES_MAX ? error : errorText(Buffer.from(error, 'latin1'), RETRY_ERROR_BYTES_MAX)
}

/** Records, for the retry, whether the worker answered the last delivery that counted as an attempt. */
function markAnswer(outcome: PolicyOutcome, { id, deliveries, reason, isRefunded }: Failure): void {
  if (reason === 'timeout' || reason === 'consumer-expired') outcome.mark(id, unansweredMark(deliveries))
  else if (isRefunded !== true && outcome.delivery.scheduler.marks.of(id) !== undefined) outcome.mark(id, undefined)
}

/** Takes over an entry that was released before the policy was set, or that a tool has loaded. */
export function adopt(outcome: PolicyOutcome, row: Pending): void {
  const { scheduler } = outcome.delivery
  const hold = scheduler.holdOf(row.id)
  if (hold !== undefined) outcome.hold(row.id, row.deliveries, hold, scheduler.routeOf(row.id))
  else fail(outcome, failureOf(row, row.deliveries === COUNT_MAX ? 'fatal' : 'nack'), 0, 0)
}

export interface FailedDelivery {
  readonly id: StreamId
  /** The delivery count that the entry must still have. */
  readonly number: Count
  readonly delayMs: number | undefined
  readonly error: string | undefined
}

/** Fails the deliveries that `consumer` still has, under a policy. Returns their number. */
export function failOwned(
  ctx: CommandContext,
  target: KeyedGroup,
  consumer: string,
  failures: readonly FailedDelivery[],
): number {
  const inFlight = ({ id, number }: FailedDelivery): Pending | undefined => {
    const row = target.group.pending(id)
    return row?.owner?.name === consumer && row.deliveries === number ? row : undefined
  }
  requireNackRoom(ctx, () => failures.flatMap(failure => inFlight(failure) ?? []))
  return PolicyOutcome.record(ctx, target, outcome => {
    let released = 0
    for (const failure of failures) {
      if (inFlight(failure) === undefined) continue
      const { id, number: deliveries, error, delayMs } = failure
      fail(outcome, { id, deliveries, consumer, reason: 'nack', error, isRefunded: false }, ctx.nowMs, delayMs)
      outcome.count('nacked')
      released++
    }
    return released
  })
}

/** Ends entries that a claim or a read must not deliver, because they are cancelled, rewound or at MAXDELIVER. */
export function failExhausted(ctx: CommandContext, target: KeyedGroup, rows: readonly Pending[]): void {
  if (rows.length === 0) return
  PolicyOutcome.record(ctx, target, outcome => {
    for (const { id } of rows) {
      // XCLAIM may name an ID twice.
      const row = target.group.pending(id)
      if (row === undefined || outcome.delivery.scheduler.holdOf(id)?.queue === Queue.Dead) continue
      fail(outcome, failureOf(row, 'max-deliveries'), ctx.nowMs)
    }
  })
}

/** After entries have left the PEL: readers may be waiting for room, an ORDERBY value or a redriven entry's ID. */
export function wakeLimitedReaders(ctx: CommandContext, key: string, group: StreamGroup): void {
  // Cheaper than opening the policy of a packed group.
  if (group.stream instanceof PackedStream && isMember(group.stream)) return ctx.wake(key)
  const delivery = deliveryOf(group)
  if (delivery === undefined) return
  const { policy, record, scheduler } = delivery
  const isLimited =
    (policy.maxPending ?? policy.orderBy ?? policy.maxPendingPer) !== undefined || scheduler.limits.count > 0
  if (isLimited || (record.counter('redriven') > 0 && group.hasNew())) ctx.wake(key)
}
