// One pass of the addon over a segment of the journal: which records are sound, and which are about the same thing.
// A call for each checksum and a parse of each command would be most of a start. Used by: store/recovery.

import { addon } from './addon.js'

/** The addon's part. */
export interface JournalIndexAddon {
  indexRecords(bytes: Buffer, from: number, firstSequence: number): ArrayBuffer | undefined
}

/** What is told of a record, in 32-bit words. */
export const INDEXED = { BYTES: 0, SUBJECT: 1, WORDS: 2 } as const
/** Of a record with several effects, or whose command has no argument. */
export const NO_SUBJECT = 0

/**
 * The records from `from` on, as far as their checksums hold and their sequence numbers go up from `firstSequence`.
 * Records of one effect each have the same subject, counted from 1, when database, command and first argument agree.
 * Subjects are meaningless in a version 1 segment.
 */
export function indexRecords(bytes: Buffer, from: number, firstSequence: number): Uint32Array {
  return new Uint32Array(addon.indexRecords(bytes, from, firstSequence) ?? new ArrayBuffer(0))
}
