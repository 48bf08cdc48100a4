// What a trim is asked to do, and what it decided: a plan made from counts alone, before anything is changed.

import type { StreamId } from '../../../base/stream-id.js'

export type Trim = TrimTarget & {
  /** Whole macro nodes only. */
  readonly approximate: boolean
  /** Entries that may be removed at most; 0 = any number. */
  readonly limit: number
}

/** The entries that shall remain, or the ID below which entries go. */
type TrimTarget = { readonly by: 'maxlen'; readonly length: number } | { readonly by: 'minid'; readonly id: StreamId }

export interface TrimPlan {
  /** Closed macro nodes to remove, from the front. */
  closedNodes: number
  /** The open macro node goes too. */
  openNode: boolean
  /** Live entries of all those nodes. */
  entries: number
}

/** How many entries `trim` asks for once `added` more are there, if it goes entry by entry. */
export function countWanted(stream: { length: number; rank(id: StreamId): number }, trim: Trim, added = 0): number {
  const wanted = trim.by === 'maxlen' ? Math.max(stream.length + added - trim.length, 0) : stream.rank(trim.id)
  return trim.limit > 0 ? Math.min(wanted, trim.limit) : wanted
}
