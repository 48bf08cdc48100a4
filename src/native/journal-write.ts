// Checksums journal records and writes them with one system call. docs/format/journal.md has their layout.

import { closeSync, openSync } from 'node:fs'
import { addon } from './addon.js'

/** Offsets in a journal record, versions 1 and 2. On disk, so frozen. Numbers are little-endian. */
export const RECORD = { LENGTH: 0, CRC: 4, SEQUENCE: 8, NOW_MS: 16, EFFECTS: 24, BODY: 28 } as const

/**
 * Fills in the checksum of each record in `bytes[0, length)` and writes all of them at `offset` of the file.
 * Returns `length`, or -errno; then any part of the bytes may be in the file. -EINVAL when they are not whole records.
 */
export const writeRecords = addon.writeRecords

/** Preallocates [offset, offset + bytes), which reads as zeros, and extends the file to cover it. 0, or -errno. */
export const reserveRoom = addon.reserveRoom

/**
 * Starts writing the file to the device, so that a later sync has less to do. It is not a sync itself, because the
 * kernel reports a write error only once, and the sync that replies wait for must get it.
 */
export function beginWriteBack(path: string): void {
  const fd = openSync(path, 'r')
  addon.beginWriteBack(fd)
  closeSync(fd)
}
