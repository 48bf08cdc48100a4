// Decides which files Btrfs copies on write. Overwriting in place lets a full disk be drained, but such files have no
// checksums, without which Btrfs cannot repair a block from another copy.
// See docs/internals/storage.md#returning-space. The functions throw the system's error.

import { readdirSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { withFile } from '../../base/durable-file.js'
import { addon } from '../../native/addon.js'

const BTRFS_MAGIC = 0x9123683e
/** ZFS, bcachefs, F2FS and NILFS2 write changed blocks to new places. */
const RELOCATING_MAGICS = [0x2fc12fc1, 0xca451a4e, 0xf2f52010, 0x3434]
const NEEDLESS_COPIES =
  'Btrfs copies store/data.mdb on each write, so deleting data may not make room on a full disk. ' +
  'To turn that off, stop the server and run "millrace compact".'
const NO_CHECKSUMS =
  'Btrfs keeps no checksums for store/data.mdb, so it cannot repair that file from its redundant copies. ' +
  'To turn them on, stop the server and run "millrace compact", on a mount without the option nodatacow.'

export const AFTER_VACUUM =
  'The files are clean, but removed data remains on the device. To erase it there, stop the server, run ' +
  '"millrace compact", delete the snapshots that hold the old files, and run "fstrim" ("zpool trim" on ZFS).'

export function isOnBtrfs(path: string): boolean {
  return statfsSync(path).type === BTRFS_MAGIC
}

export function isCopyOnWrite(path: string): boolean {
  return isOnBtrfs(path) && withFile(path, 'r', fd => addon.isCopyOnWrite(fd)) !== 0
}

/** Whether overwriting a part of the file leaves the old bytes on the device. */
export function keepsOverwrittenBytes(path: string): boolean {
  return RELOCATING_MAGICS.includes(statfsSync(path).type) || isCopyOnWrite(path)
}

/** Turns copy-on-write off for an empty file. Returns false if it stays on, as for a file that already has contents. */
export function overwriteInPlace(path: string): boolean {
  return !isOnBtrfs(path) || withFile(path, 'r', fd => addon.disableCopyOnWrite(fd)) === 1
}

/** For the files that `dir` gets later: checksums where the data is redundant, and otherwise overwriting in place. */
export function chooseCopyOnWrite(dir: string): void {
  if (!isOnBtrfs(dir)) return
  if (mayBeRedundant(dir)) restoreCopyOnWrite(dir)
  else overwriteInPlace(dir)
}

/** What to tell the operator if the store's file differs from what chooseCopyOnWrite() would give a new one. */
export function copyOnWriteWarning(dataFile: string): string | undefined {
  if (!isOnBtrfs(dataFile)) return undefined
  if (mayBeRedundant(dataFile)) return isCopyOnWrite(dataFile) ? undefined : NO_CHECKSUMS
  return isCopyOnWrite(dataFile) ? NEEDLESS_COPIES : undefined
}

/** True if Btrfs does not answer, because lost data is worse than a disk that stays full. */
function mayBeRedundant(path: string): boolean {
  return withFile(path, 'r', fd => addon.hasRedundantData(fd)) !== 0
}

/** Subdirectories have inherited the attribute. They come first, so that the next call finishes an interrupted one. */
function restoreCopyOnWrite(dir: string): void {
  if (isCopyOnWrite(dir)) return
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    if (entry.isDirectory()) restoreCopyOnWrite(join(dir, entry.name))
  }
  withFile(dir, 'r', fd => addon.enableCopyOnWrite(fd))
}
