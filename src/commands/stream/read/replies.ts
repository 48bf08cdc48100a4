// The replies of stream reads. Entries are stored as the RESP that a reader receives, so replies are slices of pages.

import { pooledOf } from '../../../base/buffer-pool.js'
import { NO_COST } from '../../../base/read-cost.js'
import type { ReadCost } from '../../../base/read-cost.js'
import type { Reply } from '../../../resp/reply.js'
import type { LongRange } from '../../../types/stream/entries/entry-reads.js'
import { bytesIn, countEntries } from '../../../types/stream/entries/entry-run.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import { JoinedReply, LONG_REPLY_BYTES, ReadReply, ShortReply } from '../../shared/long-reply.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'

export { bytesIn }

export type WriteRun = (reply: Reply, run: WireSlice) => void

/** The entries of a long range, without the head of their array. */
export function entriesReply(range: LongRange, write: WriteRun = writeSlice): LongReply {
  return new ReadReply(range, reply => run => write(reply, run), true)
}

/** Entries that a command has read, and whose buffers it keeps until they are sent. */
class HeldReply implements LongReply {
  readonly usesWindows = true
  readonly #slices: WireSlice[]

  constructor(slices: readonly WireSlice[]) {
    this.#slices = [...slices]
    for (const { bytes } of slices) pooledOf(bytes)?.borrow()
  }

  get cost(): ReadCost {
    return { ...NO_COST, ownBytes: bytesIn(this.#slices) }
  }

  write(reply: Reply): boolean {
    writeSlice(reply, this.#slices[0])
    pooledOf(this.#slices.shift()!.bytes)?.giveBack()
    return this.#slices.length > 0
  }

  close(): void {
    for (const { bytes } of this.#slices.splice(0)) pooledOf(bytes)?.giveBack()
  }
}

/** The reply of a range that was read forwards. A long one has a rest, which is sent as the client takes it. */
export function rangeReply(ctx: CommandContext, key: string, slices: readonly WireSlice[]): EntriesReply {
  const isLong = slices.length > 1 && bytesIn(slices) > LONG_REPLY_BYTES && ctx.mayStream
  return new EntriesReply(key, slices, isLong ? new HeldReply(slices) : undefined)
}

/** Writes an array of stored entries. @param reverse the entries of each slice are written from the last */
export function writeEntries(reply: Reply, slices: readonly WireSlice[], reverse = false): void {
  if (slices.length > 1) reply.expect?.(slices)
  reply.array(countEntries(slices))
  for (let i = 0; i < slices.length; i++) (reverse ? writeReversed : writeSlice)(reply, slices[i])
}

function writeSlice(reply: Reply, { bytes, from, to }: WireSlice): void {
  reply.wire(bytes, from, to)
}

export function writeReversed(reply: Reply, slice: WireSlice): void {
  const { bytes, from, entries } = slice
  if (entries > 1) reply.reserve?.(slice.to - from)
  for (let i = entries - 1, end = slice.to; i >= 0; i--) {
    const start = i === 0 ? from : from + slice.bytesOf(i)
    reply.wire(bytes, start, end)
    end = start
  }
}

/** Writes a stored entry, or the bulk null for none. */
export function writeEntry(reply: Reply, slice: WireSlice | undefined): void {
  if (slice === undefined) reply.nullBulk()
  else writeSlice(reply, slice)
}

/** What one stream gives to the reply of XREAD or XREADGROUP. */
export interface StreamReply {
  readonly key: string
  /** Writes the array of entries; only its head when there is a rest. */
  write(reply: Reply): void
  /** The entries that it keeps in memory until it is written. */
  readonly slices?: readonly WireSlice[]
  /** What is long is sent as the client takes it. */
  readonly rest?: LongReply
}

/** Map of keys to entries in RESP3; pairs in RESP2. What is long is left to be streamed. */
export function writeStreamReplies(ctx: CommandContext, replies: readonly StreamReply[]): void {
  const rest: LongReply[] = []
  try {
    writeUntilRest(ctx, replies, rest)
  } catch (error) {
    closeReplies(replies)
    throw error
  }
  if (rest.length > 0) ctx.stream(new JoinedReply(rest))
}

function writeUntilRest(ctx: CommandContext, replies: readonly StreamReply[], rest: LongReply[]): void {
  const { reply } = ctx
  writeStreamCount(reply, replies.length)
  for (let i = 0; i < replies.length; i++) {
    const one = replies[i]
    if (rest.length === 0) writeStreamReply(reply, one)
    else {
      // Its entries are written after the command's end.
      if (one.rest === undefined) ctx.keyspace.rows.buffers.abandon()
      const bytes = one.rest === undefined ? bytesIn(one.slices ?? []) : 0
      rest.push(new ShortReply(out => writeStreamReply(out, one), bytes))
    }
    if (one.rest !== undefined) rest.push(one.rest)
  }
}

/** As writeStreamReplies(), for one stream. */
export function writeOnlyReply(ctx: CommandContext, one: StreamReply): void {
  writeStreamCount(ctx.reply, 1)
  writeStreamReply(ctx.reply, one)
  if (one.rest !== undefined) ctx.stream(one.rest)
}

export function writeStreamCount(reply: Reply, count: number): void {
  if (reply.protocol === 2) reply.array(count)
  else reply.map(count)
}

export function writeStreamReply(reply: Reply, one: StreamReply): void {
  if (reply.protocol === 2) reply.array(2)
  reply.latin1(one.key)
  one.write(reply)
}

export class EntriesReply implements StreamReply {
  constructor(
    readonly key: string,
    readonly slices: readonly WireSlice[],
    readonly rest: LongReply | undefined = undefined,
  ) {}

  write(reply: Reply): void {
    if (this.rest === undefined) writeEntries(reply, this.slices)
    else reply.array(countEntries(this.slices))
  }
}

/** Lets go of what replies hold that will not be sent. */
export function closeReplies(replies: readonly StreamReply[]): void {
  for (const { rest } of replies) rest?.close()
}

/** The entries of one stream, to be sent as the client takes them. */
export function streamedReply(key: string, count: number, rest?: LongReply): StreamReply {
  return { key, rest, write: reply => reply.array(count) }
}

/** As streamedReply(), for a range. */
export function longEntriesReply(key: string, range: LongRange, write?: WriteRun): StreamReply {
  return streamedReply(key, range.count, entriesReply(range, write))
}
