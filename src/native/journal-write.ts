// Seals and writes journal records: the checksum of each, then all of them with one write.
// The layout is drawn in docs/format/journal.md; store/journal-record.ts reads and builds the rest of a record.

import { closeSync, openSync } from 'node:fs'
import { addon } from './addon.js'

/** Offsets in a journal record, versions 1 and 2. On disk, so frozen. Numbers are little-endian. */
export const RECORD = { LENGTH: 0, CRC: 4, SEQUENCE: 8, NOW_MS: 16, EFFECTS: 24, BODY: 28 } as const

/**
 * Fills in the checksum of each record in `bytes[0, length)` and writes all of them at `offset` of the file.
 * Returns `length`, or -errno; then any part of the bytes may be in the file. -EINVAL when they are not whole records.
 */
export type WriteRecords = (fd: number, bytes: Buffer, length: number, offset: number) => number

export const writeRecords: WriteRecords = addon.writeRecords

/**
 * Makes [offset, offset + bytes) of the file room for records, which reads as zeros until then, and the file as long.
 * Returns 0, or -errno.
 */
export function reserveRoom(fd: number, offset: number, bytes: number): number {
  return addon.reserveRoom(fd, offset, bytes)
}

/**
 * Sends the file on its way to the device, so that a sync finds less to do. Not a sync that nobody waits for: a failure
 * is told once, and must be told to the one that counts.
 */
export function beginWriteBack(path: string): void {
  const fd = openSync(path, 'r')
  addon.beginWriteBack(fd)
  closeSync(fd)
}
