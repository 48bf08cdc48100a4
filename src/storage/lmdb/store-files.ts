// What must hold before LMDB opens a store. lmdb crashes instead of reporting an open that fails, so each cause is
// ruled out here: permissions, disk space, damaged meta pages and address space.

import { accessSync, constants, existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { copyPermissions, hasCode, syncPath, withFile } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { allocate, fileBytes, volumeOf } from '../disk/volume.js'
import { LMDB_PAGE_BYTES } from '../row.js'
import { verifyMetaPages } from './meta-pages.js'

export const DATA_FILE = 'data.mdb'
export const READERS_FILE = 'lock.mdb'
/** Each read transaction takes a slot; those of long replies are shared, see read-view.ts. */
export const READERS_MAX = 2048

/** Exists while data.mdb is being created, which tells a crash at that moment from a file that was truncated later. */
const CREATING_FILE = 'creating'
const MIB = 1 << 20
const READERS_FILE_BYTES = READERS_MAX * 64 + 4096
const NEW_STORE_BYTES = 64 * 1024
/** Address space only: the file grows as needed, and so does the map, should that be full. */
const MAP_BYTES = 2 ** 40
/** Under an address space limit: left for the checkpoint thread's isolate and allocator. */
const THREAD_BYTES = 256 * MIB
const MAP_GROWTH_BYTES_MIN = 16 * MIB

/** @throws UsageError, CorruptionError, or the system's error */
export function prepareStoreFiles(folder: string, writable: boolean): void {
  const [data, readers] = [join(folder, DATA_FILE), join(folder, READERS_FILE)]
  for (const path of [data, readers].filter(one => existsSync(one))) {
    if (!statSync(path).isFile()) throw new UsageError(`${path} is not a regular file.`)
    if (writable) accessSync(path, constants.R_OK | constants.W_OK)
  }
  const marker = join(folder, CREATING_FILE)
  if (writable && existsSync(marker) && fileBytes(data) <= 2 * LMDB_PAGE_BYTES) rmSync(data, { force: true })
  if (!writable || existsSync(data)) verifyMetaPages(data)
  else {
    if (volumeOf(folder).freeBytes < NEW_STORE_BYTES + READERS_FILE_BYTES) throw noSpace(data)
    withFile(marker, 'w', () => syncPath(folder))
  }
  try {
    if (fileBytes(readers) === 0 && !allocateReaderTable(folder)) throw noSpace(readers)
  } catch (error) {
    // LMDB reads without the table where it may not write.
    if (writable || !hasCode(error, 'EROFS', 'EACCES')) throw error
  }
}

/** Makes the files' names durable, once LMDB has opened them for writing. */
export function commitStoreFiles(folder: string): void {
  rmSync(join(folder, CREATING_FILE), { force: true })
  syncPath(folder)
}

/**
 * LMDB leaves its reader table sparse and writes it through a mapping, which raises SIGBUS on a full disk. Must not be
 * called while this process has the store open: closing the file would drop LMDB's POSIX locks.
 * @returns false when the disk is full
 */
export function allocateReaderTable(folder: string): boolean {
  const path = join(folder, READERS_FILE)
  const bytes = fileBytes(path)
  const data = statSync(join(folder, DATA_FILE), { throwIfNoEntry: false })
  return withFile(path, constants.O_RDWR | constants.O_CREAT, fd => {
    if (bytes === 0 && data !== undefined) copyPermissions(data, fd)
    return allocate(fd, 0, bytes || READERS_FILE_BYTES)
  })
}

function noSpace(path: string): UsageError {
  return new UsageError(`The file ${path} cannot be created: no space left on device (ENOSPC).`)
}

/**
 * The size of the memory map. Under `ulimit -v` the store gets half of the spare address space and cannot outgrow it.
 * @throws UsageError when the file does not fit
 */
export function mapSizeFor(folder: string, writable: boolean): number {
  const limit = addressSpaceLimit()
  if (limit === undefined) return MAP_BYTES
  const path = join(folder, DATA_FILE)
  const stored = fileBytes(path)
  const spare = limit - (procNumber('status', /^VmSize:\s+(\d+)/m) ?? 0) * 1024 - stored
  const kept = writable ? THREAD_BYTES : 0
  if (spare < kept + 2 * MAP_GROWTH_BYTES_MIN) {
    const missing = Math.ceil((2 * THREAD_BYTES - spare) / MIB)
    throw new UsageError(`The address space limit (ulimit -v) is too low to map ${path}: raise it by ${missing} MiB.`)
  }
  const growth = Math.min((spare - kept) / 2, MAP_BYTES)
  return Math.ceil((stored + growth) / MIB) * MIB
}

function procNumber(name: string, pattern: RegExp): number | undefined {
  const path = `/proc/self/${name}`
  const match = existsSync(path) ? pattern.exec(readFileSync(path, 'latin1')) : null
  return match === null ? undefined : Number(match[1])
}

export function isAddressSpaceLimited(): boolean {
  return addressSpaceLimit() !== undefined
}

function addressSpaceLimit(): number | undefined {
  return procNumber('limits', /^Max address space\s+(\d+)/m)
}
