// Maps a file instead of copying it. Fresh memory for a copy costs 2 ms per MiB in page faults, and a mapping a tenth.

import { fstatSync, readFileSync } from 'node:fs'
import { withFile } from '../base/durable-file.js'
import { addon } from './addon.js'

/** The addon's part. */
export interface MappedFileAddon {
  mapFile(fd: number, bytes: number): Buffer | undefined
}

/** Shorter ones are read: a deleted file keeps its room on the disk until its mapping is collected. */
export const MAPPED_BYTES_MIN = 8 << 20

/**
 * As readFileSync(), of a file that nobody else writes to. Writing to the result ends the process, and so does reading
 * a part that was truncated meanwhile.
 */
export function mappedFile(path: string): Buffer {
  return withFile(path, 'r', fd => {
    const { size } = fstatSync(fd)
    // If the mapping cannot be populated, the read reports why.
    return (size < MAPPED_BYTES_MIN ? undefined : addon.mapFile(fd, size)) ?? readFileSync(fd)
  })
}
