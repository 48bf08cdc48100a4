// The file `SYNCED`: the position up to which the journal is known to be durable. It is written after a sync and rarely
// synced itself, so it may lag but never overstates. Recovery uses it to tell corruption from a power loss, which can
// keep later unsynced records and lose earlier ones. Layout: docs/format/journal.md.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32c } from '../../native/crc32c.js'

export const SYNC_MARK_NAME = 'SYNCED'
/** Offsets in the file, version 1. On disk, so frozen. Numbers are little-endian. */
export const SYNC_MARK = { MAGIC: 0, VERSION: 4, SEQUENCE: 8, CRC: 16, BYTES: 20 } as const
export const SYNC_MARK_MAGIC = 'MJSY'
export const SYNC_MARK_VERSION = 1

/** @param sequence number of the first record that is not known to be durable */
export function encodeSyncMark(sequence: number): Buffer {
  const bytes = Buffer.alloc(SYNC_MARK.BYTES)
  bytes.latin1Write(SYNC_MARK_MAGIC)
  bytes.writeUInt32LE(SYNC_MARK_VERSION, SYNC_MARK.VERSION)
  bytes.writeBigUInt64LE(BigInt(sequence), SYNC_MARK.SEQUENCE)
  bytes.writeUInt32LE(crc32c(bytes, 0, SYNC_MARK.CRC), SYNC_MARK.CRC)
  return bytes
}

/** Undefined if the file is missing or corrupt. */
export function readSyncMark(dir: string, name = SYNC_MARK_NAME): number | undefined {
  let bytes: Buffer
  try {
    bytes = readFileSync(join(dir, name))
  } catch {
    return undefined
  }
  if (bytes.length !== SYNC_MARK.BYTES || bytes.latin1Slice(0, SYNC_MARK_MAGIC.length) !== SYNC_MARK_MAGIC) {
    return undefined
  }
  const known = bytes.readUInt32LE(SYNC_MARK.VERSION) === SYNC_MARK_VERSION
  if (!known || bytes.readUInt32LE(SYNC_MARK.CRC) !== crc32c(bytes, 0, SYNC_MARK.CRC)) return undefined
  return Number(bytes.readBigUInt64LE(SYNC_MARK.SEQUENCE))
}
