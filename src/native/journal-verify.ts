// Verifies journal records in bulk: a call into the addon for each checksum would dominate startup.

import { addon } from './addon.js'

export interface JournalVerifyAddon {
  intactRecordBytes(bytes: Buffer, from: number, firstSequence: number, wanted: number): number
}

/**
 * The length of the records from `from` on whose checksums hold, whose effects fill them exactly and whose sequence
 * numbers go up from `firstSequence`. Stops after the record that reaches `wanted` bytes. Not for version 1 segments.
 */
export function intactRecordBytes(bytes: Buffer, from: number, firstSequence: number, wanted: number): number {
  return addon.intactRecordBytes(bytes, from, firstSequence, wanted)
}
