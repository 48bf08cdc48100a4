// Bounds what one reply delivers, so that a delivery is atomic: what becomes pending is exactly what the reply holds.
// The client gets the rest with its next read. A transaction or script gets all that it asks for, or OOM.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { CommandContext } from '../../table/context.js'
import { ID_NEW } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { PAGED_ROW_BYTES } from '../steps.js'
import type { FoundGroup, ReadTarget } from '../target.js'

/** The entries of a reply together with their pending records. A reply may always have one entry. */
export const DELIVERED_BYTES_MAX = 8 << 20

/** What a claimed entry counts beside its own bytes. A claim takes ten times as long as a new entry's record. */
export const CLAIMED_ROW_BYTES = 1024

/** The bound of the running command. */
export function deliveredBytesMax({ isTopLevel, isWoken }: CommandContext): number {
  return isTopLevel || isWoken ? DELIVERED_BYTES_MAX : Infinity
}

/** Lowers the bound of a reply that cannot be streamed, if it cannot wait for memory either. */
export function heldBytesMax(ctx: CommandContext, bytesMax: number): number {
  const mayWait = ctx.isTopLevel && ctx.keyspace.rows.misses.armed
  return mayWait || bytesMax === Infinity ? bytesMax : Math.min(bytesMax, ctx.replyRoom)
}

/** What a new entry counts beside its own bytes. */
export function recordBytesOf({ noAck }: ReadOptions): number {
  return noAck ? 0 : PAGED_ROW_BYTES
}

/** How many of the group's next `max` entries fit `bytesMax`; one at least. @throws PageMiss */
export function fittingCount(found: FoundGroup, options: ReadOptions, max: number, bytesMax: number): number {
  const { stream, group } = found
  const count = Math.min(max, stream.length)
  const recordBytes = recordBytesOf(options)
  if (count <= 1 || stream.entryBytes + count * recordBytes <= bytesMax) return max
  // The count of countFitting() includes the entry that exceeds the bytes.
  const start = nextId(group.lastDeliveredId) ?? ID_MAX
  return Math.max(stream.countFitting(start, count + 1, bytesMax, false, recordBytes) - 1, 1)
}

/**
 * The bytes that each stream of a read may take. If the read wants more than `bytesMax`, the streams with the most
 * entries get equal shares, so that a backlog in the first ones does not starve the last. @throws PageMiss
 */
export function shareOf(options: ReadOptions, targets: readonly ReadTarget[], bytesMax: number): number {
  const recordBytes = recordBytesOf(options)
  const storedBytes = targets.reduce((sum, { stream }) => sum + stream.entryBytes + stream.length * recordBytes, 0)
  if (storedBytes <= bytesMax) return bytesMax
  const wanted: number[] = []
  for (const { id, stream, group } of targets) {
    if (id !== ID_NEW || !group.hasNew()) continue
    const count = Math.min(options.count, stream.countAfter(group.lastDeliveredId))
    wanted.push(stream.bytesFrom(nextId(group.lastDeliveredId)!, count) + count * recordBytes)
  }
  let leftBytes = bytesMax
  for (const [i, bytes] of wanted.sort((one, other) => one - other).entries()) {
    const share = Math.floor(leftBytes / (wanted.length - i))
    if (bytes > share) return share
    leftBytes -= bytes
  }
  return bytesMax
}
