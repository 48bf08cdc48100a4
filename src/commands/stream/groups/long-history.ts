// An XREADGROUP whose history is too long for one run. If it only has many cold pages, the steps verify those, and the
// last one is the whole read. If it has many entries, the steps also count their deliveries, and the last one sends
// what the consumer then still owns of them, from a snapshot.

import { CorruptionError, ReplyError, replyErrors } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { formatId, ID_MAX, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { buffersFit, checkedAhead } from '../../../base/working-memory.js'
import type { EntryList, Findings } from '../../../types/stream/entries/entry-reads.js'
import { ownedIds } from '../../../types/stream/id-source.js'
import { ownedFrom } from '../../../types/stream/preload.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { Consumer } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { ReadBudget } from '../read/budget.js'
import { streamedEntries } from '../read/entries-by-id.js'
import { budgetOf, ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { closeReplies, streamedReply, writeStreamReplies } from '../read/replies.js'
import type { StreamReply } from '../read/replies.js'
import { stepEntries, stepRows } from '../steps.js'
import type { ReadTarget } from '../target.js'
import { commit } from './commit.js'
import { findHistory, planRedelivery } from './history.js'
import { targetOf, targetsOf } from './read-targets.js'
import { choose, finishUnacknowledged, GroupRead, isHistory } from './serve-read.js'

/** More IDs take too long to list again in each step. */
const LISTED_MAX = 32_768

/** The consumer's entries in one stream whose deliveries have been counted: `count` of them, up to `last`. */
interface Reread {
  /** Tells the group from one that has replaced it. */
  readonly groupNumber: number
  last: StreamId
  count: number
  isComplete: boolean
  /** By ID, the entries that only the group's extension has. */
  readonly copies: Map<string, Buffer>
}

/** A packed group is too small for steps. */
function isPagedHistory(target: ReadTarget): boolean {
  return isHistory(target) && target.group instanceof ConsumerGroup
}

/** The steps of a read whose histories need some. @throws PageMiss */
export function longHistory(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly ReadTarget[],
): Steps | undefined {
  const histories = ctx.isTopLevel && ctx.mayStream ? targets.filter(isPagedHistory) : []
  const rows = histories.reduce((sum, target) => sum + historyRows(ctx, options, target), 0)
  if (rows > stepEntries(ctx)) return new LongHistory(ctx, options).readInSteps()
  const hasBatches = (target: ReadTarget): boolean => {
    const list = coldList(target, options.consumer, target.id, options.count)
    return list !== undefined && list.countInBatch < list.ids.length
  }
  return rows > 1 && histories.some(hasBatches) ? new LongHistory(ctx, options).readVerified() : undefined
}

/** At least the entries that the read takes from this history. Exact if that decides on steps. */
function historyRows(ctx: CommandContext, options: ReadOptions, { group, id }: ReadTarget): number {
  const consumer = group.consumer(options.consumer) as Consumer | undefined
  const max = Math.min(options.count, options.countMax ?? Infinity, consumer?.pendingCount ?? 0)
  if (max * options.keys.length <= stepEntries(ctx) || max === 0) return max
  const { from, to } = (group as ConsumerGroup).pendingSpan(nextId(id) ?? ID_MAX, ID_MAX, max, consumer)
  return to - from
}

/** The consumer's next `max` entries, if their cold pages may be more than are read together. */
function coldList({ stream, group }: ReadTarget, name: string, after: StreamId, max: number): EntryList | undefined {
  if (!stream.mayBeCold || stream.entryBytes <= (stream.rows.windows?.rangeBytesMax ?? Infinity)) return undefined
  const [consumer, start] = [group.consumer(name), nextId(after)]
  if (consumer === undefined || consumer.pendingCount === 0 || start === undefined) return undefined
  return stream.list(ownedFrom(group, consumer, start, Math.min(max, LISTED_MAX)))
}

class LongHistory {
  /** By the stream's place in the request. */
  readonly #rereads = new Map<number, Reread>()
  #budget: ReadBudget | undefined
  #copiedBytes = 0
  readonly #copiesFit = checkedAhead(buffersFit)

  constructor(
    private readonly ctx: CommandContext,
    private readonly options: ReadOptions,
  ) {
    this.#budget = budgetOf(options)
  }

  *readVerified(): Steps {
    const { ctx, options } = this
    const findings: Findings = new Map()
    const isVerified = (target: ReadTarget): boolean => {
      const list = isHistory(target) ? coldList(target, options.consumer, target.id, options.count) : undefined
      return list === undefined || list.exist(true, findings) !== undefined
    }
    for (let i = 0; i < options.keys.length; i++) while (!(yield* step(() => isVerified(targetOf(ctx, options, i)))));
    yield* step(() => this.#reply({ ...options, findings }))
  }

  *readInSteps(): Steps {
    const { keys, ids } = this.options
    for (let i = 0; i < keys.length && this.#budget?.spent !== true; i++) {
      if (ids[i] === ID_NEW) continue
      this.#budget?.begin(keys[i], this.ctx.reply.protocol)
      while (yield* step(() => this.#rereadSome(i)));
    }
    yield* step(() => this.#reply(this.options))
  }

  /** True while the stream has more. */
  #rereadSome(i: number): boolean {
    const target = targetOf(this.ctx, this.options, i)
    if (!isPagedHistory(target)) return false
    const reread = this.#rereadOf(i, target) ?? newReread(target)
    try {
      this.#redeliver(target, reread)
    } catch (error) {
      // What was counted is sent. The next read meets the error before it counts anything.
      if (!(error instanceof CorruptionError) || reread.count === 0) throw error
      reread.isComplete = true
    }
    this.#rereads.set(i, reread)
    return !reread.isComplete
  }

  #rereadOf(i: number, { group }: ReadTarget): Reread | undefined {
    const reread = this.#rereads.get(i)
    return group instanceof ConsumerGroup && reread?.groupNumber === group.number ? reread : undefined
  }

  #redeliver(target: ReadTarget, reread: Reread): void {
    const { ctx, options } = this
    const { group } = target
    const consumer = group.consumer(options.consumer) as Consumer | undefined
    const [after, count] = [reread.last, options.count - reread.count]
    const rowsMax = coldList(target, options.consumer, after, stepRows(ctx))?.countInBatch || stepRows(ctx)
    // A step that misses a page is repeated, so it spends a copy.
    const budget = this.#budget?.copy()
    const history = findHistory(ctx, target, options.consumer, {
      after,
      count,
      rowsMax,
      hasEarlier: reread.count > 0,
      budget,
    })
    const { rows, ended, cutAt } = history
    const plan = planRedelivery(ctx, options, target, history)
    if (group.extension?.hasPayloads === true) for (const { id } of rows) this.#keepCopy(target, id, reread)
    commit(ctx, plan)
    this.#budget = budget
    // On a full disk an entry that should end may stay with its owner, and the reply must end before it.
    const kept = ended.find(({ id }) => group.pending(id)?.owner === consumer)
    reread.last = kept === undefined ? (cutAt ?? rows.at(-1)?.id ?? after) : previousId(kept.id)!
    reread.count += rows.length
    reread.isComplete = cutAt === undefined || kept !== undefined
  }

  /** @throws ReplyError OOM */
  #keepCopy({ group }: ReadTarget, id: StreamId, { copies }: Reread): void {
    const entry = group.extension!.payloadOf(id)
    if (entry === undefined || copies.has(formatId(id))) return
    if (!this.#copiesFit((this.#copiedBytes += entry.to - entry.from))) throw new ReplyError(replyErrors.noMemory)
    copies.set(formatId(id), Buffer.from(entry.bytes.subarray(entry.from, entry.to)))
  }

  /** The other streams of the request are served as by any read. */
  #reply(options: ReadOptions): void {
    const { ctx } = this
    const targets = targetsOf(ctx, options)
    const own = new Map<ReadTarget, StreamReply>()
    let [served, replies]: [readonly ReadTarget[], readonly StreamReply[]] = [[], []]
    try {
      for (const [i, target] of targets.entries()) {
        const reread = this.#rereadOf(i, target)
        if (reread !== undefined) own.set(target, replyOf(options, target, reread))
      }
      const others = targets.filter(target => !own.has(target))
      if (others.length > 0 && this.#budget?.spent !== true) served = choose(ctx, options, others)
      replies = new GroupRead(ctx, options, this.#budget?.copy()).deliver(served)
    } catch (error) {
      closeReplies([...own.values()])
      throw error
    }
    let next = 0
    const inOrder = targets.flatMap(one => own.get(one) ?? (replies[next]?.key === one.key ? replies[next++] : []))
    writeStreamReplies(ctx, inOrder)
    if (options.noAck) finishUnacknowledged(ctx, served)
  }
}

function newReread({ group, id }: ReadTarget): Reread {
  return { groupNumber: (group as ConsumerGroup).number, last: id, count: 0, isComplete: false, copies: new Map() }
}

/** It holds a snapshot until it is sent or closed. */
function replyOf(options: ReadOptions, target: ReadTarget, { last, count, copies }: Reread): StreamReply {
  const group = target.group as ConsumerGroup
  const consumer = group.consumer(options.consumer)
  if (count === 0 || consumer === undefined || consumer.pendingCount === 0) return streamedReply(target.key, 0)
  const { from, to } = group.pendingSpan(nextId(target.id)!, last, options.count, consumer)
  if (to === from) return streamedReply(target.key, 0)
  return streamedReply(target.key, to - from, streamedEntries(target, ownedIds(consumer.owned(), from, to), copies))
}
