// One file of the journal: its name, its header, and the file operations on it. The operations are injected, so that
// tests can make writes and syncs fail. Layout: docs/format/journal.md.

import { close, constants, fdatasync, fdatasyncSync, fsync, open, openSync, readdirSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { FILE_MODE, makeDirectory, withFile, writeAll } from '../../base/durable-file.js'
import { crc32c } from '../../native/crc32c.js'
import { reserveRoom, writeRecords } from '../../native/journal-write.js'
import { newEpoch } from './history.js'
import type { Epoch } from './history.js'

export const SEGMENT_VERSION = 2
export const SEGMENT_MAGIC = 'MILLJRNL'
/** Offsets in a segment's header; that of version 1 ends at HISTORY. On disk, so frozen. Numbers are little-endian. */
export const SEGMENT = {
  MAGIC: 0,
  VERSION: 8,
  FIRST: 12,
  CRC: 20,
  HISTORY: 24,
  EPOCH: 44,
  EPOCH_ID: 48,
  EPOCH_CRC: 56,
  BODY: 60,
} as const

export interface SegmentHeader {
  readonly version: number
  readonly first: number
  /** Offset of the first record. */
  readonly bytes: number
  /** Absent in version 1. */
  readonly epoch?: Epoch
}

/** The zeros that are preallocated at a time. */
export const ZEROS_BYTES = 256 << 10
const ZEROS = Buffer.alloc(ZEROS_BYTES)
const NAME = /^\d{20}\.seg$/

/** @param first sequence number of the segment's first record */
export function segmentName(first: number): string {
  return `${String(first).padStart(20, '0')}.seg`
}

/** @param epoch by default, the segment starts a new history */
export function encodeSegmentHeader(first: number, epoch: Epoch = newEpoch()): Buffer {
  const header = Buffer.alloc(SEGMENT.BODY)
  header.write(SEGMENT_MAGIC, SEGMENT.MAGIC, 'latin1')
  header.writeUInt32LE(SEGMENT_VERSION, SEGMENT.VERSION)
  header.writeBigUInt64LE(BigInt(first), SEGMENT.FIRST)
  header.writeUInt32LE(crc32c(header, 0, SEGMENT.CRC), SEGMENT.CRC)
  header.write(epoch.historyId, SEGMENT.HISTORY, 'hex')
  header.writeUInt32LE(epoch.number, SEGMENT.EPOCH)
  header.write(epoch.id, SEGMENT.EPOCH_ID, 'hex')
  header.writeUInt32LE(crc32c(header, SEGMENT.HISTORY, SEGMENT.EPOCH_CRC), SEGMENT.EPOCH_CRC)
  return header
}

/** Undefined if the header is incomplete or corrupt. */
export function decodeSegmentHeader(bytes: Buffer): SegmentHeader | undefined {
  if (bytes.length < SEGMENT.HISTORY) return undefined
  if (bytes.toString('latin1', SEGMENT.MAGIC, SEGMENT.VERSION) !== SEGMENT_MAGIC) return undefined
  if (bytes.readUInt32LE(SEGMENT.CRC) !== crc32c(bytes, 0, SEGMENT.CRC)) return undefined
  const first = Number(bytes.readBigUInt64LE(SEGMENT.FIRST))
  const version = bytes.readUInt32LE(SEGMENT.VERSION)
  if (version !== SEGMENT_VERSION) return { version, first, bytes: SEGMENT.HISTORY }
  if (bytes.length < SEGMENT.BODY) return undefined
  if (bytes.readUInt32LE(SEGMENT.EPOCH_CRC) !== crc32c(bytes, SEGMENT.HISTORY, SEGMENT.EPOCH_CRC)) return undefined
  const epoch = {
    historyId: bytes.toString('hex', SEGMENT.HISTORY, SEGMENT.EPOCH),
    number: bytes.readUInt32LE(SEGMENT.EPOCH),
    id: bytes.toString('hex', SEGMENT.EPOCH_ID, SEGMENT.EPOCH_CRC),
  }
  return { version, first, bytes: SEGMENT.BODY, epoch }
}

/** The end of a segment without its preallocated zeros. A record ends in a line feed, so none is shortened. */
export function segmentEnd(bytes: Buffer): number {
  const body = decodeSegmentHeader(bytes)?.bytes ?? SEGMENT.BODY
  let end = bytes.length
  for (let step = ZEROS_BYTES; step > 0; step >>= 3) {
    while (end >= body + step && bytes.compare(ZEROS, 0, step, end - step, end) === 0) end -= step
  }
  return end
}

/** The segments in a directory, oldest first. Other files are ignored. */
export function listSegments(dir: string): { first: number; path: string }[] {
  const names = readdirSync(dir).filter(name => NAME.test(name))
  return names.sort().map(name => ({ first: Number.parseInt(name, 10), path: join(dir, name) }))
}

/** File operations; all but the syncs are synchronous and report failure by throwing a system error. */
export interface JournalFiles {
  makeDirectory(path: string): void
  /** A new, empty file, opened for writing. */
  create(path: string): number
  /** Bytes written, or -errno. Fills in the checksums of the records. */
  writeRecords(fd: number, bytes: Buffer, length: number, offset: number): number
  writeHeader(fd: number, header: Buffer): void
  /** Fills [offset, offset + ZEROS_BYTES) with zeros. */
  writeZeros(fd: number, offset: number): void
  /** Allocates [offset, offset + bytes), which then reads as zeros. Returns 0, or -errno. */
  reserve(fd: number, offset: number, bytes: number): number
  /** fdatasync. */
  sync(fd: number, done: (error: NodeJS.ErrnoException | null) => void): void
  /** As sync(), but blocking. */
  syncNow(fd: number): Error | null
  /** Makes a directory's entries durable. */
  syncDirectory(path: string, done: (error: NodeJS.ErrnoException | null) => void): void
  /** Writes the file SYNCED (sync-mark.ts), without a sync. */
  writeMark(path: string, bytes: Buffer): void
  close(fd: number): void
  remove(path: string): void
}

export const systemFiles: JournalFiles = {
  makeDirectory: makeDirectory,
  create: path => openSync(path, 'w', FILE_MODE),
  writeRecords,
  writeHeader: (fd, header) => writeAll(fd, header, 0),
  writeZeros: (fd, offset) => writeAll(fd, ZEROS, offset),
  reserve: reserveRoom,
  sync: fdatasync,
  syncNow(fd) {
    try {
      fdatasyncSync(fd)
      return null
    } catch (error) {
      return error as Error
    }
  },
  syncDirectory(path, done) {
    open(path, 'r', (openError, fd) => {
      if (openError) return done(openError)
      fsync(fd, syncError => close(fd, () => done(syncError)))
    })
  },
  writeMark(path, bytes) {
    // It is overwritten in place, since a crash after truncating it would leave it empty.
    withFile(path, constants.O_RDWR | constants.O_CREAT, fd => writeAll(fd, bytes, 0))
  },
  close: closeLater,
  remove(path) {
    const fd = openSync(path, 'r')
    unlinkSync(path)
    closeLater(fd)
  },
}

/** The last close of a deleted file frees its blocks. That can take 100 ms, so the thread pool does it. */
function closeLater(fd: number): void {
  close(fd, () => undefined)
}
