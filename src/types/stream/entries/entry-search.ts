// One step of a search in a range. The range offers its entries in reading order, and this keeps those that match.
// What it has found is valid until the command ends.

import type { StreamId } from '../../../base/stream-id.js'
import type { EntryFilter } from '../../../native/entry-filter.js'
import { EntryRun } from './entry-run.js'

/** What one step matches on the main thread, times the number of conditions: about a millisecond of JSON. */
const OWN_BYTES_MAX = 256 * 1024

export class EntrySearch {
  /** In reading order, and the entries of each ascend. */
  readonly found: EntryRun[] = []
  count = 0
  foundBytes = 0
  examinedBytes = 0
  /** Where the next step begins, unless the range is done. */
  next: StreamId | undefined = undefined
  /** It takes no further match. */
  isFull = false
  /** How much more the main thread should match. */
  ownBytesLeft: number

  /** @param foundBytesMax only a single match may exceed it */
  constructor(
    readonly filter: EntryFilter,
    private readonly countMax: number,
    private readonly foundBytesMax: number,
  ) {
    this.ownBytesLeft = OWN_BYTES_MAX / Math.max(filter.conditions, 1)
  }

  /** Whether it should be offered another run. @param marks as for examine() */
  goesOn(marks: Uint8Array | undefined): boolean {
    return !this.isFull && (marks !== undefined || this.ownBytesLeft > 0)
  }

  /**
   * Returns whether it has examined all of the run. If so, the caller sets `next`.
   * @param marks of all entries of the run's page, if a reader thread has matched them
   * @throws CorruptionError
   */
  examine(run: EntryRun, isBackwards: boolean, marks?: Uint8Array): boolean {
    const { page, index, entries, from, to } = run
    if (marks === undefined) this.ownBytesLeft -= to - from
    const base = marks === undefined ? index : 0
    marks ??= this.filter.mark(run.bytes, from, to, entries)
    const step = isBackwards ? -1 : 1
    const end = isBackwards ? index - 1 : index + entries
    let at = isBackwards ? index + entries - 1 : index
    while (at !== end && !this.isFull) {
      const first = at
      while (at !== end && marks[at - base] === 1 && this.#takes(page.endOf(at) - page.offsetOf(at))) at += step
      if (at !== first) this.found.push(new EntryRun(page, isBackwards ? at + 1 : first, Math.abs(at - first)))
      while (at !== end && marks[at - base] !== 1) at += step
    }
    this.examinedBytes += to - from
    if (at !== end) this.next = page.keyAt(at)
    return at === end
  }

  #takes(bytes: number): boolean {
    this.isFull ||= this.count > 0 && this.foundBytes + bytes > this.foundBytesMax
    if (this.isFull) return false
    this.foundBytes += bytes
    this.isFull = ++this.count === this.countMax
    return true
  }
}
