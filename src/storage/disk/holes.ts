// Holes: the parts of a file that have no disk blocks and read as zeros.

import { constants as fileConstants, fstatSync } from 'node:fs'
import type { Stats } from 'node:fs'
import { constants } from 'node:os'
import { getSystemErrorName } from 'node:util'
import { withFile } from '../../base/durable-file.js'
import { addon } from '../../native/addon.js'

/** LMDB leaves a few pages unwritten by itself. A file with fewer holes than this is treated as having none. */
export const SPARSE_BYTES_MIN = 1 << 20

/** The unit of Stats.blocks. */
const STAT_BLOCK_BYTES = 512
const PROBE_BYTES = 4096
const { EOPNOTSUPP, ENOSYS, EINVAL, ENXIO } = constants.errno

export function allocatedBytes({ blocks }: Stats): number {
  return blocks * STAT_BLOCK_BYTES
}

/** A file's length minus its allocated bytes. On a compressing file system, the result exceeds the holes. */
export function unallocatedBytes(file: Stats): number {
  const bytes = file.size - allocatedBytes(file)
  return bytes < SPARSE_BYTES_MIN ? 0 : bytes
}

/** Frees the blocks of the bytes [from, to). The file keeps its length. @throws the system's error */
export function punchHole(fd: number, from: number, to: number): void {
  const result = addon.punchHole(fd, from, to - from)
  if (result < 0) throw systemError(result, 'fallocate')
}

/** The first offset at or after `from` that may have blocks, or Infinity. @throws the system's error */
export function nextData(fd: number, from: number): number {
  const result = addon.seekData(fd, from)
  if (result === -ENXIO) return Infinity
  if (result === -EINVAL) return from
  if (result < 0) throw systemError(result, 'lseek')
  return result
}

/** False only if the file system does not support holes. @param path is created if need be, and not changed */
export function canPunchHoles(path: string): boolean {
  try {
    withFile(path, fileConstants.O_WRONLY | fileConstants.O_CREAT, fd => {
      const { size } = fstatSync(fd)
      punchHole(fd, size, size + PROBE_BYTES)
    })
    return true
  } catch (error) {
    return !lacksHoles(error)
  }
}

/** Whether an error of punchHole() means that the file system does not support holes. */
export function lacksHoles(error: unknown): boolean {
  const { errno, syscall } = error as NodeJS.ErrnoException
  return syscall === 'fallocate' && (errno === -EOPNOTSUPP || errno === -ENOSYS || errno === -EINVAL)
}

function systemError(errno: number, syscall: string): NodeJS.ErrnoException {
  const code = getSystemErrorName(errno)
  return Object.assign(new Error(`${syscall} failed with ${code}`), { errno, code, syscall })
}
