// A node's statement that it holds journal records that clients may have seen. Whoever is to replace its data must
// have them too.

import { epochOf } from '../../storage/wal/history.js'
import type { History } from '../../storage/wal/history.js'
import type { ShardRecord } from '../records.js'
import type { Mark } from './journal-mark.js'

export interface JournalExtent {
  readonly history: History
  /** Of the last record. */
  readonly sequence: number
}

export interface Claim {
  readonly historyId: string
  /** The last claimed record. 0 if the node has keys, but does not know how many of its records were confirmed. */
  readonly sequence: number
  /** The journal epoch of that record. */
  readonly epochId: string
  /** The shard's epoch in which it was confirmed. */
  readonly epoch: number
}

/** Undefined if the node has nothing to lose. */
export function claimOf({ history, sequence: last }: JournalExtent, mark: Mark, hasKeys: boolean): Claim | undefined {
  const sequence = Math.min(mark.confirmed, last)
  const { historyId } = history[0]
  const epochId = sequence > 0 ? epochOf(history, sequence)?.id : undefined
  if (epochId !== undefined) return { historyId, sequence, epochId, epoch: mark.epoch }
  return hasKeys ? { historyId, sequence: 0, epochId: '', epoch: mark.epoch } : undefined
}

/** A record from before the oldest epoch that the journal remembers is taken to be there. */
export function covers({ history, sequence }: JournalExtent, claim: Claim): boolean {
  if (history[0].historyId !== claim.historyId) return false
  if (claim.sequence === 0 || claim.sequence < history[0].first) return true
  return claim.sequence <= sequence && epochOf(history, claim.sequence)?.id === claim.epochId
}

/** An operator has since accepted the loss of what a promoted node lacked. */
export function isWaived({ epoch }: { readonly epoch: number }, shard: Pick<ShardRecord, 'forcedEpoch'>): boolean {
  return epoch < (shard.forcedEpoch ?? 0)
}

export function formatClaim({ historyId, sequence, epochId, epoch }: Claim): string {
  return [historyId, sequence, epochId, epoch].join('/')
}

export function parseClaim(text: string | undefined): Claim | undefined {
  const [, historyId, sequence, epochId, epoch] =
    /^([\da-f]+)\/(\d{1,15})\/([\da-f]*)\/(\d{1,15})$/.exec(text ?? '') ?? []
  return historyId === undefined ? undefined : { historyId, sequence: Number(sequence), epochId, epoch: Number(epoch) }
}
