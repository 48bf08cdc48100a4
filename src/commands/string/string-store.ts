// What the string commands share: contents out of a request, the value of a key, a new content behind a key.
// A string longer than string-row-max-bytes is kept in chunks from the first change in place on, or when it is stored.

import { allocate, CHUNK_BYTES } from '../../base/allocation.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { LargeArgument } from '../../resp/large-argument.js'
import type { Reply } from '../../resp/reply.js'
import type { KeyEntry } from '../../keyspace/keyspace.js'
import { PACKED_NAME_BYTES_MAX } from '../../keyspace/keyspace.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import { ownBytes } from '../../types/string/string-chunk.js'
import { TEXT_BYTES_MAX } from '../../types/string/string-row.js'
import { createString, fitsRecord, packedString, StringValue } from '../../types/string/string-value.js'
import type { StringForm } from '../../types/string/string-value.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'

const TOO_LONG = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)'

/** The shortest chunked string has this many chunks, or more if they would exceed CHUNK_BYTES. */
const CHUNKS_MIN = 4
/** Of a string that is made in one go. */
const CHUNKS_MAX = 16_384
const WORD_BYTES = 8
/** What string-row-max-bytes is at least. */
const STRING_ROW_BYTES_MIN = 64

export type AnyString = StringValue | ChunkedString

/** The next argument as a value's content, its own copy: a latin1 string when short, else a Buffer. */
export function contentOf(args: Args): string | Buffer {
  const { request } = args
  if (request.lengths[args.at] <= TEXT_BYTES_MAX) return request.text(args.at++)
  return ownBytes(request.bytes(args.at++))
}

/** What a request brings as a value: a latin1 string when short, else a view of the request, or chunks. */
export type GivenContent = string | Buffer | LargeArgument

/** The next argument as it is in the request: storeContent() copies it, or takes its chunks. */
export function givenContent(args: Args): GivenContent {
  const { request } = args
  if (request.lengths[args.at] <= TEXT_BYTES_MAX) return request.text(args.at++)
  const i = args.at++
  return request.large?.get(i) ?? request.bytes(i)
}

/** The string of a key, looked up as Redis' reading commands do. @throws ReplyError WRONGTYPE */
export function stringAt(ctx: CommandContext, key: string): AnyString | undefined {
  return ctx.db.valueToRead<AnyString>(key, 'string')
}

/** The string value of an entry. @throws ReplyError WRONGTYPE */
export function stringOf(entry: KeyEntry): AnyString {
  if (entry.type !== 'string') throw new ReplyError(replyErrors.wrongType)
  return entry.value as AnyString
}

/**
 * The string of a key for a command that changes it in place, in the form that it has when it is `lengthAfter` long.
 * @throws ReplyError WRONGTYPE, OOM
 */
export function stringToChange(ctx: CommandContext, entry: KeyEntry, lengthAfter: number): AnyString {
  const value = stringOf(entry)
  if (value instanceof ChunkedString) return value
  if (!isLong(ctx, lengthAfter)) {
    return fitsRecord(ctx.keyspace.rows, lengthAfter) ? value : (ctx.db.promote(entry) as StringValue)
  }
  const chunked = ChunkedString.of(ctx.keyspace.rows, value.bytes(), chunkBytes(ctx, lengthAfter))
  put(ctx, entry.name, entry, chunked, true)
  return chunked
}

/** For a bit write that changes no bit. Redis then still reports the encoding `raw`, so that is a change to store. */
export function makeRaw(ctx: CommandContext, entry: KeyEntry): void {
  const value = stringOf(entry)
  if (value.encoding === 'raw') return
  const first = Buffer.of(value.byteAt(0))
  stringToChange(ctx, entry, value.length).overwrite(0, first)
  ctx.changed()
}

/** The entry of a key for a command that writes a string. @throws ReplyError WRONGTYPE */
export function stringEntryToWrite(ctx: CommandContext, key: string): KeyEntry | undefined {
  const entry = ctx.db.findToWrite(key)
  if (entry !== undefined) stringOf(entry)
  return entry
}

