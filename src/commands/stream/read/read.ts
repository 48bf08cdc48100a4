// XLEN, XRANGE, XREVRANGE and XREAD.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, equalIds, ID_MAX, ID_MIN, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Database } from '../../../keyspace/keyspace.js'
import type { Reply } from '../../../resp/reply.js'
import { firstIdOf } from '../../../types/stream/entries/entry-run.js'
import { preloadRange } from '../../../types/stream/preload.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext, SharedResult, Wait } from '../../table/context.js'
import { LONG_REPLY_BYTES } from '../../shared/long-reply.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { COUNT_ALL, endAt, startAt, takeCount } from '../arguments.js'
import { streamAt, streamIfAny } from '../lookup.js'
import type { ReadBudget } from './budget.js'
import { BLOCK_NOT, budgetOf, ID_DOLLAR, ID_LAST, ID_MALFORMED, ID_NEW, parseRead } from './options.js'
import type { ReadOptions } from './options.js'
import {
  closeReplies,
  entriesReply,
  EntriesReply,
  LongEntriesReply,
  writeEntries,
  writeStreamReplies,
} from './replies.js'
import type { RankRange, StreamReply } from './replies.js'
import { requireRangeFits, requireReadFits } from './reply-size.js'

export const xlen = defineCommand<string>({
  name: 'xlen',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  categories: ['stream'],
  keys: keysAt(['RO'], 1),
  group: 'stream',
  since: '5.0.0',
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
  reverse = false,
): stream is Stream {
  if (stream.entryBytes <= LONG_REPLY_BYTES || !ctx.mayStream || !(stream instanceof Stream)) return false
  // One entry is in memory whole either way, so it is worth streaming only where many are that large.
  if (count === 1 && stream.entryBytes <= LONG_REPLY_BYTES * stream.length) return false
  return stream.bytesFrom(start, count, reverse) > LONG_REPLY_BYTES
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

function runRange(ctx: CommandContext, options: RangeOptions, reverse: boolean): void {
  const stream = streamAt(ctx, options.key)
  if (stream === undefined) return ctx.reply.array(0)
  if (options.count === 0) return ctx.reply.nullArray()
  replyRange(ctx, stream, options, options.count, reverse)
}

/** Writes up to `count` entries as an array. Call last: it may stream the reply or suspend the command. */
export function replyRange(
  ctx: CommandContext,
  stream: StreamValue,
  { start, end }: Pick<RangeOptions, 'start' | 'end'>,
  count: number,
  reverse = false,
): void {
  const borrowed = stream.borrowRange(start, end, count, reverse)
  if (Array.isArray(borrowed)) return writeEntries(ctx.reply, borrowed)
  if (borrowed !== undefined) return stream.rows.misses.suspend(borrowed)
  const first = reverse ? end : start
  if (isLong(ctx, stream, first, count, reverse)) {
    const range = rangeOf(stream, start, end, count, reverse)
    if (range.to > range.from && isLong(ctx, stream, first, range.to - range.from, reverse)) {
      ctx.reply.array(range.to - range.from)
      return ctx.stream(entriesReply(stream, range, reverse))
    }
  }
  if (!ctx.mayStream) requireRangeFits(stream, start, end, count, reverse)
  writeEntries(ctx.reply, [...(reverse ? stream.rangeReverse(start, end, count) : stream.range(start, end, count))])
}

function preloadRangeOf(db: Database, key: string, start: StreamId, end: StreamId, count: number): void {
  const entry = db.findEvenExpired(key)
  if (entry?.type === 'stream') preloadRange(entry.value as StreamValue, start, end, count)
}

export const xrange = defineCommand<RangeOptions>({
  name: 'xrange',
  arity: -4,
  flags: Flag.ReadOnly,
  categories: ['stream'],
  keys: keysAt(['RO', 'access'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Entries between two IDs, ascending.',
  complexity: 'O(log N) to find the start, then a copy of the bytes of the entries',
  parse: a => parseRange(a, false),
  preload: (db, { key, start, end, count }) => preloadRangeOf(db, key, start, end, count),
  run: (ctx, options) => runRange(ctx, options, false),
})

export const xrevrange = defineCommand<RangeOptions>({
  name: 'xrevrange',
  arity: -4,
  flags: Flag.ReadOnly,
  categories: ['stream'],
  keys: keysAt(['RO', 'access'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Entries between two IDs, descending; the higher ID comes first.',
  complexity: 'O(log N) to find the start, then a copy of the bytes of the entries',
  parse: a => parseRange(a, true),
  preload: (db, { key, start, end, count }) => preloadRangeOf(db, key, start, end, -count),
  run: (ctx, options) => runRange(ctx, options, true),
})

/** The ID after which a stream is read, now that the stream is known. @throws ReplyError */
function readAfter(stream: StreamValue | undefined, id: StreamId): StreamId {
  if (id === ID_DOLLAR) return stream === undefined ? ID_MIN : stream.lastId
  if (id === ID_NEW) throw new ReplyError(streamErrors.newInRead)
  if (id === ID_MALFORMED) throw new ReplyError(streamErrors.invalidId)
  if (id !== ID_LAST) return id
  const last = stream?.last()
  if (last === undefined) return stream === undefined ? ID_MIN : stream.lastId
  return previousId(firstIdOf(last))!
}

interface ReadSource {
  readonly key: string
  readonly stream: StreamValue | undefined
  readonly after: StreamId
}

/** @throws ReplyError when `id` is none for XREAD */
function sourceOf(key: string, stream: StreamValue | undefined, id: StreamId): ReadSource {
  return { key, stream, after: readAfter(stream, id) }
}

/** Replies with the entries that were found. False when no stream has any. */
function answer(ctx: CommandContext, replies: readonly StreamReply[] | undefined): boolean {
  if (replies === undefined) return true
  if (replies.length > 0) writeStreamReplies(ctx, replies)
  return replies.length > 0
}

/** The entries that are there. Undefined if the command was suspended for them. */
function findEntries(
  ctx: CommandContext,
  sources: readonly ReadSource[],
  options: ReadOptions,
): StreamReply[] | undefined {
  requireReadFits(ctx, options, sources)
  const replies: StreamReply[] = []
  const { count } = options
  const budget = budgetOf(options)
  const missed = []
  try {
    for (const { key, stream, after } of sources) {
      if (stream === undefined || compareIds(stream.lastId, after) <= 0) continue
      budget?.begin(key, ctx.reply.protocol)
      const borrowed = budget === undefined ? stream.borrowRange(nextId(after)!, ID_MAX, count, false) : undefined
      if (borrowed !== undefined) {
        if (!Array.isArray(borrowed)) missed.push(borrowed)
        else if (borrowed.length > 0) replies.push(new EntriesReply(key, borrowed))
        continue
      }
      const reply =
        (budget === undefined ? longRead(ctx, key, stream, after, count) : undefined) ??
        shortRead(key, stream, after, count, budget)
      if (reply !== undefined) replies.push(reply)
    }
  } catch (error) {
    closeReplies(replies)
    throw error
  }
  if (missed.length === 0) return replies
  closeReplies(replies)
  ctx.keyspace.rows.misses.suspendForAll(missed)
  return undefined
}

function shortRead(
  key: string,
  stream: StreamValue,
  after: StreamId,
  count: number,
  budget: ReadBudget | undefined,
): StreamReply | undefined {
  const range = stream.range(nextId(after)!, ID_MAX, count)
  const slices = budget === undefined ? [...range] : budget.fitting(range)
  return slices.length > 0 ? new EntriesReply(key, slices) : undefined
}

/** At most `count` entries after `after`; undefined when they are few. */
export function longRead(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  after: StreamId,
  count: number,
  replyOf = entriesReply,
): LongEntriesReply | undefined {
  const start = nextId(after)!
  if (!isLong(ctx, stream, start, count)) return undefined
  const range = rangeOf(stream, start, ID_MAX, count, false)
  return range.to > range.from ? new LongEntriesReply(key, stream, range, replyOf) : undefined
}

/** What one woken reader has found. Readers that follow the same stream mostly ask for the same. */
class WokenRead {
  constructor(
    private readonly db: Database,
    private readonly key: string,
    private readonly after: StreamId,
    private readonly count: number,
    readonly replies: readonly StreamReply[],
  ) {}

  isOf(db: Database, key: string, after: StreamId, count: number): boolean {
    return db === this.db && key === this.key && count === this.count && equalIds(after, this.after)
  }
}

/** Waits for the first of its streams that gets an entry, and answers with that one. */
class ReadWait implements Wait {
  readonly kind = 'stream'
  readonly keys: readonly string[]
  readonly timeoutMs: number
  #served = 0
  #positions: Map<string, StreamId[]> | undefined

  constructor(
    readonly options: ReadOptions,
    readonly after: readonly StreamId[],
  ) {
    this.keys = options.keys.length === 1 ? options.keys : [...new Set(options.keys)]
    this.timeoutMs = options.blockMs
  }

  serve(ctx: CommandContext, key: string, shared?: SharedResult): boolean {
    const stream = streamIfAny(ctx, key)
    if (stream === undefined) return false
    const { options } = this
    if (shared === undefined || this.after.length > 1 || (options.countMax ?? options.sizeMax) !== undefined) {
      const sources = this.#positionsIn(key).map(after => ({ key, stream, after }))
      return answer(ctx, findEntries(ctx, sources, options))
    }
    const [after] = this.after
    const last = shared.value
    if (last instanceof WokenRead && last.isOf(ctx.db, key, after, options.count)) return answer(ctx, last.replies)
    const replies = findEntries(ctx, [{ key, stream, after }], options)
    if (replies?.[0] instanceof EntriesReply) shared.value = new WokenRead(ctx.db, key, after, options.count, replies)
    return answer(ctx, replies)
  }

  /** Most waits are served once, and a map is worth building only for the others. */
  #positionsIn(key: string): readonly StreamId[] {
    const { keys } = this.options
    if (this.#served++ === 0) return this.after.filter((_, i) => keys[i] === key)
    if (this.#positions === undefined) {
      const positions = (this.#positions = new Map(this.keys.map(name => [name, [] as StreamId[]])))
      keys.forEach((name, i) => positions.get(name)!.push(this.after[i]))
    }
    return this.#positions.get(key)!
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}

export const xread = defineCommand<ReadOptions>({
  name: 'xread',
  arity: -4,
  flags: Flag.ReadOnly | Flag.Blocking | Flag.MovableKeys,
  categories: ['stream'],
  keys: [
    {
      flags: ['RO', 'access'],
      begin: { keyword: 'STREAMS', startFrom: 1 },
      find: { lastKey: -1, step: 1, limit: 2 },
    },
  ],
  group: 'stream',
  since: '5.0.0',
  summary: 'Entries after given IDs of one or more streams; can wait until there are some.',
  complexity: 'O(log N) per stream, then a copy of the bytes of the entries',
  parse: a => parseRead(a, false),
  preload(db, { keys, ids, count }) {
    db.generation.rows.misses.gather(keys.length, i => {
      const isPlain = ![ID_DOLLAR, ID_LAST, ID_NEW, ID_MALFORMED].includes(ids[i])
      preloadRangeOf(db, keys[i], ids[i], ID_MAX, isPlain ? count : 0)
    })
  },
  run(ctx, options) {
    const { keys, ids } = options
    const sources = keys.map((key, i) => sourceOf(key, streamAt(ctx, key), ids[i]))
    if (answer(ctx, findEntries(ctx, sources, options))) return
    if (options.blockMs === BLOCK_NOT || !ctx.mayBlock) return ctx.reply.nullArray()
    ctx.block(
      new ReadWait(
        options,
        sources.map(source => source.after),
      ),
    )
  },
})
