// Decides whether an idle stream is kept beyond its IDLETTL, because deleting the stream would lose a pause, the
// use of a rate limit, the IDs that detect a resend, or the ability to redrive its dead letters.

import { unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf, jobsOf, policiesOf, policyOf } from '../../../types/queue/accessors.js'
import { PAUSED_UNTIL } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import { inherit, letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import { PackedStream } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { idempotenceDefaults } from '../../stream/write/idempotence.js'
import type { CommandContext } from '../../table/context.js'
import { waitingLetters } from '../delivery/letter-count.js'
import { profileOf } from '../prefix/adoption.js'
import { queuesOf } from '../queues-of.js'

/** Reads cold pages synchronously. */
export function isHeld(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (ctx.keyspace.rows.misses.blocking(() => expectsResend(ctx, stream))) return true
  if (stream instanceof PackedStream && policiesOf(stream)?.isEmpty === true) return false
  const inherited = profileOf(ctx, stream)?.groups
  return ctx.keyspace.rows.misses.blocking(() =>
    stream.groups().some(group => {
      const [delivery, defaults] = [deliveryOf(group), inherited?.get(group.name)]
      if (delivery === undefined) return false
      return hasPause(ctx, delivery) || delivery.lacksTokens(ctx.nowMs) || hasOwnLetters(ctx, key, delivery, defaults)
    }),
  )
}

/** Whether it knows idempotent IDs of XADD or XSCHEDULE, or the replies to commands with a ONCE token. */
function expectsResend(ctx: CommandContext, stream: StreamValue): boolean {
  if (stream.idempotence.figures(ctx.nowMs, idempotenceDefaults(ctx)).ids > 0) return true
  if (stream instanceof PackedStream) return false
  const receiptsMs = new ScheduleReceipts(policyOf(stream)!).nextForgetMs
  return Math.min(receiptsMs, jobsOf(stream)?.receipts.expiryMs ?? Infinity) < Infinity
}

/** Ignores the pause of a prefix, which is not stored in the stream and also applies to a recreated stream. */
function hasPause({ nowMs, server }: CommandContext, { record, scheduler }: GroupDelivery): boolean {
  // After a step of the clock, a pause that seems to have ended may be about to be corrected.
  const lasts = (untilMs = 0): boolean => untilMs > nowMs || server.timers!.steps.hasSkipped(untilMs, nowMs)
  if (lasts(record.counter(PAUSED_UNTIL))) return true
  for (const { pausedUntil } of scheduler.limits.all()) if (lasts(pausedUntil)) return true
  return false
}

/** Whether the group has letters in a dead-letter stream that a recreated group would not inherit from a prefix. */
function hasOwnLetters({ db }: CommandContext, key: string, delivery: GroupDelivery, defaults?: GroupPolicy): boolean {
  const target = waitingLetters(delivery) === 0 ? undefined : letterTargetOf(queuesOf(db), key, delivery.policy)
  if (target === undefined || target === letterTargetOf(queuesOf(db), key, inherit({}, defaults))) return false
  const entry = db.peek(target)
  if (entry?.type !== 'stream') return false
  return entry.quarantined || unlessCorrupt(() => (entry.value as StreamValue).length > 0, true)
}
