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

/** The options of a fio job that makes random direct reads of 8 KiB, 32 at a time. */
export const RANDOM_READS = '--rw=randread --bs=8k --direct=1 --ioengine=libaio --iodepth=32'

type FioJob = Record<'read' | 'write', { readonly iops: number; readonly bw_bytes: number }>
/** Runs jobs side by side, for `seconds` or else once over the file. @throws if fio fails */
type RunFio = (seconds: number | undefined, ...jobs: string[]) => FioJob[]

/** Lets `work` run fio on a new file in `dir`, which is removed afterwards. */
export function withFioFile<T>(fio: string, dir: string, fileBytes: number, work: (run: RunFio) => T): T {
  const name = 'fio-file'
  // Without --thread, a job leaves the process group and would outlive an interrupted benchmark.
  const common = ['--thread', '--output-format=json', `--filename=${name}`, `--size=${Math.ceil(fileBytes / 2 ** 20)}m`]
  const run: RunFio = (seconds, ...jobs) => {
    const time = seconds === undefined ? [] : ['--time_based', `--runtime=${Math.ceil(seconds * 1000)}ms`]
    const args = [...common, ...time, ...jobs.flatMap((job, i) => [`--name=job${i}`, ...job.split(' ')])]
    const report = execFileSync(fio, args, { cwd: dir, encoding: 'utf8', stdio: 'pipe' })
    // Notes may precede the JSON.
    return (JSON.parse(report.slice(report.indexOf('{'))) as { jobs: FioJob[] }).jobs
  }
  try {
    return work(run)
  } finally {
    rmSync(join(dir, name), { force: true })
  }
}
