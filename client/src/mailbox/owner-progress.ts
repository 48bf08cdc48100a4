// What an owner knows of its shard's watermarks in one epoch.
//
// A token may stand at any offset that a write of the owner has reached, also one that was never answered. If the
// server has lost that write, other records can get its offsets, and in the same epoch the token would skip them.

import { isSameLane, LANES } from './lane.js'
import type { LaneWatermark } from './lane.js'
import { isRefusal } from './failures.js'
import { lowestOf } from './watermarks.js'

type Lanes = readonly (LaneWatermark | undefined)[]

export class OwnerProgress {
  lanes: Lanes = []
  /** All records up to this offset are whole. */
  position: number | undefined
  /** The watermarks must be read before the next write. */
  isStale = false
  /** The last step has found the end of the log. */
  isAtEnd = false
  /** The offset that an unanswered write may have reached. */
  #unanswered = -1

  get isUniform(): boolean {
    return this.lanes.every(lane => isSameLane(lane, this.lanes[0]))
  }

  /** Whether a token may stand above these stored watermarks. */
  mayExceed(lanes: Lanes): boolean {
    return (lowestOf(lanes) ?? -1) < Math.max(this.position ?? -1, this.#unanswered)
  }

  reset(lanes: Lanes): void {
    this.lanes = lanes
    this.position = lowestOf(lanes)
    this.isStale = false
    this.#unanswered = -1
  }

  /** Runs a write that moves the watermarks, and that has taken full effect if they stand at `upTo` or above. */
  async write<Reply>(upTo: number, send: () => Promise<Reply>): Promise<Reply> {
    try {
      return await send()
    } catch (error) {
      if (!isRefusal(error)) this.#unanswered = upTo
      throw error
    }
  }

  /** The first record sets the floor of an empty lane, and the last one its watermark. */
  passed(first: number, last: number): void {
    this.lanes = Array.from({ length: LANES }, (_, i) => {
      const lane = this.lanes[i]
      return (lane?.w ?? -1) >= last ? lane : { w: last, floor: lane?.floor ?? first }
    })
    this.position = last
  }
}
