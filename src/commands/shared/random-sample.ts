// Reads the count of SRANDMEMBER, HRANDFIELD and ZRANDMEMBER, and draws their replies. A negative count allows
// repeats, so the size of the collection does not bound the reply.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { WorkingMemory, NUMBER_BYTES } from '../../base/working-memory.js'
import { randomBelow, randomRanks } from '../../base/random.js'
import type { Reply } from '../../resp/reply.js'
import type { CommandContext } from '../table/context.js'
import type { Args } from '../table/args.js'

const REPLY_BYTES_MAX = 1024 * 1024 * 1024
const TOO_LARGE = 'ERR value is out of range, the reply would exceed 1 GiB'
const EMPTY_BULK_BYTES = 6
const BATCH_RANKS_MAX = 4096
const BATCH_BYTES = 1024 * 1024
/** From here on the average so far predicts the size of the reply. */
const SAMPLE_BYTES = 16 * 1024 * 1024
const SAMPLE_RANKS = 4096
const INT64_MIN = -(2n ** 63n)
/** Pairs are twice as many elements; Redis bounds the count so that their number fits 64 bits. */
const PAIRS_MAX = 2n ** 62n

/** @throws ReplyError */
export function parseRandomCount(args: Args): number {
  const count = args.int64()
  if (count === INT64_MIN) throw new ReplyError(replyErrors.notNegatable)
  return Number(count)
}

interface RandomOptions {
  readonly key: string
  /** Undefined for one item alone. */
  readonly count: number | undefined
  /** Each item comes with its value or score. */
  readonly inPairs: boolean
}

/** `key [count [<pairsWord>]]` */
export function parseRandom(args: Args, pairsWord: 'WITHVALUES' | 'WITHSCORES'): RandomOptions {
  const key = args.key()
  if (args.remaining === 0) return { key, count: undefined, inPairs: false }
  const count = parseRandomCount(args)
  const inPairs = args.take(pairsWord)
  args.end()
  if (inPairs && Math.abs(count) >= PAIRS_MAX) throw new ReplyError('ERR value is out of range')
  return { key, count, inPairs }
}

/** Begins an array of members; with values or scores RESP3 makes pairs of them, RESP2 one flat list. */
export function replyMembersHead(reply: Reply, count: number, inPairs: boolean): void {
  reply.array(inPairs && reply.protocol === 2 ? count * 2 : count)
}

/** @param size 0 when there is no such key @throws ReplyError when the reply is too large */
export function replyRandom(
  ctx: CommandContext,
  { count, inPairs }: RandomOptions,
  size: number,
  write: { all(): void; atRanks(ranks: number[]): void },
): void {
  if (size === 0) return count === undefined ? ctx.reply.nullBulk() : ctx.reply.array(0)
  if (count === undefined) return write.atRanks([randomBelow(size)])
  replyMembersHead(ctx.reply, count < 0 ? -count : Math.min(count, size), inPairs)
  if (count >= size) write.all()
  else sampleRanks(ctx, count, size, write.atRanks)
}

/** Calls `write` with batches of ranks below `size`: `count` distinct ones, or `-count` independent ones. */
function sampleRanks(ctx: CommandContext, count: number, size: number, write: (ranks: number[]) => void): void {
  if (count > 0) new WorkingMemory().charge(NUMBER_BYTES, count)
  const distinct = count < 0 ? undefined : randomRanks(count, size)
  const total = Math.abs(count)
  const start = ctx.reply.position
  const { hardBytes } = ctx.server.config.values.clientOutputBufferLimit.normal
  // As in Redis, a client with an output limit is disconnected when it reaches that limit.
  const disconnects = hardBytes > 0 && hardBytes <= REPLY_BYTES_MAX && ctx.session.isScript !== true
  for (let drawn = 0; drawn < total;) {
    const bytes = ctx.reply.position - start
    if (disconnects && ctx.session.outputFull === true) return
    if (!disconnects && count < 0 && expectedBytes(bytes, drawn, total) > REPLY_BYTES_MAX)
      throw new ReplyError(TOO_LARGE)
    // A batch of members is held in memory, so large members come in small batches.
    const fitting = drawn === 0 ? 1 : Math.ceil((BATCH_BYTES * drawn) / bytes)
    const length = Math.min(total - drawn, fitting, BATCH_RANKS_MAX, 16 * drawn + 1)
    write(distinct?.slice(drawn, drawn + length) ?? Array.from({ length }, () => randomBelow(size)))
    drawn += length
  }
}

function expectedBytes(bytes: number, drawn: number, total: number): number {
  const predictable = bytes >= SAMPLE_BYTES && drawn >= SAMPLE_RANKS
  return bytes + (total - drawn) * (predictable ? bytes / drawn : EMPTY_BULK_BYTES)
}
