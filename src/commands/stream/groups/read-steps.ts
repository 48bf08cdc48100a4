// An XREADGROUP over more entries than one step, or more new entries than a reply may hold. The steps change the
// groups, one stream after the other, and keep only the range of IDs that they have covered. The last run sends those
// ranges as they are then.
//
// Invariant: a group moves only past entries that have been read and verified, one window at a time.

import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import { compareIds, equalIds, ID_MAX, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ownedIds } from '../../../types/stream/id-source.js'
import { mayBeCold } from '../../../types/stream/preload.js'
import type { Consumer, ConsumerGroup, Stream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { commit } from './commit.js'
import { DeliveryPlan } from './delivery-plan.js'
import { longEntriesReply, streamedReply } from '../read/replies.js'
import type { StreamReply } from '../read/replies.js'
import type { Covered, ReadTarget } from '../target.js'
import { newEntriesMax } from './disk-limits.js'
import { isStreamable, streamedEntries } from '../read/entries-by-id.js'
import { longNumberedReply } from '../read/numbered-reply.js'
import {
  CHANGED_ROW_BYTES,
  identityOf,
  PAGED_ROW_BYTES,
  prefersSteps,
  stepEntries,
  stepRows,
  takesSteps,
} from '../steps.js'
import { findHistory, planRedelivery } from './history.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { isLong, rangeOf } from '../read/read.js'
import { atOnceBytesMax } from '../read/reply-size.js'

/** The entries of a window are in memory together. */
const WINDOW_ENTRIES_MAX = 10_000
const WINDOW_BYTES_MAX = 4 << 20

/** By the stream's place in the request. */
type Progress = (Covered | undefined)[]

/** Whether the read may have steps at all. @param isShort as isShortRead() says */
export function mayTakeSteps(ctx: CommandContext, options: ReadOptions, isShort: boolean): boolean {
  const { count, countMax, sizeMax, claimIdleMs } = options
  if (ctx.progress !== undefined) return true
  return (countMax ?? sizeMax ?? claimIdleMs) === undefined && (isShort ? count > stepEntries(ctx) : ctx.mayContinue)
}

/** Whether steps have committed new entries of this stream. The reply must contain those. */
export function hasDelivered({ id, covered }: ReadTarget): boolean {
  return id === ID_NEW && covered !== undefined && covered.count > 0
}

/**
 * Takes the next step, after which the command must return. If none is left, gives the targets with what the steps
 * have covered. A read that is only too long to hold goes on at once, for as long as its entries are in memory.
 */
export function takeSteps(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly ReadTarget[],
): readonly ReadTarget[] | undefined {
  const isStepped =
    prefersSteps(ctx) || (options.count > stepEntries(ctx) && takesSteps(ctx, heldByOneRun(ctx, options, targets)))
  const step = isStepped ? stepEntries(ctx) : Infinity
  const progress = (ctx.progress ?? []) as Progress
  let hasChanged = false
  for (const [i, target] of targets.entries()) {
    if (progress[i]?.groupId !== identityOf(target.group)) progress[i] = undefined
    const covered = progress[i] ?? begin(ctx, options, target, step)
    if (covered === undefined || covered.left === 0) continue
    // A stream that is named again must wait for its earlier plan.
    if (!isStepped && targets.some(({ key }, k) => k < i && key === target.key && progress[k] === undefined)) continue
    try {
      if (target.id !== ID_NEW) redeliverSome(ctx, options, target, covered)
      else if (options.noAck) verifySome(target, covered)
      else deliverSome(ctx, options, target, covered, { step, hasChanged })
    } catch (error) {
      // What was committed must be sent. The next read meets the error before it takes anything.
      if (!(error instanceof CorruptionError) || ![covered, ...progress].some(one => one?.count)) throw error
      covered.left = 0
    }
    progress[i] = covered
    hasChanged = !options.noAck || targets.some(({ id }, k) => id !== ID_NEW && progress[k] !== undefined)
    if (isStepped || covered.left > 0) return void ctx.continueWith(progress, hasChanged)
  }
  if (progress.every(covered => covered === undefined)) return targets
  return targets.map((target, i) => {
    const covered = progress[i]
    if (covered === undefined || !options.noAck || target.id !== ID_NEW) return { ...target, covered }
    return { ...target, covered: unlessCorrupt(() => passVerified(ctx, options, target, covered), undefined) }
  })
}

/** How many of the next `max` entries a plan may hold. Steps take a longer range of a plain group. */
export function heldEntriesMax(ctx: CommandContext, options: ReadOptions, target: ReadTarget, max: number): number {
  if (!isTooLong(ctx, options, target, max)) return max
  return target.stream.countFitting(nextId(target.group.lastDeliveredId)!, max, atOnceBytesMax(ctx, streamsOf(options)))
}

/** Whether the group's next `count` entries are more than a reply may hold. */
export function isTooLong(
  ctx: CommandContext,
  options: ReadOptions,
  { stream, group }: ReadTarget,
  count: number,
): boolean {
  return isLong(ctx, stream, nextId(group.lastDeliveredId) ?? ID_MAX, count, streamsOf(options))
}

/** Numbered entries are copied, so they get the least share of the replies' memory. */
function streamsOf({ withDelivery, keys }: ReadOptions): number {
  return withDelivery ? Infinity : keys.length
}

/**
 * The bytes that one run would hold for the streams that could be served in steps. A long history of a group with an
 * extension always takes steps: Redis has no such group, so its atomic read is not promised.
 */
function heldByOneRun(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): number {
  let bytes = 0
  for (const target of targets) {
    const { id, group } = target
    const covered = begin(ctx, options, target, stepEntries(ctx))
    if (covered === undefined) continue
    if (id === ID_NEW) {
      bytes += options.noAck ? 0 : covered.left * PAGED_ROW_BYTES
    } else {
      const consumer = group.consumer(options.consumer) as Consumer
      const { from, to } = (group as ConsumerGroup).pendingSpan(nextId(id) ?? ID_MAX, ID_MAX, options.count, consumer)
      bytes +=
        group.extension !== undefined && to - from > stepEntries(ctx) ? Infinity : (to - from) * CHANGED_ROW_BYTES
    }
  }
  return bytes
}

/** Undefined if one run can serve this stream. */
function begin(ctx: CommandContext, options: ReadOptions, target: ReadTarget, step: number): Covered | undefined {
  const { stream, group, id } = target
  const groupId = identityOf(group)
  if (groupId === undefined) return undefined
  if (id !== ID_NEW) {
    const owned = options.count > step ? (group.consumer(options.consumer)?.pendingCount ?? 0) : 0
    return owned > step && isStreamable(target)
      ? { groupId, after: id, last: id, count: 0, left: options.count }
      : undefined
  }
  // Another run may find that the extension chooses other entries, so the extension bounds such a read instead.
  if (group.extension !== undefined) return undefined
  const max = Math.min(options.count, newEntriesMax(ctx, group, options))
  const isStreamed = isTooLong(ctx, options, target, max)
  // A read with NOACK changes no pending entry.
  if (!isStreamed && (options.noAck || Math.min(max, stream.length) <= step)) return undefined
  const after = group.lastDeliveredId
  const left = Math.min(max, stream.countAfter(after))
  return !isStreamed && left <= step ? undefined : { groupId, after, last: after, count: 0, left }
}

/** @param hasChanged this run has committed a plan, so it cannot wait for a page */
function deliverSome(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  covered: Covered,
  { step, hasChanged }: { readonly step: number; hasChanged: boolean },
): void {
  const { group } = target
  const { misses, windows } = ctx.keyspace.rows
  // One reply is one range, so the read ends when somebody else has moved the group.
  const isNext = equalIds(group.lastDeliveredId, covered.last) && group.extension === undefined
  let max = isNext ? Math.min(covered.left, step, newEntriesMax(ctx, group, options)) : 0
  const planNext = (): DeliveryPlan => planWindow(options, target, max)
  const deliverWindow = (): boolean => {
    const plan = hasChanged ? misses.ifResident(planNext) : planNext()
    if (plan === undefined) return false
    commit(ctx, plan)
    hasChanged = true
    covered.last = group.lastDeliveredId
    covered.count += plan.unread
    covered.left = plan.unread === 0 ? 0 : covered.left - plan.unread
    return (max = Math.min(max - plan.unread, covered.left)) > 0
  }
  if (max === 0) covered.left = 0
  else while (windows === undefined ? deliverWindow() : windows.briefly(deliverWindow));
}

/** Entries that a read with NOACK has passed may be trimmed at once, so its steps leave the group where it is. */
function verifySome({ stream }: ReadTarget, covered: Covered): void {
  const unread = stream.countAfter(covered.last)
  let count = Math.min(covered.left, unread)
  if (count > 0 && mayBeCold(stream)) {
    const start = nextId(covered.last)!
    count = windowEntries(stream, start, count)
    covered.last = stream.nextRuns(start, count).at(-1)!.lastId
  } else if (count > 0) covered.last = stream.idAtRank(stream.length - unread + count - 1)
  covered.count += count
  covered.left = count === 0 ? 0 : covered.left - count
}

/** Moves the group past what verifySome() has covered. Undefined if others have left nothing of that. */
function passVerified(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  covered: Covered,
): Covered | undefined {
  const { stream, group } = target
  const after = group.lastDeliveredId
  const unread = stream.countAfter(after)
  const count = unread - stream.countAfter(covered.last)
  if (count <= 0 || compareIds(after, covered.after) < 0 || group.extension !== undefined) return undefined
  // The commit needs the first and the last ID.
  stream.rows.misses.readFirst(2, i => void stream.idAtRank(stream.length - unread + i * (count - 1)))
  commit(ctx, Object.assign(new DeliveryPlan(target, options), { unread: count }))
  return { ...covered, after, count }
}

function windowEntries(stream: Stream, start: StreamId, max: number): number {
  const bytesMax = Math.min(stream.rows.windows?.rangeBytesMax ?? Infinity, WINDOW_BYTES_MAX)
  return stream.countFitting(start, Math.min(max, WINDOW_ENTRIES_MAX), bytesMax)
}

function planWindow(options: ReadOptions, target: ReadTarget, max: number): DeliveryPlan {
  const { stream, group } = target
  const plan = new DeliveryPlan(target, options)
  // What is in memory has been verified.
  if (!mayBeCold(stream))
    return Object.assign(plan, { unread: Math.min(max, stream.countAfter(group.lastDeliveredId)) })
  return plan.takeUnread(windowEntries(stream, nextId(group.lastDeliveredId) ?? ID_MAX, max))
}

function redeliverSome(ctx: CommandContext, options: ReadOptions, target: ReadTarget, covered: Covered): void {
  const { group } = target
  const consumer = group.consumer(options.consumer)
  if (consumer === undefined) return void (covered.left = 0)
  const { last: after, left: count } = covered
  const query = { after, count, rowsMax: stepRows(ctx), hasEarlier: covered.count > 0, budget: undefined }
  const history = findHistory(ctx, target, options.consumer, query)
  commit(ctx, planRedelivery(ctx, options, target, history))
  const { rows, ended, cutAt } = history
  // On a full disk an entry that should end may stay with its owner, and the reply must end before it.
  const kept = ended.find(({ id }) => group.pending(id)?.owner === consumer)
  covered.last = kept === undefined ? (cutAt ?? rows.at(-1)?.id ?? after) : previousId(kept.id)!
  covered.count += rows.length
  covered.left = cutAt === undefined || kept !== undefined ? 0 : count - rows.length
}

/** Undefined if the client may wait for this stream. Nothing that may fail must follow. */
export function coveredReply(
  options: ReadOptions,
  target: ReadTarget,
  { after, last, count }: Covered,
): StreamReply | undefined {
  const { key, id } = target
  const [stream, group] = [target.stream as Stream, target.group as ConsumerGroup]
  if (count === 0) return id === ID_NEW ? undefined : streamedReply(key, 0)
  if (id === ID_NEW) {
    const range = rangeOf(stream, nextId(after)!, last, count, false)
    const replyOf = options.withDelivery ? longNumberedReply : undefined
    return range.to > range.from ? longEntriesReply(key, stream, range, replyOf) : undefined
  }
  const consumer: Consumer | undefined = group.consumer(options.consumer)
  if (consumer === undefined || consumer.pendingCount === 0) return streamedReply(key, 0)
  const { from, to } = group.pendingSpan(nextId(after)!, last, options.count, consumer)
  if (to === from) return streamedReply(key, 0)
  return streamedReply(key, to - from, streamedEntries(target, ownedIds(consumer.owned(), from, to)))
}
