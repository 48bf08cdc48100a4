// What a long read keeps from being freed, for as long as its reader takes.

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
