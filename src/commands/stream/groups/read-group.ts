// XREADGROUP. Its deliveries and claims are journaled as outcomes, stream by stream.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { equalIds, ID_MAX } from '../../../base/stream-id.js'
import { buffersFit } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import type { GroupConsumer, StreamGroup } from '../../../types/stream/stream-api.js'
import { hasChunks, mayBeCold } from '../../../types/stream/preload.js'
import type { Args } from '../../table/args.js'
import type { CommandContext, SharedResult, Wait } from '../../table/context.js'
import { defineCommand, Flag } from '../../table/spec.js'
import { commandExtension, extensionOf } from '../extension.js'
import type { ReadRules } from '../extension.js'
import { streamAt, streamIfAny, useConsumer, withRoom } from '../lookup.js'
import { closeReplies, EntriesReply, writeStreamReplies } from '../read/replies.js'
import type { StreamReply } from '../read/replies.js'
import type { ReadTarget } from '../target.js'
import {
  isOverdrawn,
  limitsConsumers,
  newEntriesMax,
  requireConsumerRoom,
  requireNothingWithheld,
} from './disk-limits.js'
import { longNumberedReply, NumberedReply } from '../read/numbered-reply.js'
import {
  claim,
  claimable,
  DELIVERY_BYTES,
  DeliveriesReply,
  hasClaimable,
  MemoryBudget,
  nextClaimMs,
} from './claim-read.js'
import { readHistory } from './history.js'
import { ClaimOutcome, journalDelivery, reserveOutcomes } from './outcomes.js'
import { openGroup, preloadRead, waitsForEntries } from './preload.js'
import type { ReadBudget } from '../read/budget.js'
import { longRead } from '../read/read.js'
import { BLOCK_NOT, budgetOf, ID_DOLLAR, ID_LAST, ID_MALFORMED, ID_NEW, parseRead } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { coveredReply, mayTakeSteps, takeStep } from './read-steps.js'
import { fittingRead } from '../read/reply-size.js'
import { TimeSlice } from '../read/time-slice.js'
import type { Request } from '../../../resp/request.js'
import { isShortRead, serveShortRead, wokenDelivery } from './short-read.js'

function parseReadGroup(a: Args): ReadOptions {
  const options = parseRead(a, true)
  for (let i = 0; i < options.ids.length; i++) {
    // Redis keeps '>' as the highest ID, so that one spelled out means the same.
    if (equalIds(options.ids[i], ID_MAX)) options.ids[i] = ID_NEW
  }
  if (options.withDelivery && (options.claimIdleMs !== undefined || options.ids.some(id => id !== ID_NEW))) {
    throw new ReplyError("ERR WITHDELIVERY needs the ID '>' for every stream, and does not go with CLAIM")
  }
  if (options.withAdded && !options.withDelivery) throw new ReplyError('ERR WITHADDED needs WITHDELIVERY')
  if (options.lastAttempts > 0 && (options.ids.length > 1 || options.ids[0] !== ID_NEW)) {
    throw new ReplyError("ERR LASTATTEMPTS needs one stream, and the ID '>'")
  }
  return options
}

/** Options come in any order, and a group or consumer may itself be named STREAMS. */
function locateStreams(request: Request): number[] | undefined {
  let at = 1
  while (at < request.argc && !request.is(at, 'STREAMS')) at += request.is(at, 'GROUP') ? 3 : 1
  const positions: number[] = []
  for (let count = (request.argc - at - 1) >> 1; count > 0; count--) positions.push(++at)
  return positions.length === 0 ? undefined : positions
}

/** @throws ReplyError, in Redis' order of checks, stream by stream */
function targetsOf(ctx: CommandContext, options: ReadOptions): readonly ReadTarget[] {
  if (options.keys.length === 1) return [targetOf(ctx, options, 0)]
  const targets: ReadTarget[] = []
  const { misses } = ctx.keyspace.rows
  if (misses.retrying) misses.gather(options.keys.length, i => void openGroup(ctx.db, options.keys[i], options.group))
  for (let i = 0; i < options.keys.length; i++) targets.push(targetOf(ctx, options, i))
  return rulesOf(targets)?.isolate(ctx, targets) ?? targets
}

