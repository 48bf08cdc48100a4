// Gives a stream the form that a command needs: packed while the change fits, and in pages otherwise.

import { isSparse } from '../../types/stream/packed/sealing.js'
import { createStream, PackedStream, Stream } from '../../types/stream/stream-api.js'
import type { ConsumerGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { groupToWrite, streamToWrite, updated } from './lookup.js'

const DRAINED_ENTRIES_MAX = 16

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
