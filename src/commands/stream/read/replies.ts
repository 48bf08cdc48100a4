// The replies of stream reads. Entries are stored as the RESP that a reader receives, so replies are slices of pages.

import type { Reply } from '../../../resp/reply.js'
import type { Stream, WireSlice } from '../../../types/stream/stream-api.js'
import { JoinedReply, ReadReply, ShortReply } from '../../shared/long-reply.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'

/** Ranks of entries, [from, to). */
export interface RankRange {
  readonly from: number
  readonly to: number
}

export function entriesReply(stream: Stream, { from, to }: RankRange, reverse = false): LongReply {
  const read = stream.longRead(from, to, reverse)
  return new ReadReply(read, reply => (bytes, at, end) => reply.wire(bytes, at, end))
}

/** Writes an array of stored entries. */
export function writeEntries(reply: Reply, slices: readonly WireSlice[]): void {
  let entries = 0
  for (let i = 0; i < slices.length; i++) entries += slices[i].entries
  if (slices.length > 1) reply.expect?.(slices)
  reply.array(entries)
  for (let i = 0; i < slices.length; i++) reply.wire(slices[i].bytes, slices[i].from, slices[i].to)
}

/** Writes a stored entry, or the bulk null for none. */
export function writeEntry(reply: Reply, slice: WireSlice | undefined): void {
  if (slice === undefined) reply.nullBulk()
  else reply.wire(slice.bytes, slice.from, slice.to)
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
  const { reply } = ctx
  writeStreamCount(reply, replies.length)
  const rest: LongReply[] = []
  for (let i = 0; i < replies.length; i++) {
    const one = replies[i]
    if (rest.length === 0) writeStreamReply(reply, one)
    else rest.push(new ShortReply(out => writeStreamReply(out, one)))
    if (one.rest !== undefined) rest.push(one.rest)
  }
  if (rest.length > 0) ctx.stream(new JoinedReply(rest))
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
  ) {}

  get count(): number {
    let entries = 0
    for (let i = 0; i < this.slices.length; i++) entries += this.slices[i].entries
    return entries
  }

  write(reply: Reply): void {
    writeEntries(reply, this.slices)
  }
}

/** Lets go of what replies hold that will not be sent. */
export function closeReplies(replies: readonly StreamReply[]): void {
  for (const { rest } of replies) rest?.close()
}

/** The entries of one stream, to be sent as the client takes them. */
export class LongEntriesReply implements StreamReply {
  readonly rest: LongReply

  constructor(
    readonly key: string,
    stream: Stream,
    readonly range: RankRange,
    replyOf = entriesReply,
  ) {
    this.rest = replyOf(stream, range)
  }

  get count(): number {
    return this.range.to - this.range.from
  }

  write(reply: Reply): void {
    reply.array(this.count)
  }
}
