// The limits of the device, which fio finds with a file of its own.

import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'

export interface Limits {
  readonly writeBytesPerS: number
  readonly readsPerS: number
  readonly readBytesPerS: number
  readonly readsBesideWritesPerS: number
  readonly sequentialReadBytesPerS: number
  /** The mean time of a small write and its sync. */
  readonly syncMs: number
}

type FioJob = Record<'read' | 'write', { readonly iops: number; readonly bw_bytes: number }>

const FILE = 'fio-file'
const RANDOM_READS = '--rw=randread --bs=8k --direct=1 --ioengine=libaio --iodepth=32'
const SEQUENTIAL_READS = '--rw=read --bs=1m --direct=1 --ioengine=libaio --iodepth=8'
const SEQUENTIAL_WRITES = '--rw=write --bs=1m --direct=1 --ioengine=libaio --iodepth=8 --refill_buffers'
const SYNCED_WRITES = '--rw=write --bs=4k --ioengine=psync --fdatasync=1'

/** @throws if fio fails */
export function measureLimits(fio: string, dir: string, fileBytes: number, seconds: number): Limits {
  // Without --thread, a job leaves the process group and would outlive an interrupted benchmark.
  const common = ['--thread', '--output-format=json', `--filename=${FILE}`, `--size=${Math.ceil(fileBytes / 2 ** 20)}m`]
  const timed = ['--time_based', `--runtime=${Math.ceil(seconds * 1000)}ms`]
  /** Runs the jobs side by side, and returns the figures of the first. */
  const run = (duration: string[], ...jobs: string[]): FioJob => {
    const args = [...common, ...duration, ...jobs.flatMap((job, i) => [`--name=job${i}`, ...job.split(' ')])]
    const report = execFileSync(fio, args, { cwd: dir, encoding: 'utf8', stdio: 'pipe' })
    // Notes may precede the JSON.
    return (JSON.parse(report.slice(report.indexOf('{'))) as { jobs: FioJob[] }).jobs[0]
  }
  try {
    // This job fills the file, because reads of unwritten blocks do not reach the device.
    const writeBytesPerS = run([], `${SEQUENTIAL_WRITES} --end_fsync=1`).write.bw_bytes
    const { iops: readsPerS, bw_bytes: readBytesPerS } = run(timed, RANDOM_READS).read
    const readsBesideWritesPerS = run(timed, RANDOM_READS, SEQUENTIAL_WRITES).read.iops
    const sequentialReadBytesPerS = run(timed, SEQUENTIAL_READS).read.bw_bytes
    const syncMs = 1000 / run(timed, SYNCED_WRITES).write.iops
    return { writeBytesPerS, readsPerS, readBytesPerS, readsBesideWritesPerS, sequentialReadBytesPerS, syncMs }
  } finally {
    rmSync(join(dir, FILE), { force: true })
  }
}
