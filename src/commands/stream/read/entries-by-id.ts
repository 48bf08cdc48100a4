// Replies that list entries by ID, as claims and history reads do. Long ones are sent from a snapshot as the client
// takes them, so that the command holds no entry.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { buffersFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import type { EntryList, Findings } from '../../../types/stream/entries/entry-reads.js'
import type { IdSource } from '../../../types/stream/id-source.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import { ALWAYS_SHORT_BYTES, isLongReply, ReadReply } from '../../shared/long-reply.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import type { FoundGroup } from '../target.js'

/** A snapshot lacks the copies of entries that a group's extension keeps. */
export function isStreamable({ group }: FoundGroup): boolean {
  return group.extension?.hasPayloads !== true
}

/** A command plans again in each step, which takes too long for more IDs than this. */
const STEPPED_IDS_MAX = 32_768

/**
 * What a command needs of its entries: only to know that they exist; to have them verified, for a later step to send;
 * to send them, which a long reply of ascending IDs does with streamedEntries(); or to hold them all.
 */
export type EntryUse = 'probe' | 'verify' | 'send' | 'hold'

/** An entry, valid until the command ends; true for one that exists and is not held; undefined for a deleted one. */
export type FoundEntry = WireSlice | true | undefined

/** Reads and verifies all that `use` needs, before any change. @throws PageMiss, CorruptionError, ReplyError OOM */
export function findEntries(
  ctx: CommandContext,
  found: FoundGroup,
  ids: readonly StreamId[],
  use: EntryUse,
  findings?: Findings,
): readonly FoundEntry[] {
  let entries: readonly FoundEntry[] | undefined
  while (entries === undefined) entries = findEntriesInSteps(ctx, found, ids, use, findings)
  return entries
}

/**
 * As findEntries(), but undefined if the pages are too many for one step. The next step calls it again.
 * @param findings what the steps have found so far
 */
export function findEntriesInSteps(
  ctx: CommandContext,
  found: FoundGroup,
  ids: readonly StreamId[],
  use: EntryUse,
  findings: Findings | undefined,
): readonly FoundEntry[] | undefined {
  const { stream, group } = found
  if (ids.length === 0) return []
  const list = stream.list(ids)
  const isHeld = use !== 'probe' && use !== 'verify' && !isStreamed(ctx, found, list, use)
  const entries = isHeld
    ? list.read()
    : list.exist(use !== 'probe', ids.length <= STEPPED_IDS_MAX ? findings : undefined)
  const { extension } = group
  return entries && extension?.hasPayloads === true
    ? ids.map((id, i) => extension.payloadOf(id) ?? entries[i])
    : entries
}

/** @throws ReplyError OOM if the entries must be held, and do not fit; PageMiss */
function isStreamed(ctx: CommandContext, found: FoundGroup, list: EntryList, use: EntryUse): boolean {
  if (found.stream.entryBytes <= ALWAYS_SHORT_BYTES || ctx.replaying) return false
  const { entryBytes } = list
  const heldBytes = found.stream.entryBytes > UNCHECKED_BYTES ? list.heldBytes : entryBytes
  // One entry is in memory whole either way, and a long reply would read it twice.
  const isLong =
    list.ids.length === 1
      ? isLongReply(ctx, entryBytes, Infinity)
      : isLongReply(ctx, heldBytes > UNCHECKED_BYTES ? Infinity : entryBytes)
  if (isLong && use === 'send' && isStreamable(found)) return true
  ctx.reserveReply(entryBytes)
  if (!buffersFit(Math.max(entryBytes, heldBytes))) throw new ReplyError(replyErrors.noMemory)
  return false
}

/** Whether writeAllFound() can send them. Otherwise streamedEntries() must. */
export function areHeld(entries: readonly FoundEntry[]): entries is readonly (WireSlice | undefined)[] {
  return !entries.includes(true)
}

/**
 * As writeAllFound(). Nothing that may fail must follow, or the snapshot would stay open.
 * @param copies by ID, entries to send in place of the stream's
 */
export function streamedEntries(
  { stream }: FoundGroup,
  ids: IdSource,
  copies?: ReadonlyMap<string, Buffer>,
): LongReply {
  return new ReadReply(stream.openList(ids), reply => (id, bytes, from, to) => {
    const copy = copies?.size ? copies.get(formatId(id)) : undefined
    if (copy !== undefined) reply.wire(copy, 0, copy.length)
    else if (bytes === undefined) writeDeleted(reply, id)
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
  for (let i = 0; i < ids.length; i++) {
    const entry = entries[i]
    if (entry === undefined) {
      writeDeleted(reply, ids[i])
      continue
    }
    let { to } = entry
    while (entries[i + 1]?.bytes === entry.bytes && entries[i + 1]!.from === to) to = entries[++i]!.to
    reply.wire(entry.bytes, entry.from, to)
  }
}

function writeDeleted(reply: Reply, id: StreamId): void {
  reply.array(2)
  reply.streamId(id)
  reply.nullArray()
}
