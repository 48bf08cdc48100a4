// Btrfs writes every change to new blocks, and frees an extent only when no part of it is used. A full disk can be
// drained only if the server's files are overwritten in place there. See docs/internals/storage.md#returning-space.

import { statfsSync } from 'node:fs'
import { withFile } from '../../base/durable-file.js'
import { addon } from '../../native/addon.js'

const BTRFS_MAGIC = 0x9123683e

export function isOnBtrfs(path: string): boolean {
  return statfsSync(path).type === BTRFS_MAGIC
}

/**
 * Turns copy-on-write off for an empty file, or for the files that a directory gets later. Returns false if it stays
 * on, as for a file that already has contents.
 * @throws the system's error
 */
export function overwriteInPlace(path: string): boolean {
  return !isOnBtrfs(path) || withFile(path, 'r', fd => addon.disableCopyOnWrite(fd)) === 1
}
