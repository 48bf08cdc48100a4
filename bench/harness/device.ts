// Measures what is written to the block device.

import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'

/** The unit of the kernel's block statistics, whatever the device's sector size. */
const SECTOR_BYTES = 512
const WRITTEN_SECTORS_FIELD = 6

/** Writes out what is dirty on the file system of `path`. */
export function flushFileSystem(path: string): void {
  execFileSync('sync', ['--file-system', path])
}

/** As 'major:minor'. Linux keeps 12 bits of the major number between the low 8 and the high 12 bits of the minor. */
export function deviceNumbers(device: bigint): string {
  return `${(device >> 8n) & 0xfffn}:${(device & 0xffn) | ((device >> 20n) << 8n)}`
}

/**
 * Since boot, by all processes: a process's own counter charges a whole folio for each dirtied page. NaN if `path` is
 * not directly on a block device, as on tmpfs, overlayfs or btrfs.
 */
export function deviceWrittenBytes(path: string): number {
  const file = `/sys/dev/block/${deviceNumbers(statSync(path, { bigint: true }).dev)}/stat`
  if (!existsSync(file)) return NaN
  return Number(readFileSync(file, 'latin1').match(/\d+/g)![WRITTEN_SECTORS_FIELD]) * SECTOR_BYTES
}
