// How short of space the disk is. docs/operations/memory-and-disk.md#draining-a-queue says what each level limits.

/** Each level includes those before it. */
export const enum DiskLevel {
  Ample,
  /** Producers are refused, and consumers use the reserve. */
  Full,
  Exhausted,
  Overdrawn,
  /** On the file system, further growth could leave no room for the checkpoint that stores a deletion. */
  Spent,
  /** Checkpoints fail for lack of space, and the journal has little room left. */
  Stalled,
}

/**
 * What a write needs space for.
 * - `growth`: new data.
 * - `move`: a copy that replaces stored data. It may use the reserve. The other bytes are the command's earlier moves.
 * - `later-move`: such a copy in the future. If it is granted, producers leave room for it.
 * - `overdraft`: the next write of a script or transaction that should finish. It may use the reserve. The other bytes
 *   are its output.
 * - `optional`: what a consumer could do without. It may use the reserve, but not what open jobs have claimed.
 * - `unclaimed`: what must leave their claims unused, together with all that no checkpoint has stored yet.
 */
export type DiskUse = 'growth' | 'move' | 'later-move' | 'overdraft' | 'optional' | 'unclaimed'

export interface Headroom {
  /** Under the tightest limit, which may be a quota. At most Spent. */
  readonly level: DiskLevel
  /** Of the file system alone, which cannot be exceeded. Judged by `usableBytes`, and Ample until it is Overdrawn. */
  readonly volumeLevel: DiskLevel
  /** What consumers may add until `level` is Exhausted. */
  readonly roomBytes: number
  /** What a checkpoint can count on in the file system. */
  readonly usableBytes: number
}

export const AMPLE_HEADROOM: Headroom = {
  level: DiskLevel.Ample,
  volumeLevel: DiskLevel.Ample,
  roomBytes: Infinity,
  usableBytes: Infinity,
}