function targetOf(ctx: CommandContext, options: ReadOptions, i: number): ReadTarget {
  const key = options.keys[i]
  const id = options.ids[i]
  const stream = withRoom(ctx, key, streamAt(ctx, key), options.consumer.length)
  const group = stream?.group(options.group)
  if (stream === undefined || group === undefined) throw new ReplyError(streamErrors.noGroupInRead(key, options.group))
  if (id === ID_DOLLAR) throw new ReplyError(streamErrors.meaninglessInGroup('$'))
  if (id === ID_LAST) throw new ReplyError(streamErrors.meaninglessInGroup('+'))
  if (id === ID_MALFORMED) throw new ReplyError(streamErrors.invalidId)
  requireConsumerRoom(ctx, group, options.consumer)
  return { key, stream, group, id }
}

/** Undefined if all streams are plain. */
function rulesOf(targets: readonly ReadTarget[]): ReadRules | undefined {
  for (let i = 0; i < targets.length; i++) if (targets[i].stream.isExtended) return commandExtension()!.reads
  return undefined
}

/** Takes what is there for one stream, or undefined when the client may wait for it. */
function take(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  budget: ReadBudget | undefined,
  rules: ReadRules | undefined,
): StreamReply | undefined {
  const { key, group } = target
  if (target.covered !== undefined) {
    ctx.keyspace.rows.misses.disarm()
    return coveredReply(options, target, target.covered)
  }
  reserveOutcomes(ctx, key, options, 0)
  const { consumer, created } = useConsumer(ctx, key, group, options.consumer)
  // A retry from here on would leak the snapshot of a long reply.
  ctx.keyspace.rows.misses.disarm()
  // At once: the consumer stays even if the read fails.
  if (created) ctx.effect('XGROUP', 'CREATECONSUMER', key, options.group, options.consumer)
  let reply: StreamReply | undefined
  if (target.id !== ID_NEW) {
    reply = readHistory(ctx, options, target, consumer, budget)
  } else if (rules?.chooses(ctx, target, options) === true) {
    reply = rules.read(ctx, options, target, consumer, budget)
  } else if (options.claimIdleMs !== undefined) {
    const deliveries = claimAndDeliver(ctx, options, target, consumer, budget)
    if (deliveries.count > 0) reply = deliveries
  } else if (group.hasNew()) {
    const max = Math.min(options.count, newEntriesMax(ctx, group, options))
    if (max === 0) return undefined
    const count = budget === undefined ? max : upcoming(group, max, budget, options.withDelivery ? DELIVERY_BYTES : 0)
    const longReply = options.withDelivery ? longNumberedReply : undefined
    const long =
      budget === undefined ? longRead(ctx, key, target.stream, group.lastDeliveredId, max, longReply) : undefined
    const entries = long === undefined ? deliver(ctx, options, target, consumer, count) : undefined
    if (long !== undefined) group.deliverUnread(consumer, long.count, ctx.nowMs, options.noAck)
    if (!options.noAck) consumer.setActive(ctx.nowMs)
    reply = entries ?? long
    journalDelivery(ctx, key, options, group, entries?.count ?? long!.count)
  }
  return reply
}

function deliver(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  consumer: GroupConsumer,
  max: number,
): EntriesReply {
  const slices = target.group.deliver(consumer, max, ctx.nowMs, options.noAck)
  return options.withDelivery ? new NumberedReply(target.key, slices) : new EntriesReply(target.key, slices)
}

/** How many of the next `max` entries may be delivered. */
export function upcoming(group: StreamGroup, max: number, budget: ReadBudget, extraBytes: number): number {
  let entries = 0
  for (const slice of budget.fitting(group.upcoming(max), extraBytes)) entries += slice.entries
  return entries
}

/** CLAIM: what waits for somebody first, then what is new, COUNT of both together. */
function claimAndDeliver(
  ctx: CommandContext,
  options: ReadOptions,
  { key, group }: ReadTarget,
  consumer: GroupConsumer,
  budget: ReadBudget | undefined,
): DeliveriesReply {
  const query = { nowMs: ctx.nowMs, idleMsMin: options.claimIdleMs!, max: options.count }
  const memory = new MemoryBudget(budget)
  const claimed = claimable(group, query, memory)
  const outcome = new ClaimOutcome(ctx, key, options, claimed.length)
  claim(group, consumer, claimed, ctx.nowMs, outcome)
  if (claimed.length > 0) consumer.setActive(ctx.nowMs)
  outcome.journal(ctx.nowMs, true)
  let rest = memory.isFull ? 0 : Math.min(options.count - claimed.length, newEntriesMax(ctx, group, options))
  if (budget !== undefined) rest = upcoming(group, rest, budget, DELIVERY_BYTES)
  const fresh = rest > 0 ? group.deliver(consumer, rest, ctx.nowMs, options.noAck) : []
  const deliveries = new DeliveriesReply(key, claimed, fresh, ctx.nowMs)
  if (fresh.length > 0 && !options.noAck) consumer.setActive(ctx.nowMs)
  if (fresh.length > 0) journalDelivery(ctx, key, options, group, deliveries.count - claimed.length)
  return deliveries
}

