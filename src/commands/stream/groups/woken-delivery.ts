// The entries that one woken reader got. The other groups of a live stream mostly wait for the same, and share them.

import { equalIds, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntryRun } from '../../../types/stream/entries/entry-run.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { ReadOptions } from '../read/options.js'
import type { FoundGroup } from '../target.js'
import { DISK_WINDOW, limitsConsumers } from './disk-limits.js'

class WokenDelivery {
  constructor(
    private readonly stream: StreamValue,
    private readonly after: StreamId,
    private readonly count: number,
    readonly runs: readonly EntryRun[],
  ) {}

  isOf({ stream, group }: FoundGroup, { count }: ReadOptions): boolean {
    return stream === this.stream && count === this.count && equalIds(group.lastDeliveredId, this.after)
  }
}

/**
 * The entries for a woken reader, if they lie in the stream's last page and nothing but COUNT limits them.
 * @param last what the reader before has left
 */
export function wokenDelivery(
  ctx: CommandContext,
  options: ReadOptions,
  found: FoundGroup,
  last: unknown,
): WokenDelivery | undefined {
  const { stream, group } = found
  const isLimited = (options.claimIdleMs ?? options.countMax ?? options.sizeMax) !== undefined || limitsConsumers(ctx)
  if (isLimited || stream.isExtended) return undefined
  if (last instanceof WokenDelivery && last.isOf(found, options)) return last
  const after = group.lastDeliveredId
  const start = nextId(after)
  if (!(stream instanceof Stream) || start === undefined || stream.isAboveLast(start)) return undefined
  if (!stream.isCachedFrom(start)) return undefined
  const runs = stream.runsFrom(start, options.count)
  // The disk's room may limit a longer delivery, and differently for each group.
  if (runs.length === 0 || runs[0].entries > DISK_WINDOW) return undefined
  return new WokenDelivery(stream, after, options.count, runs)
}
