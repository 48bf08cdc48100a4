// Names a key in the hash slot of another key, for keys that are sent as UTF-8.

import { slotDigits } from '../../base/slot-digits.js'

export { SLOT_DIGITS } from '../../base/slot-digits.js'

/** Appends SLOT_DIGITS digits to `start`, which must have the hash tag of `other` or, like it, none. */
export function inSlotOf(other: string, start: string): string {
  return start + slotDigits(Buffer.from(other).toString('latin1'), Buffer.from(start).toString('latin1'))
}
