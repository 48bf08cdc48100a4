// What must hold before LMDB opens a store. lmdb crashes instead of reporting an open that fails, so each cause is
// ruled out here: permissions, disk space, corrupt meta pages and address space.

import { accessSync, constants, existsSync, ftruncateSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { copyPermissions, hasCode, syncPath, withFile, writeAll } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { addon } from '../../native/addon.js'
import { chooseCopyOnWrite, overwriteInPlace } from '../disk/copy-on-write.js'
import { ReserveFile } from '../disk/reserve-file.js'
import { allocate, fileBytes, volumeOf } from '../disk/volume.js'
import { LMDB_PAGE_BYTES } from '../row.js'
import { mapSizeFor } from './map-size.js'
import { verifyMetaPages } from './meta-pages.js'

export const DATA_FILE = 'data.mdb'
export const READERS_FILE = 'lock.mdb'
/** Each read transaction takes a slot; those of long replies are shared, see read-view.ts. */
export const READERS_MAX = 2048

/** Exists while data.mdb is being created, which tells a crash at that moment from a file that was truncated later. */
const CREATING_FILE = 'creating'
const READERS_FILE_BYTES = READERS_MAX * 64 + 4096
const NEW_STORE_BYTES = 64 * 1024

/** Returns the size for the memory map. @throws UsageError, CorruptionError, or the system's error */
export function prepareStoreFiles(dir: string, writable: boolean): number {
  const [data, readers] = [join(dir, DATA_FILE), join(dir, READERS_FILE)]
  for (const path of [data, readers].filter(one => existsSync(one))) {
    if (!statSync(path).isFile()) throw new UsageError(`${path} is not a regular file.`)
    if (writable) accessSync(path, constants.R_OK | constants.W_OK)
  }
  const marker = join(dir, CREATING_FILE)
  if (writable && existsSync(marker) && fileBytes(data) <= 2 * LMDB_PAGE_BYTES) rmSync(data, { force: true })
  if (!writable || existsSync(data)) verifyMetaPages(data)
  else {
    if (volumeOf(dir).freeBytes < NEW_STORE_BYTES + READERS_FILE_BYTES) throw noSpace(data)
    chooseCopyOnWrite(dir)
    withFile(marker, 'w', () => syncPath(dir))
  }
  try {
    if (fileBytes(readers) === 0 && !allocateReaderTable(dir)) throw noSpace(readers)
  } catch (error) {
    // LMDB reads without the table where it may not write.
    if (writable || !hasCode(error, 'EROFS', 'EACCES')) throw error
  }
  return mapSizeFor(data, existsSync(data) ? data : marker, writable)
}

/** Makes the files' names durable, once LMDB has opened them for writing. */
export function commitStoreFiles(dir: string): void {
  rmSync(join(dir, CREATING_FILE), { force: true })
  syncPath(dir)
}

/**
 * LMDB writes its reader table through a mapping, which raises SIGBUS on a full disk unless the file has blocks that
 * are overwritten in place. Must not be called while this process has the store open: closing the file would drop
 * LMDB's POSIX locks.
 */
export function secureReaderTable(dir: string): void {
  const path = join(dir, READERS_FILE)
  const reserve = new ReserveFile(dir)
  if (existsSync(path) && !overwriteInPlace(path)) {
    withFile(path, 'r+', fd => {
      // Only an empty file can stop copying on write, and a tool may be using the table.
      if (addon.lockReaderTable(fd) !== 0) return
      const table = readFileSync(fd)
      ftruncateSync(fd)
      overwriteInPlace(path)
      reserve.drawFor(() => writeAll(fd, table, 0))
    })
  }
  while (!allocateReaderTable(dir) && reserve.resize(Math.max(reserve.bytes - READERS_FILE_BYTES, 0)));
}

/** As secureReaderTable(), with only the free space of the disk. False when that is too little. */
function allocateReaderTable(dir: string): boolean {
  const path = join(dir, READERS_FILE)
  const bytes = fileBytes(path)
  const data = statSync(join(dir, DATA_FILE), { throwIfNoEntry: false })
  return withFile(path, constants.O_RDWR | constants.O_CREAT, fd => {
    if (bytes === 0 && data !== undefined) copyPermissions(data, fd)
    if (bytes === 0) overwriteInPlace(path)
    return allocate(fd, 0, bytes || READERS_FILE_BYTES)
  })
}

function noSpace(path: string): UsageError {
  return new UsageError(`The file ${path} cannot be created: no space left on device (ENOSPC).`)
}
