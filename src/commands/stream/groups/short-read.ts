// Recognizes the common XREADGROUP: a few new entries of one plain stream, on a disk with room. Its plan needs no
// steps, no budget and no streamed reply.

import { equalIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntryRun } from '../../../types/stream/entries/entry-run.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { LONG_REPLY_BYTES } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import type { ReadTarget } from '../target.js'
import { DISK_WINDOW, limitsConsumers } from './disk-limits.js'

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
  if (target.id !== ID_NEW || target.stream.isExtended) return false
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
