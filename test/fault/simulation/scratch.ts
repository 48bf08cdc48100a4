// Where a simulation keeps its data directories.

import { existsSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'

const MEMORY_DISK = '/dev/shm'

/** LMDB syncs each commit, which costs nothing in memory. */
export function scratchParent(): string {
  const space = existsSync(MEMORY_DISK) ? statfsSync(MEMORY_DISK) : undefined
  return space !== undefined && space.bavail * space.bsize > 2 ** 31 ? MEMORY_DISK : tmpdir()
}
