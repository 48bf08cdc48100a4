// The bytes of a file without a copy: fresh memory for one costs 2 ms a MiB in faults, a mapping of what the kernel has
// a tenth of that.

import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { addon } from './addon.js'

/** The addon's part. */
export interface MappedFileAddon {
  mapFile(fd: number, bytes: number): Buffer | undefined
}

/** Shorter ones are read: a deleted file keeps its room on the disk until its mapping is collected. */
export const MAPPED_BYTES_MIN = 8 << 20

/**
 * As readFileSync(), of a file that nobody else writes to. A look at what is cut off the file afterwards ends the
 * process.
 */
export function mappedFile(path: string): Buffer {
  const fd = openSync(path, 'r')
  try {
    const { size } = fstatSync(fd)
    // Where the device does not give all of it, the read says why.
    return (size < MAPPED_BYTES_MIN ? undefined : addon.mapFile(fd, size)) ?? readFileSync(fd)
  } finally {
    closeSync(fd)
  }
}
