// Refuses a stream read that cannot be streamed (in a script, or with a budget) when its entries, or
// the pending entries that it changes, would not fit in memory together.
// Sizes come from the page descriptors, before any entry is read or changed.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { compareIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { buffersFit, checkedAhead, fitsInHeap, itemsThatFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { Consumer, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { ALWAYS_SHORT_BYTES, LONG_REPLY_BYTES } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import type { ChosenTarget } from '../groups/delivery-plan.js'
import { isStreamable } from './entries-by-id.js'
import { CHANGED_ROW_BYTES, PAGED_ROW_BYTES } from '../steps.js'
import { ID_NEW } from './options.js'
import type { ReadOptions } from './options.js'

const ENTRY_BYTES_MIN = 20
/** What a reverse range holds for each entry. */
const SLICE_BYTES = 96
/** A read of such a stream is charged all of it, which is cheaper than measuring. */
const SMALL_STREAM_BYTES = 256 << 10

/** The share of the longest range in windows up to which longer ranges are read at once. */
const AT_ONCE_SHARE = 1 / 4

type Source = { readonly stream: StreamValue | undefined; readonly after: StreamId } | ChosenTarget

/**
 * A range of more bytes than this is read from a snapshot while it is sent. Reading it at once is faster, because the
 * next range is read ahead, but its reader keeps all of it.
 * @param streams how many the command reads
 * @param heldBytes what it has read of the others
 */
export function atOnceBytesMax(ctx: CommandContext, streams: number, heldBytes = 0): number {
  const replyRoom = Math.max(ctx.replyRoom - heldBytes, ALWAYS_SHORT_BYTES)
  if (replyRoom === Infinity) return Infinity
  const windowBytes = (ctx.keyspace.rows.windows?.rangeBytesMax ?? 0) * AT_ONCE_SHARE
  return Math.min(replyRoom, Math.max(Math.min(windowBytes, UNCHECKED_BYTES / streams), LONG_REPLY_BYTES))
}

/** @throws ReplyError OOM, PageMiss */
export function requireRangeFits(
  ctx: CommandContext,
  stream: StreamValue,
  start: StreamId,
  end: StreamId,
  count: number,
  reverse = false,
): void {
  const [first, heapBytesEach] = reverse ? [end, SLICE_BYTES] : [start, 0]
  const bytesMax = stream.entryBytes <= SMALL_STREAM_BYTES ? stream.entryBytes : stream.bytesFrom(first, count, reverse)
  if (bytesMax + Math.min(count, stream.length) * heapBytesEach <= UNCHECKED_BYTES) return
  const entries = Math.min(count, stream.length - stream.rank(start) - stream.countAfter(end))
  const bytes = stream.bytesFrom(first, entries, reverse)
  ctx.reserveReply(bytes)
  if (!buffersFit(bytes) || !fitsInHeap(entries * heapBytesEach)) throw new ReplyError(replyErrors.noMemory)
}

/** For all streams of an XREAD or XREADGROUP together. @throws ReplyError OOM */
export function requireReadFits(ctx: CommandContext, options: ReadOptions, sources: readonly Source[]): void {
  if (!readFits(ctx, options, sources)) throw new ReplyError(replyErrors.noMemory)
}

