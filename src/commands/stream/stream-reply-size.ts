// Refuses a stream read that cannot be streamed (in a transaction or script, or with a budget) when its entries, or
// the pending entries that it changes, would not fit in memory together.
// Sizes are estimated from the mean entry, before anything is read or changed.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { ID_MAX, nextId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { buffersFit, fitsInHeap, itemsThatFit, UNCHECKED_BYTES } from '../../base/working-memory.js'
import { ConsumerGroup } from '../../types/stream/stream-api.js'
import type { Consumer, StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { isStreamable } from './entries-by-id.js'
import { CHANGED_ROW_BYTES, stepEntries } from './steps.js'
import { ID_NEW } from './stream-read-options.js'
import type { ReadOptions } from './stream-read-options.js'

/** What a delivery adds to the two trees of a PEL, in pages that stay in memory until a checkpoint. */
const DELIVERED_ROW_BYTES = 96
const ENTRY_BYTES_MIN = 20
/** What a read with CLAIM takes if all that it asks for would not fit. */
const CLAIMED_ENTRIES = 10_000

type GroupSource = { readonly stream: StreamValue; readonly group: StreamGroup; readonly id: StreamId }
type Source = { readonly stream: StreamValue | undefined; readonly after: StreamId } | GroupSource

/** @param heapBytesEach what the command holds for each entry beside its bytes @throws ReplyError OOM */
export function requireRangeFits(
  stream: StreamValue,
  start: StreamId,
  end: StreamId,
  count: number,
  heapBytesEach = 0,
): void {
  if (bytesOf(stream, count) + Math.min(count, stream.length) * heapBytesEach <= UNCHECKED_BYTES) return
  const entries = Math.min(count, stream.length - stream.rank(start) - countAfter(stream, end))
  if (!buffersFit(bytesOf(stream, entries)) || !fitsInHeap(entries * heapBytesEach))
    throw new ReplyError(replyErrors.noMemory)
}

/** For all streams of an XREAD or XREADGROUP together. @throws ReplyError OOM */
export function requireReadFits(ctx: CommandContext, options: ReadOptions, sources: readonly Source[]): void {
  if (!readFits(ctx, options, sources)) throw new ReplyError(replyErrors.noMemory)
}

/** A read with CLAIM is ordered by idle time, and cannot be streamed. The next read gets what this one leaves. */
export function withFittingCount(
  ctx: CommandContext,
  options: ReadOptions,
  sources: readonly GroupSource[],
): ReadOptions {
  if (!ctx.mayBlock || readFits(ctx, options, sources)) return options
  const entryBytes = sources.reduce((bytes, { stream }) => bytes + bytesOf(stream, 1) + CHANGED_ROW_BYTES, 0)
  return { ...options, count: Math.min(options.count, CLAIMED_ENTRIES, Math.ceil(UNCHECKED_BYTES / entryBytes)) }
}

function readFits(ctx: CommandContext, options: ReadOptions, sources: readonly Source[]): boolean {
  const { countMax = Infinity, sizeMax = Infinity, claimIdleMs } = options
  if (ctx.replaying) return true
  const mayStream = ctx.mayStream && (options.countMax ?? options.sizeMax ?? claimIdleMs) === undefined
  if (mayStream && stepEntries(ctx) < Infinity && sources.every(isStreamed)) return true
  const count = Math.min(options.count, countMax, Math.ceil(sizeMax / ENTRY_BYTES_MIN))
  let [bytes, heapBytes] = [0, 0]
  for (const source of sources) {
    bytes += bytesOf(source.stream, count)
    if ('group' in source)
      heapBytes += Math.min(count, source.stream.length + source.group.pendingCount) * CHANGED_ROW_BYTES
  }
  // Counting may read pages, so the upper bound comes first.
  if (Math.max(Math.min(bytes, sizeMax), heapBytes) <= UNCHECKED_BYTES) return true
  bytes = heapBytes = 0
  let left = countMax
  // A group gets each new entry once, however often its stream is named. CLAIM may take it again.
  const delivered = new Map<StreamGroup, number>()
  for (const source of sources) {
    if ('covered' in source && source.covered !== undefined) continue
    const group = 'group' in source && source.id === ID_NEW && claimIdleMs === undefined ? source.group : undefined
    const before = (group && delivered.get(group)) ?? 0
    const entries = countOf(source, options, ctx.nowMs, before + Math.min(count, left)) - before
    if (group !== undefined) delivered.set(group, before + entries)
    if (!mayStream || !isStreamed(source)) bytes += bytesOf(source.stream, entries)
    if (group !== undefined) heapBytes += options.noAck ? 0 : entries * DELIVERED_ROW_BYTES
    else if ('group' in source) heapBytes += entries * CHANGED_ROW_BYTES
    left -= entries
  }
  return buffersFit(Math.min(bytes, sizeMax)) && fitsInHeap(heapBytes)
}

/** Whether a long reply of this stream would be streamed. A packed stream has none. */
function isStreamed(source: Source): boolean {
  return !('group' in source) || source.id === ID_NEW || source.stream.record !== undefined || isStreamable(source)
}

function countOf(source: Source, options: ReadOptions, nowMs: number, max: number): number {
  if ('after' in source) return Math.min(countAfter(source.stream, source.after), max)
  const { stream, group, id } = source
  if (id === ID_NEW) {
    const { claimIdleMs } = options
    const unread = countAfter(stream, group.lastDeliveredId)
    if (claimIdleMs === undefined || stream.length === 0) return Math.min(unread, max)
    const idle = group.pendingIdleRange(stream.firstId, ID_MAX, nowMs - claimIdleMs)
    return Math.min(countUpTo(idle, Math.min(max, itemsThatFit(CHANGED_ROW_BYTES) + 1)) + unread, max)
  }
  const consumer = group.consumer(options.consumer)
  if (consumer === undefined || consumer.pendingCount === 0) return 0
  if (!(group instanceof ConsumerGroup)) return countUpTo(group.pendingRange(nextId(id)!, ID_MAX, consumer), max)
  const { from, to } = group.pendingSpan(nextId(id)!, ID_MAX, max, consumer as Consumer)
  return to - from
}

function countUpTo(items: Iterable<unknown>, max: number): number {
  const iterator = items[Symbol.iterator]()
  let count = 0
  while (count < max && iterator.next().done !== true) count++
  return count
}

function countAfter(stream: StreamValue | undefined, id: StreamId): number {
  const next = nextId(id)
  return stream === undefined || next === undefined ? 0 : stream.length - stream.rank(next)
}

function bytesOf(stream: StreamValue | undefined, entries: number): number {
  return stream === undefined || stream.length === 0 ? 0 : stream.entryBytes * Math.min(entries / stream.length, 1)
}
