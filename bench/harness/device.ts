// Measures the block device: what is written to it, and how fast it reads.

import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** The unit of the kernel's block statistics, whatever the device's sector size. */
const SECTOR_BYTES = 512
const WRITTEN_SECTORS_FIELD = 6

/** Writes out what is dirty on the file system of `path`. */
export function flushFileSystem(path: string): void {
  execFileSync('sync', ['--file-system', path])
}

/**
 * Since boot, by all processes: a process's own counter charges a whole folio for each dirtied page. NaN if `path` is
 * not directly on a block device, as on tmpfs, overlayfs or btrfs.
 */
export function deviceWrittenBytes(path: string): number {
  const device = statSync(path, { bigint: true }).dev
  // Linux keeps 12 bits of the major number between the low 8 and the high 12 bits of the minor.
  const [major, minor] = [(device >> 8n) & 0xfffn, (device & 0xffn) | ((device >> 20n) << 8n)]
  const file = `/sys/dev/block/${major}:${minor}/stat`
  if (!existsSync(file)) return NaN
  return Number(readFileSync(file, 'latin1').match(/\d+/g)![WRITTEN_SECTORS_FIELD]) * SECTOR_BYTES
}

/** Random direct reads of 8 KiB a second, 32 at a time, from a new file in `dir`. @throws if fio fails */
export function randomReadsPerS(fio: string, dir: string, fileBytes: number, seconds: number): number {
  const name = 'random-reads'
  const file = [`--name=${name}`, `--filename=${name}`, `--size=${Math.ceil(fileBytes / 2 ** 20)}m`]
  const load = '--rw=randread --bs=8k --direct=1 --ioengine=libaio --iodepth=32 --time_based'.split(' ')
  const args = [...file, ...load, `--runtime=${Math.ceil(seconds * 1000)}ms`, '--output-format=json']
  try {
    const report = execFileSync(fio, args, { cwd: dir, encoding: 'utf8', stdio: 'pipe' })
    return (JSON.parse(report) as { jobs: { read: { iops: number } }[] }).jobs[0].read.iops
  } finally {
    rmSync(join(dir, name), { force: true })
  }
}
