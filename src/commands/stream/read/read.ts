// Ranges of entries: XLEN, XRANGE and XREVRANGE, and the ranges that other reads reply with.

import type { StreamId } from '../../../base/stream-id.js'
import type { Database } from '../../../keyspace/keyspace.js'
import { countEntries } from '../../../types/stream/entries/entry-run.js'
import { preloadRange } from '../../../types/stream/preload.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import type { CommandSpec } from '../../table/spec.js'
import { COUNT_ALL, endAt, startAt, takeCount } from '../arguments.js'
import { streamAt, streamOf } from '../lookup.js'
import { entriesReply, rangeReply, writeEntries, writeReversed } from './replies.js'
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

interface RangeOptions {
  key: string
  start: StreamId
  end: StreamId
  count: number
}

function parseRange(a: Args, reverse: boolean): RangeOptions {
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
  if (!ctx.mayStream) requireRangeFits(ctx, stream, start, end, count, reverse)
  const range = stream.range(start, end, count, reverse ? 'backwards' : 'forwards')
  // A reverse range is written entry by entry, so a longer one would delay other clients.
  if (range.exceeds(atOnceBytesMax(ctx, reverse ? Infinity : 1))) {
    const long = range.open()
    ctx.stream(entriesReply(long, reverse ? writeReversed : undefined))
    return ctx.reply.array(long.count)
  }
  const miss = range.fetch()
  if (miss !== undefined) return stream.rows.misses.suspend(miss)
  const slices = range.read()
  const rest = reverse || slices.length < 2 ? undefined : rangeReply(ctx, '', slices).rest
  if (rest === undefined) return writeEntries(ctx.reply, slices, reverse)
  ctx.stream(rest)
  ctx.reply.array(countEntries(slices))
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
