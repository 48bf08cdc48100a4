// An XREADGROUP over more entries than one step. The steps change the pending entries, one stream after the other, and
// keep only the range of IDs that they have covered. The last run sends those ranges as they are then.

import { equalIds, ID_MAX, nextId, previousId } from '../../../base/stream-id.js'
import { ownedIds } from '../../../types/stream/id-source.js'
import type { Consumer, ConsumerGroup, Stream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import { useConsumer } from '../lookup.js'
import { LongEntriesReply } from '../read/replies.js'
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
import { findHistory, preloadRedelivery, redeliver, StreamedReply } from './history.js'
import { journalDelivery, reserveOutcomes } from './outcomes.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { rangeOf } from '../read/read.js'

/** By the stream's place in the request. */
type Progress = (Covered | undefined)[]

/** Whether the read may have steps at all. A read with NOACK changes no pending entry. */
export function mayTakeSteps(ctx: CommandContext, options: ReadOptions): boolean {
  const { count, countMax, sizeMax, claimIdleMs } = options
  return ctx.progress !== undefined || (count > stepEntries(ctx) && (countMax ?? sizeMax ?? claimIdleMs) === undefined)
}

/**
 * Takes the next step, after which the command must return. If none is left, gives the targets with what the steps
 * have covered.
 */
export function takeStep(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly ReadTarget[],
): readonly ReadTarget[] | undefined {
  if (!prefersSteps(ctx) && !takesSteps(ctx, heldByOneRun(ctx, options, targets))) return targets
  const progress = (ctx.progress ?? []) as Progress
  for (const [i, target] of targets.entries()) {
    if (progress[i]?.groupId !== identityOf(target.group)) progress[i] = undefined
    const covered = progress[i] ?? begin(ctx, options, target)
    if (covered === undefined || covered.left === 0) continue
    if (target.id === ID_NEW) deliverSome(ctx, options, target, covered)
    else redeliverSome(ctx, options, target, covered)
    progress[i] = covered
    ctx.continueWith(progress)
    return undefined
  }
  if (progress.every(covered => covered === undefined)) return targets
  // The reply waits while too many others are being streamed.
  if (!ctx.mayStream) return void ctx.continueWith(progress)
  return targets.map((target, i) => ({ ...target, covered: progress[i] }))
}

/** The bytes that one run would hold for the streams that could be served in steps. */
function heldByOneRun(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): number {
  let bytes = 0
  for (const target of targets) {
    const { id, group } = target
    const covered = begin(ctx, options, target)
    if (covered === undefined) continue
    if (id === ID_NEW) {
      bytes += covered.left * PAGED_ROW_BYTES
    } else {
      const consumer = group.consumer(options.consumer) as Consumer
      const { from, to } = (group as ConsumerGroup).pendingSpan(nextId(id) ?? ID_MAX, ID_MAX, options.count, consumer)
      bytes += (to - from) * CHANGED_ROW_BYTES
    }
  }
  return bytes
}

/** Undefined if one run can serve this stream. */
function begin(ctx: CommandContext, options: ReadOptions, target: ReadTarget): Covered | undefined {
  const { stream, group, id } = target
  const [step, groupId] = [stepEntries(ctx), identityOf(group)]
  if (groupId === undefined) return undefined
  if (id !== ID_NEW) {
    const owned = group.consumer(options.consumer)?.pendingCount ?? 0
    return owned > step && isStreamable(target)
      ? { groupId, after: id, last: id, count: 0, left: options.count }
      : undefined
  }
  if (options.noAck || stream.length <= step) return undefined
  const after = group.lastDeliveredId
  const left = Math.min(options.count, stream.countAfter(after), newEntriesMax(ctx, group, options))
  return left > step && readsPlainly(ctx, target, options) ? { groupId, after, last: after, count: 0, left } : undefined
}

function readsPlainly(ctx: CommandContext, target: ReadTarget, options: ReadOptions): boolean {
  return extensionOf(target.stream)?.reads.chooses(ctx, target, options) !== true
}

function deliverSome(ctx: CommandContext, options: ReadOptions, target: ReadTarget, covered: Covered): void {
  const { key, group } = target
  extensionOf(target.stream)?.reads.prepare(ctx, options, [target])
  // One reply is one range, so the read ends when somebody else has moved the group.
  const isNext = equalIds(group.lastDeliveredId, covered.last) && readsPlainly(ctx, target, options)
  const max = isNext ? Math.min(covered.left, stepEntries(ctx), newEntriesMax(ctx, group, options)) : 0
  if (max === 0 || !group.hasNew()) return void (covered.left = 0)
  reserveOutcomes(ctx, key, options, 0)
  const { consumer, created } = useConsumer(ctx, key, group, options.consumer)
  ctx.keyspace.rows.misses.disarm()
  if (created) ctx.effect('XGROUP', 'CREATECONSUMER', key, options.group, options.consumer)
  const count = group.deliverUnread(consumer, max, ctx.nowMs, false)
  consumer.setActive(ctx.nowMs)
  journalDelivery(ctx, key, options, group, count)
  covered.last = group.lastDeliveredId
  covered.count += count
  covered.left -= count
}

function redeliverSome(ctx: CommandContext, options: ReadOptions, target: ReadTarget, covered: Covered): void {
  const { key, group } = target
  const consumer = group.consumer(options.consumer)
  if (consumer === undefined) return void (covered.left = 0)
  const { last: after, left: count } = covered
  const query = { after, count, rowsMax: stepRows(ctx), hasEarlier: covered.count > 0, budget: undefined }
  const history = findHistory(target, consumer, query)
  preloadRedelivery(target, history)
  ctx.keyspace.rows.misses.disarm()
  useConsumer(ctx, key, group, options.consumer)
  redeliver(ctx, options, target, consumer, history)
  const { rows, exhausted, cutAt } = history
  // On a full disk an entry without attempts may stay with its owner, and the reply must end before it.
  const kept = exhausted.find(({ id }) => group.pending(id)?.owner === consumer)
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
  if (count === 0) return id === ID_NEW ? undefined : new StreamedReply(key, 0, undefined)
  if (id === ID_NEW) {
    const range = rangeOf(stream, nextId(after)!, last, count, false)
    const replyOf = options.withDelivery ? longNumberedReply : undefined
    return range.to > range.from ? new LongEntriesReply(key, stream, range, replyOf) : undefined
  }
  const consumer: Consumer | undefined = group.consumer(options.consumer)
  if (consumer === undefined || consumer.pendingCount === 0) return new StreamedReply(key, 0, undefined)
  const { from, to } = group.pendingSpan(nextId(after)!, last, options.count, consumer)
  return new StreamedReply(
    key,
    to - from,
    to > from ? streamedEntries(target, ownedIds(consumer.owned(), from, to)) : undefined,
  )
}
