// Ranges of entries: XLEN, XRANGE and XREVRANGE, and the ranges that other reads reply with.

import { nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Database } from '../../../keyspace/keyspace.js'
import { preloadRange } from '../../../types/stream/preload.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { LONG_REPLY_BYTES } from '../../shared/long-reply.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import type { CommandSpec } from '../../table/spec.js'
import { COUNT_ALL, endAt, startAt, takeCount } from '../arguments.js'
import { streamAt, streamOf } from '../lookup.js'
import { entriesReply, writeEntries, rangeReply } from './replies.js'
import type { RankRange } from './replies.js'
import { atOnceBytesMax, requireRangeFits } from './reply-size.js'

export const xlen = defineStreamCommand<string>({
  name: 'xlen',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1),
  summary: 'Number of entries in a stream.',
  complexity: 'O(1)',
  parse: a => a.key(),
  run(ctx, key) {
    const stream = streamAt(ctx, key)
    ctx.reply.integer(stream === undefined ? 0 : stream.length)
  },
})

/** Whether the first `count` entries from `start` on are sent as the client takes them. */
export function isLong(
  ctx: CommandContext,
  stream: StreamValue,
  start: StreamId,
  count: number,
  streams = Infinity,
): stream is Stream {
  if (stream.entryBytes <= LONG_REPLY_BYTES || !ctx.mayStream || !(stream instanceof Stream)) return false
  // One entry is in memory whole either way, so it is worth streaming only where many are that large.
  if (count === 1 && stream.entryBytes <= LONG_REPLY_BYTES * stream.length) return false
  return stream.bytesFrom(start, count) > atOnceBytesMax(ctx, streams)
}

/** Ranks of the first `count` entries of [start, end], of the last ones with `reverse`. */
export function rangeOf(
  stream: StreamValue,
  start: StreamId,
  end: StreamId,
  count: number,
  reverse: boolean,
): RankRange {
  const afterEnd = nextId(end)
  if (afterEnd !== undefined) stream.rows.misses.gather(2, i => void stream.rank(i === 0 ? start : afterEnd))
  const from = stream.rank(start)
  const to = Math.max(from, afterEnd === undefined ? stream.length : stream.rank(afterEnd))
  return reverse ? { from: Math.max(from, to - count), to } : { from, to: Math.min(to, from + count) }
}

function parseRange(a: Args, reverse: boolean) {
  const key = a.key()
  const start = startAt(a.request, reverse ? a.at + 1 : a.at)
  const end = endAt(a.request, reverse ? a.at : a.at + 1)
  a.at += 2
  let count = COUNT_ALL
  while (a.remaining > 1 && a.take('COUNT')) count = takeCount(a)
  a.end()
  return { key, start, end, count }
}

/** Writes up to `count` entries as an array. Call last: it may stream the reply or suspend the command. */
export function replyRange(
  ctx: CommandContext,
  stream: StreamValue,
  { start, end }: { readonly start: StreamId; readonly end: StreamId },
  count: number,
  reverse = false,
): void {
  if (!ctx.mayStream) requireRangeFits(stream, start, end, count, reverse)
  // A reverse range is written entry by entry, so a longer one would delay other clients.
  const bytesMax = atOnceBytesMax(ctx, reverse ? Infinity : 1)
  const found = stream.readRange({ start, end, count, reverse, bytesMax })
  if (Array.isArray(found)) {
    const forwards = reverse || found.length < 2 ? undefined : rangeReply(ctx, '', found)
    if (forwards?.rest === undefined) return writeEntries(ctx.reply, found, reverse)
    forwards.write(ctx.reply)
    return ctx.stream(forwards.rest)
  }
  if (found !== undefined) return stream.rows.misses.suspend(found)
  const range = rangeOf(stream, start, end, count, reverse)
  ctx.reply.array(range.to - range.from)
  if (range.to > range.from) ctx.stream(entriesReply(stream as Stream, range, reverse))
}

export function preloadRangeOf(db: Database, key: string, start: StreamId, end: StreamId, count: number): void {
  const stream = streamOf(db.findEvenExpired(key))
  if (stream !== undefined) preloadRange(stream, start, end, count)
}

function rangeCommand(name: string, summary: string, reverse: boolean): CommandSpec<never> {
  return defineStreamCommand({
    name,
    arity: -4,
    flags: Flag.ReadOnly,
    keys: keysAt(['RO', 'access'], 1),
    summary,
    complexity: 'O(log N) to find the start, then a copy of the bytes of the entries',
    parse: a => parseRange(a, reverse),
    preload: (db, { key, start, end, count }) => preloadRangeOf(db, key, start, end, reverse ? -count : count),
    run(ctx, options) {
      const stream = streamAt(ctx, options.key)
      if (stream === undefined) return ctx.reply.array(0)
      if (options.count === 0) return ctx.reply.nullArray()
      replyRange(ctx, stream, options, options.count, reverse)
    },
  })
}

export const xrange = rangeCommand('xrange', 'Entries between two IDs, ascending.', false)
export const xrevrange = rangeCommand(
  'xrevrange',
  'Entries between two IDs, descending; the higher ID comes first.',
  true,
)
