// The identity of journal records. Sequence numbers alone do not identify them: a truncated tail, a restored backup or
// a copied directory uses the same numbers again. So every startup begins an epoch with a random id, and two records
// are the same exactly when epoch and sequence number are. Layout: docs/format/journal.md and store.md.

import { randomBytes } from 'node:crypto'

export const HISTORY_ID_BYTES = 20
export const EPOCH_ID_BYTES = 8
/** Older epochs are forgotten. */
export const EPOCHS_KEPT = 64

export interface Epoch {
  /** Hex; shared by a data directory and everything copied from it. */
  readonly historyId: string
  /** Counts from 1 within a history. */
  readonly number: number
  /** Hex; distinguishes the epochs that two copies began under the same number. */
  readonly id: string
}

/** Epochs of one history, oldest first, each with its first sequence number. Empty for version 1 data. */
export type History = readonly (Epoch & { readonly first: number })[]

/** The epoch after `previous`, or the first of a new history. */
export function newEpoch(previous?: Epoch): Epoch {
  return {
    historyId: previous?.historyId ?? randomBytes(HISTORY_ID_BYTES).toString('hex'),
    number: (previous?.number ?? 0) + 1,
    id: randomBytes(EPOCH_ID_BYTES).toString('hex'),
  }
}

/** The epoch of a record; undefined when the record is older than `history`. */
export function epochOf(history: History, sequence: number): History[number] | undefined {
  return history.findLast(({ first }) => first <= sequence)
}

/** Whether record `sequence` may belong to `epoch`. A replica's own epoch has no records, and is ignored. */
export function continues(history: History, epoch: Epoch, sequence = Infinity): boolean {
  if (history.length > 0 && history[0].historyId !== epoch.historyId) return false
  const last = epochOf(history, sequence - 1)
  return last === undefined || last.id === epoch.id || last.number < epoch.number
}

/** `history` with record `sequence` belonging to `epoch`. An earlier epoch without records is dropped. */
export function withEpoch(history: History, epoch: Epoch, sequence: number): History {
  if (history.at(-1)?.id === epoch.id) return history
  const earlier = history.filter(({ first }) => first < sequence)
  if (earlier.at(-1)?.id === epoch.id) return earlier
  return [...earlier, { ...epoch, first: sequence }].slice(-EPOCHS_KEPT)
}
