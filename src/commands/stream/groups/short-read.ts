// The common XREADGROUP: a few new entries of one plain stream, on a disk with room. It needs no steps, no budget and
// no streamed reply. read-group.ts serves every other read.

import { equalIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntryRun } from '../../../types/stream/entries/entry-run.js'
import { hasChunks, mayBeCold } from '../../../types/stream/preload.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { Consumer, ConsumerGroup, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { LONG_REPLY_BYTES } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import { useConsumer } from '../lookup.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { EntriesReply, writeStreamCount, writeStreamReply } from '../read/replies.js'
import type { ReadTarget } from '../target.js'
import { DISK_WINDOW, limitsConsumers, newEntriesMax } from './disk-limits.js'
import { journalDelivery, reserveOutcomes } from './outcomes.js'
import { preloadRead } from './preload.js'

/** No disk that is not full allows a read fewer entries. */
const ENTRIES_MAX = DISK_WINDOW
/** No entry is shorter. */
const ENTRY_BYTES_MIN = 20

/** The entries that one woken reader got. The other groups of a live stream mostly wait for the same. */
class WokenDelivery {
  constructor(
    private readonly stream: StreamValue,
    private readonly after: StreamId,
    private readonly count: number,
    readonly runs: readonly EntryRun[],
  ) {}

  isOf({ stream, group }: ReadTarget, { count }: ReadOptions): boolean {
    return stream === this.stream && count === this.count && equalIds(group.lastDeliveredId, this.after)
  }
}

function isPlainRead(ctx: CommandContext, options: ReadOptions, target: ReadTarget): boolean {
  if (target.id !== ID_NEW || target.covered !== undefined || target.stream.isExtended) return false
  if ((options.claimIdleMs ?? options.countMax ?? options.sizeMax) !== undefined || options.withDelivery) return false
  return !limitsConsumers(ctx)
}

export function isShortRead(ctx: CommandContext, options: ReadOptions, target: ReadTarget): boolean {
  if (!isPlainRead(ctx, options, target)) return false
  const { stream, group } = target
  const { count } = options
  if (count === 1 && ctx.mayStream && stream.entryBytes <= LONG_REPLY_BYTES * stream.length) return true
  const bytes = stream.bytesFrom(nextId(group.lastDeliveredId) ?? ID_MAX, Math.min(count, ENTRIES_MAX + 1))
  return bytes <= (count <= ENTRIES_MAX ? LONG_REPLY_BYTES : ENTRIES_MAX * ENTRY_BYTES_MIN)
}

/**
 * The entries for a woken reader, if they lie in the stream's last page and make a short read.
 * @param last what the reader before has left
 */
export function wokenDelivery(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  last: unknown,
): WokenDelivery | undefined {
  if (last instanceof WokenDelivery && last.isOf(target, options) && isPlainRead(ctx, options, target)) return last
  const { stream, group } = target
  const after = group.lastDeliveredId
  const start = nextId(after)
  if (!(stream instanceof Stream) || start === undefined || stream.isAboveLast(start)) return undefined
  if (!stream.isCachedFrom(start) || !isShortRead(ctx, options, target)) return undefined
  const runs = stream.runsFrom(start, options.count)
  // The disk's room may limit a longer delivery, and differently for each group.
  if (runs.length === 0 || runs[0].entries > ENTRIES_MAX) return undefined
  return new WokenDelivery(stream, after, options.count, runs)
}

/** Replies with the next entries. False when there are none. @param found those entries, of a paged stream */
export function serveShortRead(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  found?: readonly EntryRun[],
): boolean {
  const { key, stream, group } = target
  const { nowMs, reply } = ctx
  if (mayBeCold(stream) || hasChunks(stream))
    stream.rows.misses.gather(1, () => preloadRead(target, ID_NEW, options, nowMs))
  reserveOutcomes(ctx, key, options, 0)
  try {
    const { consumer, created } = useConsumer(ctx, key, group, options.consumer)
    ctx.keyspace.rows.misses.disarm()
    if (created) ctx.effect('XGROUP', 'CREATECONSUMER', key, options.group, options.consumer)
    if (found !== undefined) (group as ConsumerGroup).deliverRuns(found, consumer as Consumer, nowMs, options.noAck)
    const entries = new EntriesReply(
      key,
      found ?? group.deliver(consumer, countMax(ctx, options, group), nowMs, options.noAck),
    )
    if (entries.slices.length === 0) return false
    if (!options.noAck) consumer.setActive(nowMs)
    journalDelivery(ctx, key, options, group, entries.count)
    writeStreamCount(reply, 1)
    writeStreamReply(reply, entries)
    return true
  } catch (error) {
    ctx.db.fenceIfTorn(error, key)
    throw error
  }
}

function countMax(ctx: CommandContext, options: ReadOptions, group: StreamGroup): number {
  return options.count <= DISK_WINDOW ? options.count : Math.min(options.count, newEntriesMax(ctx, group, options))
}
