// The data directory: makes a new one, recognises ours, refuses any other.
//
//   FORMAT      one line: what this is, and its version
//   LOCK        held by the running server
//   journal/    segments (docs/format/journal.md)
//   store/      the LMDB environment (docs/format/store.md)

import { chmodSync, existsSync, fsyncSync, ftruncateSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { hasCode, makeDirectory, withFile, writeAll, writeFileAtomically } from '../base/durable-file.js'
import { UsageError } from '../base/errors.js'
import { chooseCopyOnWrite } from './disk/copy-on-write.js'
import { fileBytes } from './disk/volume.js'
import { DATA_FILE, secureReaderTable } from './lmdb/store-files.js'
import { DirectoryLock, LOCK_NAME } from './lock.js'
import { beginSwap, isSwapping, recoverSwap } from './store-swap.js'
import { systemErrorText } from './system-error.js'

export { syncPath } from '../base/durable-file.js'

export const DATA_FORMAT_VERSION = 19
/**
 * A replica of this version or a later one can read today's journal records. It stops at an effect of a newer feature,
 * and its request for a full sync is then refused until it is upgraded.
 */
export const JOURNAL_SINCE_VERSION = 3
/** In store/: where `millrace compact` builds its copy. */
export const COMPACTION_NAME = 'compacting'
export const FORMAT_NAME = 'FORMAT'
const FORMAT_LINE = Buffer.from(`millrace data folder, version ${DATA_FORMAT_VERSION}\n`)
/** A crash while the line grows by a digit can leave its new bytes with the old length, or the reverse. */
const FORMAT = /^millrace data folder, version (?:(\d+)\n\0?|(\d\d+))$/
/** What may be in a directory that we take as new: our own beginnings, and what mkfs makes. */
const NOBODYS = new Set([LOCK_NAME, `${FORMAT_NAME}.new`, 'lost+found'])

/** Where things are in a data directory that is only read. */
export interface DirectoryPaths {
  readonly path: string
  readonly journal: string
  readonly store: string
  /** A server uses it at this moment. */
  readonly inUse: boolean
}

/** A data directory for reading, beside a server or alone. @throws UsageError, one sentence, when it is none */
export function placesIn(path: string): DirectoryPaths {
  if (!isFormatted(path)) throw new UsageError(`${path} is not a Millrace data folder: it has no file ${FORMAT_NAME}.`)
  if (isSwapping(path)) {
    throw new UsageError(`A full sync is replacing the data in ${path}. Wait for it, or start the server to undo it.`)
  }
  return { path, journal: join(path, 'journal'), store: join(path, 'store'), inUse: DirectoryLock.isHeld(path) }
}

export class DataDirectory {
  readonly path: string
  readonly journal: string
  readonly store: string
  readonly #lock: DirectoryLock

  /**
   * Opens and locks the directory, and makes it if need be.
   * @param swap puts the incoming store in place of the data; see store-swap.ts
   * @throws UsageError, one sentence, when it cannot be ours
   */
  constructor(path: string, isCompanion?: (name: string) => boolean, swap = false) {
    this.path = path
    this.journal = join(path, 'journal')
    this.store = join(path, 'store')
    make(path)
    this.#lock = accessing(path, () => {
      refuseForeign(path, isCompanion)
      return new DirectoryLock(path)
    })
    try {
      accessing(path, () => {
        if (!isFormatted(path)) writeFileAtomically(join(path, FORMAT_NAME), FORMAT_LINE)
        makeDirectory(this.journal)
        makeDirectory(this.store)
        for (const dir of [this.journal, this.store]) chooseCopyOnWrite(dir)
        rmSync(join(this.store, COMPACTION_NAME), { recursive: true, force: true })
        if (swap) beginSwap(path)
        else recoverSwap(path)
        makePrivate(path)
        secureReaderTable(this.store)
      })
    } catch (error) {
      this.#lock.release()
      throw error
    }
  }

  /** Bytes of the store's file; most of them may be free inside it. */
  get fileBytes(): number {
    return fileBytes(join(this.store, DATA_FILE))
  }

  release(): void {
    this.#lock.release()
  }
}