function preloadTargets(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): void {
  ctx.keyspace.rows.misses.gather(targets.length, i => {
    if (targets[i].covered === undefined) preloadRead(targets[i], targets[i].id, options, ctx.nowMs)
  })
}

/** Refuses a read that a full disk leaves with nothing, before the read creates its consumer. @throws ReplyError */
function requireProgress(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): void {
  const getsNothing = ({ group, id, covered }: ReadTarget): boolean =>
    id === ID_NEW &&
    covered === undefined &&
    group.extension === undefined &&
    (newEntriesMax(ctx, group, options) === 0 || !group.hasNew())
  if (options.claimIdleMs !== undefined || !targets.every(getsNothing)) return
  for (const { group } of targets) requireNothingWithheld(ctx, group, options)
}

/** Replies with what is there for all streams. False when there is nothing to reply. */
function serveTargets(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): boolean {
  if (targets.length === 1 && isShortRead(ctx, options, targets[0])) return serveShortRead(ctx, options, targets[0])
  if (options.claimIdleMs !== undefined) options = fittingRead(ctx, options, targets)
  if (targets.length > 1 || mayBeCold(targets[0].stream) || hasChunks(targets[0].stream))
    preloadTargets(ctx, options, targets)
  options = fittingRead(ctx, options, targets)
  const isExtended = rulesOf(targets) !== undefined
  const prepared = isExtended ? commandExtension()!.reads.prepare(ctx, options, targets) : undefined
  const rules = prepared && rulesOf((targets = prepared))
  // The work that was due may have left a stream to the core, which takes more than its extension would.
  if (isExtended) options = fittingRead(ctx, options, targets)
  const replies: StreamReply[] = []
  const budget = budgetOf(options)
  let [i, heldBytes] = [0, 0]
  try {
    for (; i < targets.length; i++) {
      if (budget?.spent === true) break
      // When memory is short, the new entries of the remaining streams wait for the next read.
      const mayWait = targets[i].id === ID_NEW && targets[i].covered === undefined
      if (mayWait && !buffersFit(heldBytes)) continue
      budget?.begin(targets[i].key, ctx.reply.protocol)
      const reply = take(ctx, options, targets[i], budget, rules)
      if (reply === undefined) continue
      replies.push(reply)
      if (i + 1 < targets.length) for (const { from, to } of reply.slices ?? []) heldBytes += to - from
    }
  } catch (error) {
    closeReplies(replies)
    ctx.db.fenceIfTorn(error, targets[i].key)
    throw error
  }
  if (replies.length === 0) return false
  writeStreamReplies(ctx, replies)
  return true
}

function afterNoAck(ctx: CommandContext, targets: readonly ReadTarget[]): void {
  for (const target of targets)
    if (target.id === ID_NEW) extensionOf(target.stream)?.afterAcknowledgement(ctx, target, 0)
}

/** Waits for new entries, all IDs being '>' since history never waits; answers with the first stream that has some. */
class ReadGroupWait implements Wait {
  readonly kind = 'stream'
  readonly keys: readonly string[]
  readonly timeoutMs: number
  readonly pool: string
  readonly clearsShared = true
  exclusive = true
  retryMs: number | undefined
  #isExtended: boolean
  /** With several keys: when the earliest of those that were served since the first key is due, in Unix ms. */
  #roundDueMs = Infinity
  /** The place of the key that continues that round. */
  #roundAt = 0
  #dueMs = Infinity

