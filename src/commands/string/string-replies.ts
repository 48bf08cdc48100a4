// Replies with strings. A large or cold string is sent in parts as the client takes them, as it was at the command.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Reply } from '../../resp/reply.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import type { StringValue } from '../../types/string/string-value.js'
import type { CommandContext } from '../table/context.js'
import { isLongReply, JoinedReply, LONG_REPLY_BYTES, ReadReply, ShortReply } from '../shared/long-reply.js'
import type { LongReply } from '../shared/long-reply.js'
import { replyContent } from './string-store.js'
import type { AnyString } from './string-store.js'

/** A value of this length or more is sent by reference, and its next change copies it first. */
const LENT_BYTES_MIN = 1 << 20
/** What is sent by reference counts in full against the bound on unread replies. */
const LENT_BYTES_MAX = 16 << 20
/** Of one reply. Each chunk that it has yet to send takes some memory. */
const STREAMED_BYTES_MAX = 16 * 2 ** 30
const LINE_END = Buffer.from('\r\n')

/** Writes the whole reply now. */
export function replyString(ctx: CommandContext, value: AnyString): void {
  if (value instanceof ChunkedString) return replyByReference(ctx.reply, value.lend(0, value.length), value.length)
  replyWhole(ctx.reply, value)
}

/** The last thing that a command does. @param change runs once the reply no longer depends on the value */
export function streamString(ctx: CommandContext, value: AnyString, change?: () => void): void {
  if (value instanceof ChunkedString) return streamChunks(ctx, value, 0, value.length, change)
  ctx.reserveReply(value.length)
  replyWhole(ctx.reply, value)
  change?.()
}

/** Bytes [from, to) of a value, of which there are some; as streamString(). */
export function streamRange(ctx: CommandContext, value: AnyString, from: number, to: number): void {
  if (value instanceof ChunkedString) return streamChunks(ctx, value, from, to)
  const content = value.content()
  if (typeof content === 'string') ctx.reply.latin1(content.slice(from, to))
  else ctx.reply.bulk(content.subarray(from, to))
}

/** As streamString(), for the array of the strings at `keys`, with null for a key that holds none. */
export function streamStringsAt(ctx: CommandContext, keys: readonly string[]): void {
  ctx.reply.array(keys.length)
  for (let i = 0, lentBytes = 0; i < keys.length; i++) {
    const value = stringIfAny(ctx, keys[i])
    if (value instanceof ChunkedString && isLongReply(ctx, (lentBytes += value.length), LENT_BYTES_MAX)) {
      writeBulkHeader(ctx.reply, value.length)
      return streamParts(ctx, partsOfStrings(ctx, value, keys.slice(i + 1)))
    }
    if (value === undefined) ctx.reply.nullBulk()
    else replyString(ctx, value)
  }
}

function* partsOfStrings(ctx: CommandContext, first: ChunkedString, keys: readonly string[]): Generator<LongReply> {
  yield* partsOf(first, 0, first.length)
  let short: (Buffer | undefined)[] = []
  let longBytes = first.length
  for (const key of keys) {
    const value = stringIfAny(ctx, key)
    if (!(value instanceof ChunkedString) || value.length < LONG_REPLY_BYTES) {
      short.push(value instanceof ChunkedString ? value.bytes() : value?.lend())
      continue
    }
    const { length } = value
    if ((longBytes += length) > STREAMED_BYTES_MAX) throw new ReplyError(replyErrors.noMemory)
    yield partOfShort(short)
    yield new ShortReply(reply => writeBulkHeader(reply, length))
    yield* partsOf(value, 0, length)
    short = []
  }
  yield partOfShort(short)
}

function partOfShort(values: readonly (Buffer | undefined)[]): LongReply {
  const bytes = values.reduce((sum, value) => sum + (value?.length ?? 0), 0)
  return new ShortReply(reply => values.forEach(value => (value ? reply.bulk(value) : reply.nullBulk())), bytes)
}

function stringIfAny(ctx: CommandContext, key: string): AnyString | undefined {
  const entry = ctx.db.findToRead(key)
  return entry?.type === 'string' ? (entry.value as AnyString) : undefined
}

function streamChunks(ctx: CommandContext, value: ChunkedString, from: number, to: number, change?: () => void): void {
  const bytes = to - from
  if (isLongReply(ctx, bytes, bytes >= LONG_REPLY_BYTES && value.isResident(from, to) ? LENT_BYTES_MAX : undefined)) {
    writeBulkHeader(ctx.reply, bytes)
    return streamParts(ctx, partsOf(value, from, to), change)
  }
  ctx.reserveReply(bytes)
  replyByReference(ctx.reply, value.lend(from, to), bytes)
  change?.()
}

function streamParts(ctx: CommandContext, parts: Iterable<LongReply>, change?: () => void): void {
  const opened: LongReply[] = []
  try {
    for (const part of parts) opened.push(part)
    change?.()
  } catch (error) {
    for (const part of opened) part.close()
    throw error
  }
  const rest = new JoinedReply(opened)
  rest.isOnlyCopy = change !== undefined
  ctx.stream(rest)
}

function partsOf(value: ChunkedString, from: number, to: number): LongReply[] {
  return [
    new ReadReply(value.longRead(from, to), reply => (bytes: Buffer) => reply.wire(bytes, 0, bytes.length)),
    new ShortReply(reply => reply.wire(LINE_END, 0, LINE_END.length)),
  ]
}

function replyWhole(reply: Reply, value: StringValue): void {
  const { record } = value
  if (record !== undefined) return reply.slice(record.bytes, record.at, record.at + value.length)
  const content = value.content()
  if (content.length < LENT_BYTES_MIN) replyContent(reply, content)
  else replyByReference(reply, [value.lend()], content.length)
}

/** Copying 512 MiB into fresh memory would take seconds, and all clients would wait. */
function replyByReference(reply: Reply, parts: readonly Buffer[], length: number): void {
  writeBulkHeader(reply, length)
  for (const part of parts) reply.wire(part, 0, part.length)
  reply.wire(LINE_END, 0, LINE_END.length)
}

function writeBulkHeader(reply: Reply, bytes: number): void {
  const head = Buffer.from(`$${bytes}\r\n`)
  reply.wire(head, 0, head.length)
}
