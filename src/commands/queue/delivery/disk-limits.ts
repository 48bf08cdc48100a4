// How much a policy may store when disk space is short. The rules are those of stream/groups/disk-limits.ts.

import { DiskLevel } from '../../../base/disk-headroom.js'
import { ReplyError } from '../../../base/errors.js'
import { deliveryOf, jobsOfGroup, limitsOf } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { JOB_CLAIM_BYTES } from '../../../types/queue/jobs/job-records.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import type { Pending, Stream, StreamGroup } from '../../../types/stream/stream-api.js'
import {
  DISK_WINDOW,
  headroomOf,
  HELD_BYTES,
  isOverdrawn,
  limitsConsumers,
  reserveRefusal,
} from '../../stream/groups/disk-limits.js'
import type { CommandContext } from '../../table/context.js'

const WINDOW_BYTES = 256 << 10
const SMALL_ENTRY_BYTES = JOB_CLAIM_BYTES / 2
/** Nothing announces free space, so work that waits for it polls. */
export const SPACE_POLL_MS = 100

/** Whether a job's ended record may take more space than retention frees with its entry. */
export function growsByDraining(group: StreamGroup): boolean {
  const stream = group.stream as Stream
  if (jobsOfGroup(stream, group) === undefined) return false
  const { maxlen = Infinity, maxbytes = Infinity } = limitsOf(stream)!
  const isTrimmed = stream.length > maxlen || stream.entryBytes > maxbytes
  return !isTrimmed || stream.entryBytes < stream.length * JOB_CLAIM_BYTES
}

/** How many entries may wait behind busy ORDERBY values, or in an index; Infinity unless the disk is full. */
export function lookAheadMax(ctx: CommandContext): number {
  const { level, roomBytes } = headroomOf(ctx)
  return level >= DiskLevel.Full ? Math.max(Math.floor(roomBytes / HELD_BYTES), DISK_WINDOW) : Infinity
}

/** Milliseconds until a blocked reader under a policy should see whether there is more room; Infinity for never. */
export function nextRoomMs(ctx: CommandContext, group: StreamGroup): number {
  return limitsConsumers(ctx) && group.hasNew() ? SPACE_POLL_MS : Infinity
}

/** Transactions and scripts are judged before they begin. @throws ReplyError */
export function requireGrowthRoom(ctx: CommandContext, bytes: number): void {
  const refusal = ctx.isTopLevel ? ctx.server.durability.disk.refusal('growth', bytes) : undefined
  if (refusal !== undefined) throw new ReplyError(refusal)
}

/** Before XNACK makes a policy hold `rows`. @throws ReplyError */
export function requireNackRoom(ctx: CommandContext, rows: () => (Pending | undefined)[]): void {
  if (
    headroomOf(ctx).level >= DiskLevel.Spent &&
    rows().some(row => (row?.owner?.pendingCount ?? Infinity) > DISK_WINDOW)
  ) {
    throw reserveRefusal(`a consumer with more than ${DISK_WINDOW} pending entries can only acknowledge them`)
  }
}

/** Checks for disk space before XCANCEL stores the IDs of `skipped()` unread entries. @throws ReplyError */
export function requireSkipRoom(ctx: CommandContext, group: StreamGroup, skipped: () => number): void {
  const added = isOverdrawn(ctx) ? skipped() : 0
  if (added > 0 && added + (deliveryOf(group)?.scheduler.skips.count ?? 0) > DISK_WINDOW) {
    throw reserveRefusal(
      `a group can remember only ${DISK_WINDOW} cancelled entries that it has not read; delete them instead`,
    )
  }
}

/**
 * The first of `rows`, which the server is about to fail, that there is room to hold. The others stay with their
 * owners, which takes no space: an exhausted disk stores a retry only when readers are ready for it.
 * @param retryAtMs when the retry of an entry would be due
 */
export function failuresThatFit(
  ctx: CommandContext,
  delivery: GroupDelivery,
  rows: Pending[],
  retryAtMs: (row: Pending) => number,
): Pending[] {
  if (headroomOf(ctx).level < DiskLevel.Exhausted) return rows
  const { scheduler } = delivery
  const isWanted = !scheduler.hasDueRetry(ctx.nowMs)
  const end = rows.findIndex(row => {
    if (delivery.isExhausted(row)) return isOverdrawn(ctx) && scheduler.length(Queue.Dead) >= DISK_WINDOW
    return scheduler.retryCount >= DISK_WINDOW && !(isWanted && retryAtMs(row) <= ctx.nowMs)
  })
  return end < 0 ? rows : rows.slice(0, end)
}

/** How many of `items`, from the first, the disk has room to move in one journal record. */
export function movesThatFit<T>(ctx: CommandContext, items: readonly T[], bytesOf: (item: T) => number): number {
  let plannedBytes = 0
  for (const [i, item] of items.entries()) {
    const bytes = bytesOf(item)
    if (ctx.server.durability.disk.refusal('move', bytes, plannedBytes) !== undefined) return i
    plannedBytes += bytes
  }
  return items.length
}

/**
 * Why a dead letter must wait. Letters use the reserve, but not what open jobs have claimed. Beyond that,
 * they follow the target's consumers.
 */
export function letterRefusal(
  ctx: CommandContext,
  target: Stream | undefined,
  source: StreamGroup,
  entryBytes: number,
  errorBytes: number,
): string | undefined {
  const { durability } = ctx.server
  const bytes = entryBytes + errorBytes
  const isShort = target === undefined || (target.length < DISK_WINDOW && target.entryBytes < WINDOW_BYTES)
  const { level, roomBytes } = headroomOf(ctx)
  // A job's claim covers the letter of a small entry, which would only take more room by waiting.
  const takesClaims = (): boolean =>
    entryBytes > SMALL_ENTRY_BYTES && jobsOfGroup(source.stream as Stream, source) !== undefined
      ? durability.disk.refusal('unclaimed', bytes) !== undefined
      : roomBytes < durability.disk.claims.bytes
  const lacksRoom = !isShort && (level >= DiskLevel.Exhausted || takesClaims())
  return lacksRoom ? durability.disk.refusal('growth', bytes) : durability.disk.refusal('move', bytes)
}
