// Replies that list entries by ID, as claims and history reads do. Long ones are sent from a snapshot as the client
// takes them, so that the command holds no entry.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { buffersFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import type { IdSource } from '../../../types/stream/id-source.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import { LONG_REPLY_BYTES, ReadReply } from '../../shared/long-reply.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import type { FoundGroup } from '../target.js'

/** A snapshot lacks the copies of entries that a group's extension keeps. */
export function isStreamable({ stream, group }: FoundGroup): boolean {
  return stream instanceof Stream && group.extension?.hasPayloads !== true
}

/** Whether these entries are sent by streamedEntries(). They must ascend then. @throws PageMiss */
export function areStreamed(ctx: CommandContext, found: FoundGroup, ids: readonly StreamId[]): boolean {
  const { stream } = found
  if (ids.length < 2 || stream.entryBytes <= LONG_REPLY_BYTES || !ctx.mayStream || !isStreamable(found)) return false
  const { entryBytes, pageBytes } = (stream as Stream).sizeOf(ids)
  return entryBytes > LONG_REPLY_BYTES || pageBytes > UNCHECKED_BYTES
}

/** Before a command holds these entries together. @throws ReplyError OOM, PageMiss */
export function requireEntriesFit(ctx: CommandContext, { stream }: FoundGroup, ids: readonly StreamId[]): void {
  if (ctx.replaying || stream.entryBytes <= UNCHECKED_BYTES || !(stream instanceof Stream)) return
  const { entryBytes, pageBytes } = stream.sizeOf(ids)
  if (!buffersFit(Math.max(entryBytes, pageBytes))) throw new ReplyError(replyErrors.noMemory)
}

/** The entry, valid until the command ends. */
export function entryToSend(found: FoundGroup, id: StreamId): WireSlice | undefined {
  return isStreamable(found) ? (found.stream as Stream).peek(id) : found.group.entry(id)
}

/** As writeAllFound(). Nothing that may fail must follow, or the snapshot would stay open. */
export function streamedEntries({ stream }: FoundGroup, ids: IdSource): LongReply {
  return new ReadReply((stream as Stream).longReadOf(ids), reply => (id, bytes, from, to) => {
    if (bytes === undefined) writeFound(reply, id, undefined)
    else reply.wire(bytes, from, to)
  })
}

/** Writes each entry, or its ID and a null array if it was deleted. */
export function writeAllFound(
  reply: Reply,
  ids: readonly StreamId[],
  entries: readonly (WireSlice | undefined)[],
): void {
  if (ids.length > 1) reply.expect?.(entries)
  for (let i = 0; i < ids.length; i++) writeFound(reply, ids[i], entries[i])
}

function writeFound(reply: Reply, id: StreamId, entry: WireSlice | undefined): void {
  if (entry !== undefined) return reply.wire(entry.bytes, entry.from, entry.to)
  reply.array(2)
  reply.streamId(id)
  reply.nullArray()
}
