// The common XREADGROUP: a few new entries of one plain stream, on a disk with room. It needs no steps, no budget and
// no streamed reply. read-group.ts serves every other read.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import { hasChunks, mayBeCold } from '../../../types/stream/preload.js'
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

export function isShortRead(ctx: CommandContext, options: ReadOptions, target: ReadTarget): boolean {
  const { stream, group } = target
  const { count, claimIdleMs, countMax, sizeMax } = options
  if (target.id !== ID_NEW || target.covered !== undefined || stream.isExtended || limitsConsumers(ctx)) return false
  if ((claimIdleMs ?? countMax ?? sizeMax) !== undefined || options.withDelivery) return false
  if (count === 1 && ctx.mayStream && stream.entryBytes <= LONG_REPLY_BYTES * stream.length) return true
  const bytes = stream.bytesFrom(nextId(group.lastDeliveredId) ?? ID_MAX, Math.min(count, ENTRIES_MAX + 1))
  return bytes <= (count <= ENTRIES_MAX ? LONG_REPLY_BYTES : ENTRIES_MAX * ENTRY_BYTES_MIN)
}

/** Replies with the next entries. False when there are none. */
export function serveShortRead(ctx: CommandContext, options: ReadOptions, target: ReadTarget): boolean {
  const { key, stream, group } = target
  const { nowMs, reply } = ctx
  if (mayBeCold(stream) || hasChunks(stream))
    stream.rows.misses.gather(1, () => preloadRead(target, ID_NEW, options, nowMs))
  reserveOutcomes(ctx, key, options, 0)
  try {
    const { consumer, created } = useConsumer(ctx, key, group, options.consumer)
    ctx.keyspace.rows.misses.disarm()
    if (created) ctx.effect('XGROUP', 'CREATECONSUMER', key, options.group, options.consumer)
    const max =
      options.count <= DISK_WINDOW ? options.count : Math.min(options.count, newEntriesMax(ctx, group, options))
    const entries = new EntriesReply(key, group.deliver(consumer, max, nowMs, options.noAck))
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
