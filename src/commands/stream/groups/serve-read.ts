// One run of an XREADGROUP, for a new request or a woken one: it plans all streams, commits the plans, and replies.
//
// Invariant: an error never replaces a reply for which entries have been committed. The stream that fails is then left
// out, and the next read meets the error before it takes anything.

import { CorruptionError, ReplyError } from '../../../base/errors.js'
import { buffersFit, checkedAhead } from '../../../base/working-memory.js'
import { hasChunks, mayBeCold } from '../../../types/stream/preload.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { commandExtension, extensionOf } from '../extension.js'
import { budgetOf, ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { closeReplies, EntriesReply, writeStreamCount, writeStreamReplies, writeStreamReply } from '../read/replies.js'
import type { StreamReply } from '../read/replies.js'
import { fittingRead } from '../read/reply-size.js'
import type { ReadTarget } from '../target.js'
import { commit, commitAll } from './commit.js'
import { DeliveryPlan } from './delivery-plan.js'
import type { ChosenTarget } from './delivery-plan.js'
import { DISK_WINDOW, newEntriesMax } from './disk-limits.js'
import { preloadRead, waitsForEntries } from './preload.js'
import { planRead } from './read-plans.js'
import { coveredReply, hasDelivered, mayTakeSteps, takeSteps } from './read-steps.js'
import { isShortRead } from './short-read.js'

/** `later` means that the command runs again, after a fetch or another step. */
export type Served = 'replied' | 'nothing' | 'later'

/** @throws PageMiss, ReplyError, CorruptionError */
export function serveRead(ctx: CommandContext, options: ReadOptions, found: readonly ReadTarget[]): Served {
  const isShort = found.length === 1 && isShortRead(ctx, options, found[0])
  const targets = mayTakeSteps(ctx, options, isShort) ? takeSteps(ctx, options, found) : found
  if (targets === undefined) return 'later'
  const [first] = targets
  const isSingle = targets.length === 1 && first.covered === undefined
  if (isSingle && waitsForEntries(first, first.id, options)) return 'later'
  if (isSingle && isShort) return serveShortRead(ctx, options, first)
  // The count of a read with CLAIM may have to shrink before it is worth fetching anything.
  const wanted = options.claimIdleMs === undefined ? options : fittingRead(ctx, options, targets)
  if (targets.length > 1 || mayBeCold(first.stream) || hasChunks(first.stream)) {
    ctx.keyspace.rows.misses.gather(targets.length, i => {
      if (targets[i].covered === undefined) preloadRead(targets[i], targets[i].id, wanted, ctx.nowMs)
    })
  }
  const [fitting, served] = admit(ctx, wanted, targets)
  const replies = new GroupRead(ctx, fitting).deliver(served)
  if (replies.length === 0) return 'nothing'
  writeStreamReplies(ctx, replies)
  if (options.noAck) {
    for (const target of served)
      if (target.id === ID_NEW) extensionOf(target.stream)?.afterAcknowledgement(ctx, target, 0)
  }
  return 'replied'
}

/** Lets the extension choose, and checks that the reply fits. Returns the read, and the streams that it serves. */
function admit(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly ReadTarget[],
): [ReadOptions, readonly ChosenTarget[]] {
  try {
    const served = targets.some(isExtended) ? commandExtension()!.choose(ctx, options, targets) : targets
    return [fittingRead(ctx, options, served), served]
  } catch (error) {
    if (!targets.some(hasDelivered) || !isRefusal(error)) throw error
    return [options, targets.filter(({ covered }) => covered !== undefined)]
  }
}

function isExtended({ stream }: ReadTarget): boolean {
  return stream.isExtended
}

function isRefusal(error: unknown): boolean {
  return error instanceof CorruptionError || error instanceof ReplyError
}

/** Each server reuses one plan, because a short read is the most frequent command. */
const shortPlans = new WeakMap<CommandContext, DeliveryPlan>()

/** For what isShortRead() accepts. @param runs the entries, if the caller has them */
export function serveShortRead(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  runs?: readonly WireSlice[],
): Served {
  const { count } = options
  const max = count <= DISK_WINDOW ? count : Math.min(count, newEntriesMax(ctx, target.group, options))
  let plan = shortPlans.get(ctx)?.restart(target, options)
  if (plan === undefined) shortPlans.set(ctx, (plan = new DeliveryPlan(target, options)))
  commit(ctx, plan.takeUnread(max, runs))
  const entries = plan.giveUpRuns()
  if (entries.length === 0) return 'nothing'
  writeStreamCount(ctx.reply, 1)
  writeStreamReply(ctx.reply, new EntriesReply(target.key, entries))
  return 'replied'
}

/** Stands in the order of the plans for a stream whose entries earlier steps have committed. */
type Planned = DeliveryPlan | (() => StreamReply | undefined)

class GroupRead {
  readonly #replies: StreamReply[] = []
  /** Those that are not committed yet. */
  #plans: Planned[] = []
  #hasDelivered = false

  constructor(
    private readonly ctx: CommandContext,
    private readonly options: ReadOptions,
  ) {}

  deliver(targets: readonly ChosenTarget[]): readonly StreamReply[] {
    this.#hasDelivered = targets.some(hasDelivered)
    try {
      this.#planAll(targets)
      this.#commitPlans()
      return this.#replies
    } catch (error) {
      closeReplies([...this.#replies, ...this.#plans.flatMap(heldReplyOf)])
      throw error
    }
  }

  #planAll(targets: readonly ChosenTarget[]): void {
    const { ctx, options } = this
    const budget = budgetOf(options)
    const keys = targets.length > 1 ? new Set<string>() : undefined
    const fits = keys && checkedAhead(buffersFit)
    let heldBytes = 0
    for (const target of targets) {
      if (budget?.spent === true) return
      // A stream that is named again is read as its earlier plan leaves it.
      if (keys?.has(target.key) === true) this.#commitPlans()
      keys?.add(target.key)
      const { covered } = target
      if (covered !== undefined) {
        this.#plans.push(() => coveredReply(options, target, covered))
        continue
      }
      // When memory is short, the new entries of the remaining streams wait for the next read.
      if (target.id === ID_NEW && fits?.(heldBytes) === false) continue
      budget?.begin(target.key, ctx.reply.protocol)
      try {
        const plan = planRead(ctx, options, target, budget)
        this.#plans.push(plan)
        const last = plan.next !== undefined || plan.writesElsewhere ? this.#commitPlans() : heldReplyOf(plan)[0]
        if (keys !== undefined) for (const { from, to } of last?.slices ?? []) heldBytes += to - from
      } catch (error) {
        this.#leaveOut(error)
      }
    }
  }

  /** Returns the reply of the last plan. */
  #commitPlans(): StreamReply | undefined {
    let reply: StreamReply | undefined
    const plans = this.#plans.reverse()
    for (let plan; (plan = plans.pop()) !== undefined;) {
      try {
        reply = this.#commit(plan)
        if (reply !== undefined) this.#replies.push(reply)
      } catch (error) {
        reply = void closeReplies(heldReplyOf(plan))
        this.#leaveOut(error)
      }
    }
    return reply
  }

  #commit(planned: Planned): StreamReply | undefined {
    const { ctx } = this
    if (typeof planned === 'function') {
      // A retry would leak the reply's snapshot.
      ctx.keyspace.rows.misses.disarm()
      return planned()
    }
    const { reply, isHistory } = commitAll(ctx, planned)
    this.#hasDelivered ||= reply !== undefined && !isHistory
    return typeof reply === 'function' ? reply() : reply
  }

  #leaveOut(error: unknown): void {
    if (!this.#hasDelivered || !isRefusal(error)) throw error
  }
}

function heldReplyOf(plan: Planned): StreamReply[] {
  return typeof plan === 'object' && typeof plan.reply === 'object' ? [plan.reply] : []
}
