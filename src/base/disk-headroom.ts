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
