// How much delivery state consumers may store when disk space is short. Work that frees space, or that needs none,
// always runs. Work that needs some shrinks to a window, so every queue drains. See docs/operations/memory-and-disk.md.

import { AMPLE_HEADROOM, DiskLevel, type Headroom } from '../../../base/disk-headroom.js'
import { ReplyError } from '../../../base/errors.js'
import { JOB_CLAIM_BYTES } from '../../../types/queue/jobs/job-records.js'
import { jobsOfGroup } from '../../../types/queue/jobs/job-status.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { StreamGroup, Pending, Stream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { ReadOptions } from '../read/options.js'

/** The entries that may be under way however little space is left. */
const WINDOW = 256
const WINDOW_BYTES = 256 << 10
/** What an entry takes before compression: when it is pending, and when a policy holds it as well. */
const PENDING_BYTES = 64
const HELD_BYTES = 160
const NEW_CONSUMER_INTERVAL_MS = 1000
/** Nothing announces free space, so work that waits for it polls. */
export const SPACE_POLL_MS = 100

function headroomOf(ctx: CommandContext): Headroom {
  return ctx.replaying ? AMPLE_HEADROOM : (ctx.server.durability?.headroom ?? AMPLE_HEADROOM)
}

function refusal(advice: string): ReplyError {
  return new ReplyError(`MISCONF The disk reserve is used up: ${advice}.`)
}

/** Whether one consumer may get an entry that another may not. */
export function limitsConsumers(ctx: CommandContext): boolean {
  return headroomOf(ctx).level >= DiskLevel.Full
}

/** Whether a read may be refused for lack of space. */
export function isOverdrawn(ctx: CommandContext): boolean {
  return headroomOf(ctx).level >= DiskLevel.Overdrawn
}

/** Whether the file system has room only for freeing space. */
export function isDepleted(ctx: CommandContext): boolean {
  return headroomOf(ctx).volumeLevel >= DiskLevel.Spent
}

/** Whether a job's ended record may take more space than retention frees with its entry. */
function growsByDraining(group: StreamGroup): boolean {
  const stream = group.stream as Stream
  if (jobsOfGroup(stream, group) === undefined) return false
  const { maxlen = Infinity, maxbytes = Infinity } = stream.limits!
  const isTrimmed = stream.length > maxlen || stream.entryBytes > maxbytes
  return !isTrimmed || stream.entryBytes < stream.length * JOB_CLAIM_BYTES
}

/** How many entries a read may make pending. */
export function newEntriesMax(ctx: CommandContext, group: StreamGroup, options: ReadOptions): number {
  const { level, roomBytes } = headroomOf(ctx)
  if (options.noAck) return Infinity
  if (isDepleted(ctx) && growsByDraining(group)) return 0
  if (level >= DiskLevel.Overdrawn) return Math.max(WINDOW - group.pendingCount, 0)
  if (level < DiskLevel.Full) return Math.max(Math.floor(roomBytes / PENDING_BYTES), WINDOW)
  // Under a policy, each delivery in flight needs room to fail.
  const inFlight = group.pendingCount - group.releasedCount
  const fitting = group.delivery === undefined ? roomBytes / PENDING_BYTES : roomBytes / HELD_BYTES - inFlight
  return Math.max(Math.floor(fitting), WINDOW - (group.consumer(options.consumer)?.pendingCount ?? 0), 0)
}

/** How many entries may wait behind busy ORDERBY values, or in an index; Infinity unless the disk is full. */
export function lookAheadMax(ctx: CommandContext): number {
  const { level, roomBytes } = headroomOf(ctx)
  return level >= DiskLevel.Full ? Math.max(Math.floor(roomBytes / HELD_BYTES), WINDOW) : Infinity
}

/** Milliseconds until a blocked reader under a policy should see whether there is more room; Infinity for never. */
export function nextRoomMs(ctx: CommandContext, group: StreamGroup): number {
  return limitsConsumers(ctx) && group.hasNew() ? SPACE_POLL_MS : Infinity
}

/**
 * After a read that returned nothing. Without a policy, that would claim that the queue is empty.
 * @throws ReplyError
 */
export function requireNothingWithheld(ctx: CommandContext, group: StreamGroup, options: ReadOptions): void {
  if (group.delivery === undefined && newEntriesMax(ctx, group, options) === 0 && group.hasNew()) {
    throw refusal('acknowledge pending entries to read new ones')
  }
}

/** Before a command changes anything that may create the consumer. @throws ReplyError */
export function requireConsumerRoom(ctx: CommandContext, group: StreamGroup, name: string): void {
  if (!isOverdrawn(ctx) || group.consumerCount < WINDOW || group.consumer(name) !== undefined) return
  if (Math.abs(ctx.nowMs - group.consumerCreatedMs) < NEW_CONSUMER_INTERVAL_MS) {
    throw refusal('the group takes one new consumer a second')
  }
}

/** Transactions and scripts are judged before they begin. @throws ReplyError */
export function requireGroupRoom(ctx: CommandContext): void {
  if (ctx.mayBlock && isOverdrawn(ctx)) throw refusal('acknowledge, trim or delete before creating a group')
}

/** Before XNACK makes a policy hold `rows`. @throws ReplyError */
export function requireNackRoom(ctx: CommandContext, rows: () => (Pending | undefined)[]): void {
  if (headroomOf(ctx).level >= DiskLevel.Spent && rows().some(row => (row?.owner?.pendingCount ?? Infinity) > WINDOW)) {
    throw refusal(`a consumer with more than ${WINDOW} pending entries can only acknowledge them`)
  }
}

/** Checks for disk space before XCANCEL stores the IDs of `skipped()` unread entries. @throws ReplyError */
export function requireSkipRoom(ctx: CommandContext, group: StreamGroup, skipped: () => number): void {
  const added = isOverdrawn(ctx) ? skipped() : 0
  if (added > 0 && added + (group.delivery?.scheduler.skips.count ?? 0) > WINDOW) {
    throw refusal(`a group can remember only ${WINDOW} cancelled entries that it has not read; delete them instead`)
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
    if (delivery.isExhausted(row)) return isOverdrawn(ctx) && scheduler.length(Queue.Dead) >= WINDOW
    return scheduler.retryCount >= WINDOW && !(isWanted && retryAtMs(row) <= ctx.nowMs)
  })
  return end < 0 ? rows : rows.slice(0, end)
}

/** How many of `items`, from the first, the disk has room to move in one journal record. */
export function movesThatFit<T>(ctx: CommandContext, items: readonly T[], bytesOf: (item: T) => number): number {
  let plannedBytes = 0
  for (const [i, item] of items.entries()) {
    const bytes = bytesOf(item)
    if (ctx.server.durability.moveRefusal?.(bytes, plannedBytes) !== undefined) return i
    plannedBytes += bytes
  }
  return items.length
}

/**
 * Why a dead letter of `bytes` must wait. Letters use the reserve, but not what open jobs have claimed. Beyond that,
 * they follow the target's consumers.
 */
export function letterRefusal(ctx: CommandContext, target: Stream | undefined, bytes: number): string | undefined {
  const { durability } = ctx.server
  const isShort = target === undefined || (target.length < WINDOW && target.entryBytes < WINDOW_BYTES)
  const { level, roomBytes } = headroomOf(ctx)
  const lacksRoom = level >= DiskLevel.Exhausted || roomBytes < (durability.claims?.bytes ?? 0)
  return lacksRoom && !isShort ? durability.growthRefusal?.(bytes) : durability.moveRefusal?.(bytes)
}
