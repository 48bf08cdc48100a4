// A place in a journal, as PSYNC names it. One server writes each epoch, so two journals whose last records have the
// same epoch and sequence number hold the same data.

import { epochOf } from '../storage/wal/history.js'
import type { Epoch } from '../storage/wal/history.js'
import type { Journal } from '../storage/wal/journal.js'

export interface JournalPosition {
  /** Names the epoch of the record before `sequence`. */
  id: string
  sequence: number
}

export function epochName({ historyId, id }: Epoch): string {
  return `${historyId}:${id}`
}

/** The position before record `sequence`. One that precedes every known epoch is named after the oldest. */
export function positionIn(journal: Journal, sequence = journal.nextSequence): JournalPosition {
  const epoch = epochOf(journal.history, sequence - 1)
  const [{ historyId, first }] = journal.history
  return { id: epoch === undefined ? `${historyId}@${first}` : epochName(epoch), sequence }
}

export function isPrefixOf(journal: Journal, { id, sequence }: JournalPosition): boolean {
  if (sequence < journal.history[0].first || sequence > journal.nextSequence) return false
  return positionIn(journal, sequence).id === id
}

/** Why a primary with this journal lacks the records before a replica's position; undefined if it has had them. */
export function lackOf(journal: Journal, position: JournalPosition): string | undefined {
  const [{ historyId, first }] = journal.history
  if (!position.id.startsWith(historyId)) return 'has another history, as if it was emptied or is another server'
  // Nothing is known of an epoch that the journal has forgotten, except that it is long past.
  if (position.sequence <= first || isPrefixOf(journal, position)) return undefined
  return "lacks this replica's latest writes, as after a restore, a power failure or a failover"
}
