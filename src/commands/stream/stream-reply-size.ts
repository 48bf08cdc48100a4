// Refuses a stream read that cannot be streamed (in a transaction or script, or with a budget) when its entries would
// not fit in memory together. Sizes are estimated from the mean entry, before anything is read or changed.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { ID_MAX, ID_MIN, nextId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { buffersFit, UNCHECKED_BYTES } from '../../base/working-memory.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { ID_NEW } from './stream-read-options.js'
import type { ReadOptions } from './stream-read-options.js'

type Source =
  | { readonly stream: StreamValue | undefined; readonly after: StreamId }
  | { readonly stream: StreamValue; readonly group: StreamGroup; readonly id: StreamId }

/** @throws ReplyError OOM */
export function requireRangeFits(stream: StreamValue, start: StreamId, end: StreamId, count: number): void {
  if (bytesOf(stream, count) <= UNCHECKED_BYTES) return
  const entries = stream.length - stream.rank(start) - countAfter(stream, end)
  if (!buffersFit(bytesOf(stream, Math.min(count, entries)))) throw new ReplyError(replyErrors.noMemory)
}

/**
 * For a claim, which holds its entries even with JUSTID.
 * @param candidates what it may take, listed only when `count` entries would be large
 * @throws ReplyError OOM
 */
export function requireClaimFits(stream: StreamValue, count: number, candidates: () => Iterable<unknown>): void {
  if (bytesOf(stream, count) <= UNCHECKED_BYTES || buffersFit(bytesOf(stream, count))) return
  if (!buffersFit(bytesOf(stream, countUpTo(candidates(), count)))) throw new ReplyError(replyErrors.noMemory)
}

/** For all streams of an XREAD or XREADGROUP together. @throws ReplyError OOM */
export function requireReadFits(ctx: CommandContext, options: ReadOptions, sources: readonly Source[]): void {
  const { countMax, sizeMax, claimIdleMs } = options
  if (ctx.replaying || (ctx.mayStream && (countMax ?? sizeMax ?? claimIdleMs) === undefined)) return
  const count = Math.min(options.count, countMax ?? Infinity)
  let bytes = 0
  for (const { stream } of sources) bytes += bytesOf(stream, count)
  // Counting may read pages, so the upper bound comes first.
  if (Math.min(bytes, sizeMax ?? Infinity) <= UNCHECKED_BYTES) return
  bytes = 0
  let left = countMax ?? Infinity
  // A group gets each new entry once, however often its stream is named. CLAIM may take it again.
  const delivered = new Map<StreamGroup, number>()
  for (const source of sources) {
    const group = 'group' in source && source.id === ID_NEW && claimIdleMs === undefined ? source.group : undefined
    const before = (group && delivered.get(group)) ?? 0
    const entries = countOf(source, options, ctx.nowMs, before + Math.min(count, left)) - before
    if (group !== undefined) delivered.set(group, before + entries)
    bytes += bytesOf(source.stream, entries)
    left -= entries
  }
  if (!buffersFit(Math.min(bytes, sizeMax ?? Infinity))) throw new ReplyError(replyErrors.noMemory)
}

function countOf(source: Source, options: ReadOptions, nowMs: number, max: number): number {
  if ('after' in source) return Math.min(countAfter(source.stream, source.after), max)
  const { stream, group, id } = source
  if (id === ID_NEW) {
    const { claimIdleMs } = options
    const idle = claimIdleMs === undefined ? [] : group.pendingIdleRange(ID_MIN, ID_MAX, nowMs - claimIdleMs)
    return Math.min(countUpTo(idle, max) + countAfter(stream, group.lastDeliveredId), max)
  }
  const consumer = group.consumer(options.consumer)
  if (consumer === undefined) return 0
  return countUpTo(group.pendingRange(nextId(id)!, ID_MAX, consumer), max)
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
