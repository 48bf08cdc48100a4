// XREAD, and its wait for new entries.

import { compareIds, equalIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Database } from '../../../keyspace/keyspace.js'
import type { Reply } from '../../../resp/reply.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext, SharedResult, Wait } from '../../table/context.js'
import { defineStreamCommand, Flag } from '../../table/spec.js'
import { keysAfterStreams } from '../arguments.js'
import { streamAt, streamIfAny } from '../lookup.js'
import {
  BLOCK_NOT,
  budgetOf,
  ID_DOLLAR,
  ID_LAST,
  ID_MALFORMED,
  ID_NEW,
  parseRead,
  positionOf,
  requireReadId,
} from './options.js'
import type { ReadOptions } from './options.js'
import { bytesIn, closeReplies, EntriesReply, longEntriesReply, writeStreamReplies, rangeReply } from './replies.js'
import type { StreamReply } from './replies.js'
import { atOnceBytesMax, requireReadFits } from './reply-size.js'
import { preloadRangeOf } from './read.js'

interface ReadSource {
  readonly key: string
  readonly stream: StreamValue | undefined
  readonly after: StreamId
}

/** @throws ReplyError when `id` is none for XREAD */
function sourceOf(key: string, stream: StreamValue | undefined, id: StreamId): ReadSource {
  return { key, stream, after: positionOf(stream, requireReadId(id)) }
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
  let heldBytes = 0
  try {
    for (const { key, stream, after } of sources) {
      if (stream === undefined || compareIds(stream.lastId, after) <= 0) continue
      budget?.begin(key, ctx.reply.protocol)
      const start = nextId(after)!
      if (budget !== undefined) {
        const slices = budget.read(stream, start, count)
        if (slices.length > 0) replies.push(new EntriesReply(key, slices))
        continue
      }
      const range = stream.range(start, ID_MAX, count)
      if (range.exceeds(atOnceBytesMax(ctx, sources.length, heldBytes))) {
        replies.push(longEntriesReply(key, range.open()))
        continue
      }
      const miss = range.fetch()
      const slices = miss === undefined ? range.read() : []
      if (miss !== undefined) missed.push(miss)
      else if (slices.length > 0) replies.push(rangeReply(ctx, key, slices))
      heldBytes += bytesIn(slices)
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
  readonly after: readonly StreamId[]
  #served = 0
  #positions: Map<string, StreamId[]> | undefined

  constructor(
    readonly options: ReadOptions,
    sources: readonly ReadSource[],
  ) {
    this.after = sources.map(source => source.after)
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
    if (replies?.length === 1 && replies[0].rest === undefined)
      shared.value = new WokenRead(ctx.db, key, after, options.count, replies)
    return answer(ctx, replies)
  }

  /** Most waits are served once, and a map is worth building only for the others. */
  #positionsIn(key: string): readonly StreamId[] {
    const { keys } = this.options
    if (this.#served++ === 0) return this.after.filter((_, i) => keys[i] === key)
    this.#positions ??= Map.groupBy(this.after, (_, i) => keys[i])
    return this.#positions.get(key)!
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}

export const xread = defineStreamCommand<ReadOptions>({
  name: 'xread',
  arity: -4,
  flags: Flag.ReadOnly | Flag.Blocking | Flag.MovableKeys,
  keys: keysAfterStreams(['RO', 'access'], 1),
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
    ctx.block(new ReadWait(options, sources))
  },
})
