// How far a queue has compared its records with its dead-letter streams. It is in memory only, and without it the
// comparison begins anew.

import type { StreamId } from '../../../base/stream-id.js'

const KEPT_IDS = 2048

/** The latest entries that were deleted from a stream by ID. Trims are not logged, since the first ID shows them. */
export class DeletionLog {
  /** How many IDs it has ever taken. */
  position = 0
  readonly #ids: StreamId[] = []

  add(id: StreamId): void {
    if (this.#ids.push(id) === 2 * KEPT_IDS) this.#ids.splice(0, KEPT_IDS)
    this.position++
  }

  /** Undefined if the log no longer reaches back to that position. */
  since(position: number): StreamId[] | undefined {
    const start = this.#ids.length - (this.position - position)
    return start < 0 ? undefined : this.#ids.slice(start)
  }
}

/** A paged dead-letter stream as the queue has last seen it. */
export interface SourceMark {
  /** No entry precedes it. */
  readonly floor: StreamId
  readonly lastId: StreamId
  /** The entries that it has ever lost. */
  readonly removed: number
  readonly log: DeletionLog
  readonly position: number
}

/** The keys of the letter index from `from` up to `to`, whose letters have to be looked up again. */
export interface LetterRange {
  readonly from: string
  readonly to: string
  /** The streams are the same as when the letters were last found, so a letter that is not found was deleted. */
  readonly provesDeletion: boolean
}

export interface LetterProgress {
  /** Changes when the queue or one of its dead-letter streams is renamed or replaced. */
  readonly identity: string
  /** The other queues that were asked whether a letter is theirs, with their identity at that time. */
  readonly rivals: Map<string, string>
  marks: readonly (SourceMark | undefined)[]
  ranges: readonly LetterRange[]
  /** Up to this ID, each letter of the queue in its DEADLETTER stream has a record. */
  adoptedTo: StreamId
  /** Whether letters without a record were found. */
  hasAdopted: boolean
  /** The comparison has reached the end once. */
  isComplete: boolean
}
