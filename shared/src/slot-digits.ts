// Moves a key into the hash slot of another key by appending digits, where the key's form allows no hash tag.
//
// The slot is a CRC, so flipping a bit at a given distance from a key's end always flips the same bits of the slot. The
// characters 0 to 7 differ only in their three lowest bits.

import assert from 'node:assert'
import { hashSlot, SLOT_COUNT } from './hash-slot.js'

export const SLOT_DIGITS = 8

/** For each change of a slot, the octal number that makes this change in place of zeros. */
let corrections: Map<number, number> | undefined

/** The digits to append to `start`, which must have the hash tag of `other` or, like it, none. Both are latin1. */
export function slotDigits(other: string, start: string): string {
  corrections ??= findCorrections()
  return digitsOf(corrections.get(hashSlot(other) ^ hashSlot(start + digitsOf(0)))!)
}

function findCorrections(): Map<number, number> {
  const found = new Map([[0, 0]])
  for (let bit = 1; bit < 8 ** SLOT_DIGITS; bit *= 2) {
    const flipped = hashSlot(digitsOf(bit)) ^ hashSlot(digitsOf(0))
    if (!found.has(flipped)) for (const [change, number] of Array.from(found)) found.set(change ^ flipped, number | bit)
  }
  assert(found.size === SLOT_COUNT, 'the digits reach every slot')
  return found
}

function digitsOf(number: number): string {
  return number.toString(8).padStart(SLOT_DIGITS, '0')
}
