// File operations that are complete and durable when they return: no short write goes unnoticed, and every new name is
// followed by an fsync of its directory. All of them throw the system's error.

import * as fs from 'node:fs'
import { constants } from 'node:os'
import { dirname, resolve } from 'node:path'

/** Modes of everything that holds users' data: other users have no access. */
export const FILE_MODE = 0o640
export const DIRECTORY_MODE = 0o750
const REWRITE_BYTES = 1 << 20

/** Writes every byte, at `position` or else at the file offset. A nearly full disk takes only part of one write. */
export function writeAll(fd: number, bytes: Uint8Array, position?: number): void {
  for (let done = 0; done < bytes.length;) {
    done += fs.writeSync(fd, bytes, done, bytes.length - done, position === undefined ? null : position + done)
  }
}

/** Writes the bytes [from, to) of a file over themselves, so that its next sync must store them. */
export function rewriteInPlace(fd: number, from: number, to: number): void {
  const buffer = Buffer.allocUnsafe(Math.min(to - from, REWRITE_BYTES))
  for (let at = from; at < to; at += buffer.length) {
    writeAll(fd, buffer.subarray(0, fs.readSync(fd, buffer, 0, Math.min(buffer.length, to - at), at)), at)
  }
}

/** Calls `use` with an open descriptor and closes it. A new file gets FILE_MODE. */
export function withFile<T>(path: string, flags: string | number, use: (fd: number) => T): T {
  const fd = fs.openSync(path, flags, FILE_MODE)
  try {
    return use(fd)
  } finally {
    fs.closeSync(fd)
  }
}

/** Syncs a file's contents, or a directory's entries. */
export function syncPath(path: string): void {
  withFile(path, 'r', fs.fsyncSync)
}

/** Creates a directory and its missing parents. */
export function makeDirectory(path: string): void {
  const target = resolve(path)
  const first = fs.mkdirSync(target, { recursive: true, mode: DIRECTORY_MODE })
  if (first === undefined) return
  for (let made = target; made.length >= first.length; made = dirname(made)) syncPath(dirname(made))
}

/** Renames something whose contents are already synced. */
export function renameDurably(from: string, to: string): void {
  fs.renameSync(from, to)
  syncPath(dirname(to))
}

/**
 * Creates or replaces a file atomically: a crash or an error leaves the old contents or the new. An existing file keeps
 * its mode and, where permitted, its owner; a symbolic link is followed.
 * @param suffix of the temporary file next to it
 */
export function writeFileAtomically(path: string, bytes: Uint8Array, suffix = '.new'): void {
  const old = fs.statSync(path, { throwIfNoEntry: false })
  const target = old === undefined ? path : fs.realpathSync(path)
  const temporary = target + suffix
  fs.rmSync(temporary, { force: true })
  try {
    withFile(temporary, 'wx', fd => {
      if (old !== undefined) copyPermissions(old, fd)
      writeAll(fd, bytes)
      fs.fsyncSync(fd)
    })
    renameDurably(temporary, target)
  } catch (error) {
    fs.rmSync(temporary, { force: true })
    throw error
  }
}

/** Gives an open file the mode of `model`, and its owner if this process may. */
export function copyPermissions(model: fs.Stats, fd: number): void {
  fs.fchmodSync(fd, model.mode & 0o777)
  try {
    fs.fchownSync(fd, model.uid, model.gid)
  } catch (error) {
    if (!hasCode(error, 'EPERM', 'EINVAL')) throw error
  }
}

/** Whether `error` is a system error with one of these codes. */
export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException | undefined)?.code ?? '')
}

/** Whether the file system, or the user's quota on it, is full. Node has no code for EDQUOT. */
export function isOutOfSpace(error: unknown): boolean {
  return hasCode(error, 'ENOSPC') || (error as NodeJS.ErrnoException | undefined)?.errno === -constants.errno.EDQUOT
}
