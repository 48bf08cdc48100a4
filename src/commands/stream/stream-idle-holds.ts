// What keeps an idle stream beyond its IDLETTL, because deleting the stream would lose it: a pause, and the way back
// for dead letters.

import { unlessCorrupt } from '../../base/errors.js'
import { PAUSED_UNTIL } from '../../types/stream/delivery/group-delivery.js'
import type { GroupDelivery } from '../../types/stream/delivery/group-delivery.js'
import { inherit, letterTargetOf } from '../../types/stream/prefix/resolve.js'
import { PackedStream } from '../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { originsOf } from './delivery/dead-letters.js'
import { waitingLetters } from './delivery/letter-count.js'
import { profileOf } from './prefix/adoption.js'

const POLL_MS = 1000
/** Nothing tells a stream that its letters were deleted, so it looks again after IDLETTL, within these bounds. */
const LETTERS_POLL_MS_MAX = 3_600_000

/** Unix ms at which to ask again; 0 if nothing keeps the stream now. Reads block. */
export function heldUntilMs(ctx: CommandContext, key: string, stream: StreamValue): number {
  if (stream instanceof PackedStream && stream.policies?.isEmpty === true) return 0
  return ctx.keyspace.rows.misses.suspended(() => {
    for (const group of stream.groups()) {
      const pauseMs = group.delivery === undefined ? 0 : endOfSomePause(ctx, group.delivery)
      if (pauseMs > 0) return pauseMs
      if (hasOwnLetters(ctx, key, stream, group)) {
        return ctx.nowMs + Math.min(Math.max(stream.limits!.idlettl!, POLL_MS), LETTERS_POLL_MS_MAX)
      }
    }
    return 0
  })
}

/** The pause of a prefix is not the stream's, and also holds for a new stream. */
function endOfSomePause({ nowMs, server }: CommandContext, { record, scheduler }: GroupDelivery): number {
  // After a step of the clock, a pause that seems to have ended may be about to be corrected.
  const endOf = (untilMs = 0): number =>
    untilMs > nowMs ? untilMs : server.timers!.steps.hasSkipped(untilMs, nowMs) ? nowMs + POLL_MS : 0
  let endMs = endOf(record.counter(PAUSED_UNTIL))
  for (const { pausedUntil } of scheduler.limits.all()) if ((endMs ||= endOf(pausedUntil)) > 0) break
  return endMs
}

/** Whether letters wait that a prefix group would not find from the key alone. */
function hasOwnLetters(ctx: CommandContext, key: string, stream: StreamValue, group: StreamGroup): boolean {
  const { db } = ctx
  const { delivery } = group
  const target = waitingLetters(delivery) === 0 ? undefined : letterTargetOf(db, key, delivery!.policy)
  if (target === undefined) return false
  const inherited = letterTargetOf(db, key, inherit({}, profileOf(ctx, stream)?.groups.get(group.name)))
  // A former name that is in use belongs to another stream, as after COPY.
  if (target === inherited && originsOf(delivery!).every(origin => db.peek(origin) !== undefined)) return false
  const entry = db.peek(target)
  return (
    entry?.type === 'stream' &&
    (entry.quarantined || unlessCorrupt(() => (entry.value as StreamValue).length > 0, true))
  )
}
