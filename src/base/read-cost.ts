// A read that goes on after its command, and what it keeps from being freed for as long as its reader takes.

/** Data as it was at one moment. */
export interface HeldView {
  readonly cost: ReadCost
  /**
   * Moves to the store as it is now, and gives up the memory of what is stored there. It copies what it still needs of
   * the rows that have changed, and keeps its old view if that exceeds `bytesMax`. Between commands only.
   * @throws CorruptionError, StoreError
   */
  renew(bytesMax: number): void
  /** Lets go of everything it holds; it is not used afterwards. */
  close(): void
}

export interface OpenRead extends HeldView {
  /** About the least memory that its next piece takes. Reads none of that piece. @throws CorruptionError */
  readonly nextBytes: number
  /** What must be waited for before the next piece; undefined when that can be taken now. */
  fetch(): Promise<void> | undefined
}

export interface ReadCost {
  /** Memory that is the read's alone. */
  readonly ownBytes: number
  /** Changed pages that it holds. Other reads, and their tree, may hold the same. */
  readonly pinnedBytes: number
  /** Free pages of the store that cannot be reused. A later view keeps a part of the same. */
  readonly diskBytes: number
}

export const NO_COST: ReadCost = { ownBytes: 0, pinnedBytes: 0, diskBytes: 0 }

export function addCosts(one: ReadCost, other: ReadCost): ReadCost {
  return {
    ownBytes: one.ownBytes + other.ownBytes,
    pinnedBytes: one.pinnedBytes + other.pinnedBytes,
    diskBytes: Math.max(one.diskBytes, other.diskBytes),
  }
}
