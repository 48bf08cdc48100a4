// Free space of a file system, and allocating it to a file.

import { fstatSync, ftruncateSync, statfsSync, statSync } from 'node:fs'
import { constants } from 'node:os'
import { isOutOfSpace, withFile, writeAll } from '../../base/durable-file.js'
import { addon } from '../../native/addon.js'
import { reserveRoom } from '../../native/journal-write.js'
import { isOnBtrfs } from './copy-on-write.js'

const CHUNK_BYTES = 1 << 20

export interface Volume {
  readonly totalBytes: number
  /** Available to an unprivileged process. */
  readonly freeBytes: number
}

/** A file system that reports no size (ramfs, some FUSE mounts) counts as unlimited. */
export function volumeOf(path: string): Volume {
  // Asked first, so that a commit in between counts these bytes twice instead of never.
  const takenBytes = isOnBtrfs(path) ? addon.uncommittedBytes(Buffer.from(path)) : 0
  const { blocks, bavail, frsize } = statfsSync(path)
  if (blocks === 0) return { totalBytes: Number.MAX_SAFE_INTEGER, freeBytes: Number.MAX_SAFE_INTEGER }
  // Blocks are counted in `frsize`. `bsize` is the preferred transfer size, which on virtiofs is 256 times as large.
  return { totalBytes: blocks * frsize, freeBytes: Math.max(bavail * frsize - takenBytes, 0) }
}

/** Makes volumeOf() count the blocks that were just freed, which Btrfs would otherwise hide for up to 30 s. */
export function showFreedBlocks(path: string): void {
  if (isOnBtrfs(path)) withFile(path, 'r', fd => addon.commitBtrfs(fd))
}

/** 0 for a missing file. */
export function fileBytes(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}

/** @param result of a system call of the addon */
export function isNoSpaceResult(result: number): boolean {
  return result === -constants.errno.ENOSPC || result === -constants.errno.EDQUOT
}

/** Backs the bytes [from, to) with disk blocks; existing contents stay. False, at the old length, on a full disk. */
export function allocate(fd: number, from: number, to: number): boolean {
  const { size } = fstatSync(fd)
  const result = reserveRoom(fd, from, to - from)
  if (result === 0 || (!isNoSpaceResult(result) && appendZeros(fd, size, to))) return true
  ftruncateSync(fd, size)
  return false
}

/** For file systems without fallocate. */
function appendZeros(fd: number, from: number, to: number): boolean {
  const zeros = Buffer.alloc(CHUNK_BYTES)
  try {
    for (let at = from; at < to; at += CHUNK_BYTES) writeAll(fd, zeros.subarray(0, to - at), at)
    return true
  } catch (error) {
    if (isOutOfSpace(error)) return false
    throw error
  }
}
