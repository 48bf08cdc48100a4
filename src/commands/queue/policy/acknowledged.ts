// Applies a stream's policies inside the command that acknowledges its entries, so that no timer has to run. Only a
// primary decides to trim. Replay and replicas find the trim among the command's effects.

import { StreamIdList } from '../../../base/stream-id-list.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, limitsOf, policyOf } from '../../../types/queue/accessors.js'
import { groupDueMs, streamDueMs } from '../../../types/queue/policy/due-time.js'
import { hasRetention } from '../../../types/queue/policy/retention.js'
import { mayBeCold, preloadAcks } from '../../../types/stream/preload.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { wakeLimitedReaders } from '../delivery/failures.js'
import { prepareRepeats } from '../delivery/rewind.js'
import { applyJobEvent } from '../jobs/job-events.js'
import type { JobReport } from '../jobs/job-events.js'
import { awaitsCheck } from '../prefix/unchecked.js'
import { queuesOf } from '../queues-of.js'
import { noteUse } from './idle-groups.js'
import { EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES } from './policies.js'
import { trimFinished } from './retention.js'

/** A stream with more entries than this, besides the ones just acknowledged, is trimmed in batches by its timer. */
const OTHER_ENTRIES_MAX = 256
/** A stream with more groups is left to its timer, because a trim must check every group. */
const GROUPS_MAX = 8

/** Does what XACK does, for another command, and journals an XACK. @param reports one for each ID */
export function acknowledgeJobs(
  ctx: CommandContext,
  key: string,
  name: string,
  ids: readonly StreamId[],
  reports?: readonly JobReport[],
): number {
  const stream = streamToWrite(ctx, key)
  const group = stream?.group(name)
  if (stream === undefined || group === undefined) return 0
  noteUse(ctx, { key, stream, group })
  const list = StreamIdList.of(ids)
  if (mayBeCold(stream)) preloadAcks(group, list)
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + name.length + ids.length * ID_ARGUMENT_BYTES)
  const repeat = prepareRepeats(ctx, { key, stream, group }, list)
  const count = applyJobEvent(ctx, { key, stream, group }, ids, { kind: 'done', reports }, () => group.ackAll(list))
  if (count === 0) return 0
  ctx.effect('XACK', key, name, ids.map(formatId))
  repeat?.()
  wakeLimitedReaders(ctx, key, group)
  afterAcknowledgement(ctx, key, stream, group, count)
  return count
}

/**
 * Call as a command's last change to the stream.
 * @param count how many entries the group has just finished; 0 if the caller has not counted them
 */
export function afterAcknowledgement(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  group: StreamGroup,
  count: number,
): void {
  const limits = limitsOf(stream)
  if (limits === undefined || ctx.replaying) return
  const isCheap = stream.length - count <= OTHER_ENTRIES_MAX && stream.groupCount <= GROUPS_MAX && group.holdsBack
  if (isCheap && hasRetention(limits) && stream.length > 0 && mayTrim(ctx, key)) trimFinished(ctx, key, stream, limits)
  // The timer of a packed stream is derived when the command ends.
  if (stream.record !== undefined) return
  stream.rows.attempt.changes.exempt('idle-timer', () => cancelIdleTimers(stream, group, ctx.nowMs))
}

/**
 * Whether the stream's timer could trim it now, without an adoption first. No timer runs inside a transaction or a
 * script, so a trim must not happen there either.
 */
function mayTrim(ctx: CommandContext, key: string): boolean {
  const { db, server } = ctx
  if (!(ctx.isTopLevel || (ctx.isWoken && hasOnlyGroupReaders(ctx, key)))) return false
  if (server.timers?.mayRun !== true || !db.mayChange(key)) return false
  return !queuesOf(db).mayBeOutdated(key) && !awaitsCheck(ctx, key)
}

/** The same write may have woken an XREAD or a follower, whose entries no group keeps for it. */
function hasOnlyGroupReaders(ctx: CommandContext, key: string): boolean {
  for (const { reader } of ctx.waitsOn(key)) if (reader === undefined) return false
  return !ctx.server.followers.has(ctx.db.index, key)
}

/** Cancels the timers of a paged stream and of its group if they have no work left. Reads no pages. */
function cancelIdleTimers(stream: StreamValue, group: StreamGroup, nowMs: number): void {
  const delivery = deliveryOf(group)
  if (delivery?.record.hasTimer === true && group.pendingCount === 0 && !delivery.isIndexed) {
    if (groupDueMs(stream, group, delivery.policy, nowMs) === Infinity) delivery.record.cancelTimer()
  }
  const policy = policyOf(stream)!
  // The trees hold scheduled entries and receipts, whose times only a read could tell.
  if (!policy.hasTimer || policy.trees.some(({ count }) => count > 0)) return
  if (streamDueMs(stream, policy.limits, nowMs, false) === Infinity) policy.cancelTimer()
}