/**
 * Makes `given` (copied, unless it is in chunks) the value of `key`, whatever that held. A short string is changed in
 * place, which leaves the directory alone.
 * @param entry what a look-up of `key` has just found
 */
export function storeContent(
  ctx: CommandContext,
  key: string,
  entry: KeyEntry | undefined,
  given: GivenContent,
  keepTtl = false,
  form: StringForm = 'auto',
): KeyEntry {
  if (given instanceof LargeArgument && isLong(ctx, given.length) && chunkBytes(ctx, given.length) === CHUNK_BYTES) {
    return put(ctx, key, entry, ChunkedString.create(ctx.keyspace.rows, given.chunks, CHUNK_BYTES), keepTtl)
  }
  const content = given instanceof LargeArgument ? given.whole() : given
  if (!isLong(ctx, content.length)) {
    const { rows } = ctx.keyspace
    const packs = fitsRecord(rows, content.length) && key.length <= PACKED_NAME_BYTES_MAX
    const own = packs || typeof content === 'string' ? content : ownBytes(content)
    // A record that is not open is replaced without being read.
    const old = entry?.type !== 'string' ? undefined : entry.isPacked ? entry.openValue : entry.value
    if (old instanceof StringValue && packs === (old.record !== undefined)) {
      old.assign(own, form)
      if (entry!.expireAtMs !== 0 && !keepTtl) ctx.db.setExpiry(entry!, 0)
      return entry!
    }
    return put(ctx, key, entry, packs ? packedString(rows, own, form) : StringValue.create(rows, own, form), keepTtl)
  }
  const bytes = typeof content === 'string' ? Buffer.from(content, 'latin1') : content
  return put(ctx, key, entry, ChunkedString.of(ctx.keyspace.rows, bytes, chunkBytes(ctx, bytes.length)), keepTtl)
}

/** As storeContent(), of the parts of a long string, each `bytes` long but the last; they are its own. */
export function storeChunks(ctx: CommandContext, key: string, chunks: readonly Buffer[], bytes: number): KeyEntry {
  return ctx.db.put(key, ChunkedString.create(ctx.keyspace.rows, chunks, bytes))
}

/** A new string of `length` zeros behind `key`, which does not exist, to be written to. */
export function storeZeros(ctx: CommandContext, key: string, length: number): AnyString {
  const { rows } = ctx.keyspace
  const value = isLong(ctx, length)
    ? ChunkedString.zeros(rows, length, chunkBytes(ctx, length))
    : createString(rows, allocate(length).fill(0), 'raw')
  return stringOf(ctx.db.put(key, value))
}

function put(
  ctx: CommandContext,
  key: string,
  entry: KeyEntry | undefined,
  value: AnyString,
  keepTtl: boolean,
): KeyEntry {
  const expireAtMs = entry !== undefined && keepTtl ? entry.expireAtMs : 0
  const stored = ctx.db.put(key, value)
  if (expireAtMs !== 0) ctx.db.setExpiry(stored, expireAtMs)
  return stored
}

/** Whether a string of so many bytes is kept in chunks. */
export function isLong(ctx: CommandContext, length: number): boolean {
  return length > STRING_ROW_BYTES_MIN && length > ctx.settings.stringRowMaxBytes
}

/** Of a string that is made now, `length` bytes long. */
export function chunkBytes(ctx: CommandContext, length: number): number {
  const few = ctx.settings.stringRowMaxBytes / CHUNKS_MIN
  const many = Math.ceil(length / CHUNKS_MAX)
  return Math.min(Math.ceil(Math.max(few, many) / WORD_BYTES) * WORD_BYTES, CHUNK_BYTES)
}

export function replyContent(reply: Reply, content: string | Buffer): void {
  if (typeof content === 'string') reply.latin1(content)
  else reply.bulk(content)
}

/** @throws ReplyError when a string of `length` bytes would be longer than any may be */
export function checkLength(ctx: CommandContext, length: number): void {
  if (length > ctx.settings.protoMaxBulkLen) throw new ReplyError(TOO_LONG)
}
