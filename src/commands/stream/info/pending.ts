// XPENDING: what of a group is delivered and not acknowledged.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { WorkingMemory } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import type { LongRead } from '../../../types/long-read.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { Consumer, StreamGroup, Pending } from '../../../types/stream/stream-api.js'
import { writeValue } from '../../shared/reply-fields.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { FilteredReply } from '../../shared/filtered-reply.js'
import { ListedReply, ReadReply } from '../../shared/long-reply.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { groupAt } from '../lookup.js'
import { stepEntries } from '../steps.js'
import { endAt, startAt, takeCount } from '../arguments.js'
import { LISTED_AT_ONCE, LISTED_ROW_BYTES } from './full.js'

interface PendingOptions {
  key: string
  group: string
  summary: boolean
  minIdleMs: number
  start: StreamId
  end: StreamId
  count: number
  consumer: string | undefined
}

const ARGC_SUMMARY = 3
const ARGC_RANGE_MIN = 6
const ARGC_IDLE_MIN = 8
const ARGC_MAX = 9

function parsePending(a: Args): PendingOptions {
  const argc = a.request.argc
  const options: PendingOptions = {
    key: a.key(),
    group: a.text(),
    summary: argc === ARGC_SUMMARY,
    minIdleMs: 0,
    start: ID_MIN,
    end: ID_MAX,
    count: 0,
    consumer: undefined,
  }
  if (options.summary) return options
  if (argc < ARGC_RANGE_MIN || argc > ARGC_MAX) throw new ReplyError(replyErrors.syntax)
  if (a.take('IDLE')) {
    options.minIdleMs = a.integer()
    if (argc < ARGC_IDLE_MIN) throw new ReplyError(replyErrors.syntax)
  }
  const startIndex = a.at
  a.at += 2
  options.count = takeCount(a)
  options.start = startAt(a.request, startIndex)
  options.end = endAt(a.request, startIndex + 1)
  if (a.remaining > 0) options.consumer = a.text()
  return options
}

function writeSummary(ctx: CommandContext, group: StreamGroup): void {
  const { reply } = ctx
  const first = group.firstPendingId()
  const last = group.lastPendingId()
  reply.array(4)
  reply.integer(group.pendingCount)
  if (first === undefined || last === undefined) {
    reply.nullBulk()
    reply.nullBulk()
    reply.nullArray()
    return
  }
  reply.streamId(first)
  reply.streamId(last)
  // As they are now: together they make up the count.
  const owners = group.owners().map(({ name, pendingCount }) => [name, String(pendingCount)])
  reply.array(owners.length)
  if (owners.length > LISTED_AT_ONCE && ctx.mayStream) return ctx.stream(new ListedReply(owners, writeValue))
  for (const owner of owners) writeValue(reply, owner)
}

function writeRows(ctx: CommandContext, group: StreamGroup, options: PendingOptions): void {
  const { start, end, count, minIdleMs } = options
  const { reply, nowMs } = ctx
  const owner = options.consumer === undefined ? undefined : group.consumer(options.consumer)
  if (count === 0 || group.pendingCount === 0 || (options.consumer !== undefined && owner === undefined)) {
    return reply.array(0)
  }
  const most = Math.min(count, owner?.pendingCount ?? group.pendingCount)
  if (most === 0) return reply.array(0)
  const isPaged = ctx.mayStream && group instanceof ConsumerGroup
  const mayStream = most > LISTED_AT_ONCE && isPaged
  if (mayStream && minIdleMs <= 0) {
    const { from, to } = group.pendingSpan(start, end, count, owner as Consumer | undefined)
    if (to - from > LISTED_AT_ONCE) {
      reply.array(to - from)
      const read = group.pendingRead(to - from, owner as Consumer | undefined, from)
      return ctx.stream(new ReadReply(read, out => row => writeRow(out, row, nowMs)))
    }
  }
  const rows: Pending[] = []
  const memory = new WorkingMemory()
  const heldMax = mayStream ? stepEntries(ctx) : Infinity
  // A search among the entries of one consumer would take as long as the consumer has entries.
  const isAmongAll = minIdleMs > 0 && isPaged && owner !== undefined && owner.pendingCount > LISTED_AT_ONCE
  const range =
    minIdleMs > 0
      ? group.pendingIdleRange(start, end, nowMs - minIdleMs, isAmongAll ? undefined : owner)
      : group.pendingRange(start, end, owner)
  let others = 0
  for (const row of range) {
    const isOthers = isAmongAll && row.owner !== owner
    if (isOthers ? ++others > LISTED_AT_ONCE : minIdleMs > 0 && rows.length >= heldMax)
      return streamIdle(ctx, group as ConsumerGroup, options, owner as Consumer | undefined)
    if (isOthers) continue
    memory.charge(LISTED_ROW_BYTES)
    if (rows.push(row) === count) break
  }
  reply.array(rows.length)
  if (mayStream && rows.length > LISTED_AT_ONCE)
    return ctx.stream(new ListedReply(rows, (out, row) => writeRow(out, row, nowMs)))
  for (const row of rows) writeRow(reply, row, nowMs)
}

/** For more idle entries than a command may hold, or may pass over. */
function streamIdle(
  ctx: CommandContext,
  group: ConsumerGroup,
  options: PendingOptions,
  owner: Consumer | undefined,
): void {
  const { start, end, count, minIdleMs } = options
  const { nowMs } = ctx
  const { from, to } = group.pendingSpan(start, end, Infinity, owner)
  if (from === to) return ctx.reply.array(0)
  const read = (): LongRead<(row: Pending) => void> => group.pendingRead(to - from, owner, from)
  const isIdle = (row: Pending): boolean => row.isIdle(nowMs, minIdleMs)
  ctx.stream(new FilteredReply(read, isIdle, count, (reply, row) => writeRow(reply, row, nowMs)))
}

function writeRow(reply: Reply, row: Pending, nowMs: number): void {
  reply.array(4)
  reply.streamId(row.id)
  reply.latin1(row.ownerName)
  reply.integer(row.idleMs(nowMs))
  reply.integer(row.deliveries)
}

export const xpending = defineStreamCommand<PendingOptions>({
  name: 'xpending',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'Pending entries of a group: a summary, or the entries of a range, with owner, idle time and deliveries.',
  complexity: 'O(log N) to find the start, then O(1) per entry; O(C) in the owners for the summary',
  tips: ['nondeterministic_output'],
  parse: parsePending,
  run(ctx, options) {
    const { group } = groupAt(ctx, options.key, options.group)
    if (options.summary) writeSummary(ctx, group)
    else writeRows(ctx, group, options)
  },
})