  constructor(
    readonly options: ReadOptions,
    ctx: CommandContext,
    isExtended: boolean,
  ) {
    this.keys = options.keys.length === 1 ? options.keys : [...new Set(options.keys)]
    this.timeoutMs = options.blockMs
    this.pool = `${options.noAck} ${options.claimIdleMs} ${options.group}`
    this.#isExtended = isExtended
    for (const key of this.keys) this.#lookAhead(ctx, key)
  }

  get reader(): ReadOptions {
    return this.options
  }

  serve(ctx: CommandContext, key: string, shared?: SharedResult): boolean {
    const { options } = this
    const last = shared?.value
    if (shared !== undefined) shared.value = undefined
    const stream = withRoom(ctx, key, streamIfAny(ctx, key), options.consumer.length)
    if (stream === undefined) {
      ctx.reply.error(
        ctx.db.peek(key) === undefined ? streamErrors.noGroupInRead(key, options.group) : replyErrors.wrongType,
      )
      return true
    }
    const group = stream.group(options.group)
    if (group === undefined) {
      ctx.reply.error(streamErrors.noGroupInRead(key, options.group))
      return true
    }
    const target = { key, stream, group, id: ID_NEW }
    const woken = shared && wokenDelivery(ctx, options, target, last)
    if (woken !== undefined) {
      shared!.value = woken
      return serveShortRead(ctx, options, target, woken.runs)
    }
    const rules = extensionOf(stream)?.reads
    const hasWork =
      rules?.chooses(ctx, target, options) === true
        ? rules.canProgress(ctx, group, options)
        : (options.claimIdleMs !== undefined && hasClaimable(ctx, group, options.claimIdleMs)) || group.hasNew()
    if (hasWork && (waitsForEntries(target, ID_NEW, options) || serveTargets(ctx, options, [target]))) return true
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
    const claimMs = claimIdleMs === undefined ? Infinity : nextClaimMs(stream, name, ctx.nowMs, claimIdleMs)
    return (group && extensionOf(stream)?.reads.nextPollMs(ctx, group, this.options, claimMs)) ?? claimMs
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}

export const xreadgroup = defineCommand<ReadOptions>({
  name: 'xreadgroup',
  arity: -7,
  flags: Flag.Write | Flag.Blocking | Flag.MovableKeys | Flag.Delivers,
  categories: ['stream'],
  keys: [
    {
      flags: ['RO', 'access'],
      begin: { keyword: 'STREAMS', startFrom: 4 },
      find: { lastKey: -1, step: 1, limit: 2 },
      locate: locateStreams,
    },
  ],
  group: 'stream',
  since: '5.0.0',
  summary: 'New or pending entries of one or more streams for a consumer of a group; can wait for new ones.',
  complexity: 'O(log N) per stream, then a copy of the bytes of the entries and a record per entry',
  syntax:
    'GROUP group consumer [COUNT count] [MAXCOUNT maxcount:integer] [MAXSIZE maxsize:integer] [BLOCK milliseconds] ' +
    '[CLAIM min-idle-time:integer] [NOACK] [WITHDELIVERY [WITHADDED]] [LASTATTEMPTS slots:integer] [TIMESLICE ms] ' +
    'STREAMS key [key ...] id [id ...]',
  parse: parseReadGroup,
  preload(db, options, nowMs) {
    for (const [i, key] of options.keys.entries()) {
      const found = openGroup(db, key, options.group)
      if (found !== undefined) preloadRead(found, options.ids[i], options, nowMs)
    }
  },
  run(ctx, options) {
    const slice = TimeSlice.begin(ctx, options)
    const found = targetsOf(ctx, options)
    if (ctx.mayBlock && ctx.progress === undefined && isOverdrawn(ctx)) requireProgress(ctx, options, found)
    const targets = mayTakeSteps(ctx, options) ? takeStep(ctx, options, found) : found
    if (targets === undefined) return
    const [first] = targets
    if (targets.length === 1 && first.covered === undefined && waitsForEntries(first, first.id, options)) return
    if (serveTargets(ctx, options, targets)) {
      if (options.noAck) afterNoAck(ctx, targets)
      return slice?.end()
    }
    if (ctx.mayBlock) for (const { group } of targets) requireNothingWithheld(ctx, group, options)
    if (options.blockMs === BLOCK_NOT || !ctx.mayBlock) ctx.reply.nullArray()
    else
      ctx.block(
        new ReadGroupWait(
          options,
          ctx,
          targets.some(({ group }) => group.extension !== undefined),
        ),
      )
  },
})
