// Takes many groups through an XSETID that lowers the stream's last ID or its count of entries, a few in each step.
// Stream.setId() then finds work only in the groups that have changed meanwhile.
//
// Nothing of this is journaled, so no step may leave a wrong value. Catching up changes nothing that clients see. A
// position above the new count is unknown before the command takes effect, and gets that count afterwards. If the
// command is cut off, the position stays unknown until the group's next delivery, which counts it anew.

import { compareIds, equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../count.js'
import type { Stream } from '../stream.js'

const GROUPS_PER_STEP = 128
/** A changed group in memory with its PEL, about. */
const CHANGED_GROUP_BYTES = 4096

export class GroupLowering {
  /** The numbers of the groups whose position may be too high. They are never used again. */
  #past: number[] | undefined = undefined
  /** The groups whose position it has made unknown, with the last delivered ID that they had. */
  readonly #unknown: { readonly number: number; readonly id: StreamId }[] = []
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
  prepare(stream: Stream, reserve: (bytes: number) => void): boolean {
    const { groupTable, groupCount, dropped } = stream
    const { entriesAdded = stream.entriesAdded } = this
    const mustCatchUp = dropped.size > 0 && compareIds(this.lastId, stream.lastId) < 0
    if (!mustCatchUp && entriesAdded >= stream.entriesAdded) return true
    const past = (this.#past ??= groupTable.numbersWhere(figures => figures.mayBePast(Number(entriesAdded))))
    if (this.#steps++ === 0) reserve((mustCatchUp ? groupCount : past.length) * CHANGED_GROUP_BYTES)
    groupTable.open()
    stream.rows.misses.disarm()
    if (mustCatchUp) {
      // Each further round is faster, so that steady deletions cannot keep it from ending.
      const rounds = Math.floor((this.#steps * GROUPS_PER_STEP) / (2 * groupCount))
      stream.catchUpGroups(GROUPS_PER_STEP * 2 ** rounds)
      return false
    }
    if (past.length <= GROUPS_PER_STEP) return true
    for (const number of past.splice(-GROUPS_PER_STEP)) {
      groupTable.visit(number, group => {
        if ((group.position ?? 0) <= entriesAdded) return
        group.setPosition(undefined)
        this.#unknown.push({ number, id: group.lastDeliveredId })
      })
    }
    return false
  }

  get isFinished(): boolean {
    return this.#unknown.length === 0
  }

  /** Takes a step after Stream.setId(). @throws PageMiss */
  finish(stream: Stream): void {
    stream.groupTable.open()
    stream.rows.misses.disarm()
    for (const { number, id } of this.#unknown.splice(-GROUPS_PER_STEP)) {
      stream.groupTable.visit(number, group => {
        if (group.position === undefined && equalIds(group.lastDeliveredId, id)) group.setPosition(this.entriesAdded)
      })
    }
  }
}