function make(path: string): void {
  try {
    makeDirectory(path)
    if (!statSync(path).isDirectory()) throw new Error('not a folder')
  } catch (error) {
    throw new UsageError(`The data folder ${path} cannot be made or opened: ${(error as Error).message}.`)
  }
}

/** What the system refuses (no rights, a read-only or full disk) is the operator's to mend. @throws UsageError */
function accessing<T>(path: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    const { errno } = error as NodeJS.ErrnoException
    if (errno === undefined) throw error
    throw new UsageError(`The data folder ${path} cannot be read and written: ${systemErrorText(errno)}.`)
  }
}

/** Before anything is written into the directory. */
function refuseForeign(path: string, isCompanion?: (name: string) => boolean): void {
  if (isFormatted(path)) return
  // In this order an AOF comes before dump.rdb, which it overrides in Redis.
  const source = readdirSync(path).sort().find(isRedisFile)
  if (source !== undefined) {
    const command = `millrace import ${join(path, source)} --dir ${path}`
    throw new UsageError(`The folder ${path} holds data of Redis. Convert it first: ${command}`)
  }
  const foreign = readdirSync(path).find(name => !NOBODYS.has(name) && !isCompanion?.(name))
  if (foreign !== undefined) {
    throw new UsageError(
      `The folder ${path} is not empty and not a Millrace data folder (it holds "${foreign}"). ` +
        'Choose a new or empty one with --dir.',
    )
  }
}

export function isRedisFile(name: string): boolean {
  return /\.(rdb|aof|aof\.manifest)$|^appendonlydir$/.test(name)
}

/** @throws UsageError when it is of another version */
function isFormatted(path: string): boolean {
  const file = join(path, FORMAT_NAME)
  if (statSync(file, { throwIfNoEntry: false }) === undefined) return false
  const match = FORMAT.exec(readFileSync(file, 'latin1'))
  if (match === null) throw new UsageError(`The file ${file} is not that of a Millrace data folder.`)
  const version = Number(match[1] ?? match[2])
  if (version < 1 || version > DATA_FORMAT_VERSION) {
    throw new UsageError(
      `The data folder ${path} has format version ${version}; this program reads versions 1 to ${DATA_FORMAT_VERSION}.`,
    )
  }
  return true
}

export function hasCurrentFormat(path: string): boolean {
  return readFileSync(join(path, FORMAT_NAME)).equals(FORMAT_LINE)
}

/** Marks a directory as being of the current version. The line changes in place, which needs no free space. */
export function upgradeFormat(path: string): void {
  const file = join(path, FORMAT_NAME)
  const before = readFileSync(file)
  if (before.equals(FORMAT_LINE)) return
  withFile(file, 'r+', fd => {
    writeAll(fd, FORMAT_LINE, 0)
    try {
      fsyncSync(fd)
    } catch (error) {
      // Otherwise the next start would find the new line in the kernel's cache, and never store it.
      writeAll(fd, before, 0)
      ftruncateSync(fd, before.length)
      throw error
    }
  })
}

/** Takes other users' access away. The directory itself stays searchable if it was: it may hold a Unix socket. */
export function makePrivate(path: string): void {
  for (const dir of [path, join(path, 'store'), join(path, 'journal')].filter(one => existsSync(one))) {
    clearModeBits(dir, dir === path ? 0o006 : 0o007)
    for (const entry of readdirSync(dir, { withFileTypes: true })) {
      if (entry.isFile()) clearModeBits(join(dir, entry.name), 0o007)
    }
  }
}

function clearModeBits(path: string, bits: number): void {
  try {
    const { mode } = statSync(path)
    if ((mode & bits) !== 0) chmodSync(path, mode & 0o7777 & ~bits)
  } catch (error) {
    // Owned by another user, mounted read-only, gone, or on a file system without modes.
    if (!hasCode(error, 'EPERM', 'EROFS', 'ENOENT', 'ENOTSUP', 'ENOSYS')) throw error
  }
}
