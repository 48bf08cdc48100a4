// The arithmetic of the disk reserve: what a store may still accept under one limit on its size.
// docs/operations/memory-and-disk.md#a-full-disk explains the thresholds.

import { DiskLevel } from '../../base/disk-headroom.js'
import { clamp } from '../../base/numbers.js'

const KIB = 1 << 10
const MIB = 1 << 20
const RESERVE_SHARE = 1 / 8
const RESERVE_BYTES_MIN = 256 * KIB
const RESERVE_BYTES_MAX = 128 * MIB
const CHECKPOINT_BYTES_MIN = 32 * KIB
const JOURNAL_BYTES_MIN = 64 * KIB
/** In reserves of unused space. The gap keeps the state from flapping. */
const STOP_BELOW = 1.25
const RESUME_ABOVE = 1.35

export interface StoreUsage {
  readonly fileBytes: number
  /** Free pages inside the file. */
  readonly freeBytes: number
}

export interface Limit {
  /** What the store's file and the journal may take beyond `fileBytes`; negative when a quota is exceeded. */
  readonly roomBytes: number
  readonly reserveBytes: number
  /** What a checkpoint needs to delete every key; kept unused if it is more than the reserve. */
  readonly flushBytes?: number
  /** What moving the largest scheduled entry needs; kept unused as well. */
  readonly moveBytes?: number
  /** See SpaceClaims. Producers may not use these bytes. */
  readonly claimedBytes?: number
  /** A checkpoint that exceeds it still succeeds. */
  readonly isSoft?: boolean
}

export interface Verdict {
  /** Until growing writes are refused; 0 when they are. */
  readonly availableBytes: number
  /** Changes that should start a checkpoint. */
  readonly checkpointBytes: number
  /** The largest journal that a growing write may leave. */
  readonly journalBytesMax: number
  /** The same for a write that moves stored data, which may use the reserve. */
  readonly moveBytesMax: number
}

export function defaultReserve(capacityBytes: number): number {
  return Math.floor(clamp(capacityBytes * RESERVE_SHARE, RESERVE_BYTES_MIN, RESERVE_BYTES_MAX))
}

export function judge(limit: Limit, store: StoreUsage, wasFull: boolean): Verdict {
  const { roomBytes, reserveBytes, flushBytes = 0, moveBytes = 0, claimedBytes = 0, isSoft } = limit
  const kept = Math.max(reserveBytes + moveBytes, flushBytes)
  const journalRoom = isSoft ? Math.max(roomBytes, reserveBytes) : roomBytes
  const unused = roomBytes + store.freeBytes
  const unclaimed = unused - claimedBytes
  // Free pages can be too scattered to use. The further the file has grown into the reserve, the larger the share of it
  // that must be free; deleting enough data always meets that.
  const freeShareMin = clamp(1.5 * (0.75 - roomBytes / reserveBytes), 0, isSoft ? 0.25 : 0.75)
  const isFull =
    (!isSoft && roomBytes < JOURNAL_BYTES_MIN) ||
    unclaimed < kept * (wasFull ? RESUME_ABOVE : STOP_BELOW) ||
    store.freeBytes < store.fileBytes * freeShareMin
  const availableBytes = isFull ? 0 : Math.floor(unclaimed - kept * STOP_BELOW)
  // Checkpoints get smaller towards the limit, so the last one overshoots it by little. Beyond a quota only consumers
  // write, who change the same pages again and again.
  // Once producers have stopped, a checkpoint can borrow the space that is claimed but not yet used.
  const freeToUse = isFull ? Math.min(claimedBytes, unused - kept) / 2 : availableBytes
  const checkpointBytes =
    isFull && isSoft ? reserveBytes / 4 : Math.min(Math.max(freeToUse / 4, reserveBytes / 16), journalRoom / 6)
  return {
    availableBytes,
    checkpointBytes: Math.max(checkpointBytes, CHECKPOINT_BYTES_MIN),
    // Until its checkpoint is committed, a write is on the disk twice.
    journalBytesMax: Math.min((unclaimed - reserveBytes / 2 - moveBytes) / 2, journalRoom * 0.75),
    moveBytesMax: isSoft ? Infinity : Math.min((unused - reserveBytes / 8) / 2, journalRoom * 0.75),
  }
}

