// The entries that one woken reader got. The other groups of a live stream mostly wait for the same, and share them.

import { equalIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { countEntries } from '../../../types/stream/entries/entry-run.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { ReadOptions } from '../read/options.js'
import type { FoundGroup } from '../target.js'
import { DISK_WINDOW, limitsConsumers } from './disk-limits.js'

const SHARED_BYTES_MAX = 1 << 20

class WokenDelivery {
  constructor(
    private readonly stream: StreamValue,
    private readonly after: StreamId,
    private readonly count: number,
    readonly runs: readonly WireSlice[],
  ) {}

  isOf({ stream, group }: FoundGroup, { count }: ReadOptions): boolean {
    return stream === this.stream && count === this.count && equalIds(group.lastDeliveredId, this.after)
  }
}

/**
 * The entries for a woken reader, if they are few and nothing but COUNT limits them.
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
  const range = start && stream.range(start, ID_MAX, Math.min(options.count, DISK_WINDOW + 1), 'queue')
  if (range === undefined || range.exceeds(SHARED_BYTES_MAX)) return undefined
  const runs = range.read()
  // The disk's room may limit a longer delivery, and differently for each group.
  if (runs.length === 0 || countEntries(runs) > DISK_WINDOW) return undefined
  return new WokenDelivery(stream, after, options.count, runs)
}
