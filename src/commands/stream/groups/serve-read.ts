// One run of an XREADGROUP, for a new request or a woken one: it plans its streams, commits the plans, and replies.
//
// Invariant: an error never replaces a reply for which entries have been committed. The stream that fails is then left
// out, and the next read meets the error before it takes anything.

import { CorruptionError, ReplyError } from '../../../base/errors.js'
import { addCosts, NO_COST } from '../../../base/read-cost.js'
import type { CommandContext } from '../../table/context.js'
import { commandExtension, extensionOf } from '../extension.js'
import { budgetOf, ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { bytesIn, closeReplies, writeOnlyReply, writeStreamReplies } from '../read/replies.js'
import type { StreamReply } from '../read/replies.js'
import { requireReadFits } from '../read/reply-size.js'
import type { ReadTarget } from '../target.js'
import { commitAll } from './commit.js'
import { deliveredBytesMax, recordBytesOf, shareOf } from './delivery-bound.js'
import type { ChosenTarget, DeliveryPlan } from './delivery-plan.js'
import { fetchUnread, preloadRead } from './preload.js'
import { planRead } from './read-plans.js'

/** A suspended read runs again after a fetch. */
export type Served = 'replied' | 'nothing' | 'suspended'

/** @throws PageMiss, ReplyError, CorruptionError */
export function serveRead(ctx: CommandContext, options: ReadOptions, found: readonly ReadTarget[]): Served {
  const fetched = found.length === 1 ? fetchUnread(found[0], options) : undefined
  if (fetched === 'suspended') return fetched
  const targets = choose(ctx, options, found)
  if (targets.length === 1) {
    const budget = budgetOf(options)
    budget?.begin(targets[0].key, ctx.reply.protocol)
    // An extension may have changed the stream since.
    const known = found[0].stream.isExtended ? undefined : fetched
    if (!deliverOnly(ctx, planRead(ctx, options, targets[0], budget, deliveredBytesMax(ctx), known))) return 'nothing'
  } else {
    const replies = new GroupRead(ctx, options).deliver(targets)
    if (replies.length === 0) return 'nothing'
    writeStreamReplies(ctx, replies)
  }
  if (options.noAck) finishUnacknowledged(ctx, targets)
  return 'replied'
}

/** Fetches what the plans need, and lets the extension choose. Returns the streams to serve. */
export function choose(
  ctx: CommandContext,
  options: ReadOptions,
  found: readonly ReadTarget[],
): readonly ChosenTarget[] {
  const [{ stream, id }] = found
  const isPlain = found.length === 1 && !stream.isExtended
  // The plan of one stream's new entries fetches them all together anyway.
  if (!isPlain || id !== ID_NEW || options.claimIdleMs !== undefined) preloadAll(ctx, options, found)
  const targets = !isPlain && found.some(isExtended) ? commandExtension()!.choose(ctx, options, found) : found
  if (deliveredBytesMax(ctx) === Infinity) requireReadFits(ctx, options, targets)
  else if (found.length > 1 || id !== ID_NEW) requireReadFits(ctx, options, targets.filter(isHistory))
  return targets
}

function preloadAll(ctx: CommandContext, options: ReadOptions, found: readonly ReadTarget[]): void {
  if (found.length === 1 && !found[0].stream.mayBeCold) return
  ctx.keyspace.rows.misses.gather(found.length, i => preloadRead(found[i], found[i].id, options, ctx.nowMs))
}

function isExtended({ stream }: ReadTarget): boolean {
  return stream.isExtended
}

export function isHistory({ id }: ReadTarget): boolean {
  return id !== ID_NEW
}

/** After the reply of a read with NOACK. */
export function finishUnacknowledged(ctx: CommandContext, targets: readonly ReadTarget[]): void {
  for (const target of targets) if (!isHistory(target)) extensionOf(target.stream)?.afterAcknowledgement(ctx, target, 0)
}

/** Commits the plan of a read's only stream, and writes the reply if there is one. */
export function deliverOnly(ctx: CommandContext, plan: DeliveryPlan): boolean {
  let reply: StreamReply | undefined
  try {
    if (typeof plan.reply === 'object') reserveFor(ctx, plan.reply)
    reply = commitAll(ctx, plan).takeReply()
  } catch (error) {
    closeReplies(heldReplyOf(plan))
    throw error
  }
  if (reply !== undefined) writeOnlyReply(ctx, reply)
  return reply !== undefined
}

/** A read of several streams. */
export class GroupRead {
  readonly #replies: StreamReply[] = []
  /** Those that are not committed yet. */
  #plans: DeliveryPlan[] = []
  #hasDelivered = false

  constructor(
    private readonly ctx: CommandContext,
    private readonly options: ReadOptions,
    private readonly budget = budgetOf(options),
  ) {}

  deliver(targets: readonly ChosenTarget[]): readonly StreamReply[] {
    try {
      this.#planAll(targets)
      reserveForAll(this.ctx, this.#plans.flatMap(heldReplyOf))
      this.#commitPlans()
      return this.#replies
    } catch (error) {
      closeReplies([...this.#replies, ...this.#plans.flatMap(heldReplyOf)])
      throw error
    }
  }

  #planAll(targets: readonly ChosenTarget[]): void {
    const { ctx, options, budget } = this
    const keys = new Set<string>()
    let leftBytes = deliveredBytesMax(ctx)
    const shareBytes = shareOf(options, targets, leftBytes)
    for (const target of targets) {
      if (budget?.spent === true) return
      if (leftBytes <= 0 && !isHistory(target)) continue
      // A stream that is named again is read as its earlier plan leaves it.
      if (keys.has(target.key)) this.#commitPlans()
      keys.add(target.key)
      budget?.begin(target.key, ctx.reply.protocol)
      try {
        const plan = planRead(ctx, options, target, budget, Math.min(shareBytes, leftBytes))
        this.#plans.push(plan)
        const { runs, unread, claims } = plan
        const last = plan.next !== undefined || plan.writesElsewhere ? this.#commitPlans() : heldReplyOf(plan)[0]
        if (isHistory(target)) continue
        leftBytes -= bytesIn(last?.slices ?? runs) + (unread + claims.length) * recordBytesOf(options)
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
        const last = commitAll(this.ctx, plan)
        this.#hasDelivered ||= last.reply !== undefined && !last.isHistory
        reply = last.takeReply()
        if (reply !== undefined) this.#replies.push(reply)
      } catch (error) {
        reply = void closeReplies(heldReplyOf(plan))
        this.#leaveOut(error)
      }
    }
    return reply
  }

  #leaveOut(error: unknown): void {
    if (!this.#hasDelivered || !(error instanceof CorruptionError || error instanceof ReplyError)) throw error
  }
}

/** Gets the memory that the reply takes from the commit on. A history has got that already. @throws PageMiss */
function reserveFor(ctx: CommandContext, { rest, slices }: StreamReply): void {
  if (rest !== undefined) ctx.reserveSnapshot(rest.cost)
  else if (slices !== undefined) ctx.reserveReply(bytesIn(slices))
}

function reserveForAll(ctx: CommandContext, replies: readonly StreamReply[]): void {
  ctx.reserveSnapshot(replies.reduce((sum, { rest }) => (rest === undefined ? sum : addCosts(sum, rest.cost)), NO_COST))
  ctx.reserveReply(
    replies.reduce((sum, { rest, slices = [] }) => (rest === undefined ? sum + bytesIn(slices) : sum), 0),
  )
}

function heldReplyOf({ reply }: DeliveryPlan): StreamReply[] {
  return typeof reply === 'object' ? [reply] : []
}