/** The store's usage, counting only the pages that have disk blocks. */
export function withoutHoles({ fileBytes, freeBytes }: StoreUsage, holeBytes: number): StoreUsage {
  return { fileBytes: fileBytes - holeBytes, freeBytes: freeBytes - holeBytes }
}

/**
 * Adjusts a file system's limit and a store with holes for judge(). LMDB may fill every hole before it takes a free
 * page that has blocks. So either all holes are subtracted from the room, or no free page counts as space. Both views
 * are safe, and the view that leaves more space is returned.
 */
export function allowingForHoles<L extends Limit>(
  limit: L,
  store: StoreUsage,
  holeBytes: number,
  wasFull: boolean,
): { readonly limit: L; readonly store: StoreUsage; readonly countsFreePages: boolean } {
  const filled = { limit: { ...limit, roomBytes: limit.roomBytes - holeBytes }, store, countsFreePages: true }
  const roomOnly = { limit, store: { fileBytes: store.fileBytes - holeBytes, freeBytes: 0 }, countsFreePages: false }
  const [ifFilled, ifNot] = [filled, roomOnly].map(view => judge(view.limit, view.store, wasFull).availableBytes)
  return holeBytes === 0 || (ifFilled > 0 && ifFilled >= ifNot) ? filled : roomOnly
}

/** Consumers have `roomBytes` until the reserve is exhausted, and then two margins. */
export interface Allowance {
  readonly roomBytes: number
  readonly overdraftBytes: number
  readonly lastBytes: number
}

/**
 * The end of a file system is kept for acknowledging and deleting. Free pages can be too scattered for new data, so the
 * reserve is also exhausted when the file has grown into half of it, and few of its pages are free.
 */
export function hardAllowance({ roomBytes, reserveBytes }: Limit, store: StoreUsage, full: boolean): Allowance {
  const eighth = reserveBytes / 8
  const unused = roomBytes + store.freeBytes
  const room = Math.min(unused - 5 * eighth, full ? roomBytes + store.freeBytes / 4 - 4 * eighth : Infinity)
  return { roomBytes: room, overdraftBytes: unused - 3 * eighth - room, lastBytes: eighth }
}

/** A quota can be exceeded, so its margins lie beyond it. */
export function softAllowance(unusedBytes: number, reserveBytes: number): Allowance {
  return { roomBytes: unusedBytes, overdraftBytes: reserveBytes / 2, lastBytes: reserveBytes }
}

/** @param allowances one for each limit */
export function levelOf(isFull: boolean, allowances: readonly Allowance[]): DiskLevel {
  const isBeyond = (margin: (one: Allowance) => number): boolean =>
    allowances.some(one => one.roomBytes + margin(one) < 0)
  if (!isFull) return DiskLevel.Ample
  if (isBeyond(one => one.overdraftBytes + one.lastBytes)) return DiskLevel.Spent
  if (isBeyond(one => one.overdraftBytes)) return DiskLevel.Overdrawn
  return isBeyond(() => 0) ? DiskLevel.Exhausted : DiskLevel.Full
}

/** Free pages may be too scattered or too recent for a checkpoint, so only a part of them counts. */
export function usableBytesOf({ roomBytes }: Limit, store: StoreUsage): number {
  return roomBytes + store.freeBytes / 4
}

export function volumeLevelOf(limit: Limit, store: StoreUsage, isFailing: boolean): DiskLevel {
  const eighth = limit.reserveBytes / 8
  if (isFailing && limit.roomBytes < 2 * eighth) return DiskLevel.Stalled
  if (usableBytesOf(limit, store) < 2 * eighth) return DiskLevel.Spent
  return usableBytesOf(limit, store) < 3 * eighth ? DiskLevel.Overdrawn : DiskLevel.Ample
}