function readFits(ctx: CommandContext, options: ReadOptions, sources: readonly Source[]): boolean {
  const { countMax = Infinity, sizeMax = Infinity, claimIdleMs } = options
  if (ctx.replaying) return true
  // A group's read in a transaction holds all its entries for their delivery.
  const isAtomic = !ctx.isTopLevel && sources.some(source => 'group' in source)
  const mayStream = ctx.mayStream && !isAtomic && (options.countMax ?? options.sizeMax ?? claimIdleMs) === undefined
  // A long history takes steps, so a read that may stream changes few pending entries in one run.
  if (mayStream && sources.every(isStreamed) && sources.length * LONG_REPLY_BYTES <= UNCHECKED_BYTES) return true
  const count = Math.min(options.count, countMax, Math.ceil(sizeMax / ENTRY_BYTES_MIN))
  let [bytes, heapBytes] = [0, 0]
  for (const source of sources) {
    bytes += bytesBound(source, options, count)
    if ('group' in source)
      heapBytes += Math.min(count, source.stream.length + source.group.pendingCount) * CHANGED_ROW_BYTES
  }
  // Counting may read pages, so the upper bound comes first.
  if (Math.max(Math.min(bytes, sizeMax), heapBytes) <= UNCHECKED_BYTES) return true
  bytes = heapBytes = 0
  let left = countMax
  const heapFits = checkedAhead(fitsInHeap)
  const idleMax = claimIdleMs === undefined ? 0 : itemsThatFit(CHANGED_ROW_BYTES) + 1
  // A group gets each new entry once, however often its stream is named. CLAIM may take it again.
  const delivered = new Map<StreamGroup, number>()
  for (const source of sources) {
    // An extension bounds what it delivers of one stream.
    if ('group' in source && source.plan !== undefined) continue
    const group = 'group' in source && source.id === ID_NEW && claimIdleMs === undefined ? source.group : undefined
    const before = (group && delivered.get(group)) ?? 0
    const entries = countOf(source, options, ctx.nowMs, before + Math.min(count, left), idleMax) - before
    if (group !== undefined) delivered.set(group, before + entries)
    if (group !== undefined) heapBytes += options.noAck ? 0 : entries * PAGED_ROW_BYTES
    else if ('group' in source) heapBytes += entries * CHANGED_ROW_BYTES
    if (!heapFits(heapBytes)) return false
    left -= entries
    // Only the short replies of the streams are held together.
    const heldMax = mayStream && isStreamed(source) ? LONG_REPLY_BYTES : Infinity
    if (entries * ENTRY_BYTES_MIN > heldMax) continue
    const held = bytesOf(source, options, before + entries) - bytesOf(source, options, before)
    if (held <= heldMax) bytes += held
  }
  ctx.reserveReply(Math.min(bytes, sizeMax))
  return buffersFit(Math.min(bytes, sizeMax))
}

/** At least the bytes that a read of `count` entries takes from this source. Reads no page. */
function bytesBound(source: Source, options: ReadOptions, count: number): number {
  const { stream } = source
  if (stream === undefined) return 0
  if ('group' in source && source.id !== ID_NEW) return stream.entryBytes
  const after = 'after' in source ? source.after : source.group.lastDeliveredId
  if (options.claimIdleMs === undefined && compareIds(stream.lastId, after) <= 0) return 0
  return stream.entryBytes <= SMALL_STREAM_BYTES ? stream.entryBytes : bytesOf(source, options, count)
}

/** About the bytes of the first `count` entries that a read takes from this source. */
function bytesOf(source: Source, options: ReadOptions, count: number): number {
  const { stream } = source
  if (stream === undefined || count === 0) return 0
  if ('after' in source) return stream.bytesFrom(nextId(source.after) ?? ID_MAX, count)
  const { group, id } = source
  // The mean stands for what CLAIM takes over: claimable() stops when those entries turn out larger.
  const mean = meanBytes(stream) * Math.min(count, stream.length)
  if (id === ID_NEW) {
    const unread = stream.bytesFrom(nextId(group.lastDeliveredId) ?? ID_MAX, count)
    return options.claimIdleMs === undefined ? unread : Math.max(unread, mean)
  }
  const rows = group.pendingRange(nextId(id)!, ID_MAX, group.consumer(options.consumer))
  const ids = Array.from(Iterator.from(rows).take(count), row => row.id)
  const { entryBytes, heldBytes } = stream.list(ids)
  return Math.max(entryBytes, heldBytes)
}

/** Whether a long reply of this stream would be streamed. */
function isStreamed(source: Source): boolean {
  return !('group' in source) || source.id === ID_NEW || isStreamable(source)
}

/** @param idleMax the most idle entries that a read with CLAIM counts */
function countOf(source: Source, options: ReadOptions, nowMs: number, max: number, idleMax: number): number {
  if ('after' in source) return Math.min(source.stream?.countAfter(source.after) ?? 0, max)
  const { stream, group, id } = source
  if (id === ID_NEW) {
    const { claimIdleMs } = options
    const unread = stream.countAfter(group.lastDeliveredId)
    if (claimIdleMs === undefined || stream.length === 0) return Math.min(unread, max)
    const idle = group.pendingIdleRange(stream.firstId, ID_MAX, nowMs - claimIdleMs)
    return Math.min(countUpTo(idle, Math.min(max, idleMax)) + unread, max)
  }
  const consumer = group.consumer(options.consumer)
  if (consumer === undefined || consumer.pendingCount === 0) return 0
  if (!(group instanceof ConsumerGroup)) return countUpTo(group.pendingRange(nextId(id)!, ID_MAX, consumer), max)
  const { from, to } = group.pendingSpan(nextId(id)!, ID_MAX, max, consumer as Consumer)
  return to - from
}

function countUpTo(items: Iterable<unknown>, max: number): number {
  const taken = Iterator.from(items).take(max)
  return taken.reduce<number>(count => count + 1, 0)
}

function meanBytes({ entryBytes, length }: StreamValue): number {
  return length === 0 ? 0 : entryBytes / length
}
