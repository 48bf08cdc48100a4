// A blocked XREADGROUP. All its IDs are '>', since a history read never waits. It replies with the first stream that
// has something to deliver.

import { replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import type { Reply } from '../../../resp/reply.js'
import type { CommandContext, SharedResult, Wait } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { streamIfAny } from '../lookup.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import type { FoundGroup } from '../target.js'
import { hasClaimable, nextClaimMs } from './claim-read.js'
import { limitsConsumers, requireNothingWithheld } from './disk-limits.js'
import { planNew } from './read-plans.js'
import { deliverOnly, serveRead } from './serve-read.js'
import { wokenDelivery } from './woken-delivery.js'

export class ReadGroupWait implements Wait {
  readonly kind = 'stream'
  readonly keys: readonly string[]
  readonly timeoutMs: number
  readonly clearsShared = true
  exclusive = true
  retryMs: number | undefined
  #pool: string | undefined = undefined
  #isExtended: boolean
  /** With several keys: when the earliest of those that were served since the first key is due, in Unix ms. */
  #roundDueMs = Infinity
  /** The place of the key that continues that round. */
  #roundAt = 0
  #dueMs = Infinity

  constructor(
    readonly options: ReadOptions,
    ctx: CommandContext,
    targets: readonly FoundGroup[],
  ) {
    this.keys = options.keys.length === 1 ? options.keys : [...new Set(options.keys)]
    this.timeoutMs = options.blockMs
    this.#isExtended = targets.some(({ group }) => group.extension !== undefined)
    if (this.#isExtended || options.claimIdleMs !== undefined) for (const key of this.keys) this.#lookAhead(ctx, key)
  }

  get pool(): string {
    const { noAck, claimIdleMs, group } = this.options
    return (this.#pool ??= `${noAck} ${claimIdleMs} ${group}`)
  }

  get reader(): ReadOptions {
    return this.options
  }

  serve(ctx: CommandContext, key: string, shared?: SharedResult): boolean {
    const { options } = this
    const last = shared?.value
    if (shared !== undefined) shared.value = undefined
    const stream = withRoom(ctx, key, streamIfAny(ctx, key), options.consumer.length)
    const group = stream?.group(options.group)
    if (stream === undefined || group === undefined) {
      const hasOtherType = stream === undefined && ctx.db.peek(key) !== undefined
      ctx.reply.error(hasOtherType ? replyErrors.wrongType : streamErrors.noGroupInRead(key, options.group))
      return true
    }
    const target = { key, stream, group, id: ID_NEW }
    const woken = shared && wokenDelivery(ctx, options, target, last)
    if (woken !== undefined) {
      shared!.value = woken
      return deliverOnly(ctx, planNew(ctx, options, target, options.count, woken.runs))
    }
    const hasWork =
      extensionOf(stream)?.canProgress(ctx, group, options) ??
      ((options.claimIdleMs !== undefined && hasClaimable(ctx, group, options.claimIdleMs)) || group.hasNew())
    if (hasWork && serveRead(ctx, options, [target]) !== 'nothing') return true
    requireNothingWithheld(ctx, group, options)
    this.exclusive = !limitsConsumers(ctx)
    this.#isExtended ||= group.extension !== undefined
    this.#lookAhead(ctx, key)
    return false
  }

  /**
   * When to look again: as soon as a retry is due or, with CLAIM, a pending entry may be idle long enough. Only the key
   * that was served is asked, so the time can move later only once all keys were served in turn, as a timer does.
   */
  #lookAhead(ctx: CommandContext, key: string): void {
    if (this.options.claimIdleMs === undefined && !this.#isExtended) return
    const { nowMs } = ctx
    const dueMs = nowMs + this.#pollMs(ctx, key)
    if (key === this.keys[0]) [this.#roundAt, this.#roundDueMs] = [0, Infinity]
    if (key === this.keys[this.#roundAt]) this.#roundAt++
    this.#roundDueMs = Math.min(this.#roundDueMs, dueMs)
    // The last term covers a clock that has stepped back.
    const earlierMs = Math.min(this.#dueMs, dueMs, nowMs + (this.retryMs ?? Infinity))
    this.#dueMs = this.#roundAt === this.keys.length ? this.#roundDueMs : earlierMs
    this.retryMs = this.#dueMs === Infinity ? undefined : Math.max(this.#dueMs - nowMs, 1)
  }

  #pollMs(ctx: CommandContext, key: string): number {
    const { claimIdleMs, group: name } = this.options
    const stream = streamIfAny(ctx, key)
    const group = stream?.group(name)
    const claimMs = claimIdleMs === undefined ? Infinity : nextClaimMs(group, ctx.nowMs, claimIdleMs)
    return (group && extensionOf(stream)?.nextPollMs(ctx, group, this.options, claimMs)) ?? claimMs
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}
