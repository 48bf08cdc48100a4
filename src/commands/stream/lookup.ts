// Finds the stream, group and consumer that a command works on, in a form that has room for its change.

import { ReplyError } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import { isSparse } from '../../types/stream/packed/sealing.js'
import { createStream, PackedStream, Stream } from '../../types/stream/stream-api.js'
import type {
  ConsumerGroup,
  GroupConsumer,
  NodeLimits,
  StreamGroup,
  StreamValue,
} from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { commandExtension, extensionOf } from './extension.js'
import type { FoundGroup } from './target.js'

const DRAINED_ENTRIES_MAX = 16

/** The stream of a key, looked up as Redis' reading commands do. @throws ReplyError WRONGTYPE */
export function streamAt(ctx: CommandContext, key: string): StreamValue | undefined {
  return noted(ctx, key, ctx.db.valueToRead<StreamValue>(key, 'stream'))
}

function noted<S extends StreamValue | undefined>(ctx: CommandContext, key: string, stream: S): S {
  extensionOf(stream)?.onLookup(ctx, key, stream!)
  return stream
}

function updated<S extends StreamValue | undefined>(ctx: CommandContext, key: string, stream: S): S | StreamValue {
  if (stream === undefined || ctx.db.extension?.mayBeOutdated(key) !== true || ctx.replaying) return stream
  commandExtension()!.update(ctx, key)
  return noted(ctx, key, ctx.db.findEvenExpired(key)!.value as StreamValue)
}

/** As streamAt(), for commands that Redis counts as neither hit nor miss. */
export function streamToWrite(ctx: CommandContext, key: string): StreamValue | undefined {
  return updated(ctx, key, noted(ctx, key, ctx.db.valueToWrite<StreamValue>(key, 'stream')))
}

/** As streamToWrite(), in pages: for what only that form has. */
export function pagedStream(ctx: CommandContext, key: string): Stream | undefined {
  const stream = streamToWrite(ctx, key)
  return stream && inPages(ctx, key, stream)
}

/** The stream of `key`, promoted if it is packed. Its groups and consumers must be looked up afterwards. */
export function inPages(ctx: CommandContext, key: string, stream: StreamValue): Stream {
  return stream instanceof Stream ? stream : (ctx.db.promote(ctx.db.findEvenExpired(key)!) as Stream)
}

/**
 * As inPages(), only if a packed stream has no room for `bytes`. Call before a command that may add an entry, a group,
 * a consumer or pending entries.
 */
export function withRoom<S extends StreamValue | undefined>(
  ctx: CommandContext,
  key: string,
  found: S,
  bytes: number,
): S | StreamValue {
  const stream = updated(ctx, key, found)
  return stream instanceof PackedStream && !stream.makeRoom(bytes) ? inPages(ctx, key, stream) : stream
}

/** A new, empty stream behind the key, with room for `bytes`. */
export function putStream(ctx: CommandContext, key: string, bytes: number): StreamValue {
  return ctx.db.put(key, createStream(ctx.keyspace.rows, bytes)).value as StreamValue
}

/** The stream of a key if it is one now: for somebody who waits no other type is an error, and no look-up counts. */
export function streamIfAny(ctx: CommandContext, key: string): StreamValue | undefined {
  const entry = ctx.db.peek(key)
  return entry?.type === 'stream' ? noted(ctx, key, entry.value as StreamValue) : undefined
}

/** Both, or the error of XPENDING, XCLAIM and XAUTOCLAIM. @throws ReplyError NOGROUP, WRONGTYPE */
export function groupAt(ctx: CommandContext, key: string, name: string): FoundGroup {
  return groupOf(streamAt(ctx, key), key, name)
}

/** As groupAt(), for commands that Redis counts as neither hit nor miss. */
export function groupToWrite(ctx: CommandContext, key: string, name: string): FoundGroup {
  return groupOf(streamToWrite(ctx, key), key, name)
}

/** As groupToWrite(), with the stream in pages: for what only that form has. */
export function pagedGroup(ctx: CommandContext, key: string, name: string): { stream: Stream; group: ConsumerGroup } {
  const stream = inPages(ctx, key, groupToWrite(ctx, key, name).stream)
  return { stream, group: stream.group(name)! }
}

/** After entries were removed. A short paged stream is packed again later, and a sparse packed one is compacted. */
export function noteRemoval(ctx: CommandContext, key: string, stream: StreamValue): void {
  if (stream.record === undefined ? stream.length > DRAINED_ENTRIES_MAX : !isSparse(stream.record)) return
  ctx.keyspace.drained.note(ctx.db.index, key, ctx.nowMs)
}

/** @throws ReplyError NOGROUP */
export function groupOf(stream: StreamValue | undefined, key: string, name: string): FoundGroup {
  const group = stream?.group(name)
  if (stream === undefined || group === undefined) throw new ReplyError(streamErrors.noKeyOrGroup(key, name))
  return { stream, group }
}

const limits: NodeLimits = { entriesMax: 0, bytesMax: 0 }

/** The bounds of macro nodes as configured now. The object is valid until the next call: none is made per XADD. */
export function nodeLimits(ctx: CommandContext): NodeLimits {
  const values = ctx.settings
  limits.entriesMax = values.streamNodeMaxEntries
  limits.bytesMax = values.streamNodeMaxBytes
  return limits
}

/** The consumer, created on its first use. What was created and not delivered to is the caller's to journal. */
export function useConsumer(ctx: CommandContext, key: string, group: StreamGroup, name: string): UsedConsumer {
  const used = group.ensureConsumer(name, ctx.nowMs)
  if (used.created) ctx.notify('t', 'xgroup-createconsumer', key)
  noteSeen(ctx, used.consumer)
  return used
}

export function noteSeen(ctx: CommandContext, consumer: GroupConsumer): void {
  const { changes } = ctx.keyspace.rows.attempt
  const hadChanged = changes.hasUnjournaled
  consumer.setSeen(ctx.nowMs)
  if (!hadChanged) changes.exempted('seen-time')
}

export interface UsedConsumer {
  readonly consumer: GroupConsumer
  readonly created: boolean
}
