// The arithmetic of the disk reserve: what a store may still accept under one limit on its size. docs/disk-space.md
// explains the thresholds.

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
}

export function defaultReserve(capacityBytes: number): number {
  return Math.floor(clamp(capacityBytes * RESERVE_SHARE, RESERVE_BYTES_MIN, RESERVE_BYTES_MAX))
}

export function judge(limit: Limit, store: StoreUsage, wasFull: boolean): Verdict {
  const { roomBytes, reserveBytes, flushBytes = 0, isSoft } = limit
  const kept = Math.max(reserveBytes, flushBytes)
  const journalRoom = isSoft ? Math.max(roomBytes, reserveBytes) : roomBytes
  const unused = roomBytes + store.freeBytes
  // Free pages can be too scattered to use. The further the file has grown into the reserve, the larger the share of it
  // that must be free; deleting enough data always meets that.
  const freeShareMin = clamp(1.5 * (0.75 - roomBytes / reserveBytes), 0, isSoft ? 0.25 : 0.75)
  const isFull =
    (!isSoft && roomBytes < JOURNAL_BYTES_MIN) ||
    unused < kept * (wasFull ? RESUME_ABOVE : STOP_BELOW) ||
    store.freeBytes < store.fileBytes * freeShareMin
  const availableBytes = isFull ? 0 : Math.floor(unused - kept * STOP_BELOW)
  return {
    availableBytes,
    // Checkpoints get smaller towards the limit, so the last one overshoots it by little.
    checkpointBytes: Math.max(
      Math.min(Math.max(availableBytes / 4, reserveBytes / 16), journalRoom / 6),
      CHECKPOINT_BYTES_MIN,
    ),
    // Until its checkpoint is committed, a write is on the disk twice.
    journalBytesMax: Math.min((unused - reserveBytes / 2) / 2, journalRoom * 0.75),
  }
}

export function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max)
}
