// How much delivery state consumers may store when disk space is short. Work that frees space, or that needs none,
// always runs. Work that needs some shrinks to a window, so every queue drains. See docs/operations/memory-and-disk.md.

import { AMPLE_HEADROOM, DiskLevel, type Headroom } from '../../../base/disk-headroom.js'
import { ReplyError } from '../../../base/errors.js'
import type { StreamGroup } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import type { ReadOptions } from '../read/options.js'

/** The entries that may be under way however little space is left. */
export const DISK_WINDOW = 256
/** What an entry takes before compression: when it is pending, and when an extension holds it as well. */
const PENDING_BYTES = 64
export const HELD_BYTES = 160
const NEW_CONSUMER_INTERVAL_MS = 1000
export function headroomOf(ctx: CommandContext): Headroom {
  return ctx.replaying ? AMPLE_HEADROOM : ctx.server.durability.disk.headroom
}

export function reserveRefusal(advice: string): ReplyError {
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

/** How many entries a read may make pending. */
export function newEntriesMax(ctx: CommandContext, group: StreamGroup, options: ReadOptions): number {
  const { level, roomBytes } = headroomOf(ctx)
  if (options.noAck) return Infinity
  if (isDepleted(ctx) && extensionOf(group.stream)?.growsByDraining(group) === true) return 0
  if (level >= DiskLevel.Overdrawn) return Math.max(DISK_WINDOW - group.pendingCount, 0)
  if (level < DiskLevel.Full) return Math.max(Math.floor(roomBytes / PENDING_BYTES), DISK_WINDOW)
  // With an extension, each delivery in flight needs room to fail.
  const inFlight = group.pendingCount - group.releasedCount
  const fitting = group.extension === undefined ? roomBytes / PENDING_BYTES : roomBytes / HELD_BYTES - inFlight
  return Math.max(Math.floor(fitting), DISK_WINDOW - (group.consumer(options.consumer)?.pendingCount ?? 0), 0)
}

/**
 * After a read that returned nothing. For a plain group, that would claim that the queue is empty.
 * @throws ReplyError
 */
export function requireNothingWithheld(ctx: CommandContext, group: StreamGroup, options: ReadOptions): void {
  if (group.extension === undefined && newEntriesMax(ctx, group, options) === 0 && group.hasNew()) {
    throw reserveRefusal('acknowledge pending entries to read new ones')
  }
}

/** Before a command changes anything that may create the consumer. @throws ReplyError */
export function requireConsumerRoom(ctx: CommandContext, group: StreamGroup, name: string): void {
  if (!isOverdrawn(ctx) || group.consumerCount < DISK_WINDOW || group.consumer(name) !== undefined) return
  if (Math.abs(ctx.nowMs - group.consumerCreatedMs) < NEW_CONSUMER_INTERVAL_MS) {
    throw reserveRefusal('the group takes one new consumer a second')
  }
}

/** Transactions and scripts are judged before they begin. @throws ReplyError */
export function requireGroupRoom(ctx: CommandContext): void {
  if (ctx.isTopLevel && isOverdrawn(ctx)) throw reserveRefusal('acknowledge, trim or delete before creating a group')
}
