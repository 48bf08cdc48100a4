// Prepares many groups for an XSETID that lowers the stream's last ID or its count of entries, a few in each step.
// Stream.setId() then finds work only in the groups that have changed meanwhile.
//
// Nothing of this is journaled. Catching up changes nothing that clients see. A position that was lowered for a command
// which then fails is too low until the group's next delivery, which counts it anew.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../count.js'
import type { Stream } from '../stream.js'

const GROUPS_PER_STEP = 128
/** A changed group in memory with its PEL, about. */
const CHANGED_GROUP_BYTES = 4096

export class GroupLowering {
  /** The numbers of the groups whose position may be too high. They are never used again. */
  #past: number[] | undefined = undefined
  #steps = 0

  constructor(
    private readonly lastId: StreamId,
    private readonly entriesAdded: Count | undefined,
  ) {}

  /**
   * Takes a step. True if Stream.setId() may follow in the same step.
   * @param reserve is told, before the first change, what all changes would take together
   * @throws PageMiss
   */
  advance(stream: Stream, reserve: (bytes: number) => void): boolean {
    const { groupTable, groupCount, dropped } = stream
    const { entriesAdded = stream.entriesAdded } = this
    const mustCatchUp = dropped.size > 0 && compareIds(this.lastId, stream.lastId) < 0
    if (!mustCatchUp && entriesAdded >= stream.entriesAdded) return true
    const past = (this.#past ??= groupTable.numbersWhere(figures => figures.mayBePast(Number(entriesAdded))))
    if (this.#steps++ === 0) reserve((mustCatchUp ? groupCount : past.length) * CHANGED_GROUP_BYTES)
    stream.rows.misses.disarm()
    if (mustCatchUp) {
      // Each further round is faster, so that steady deletions cannot keep it from ending.
      const rounds = Math.floor((this.#steps * GROUPS_PER_STEP) / (2 * groupCount))
      stream.catchUpGroups(GROUPS_PER_STEP * 2 ** rounds)
      return false
    }
    for (const number of past.splice(-GROUPS_PER_STEP)) {
      groupTable.visit(number, group => group.boundPosition(entriesAdded))
    }
    return past.length === 0
  }
}
