// Words for a system error's number, for messages to the operator.

import { getSystemErrorMap } from 'node:util'
import { volumeOf } from './disk/volume.js'

/** @param errno negative, as the system calls of the addon and Node's errors give it */
export function systemErrorText(errno: number): string {
  const [name, text] = getSystemErrorMap().get(errno) ?? [`error ${-errno}`, 'unknown error']
  return `${text} (${name})`
}

export const NO_SPACE = 'No space left on device'
export const MAP_FULL = "The store has reached the address space limit (ulimit -v, or the kernel's)"

/** Whether a text of storeFailureText() means that the store could not grow. */
export function isSpaceFailure(text: string | undefined): boolean {
  return text === NO_SPACE || text === MAP_FULL
}

/** Less room than this is none: what could not be written was larger. */
const ROOM_BYTES_MIN = 1 << 20

/**
 * Why LMDB could not write to `directory`. A full disk takes a part of what is written, and LMDB then complains of the
 * device: that would send the operator the wrong way.
 */
export function storeFailureText(error: unknown, dir: string): string {
  const text = error instanceof Error ? error.message : String(error)
  if (text.startsWith(NO_SPACE) || text.startsWith('Disk quota exceeded')) return NO_SPACE
  if (text.startsWith('MDB_MAP_FULL')) return MAP_FULL
  if (!text.startsWith('Input/output error')) return text
  return volumeOf(dir).freeBytes < ROOM_BYTES_MIN ? NO_SPACE : text
}
