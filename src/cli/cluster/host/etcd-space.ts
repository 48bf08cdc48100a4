// Lets a host's etcd start and run on a full disk. etcd exits when its log or its database cannot grow, so both get
// blocks ahead of time. No contents are changed, and etcd takes zeros at the end of either file for unused space.

import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { withFile } from '../../../base/durable-file.js'
import { reserveRoom } from '../../../native/journal-write.js'
import { fileBytes, isNoSpaceResult, volumeOf } from '../../../storage/disk/volume.js'
import { hostReserve } from './directory.js'

const DATABASE = 'member/snap/db'
const LOG = 'member/wal'
const NEXT_SEGMENT = '0.tmp'
/** What etcd preallocates for a segment of its log. */
const SEGMENT_BYTES = 64_000_000
const DATABASE_BYTES = 4 << 20
/** Enough for hundreds of changes. */
const STEP_BYTES = 256 << 10

export function lacksSpace(output: string): boolean {
  return /no space left|quota exceeded/i.test(output)
}

/** Leaves a little of a shard's reserve free. Returns whether there was any. */
export function releaseSpace(dir: string): boolean {
  const reserve = hostReserve(dir)
  return reserve?.resize(Math.max(reserve.bytes - STEP_BYTES, 0)) === true
}

/**
 * Call before etcd starts. It frees the rest of its segment and allocates that again, while it also preallocates the
 * next segment, which would take those blocks. So a directory has that file's name until the disk has room for both.
 */
export function guardLog(data: string): void {
  const log = join(data, LOG)
  if (!existsSync(log)) return
  rmSync(join(log, NEXT_SEGMENT), { recursive: true, force: true })
  if (volumeOf(log).freeBytes < SEGMENT_BYTES + DATABASE_BYTES) mkdirSync(join(log, NEXT_SEGMENT))
}

/** Call once etcd is ready. Best effort. */
export function allocateAhead(dir: string, data: string): void {
  const names = existsSync(join(data, LOG)) ? readdirSync(join(data, LOG)).sort() : []
  const name = names.findLast(one => one.endsWith('.wal'))
  if (name === undefined) return
  const allocate = (path: string, from: number, bytes: number): boolean =>
    !isNoSpaceResult(withFile(path, 'r+', fd => reserveRoom(fd, from, bytes)))
  const segment = join(data, LOG, name)
  const end = fileBytes(segment)
  while (end < SEGMENT_BYTES / 2 && !allocate(segment, end, STEP_BYTES) && releaseSpace(dir));
  allocate(join(data, DATABASE), 0, DATABASE_BYTES)
}
