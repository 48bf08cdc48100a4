// Members that a large removal has left behind in a sorted set's tree by member. They lie all over that tree: to take
// them out at once would read all of it, hold others meanwhile, and keep all of it in memory until a checkpoint. So
// the tree by score alone says who is a member among the scores that were removed, and later writes sweep up. Bytes:
// docs/format/zset.md.

import { CorruptionError } from '../../base/errors.js'

export const LEFTOVERS = { LOWEST: 0, HIGHEST: 8, CURSOR: 16, BYTES: 24 } as const

export class StaleMembers {
  #lowest = Infinity
  #highest = -Infinity
  /** Where the sweep goes on: a cursor of the tree by member. */
  cursor = 0

  /** @throws CorruptionError */
  static decode(bytes: Buffer, what: string): StaleMembers {
    if (bytes.length !== LEFTOVERS.BYTES) throw new CorruptionError(`${what} has leftovers of ${bytes.length} bytes`)
    const stale = new StaleMembers()
    stale.include(bytes.readDoubleBE(LEFTOVERS.LOWEST))
    stale.include(bytes.readDoubleBE(LEFTOVERS.HIGHEST))
    stale.cursor = Number(bytes.readBigUInt64BE(LEFTOVERS.CURSOR))
    return stale
  }

  /** Widens the range of their scores. */
  include(score: number): void {
    this.#lowest = Math.min(this.#lowest, score)
    this.#highest = Math.max(this.#highest, score)
  }

  /** False when whoever has this score is a member for certain. */
  mayHave(score: number): boolean {
    return score >= this.#lowest && score <= this.#highest
  }

  encode(): Buffer {
    const bytes = Buffer.allocUnsafe(LEFTOVERS.BYTES)
    bytes.writeDoubleBE(this.#lowest, LEFTOVERS.LOWEST)
    bytes.writeDoubleBE(this.#highest, LEFTOVERS.HIGHEST)
    bytes.writeBigUInt64BE(BigInt(this.cursor), LEFTOVERS.CURSOR)
    return bytes
  }
}
