// Random choices that clients see: members, fields, ranks. What a command chose is journaled, so replay draws nothing.
// From the system's source, in pieces: asking it for each number would cost more than most commands.

import { randomFillSync } from 'node:crypto'

const POOL_WORDS = 1024
const TWO_32 = 2 ** 32
const TWO_21 = 2 ** 21
/** Well below the 2^24 entries that a Set holds. */
const DRAWN_INTO_SET_MAX = 2 ** 22

const pool = new Uint32Array(POOL_WORDS)
let used = POOL_WORDS

function word(): number {
  if (used === POOL_WORDS) {
    randomFillSync(pool)
    used = 0
  }
  return pool[used++]
}

/** A whole number in [0, below), each with the same chance to within 2^-53 * below. */
export function randomBelow(below: number): number {
  return Math.floor(((word() * TWO_21 + (word() >>> 11)) / (TWO_32 * TWO_21)) * below)
}

/** `count` different whole numbers in [0, below), ascending; every choice has the same chance. */
export function randomRanks(count: number, below: number): number[] {
  const ranks: number[] = []
  if (count * 2 > below || count > DRAWN_INTO_SET_MAX) {
    // Selection sampling: each rank is taken with the chance (still wanted) / (still left).
    for (let rank = 0; ranks.length < count; rank++)
      if (randomBelow(below - rank) < count - ranks.length) ranks.push(rank)
    return ranks
  }
  const chosen = new Set<number>()
  while (chosen.size < count) chosen.add(randomBelow(below))
  return [...chosen].sort((a, b) => a - b)
}
