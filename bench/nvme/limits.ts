// The limits of the device, which fio finds with a file of its own.

import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { formatNumber } from '../harness/output.js'

export interface Limits {
  readonly writeBytesPerS: number
  /** The higher rate of one job and of several. */
  readonly readsPerS: number
  /** The number of jobs that reached it. */
  readonly readJobs: number
  readonly readsBesideWritesPerS: number
  readonly sequentialReadBytesPerS: number
  /** The mean time of a small write and its sync, by the faster of two methods. */
  readonly syncMs: number
}

type FioJob = Record<'read' | 'write', { readonly iops: number; readonly bw_bytes: number }>

const FILE = 'fio-file'
const RANDOM_READS = '--rw=randread --bs=8k --direct=1 --ioengine=libaio --iodepth=32'
const SEQUENTIAL_READS = '--rw=read --bs=1m --direct=1 --ioengine=libaio --iodepth=8'
const SEQUENTIAL_WRITES = '--rw=write --bs=1m --direct=1 --ioengine=libaio --iodepth=8 --refill_buffers'
const SYNCED_WRITES = '--rw=write --bs=4k --ioengine=psync --fdatasync=1'
const DIRECT_SYNCED_WRITES = '--rw=write --bs=4k --ioengine=psync --direct=1 --sync=1'
const READ_JOBS = { min: 4, max: 16 }

export interface FioPlan {
  readonly fio: string
  readonly dir: string
  readonly fileBytes: number
  /** Of each timed job. */
  readonly seconds: number
  readonly cores: number
}

/** @throws if fio fails */
export async function measureLimits({ fio, dir, fileBytes, seconds, cores }: FioPlan): Promise<Limits> {
  // Without --thread, a job leaves the process group and would outlive an interrupted benchmark.
  const common = ['--thread', '--output-format=json', `--filename=${FILE}`, `--size=${Math.ceil(fileBytes / 2 ** 20)}m`]
  const timed = ['--time_based', `--runtime=${Math.ceil(seconds * 1000)}ms`]
  /** Runs the jobs side by side, and returns the figures of the first. */
  const run = async (duration: string[], ...jobs: string[]): Promise<FioJob> => {
    const args = [...common, ...duration, ...jobs.flatMap((job, i) => [`--name=job${i}`, ...job.split(' ')])]
    const { stdout } = await promisify(execFile)(fio, args, { cwd: dir })
    // Notes may precede the JSON.
    return (JSON.parse(stdout.slice(stdout.indexOf('{'))) as { jobs: FioJob[] }).jobs[0]
  }
  try {
    // This job fills the file, because reads of unwritten blocks do not reach the device.
    const writeBytesPerS = (await run([], `${SEQUENTIAL_WRITES} --end_fsync=1`)).write.bw_bytes
    // The device's write cache is empty now. After unsynced writes, the first sync would pay for them all.
    const syncs = [await run(timed, SYNCED_WRITES), await run(timed, DIRECT_SYNCED_WRITES)]
    const sequentialReadBytesPerS = (await run(timed, SEQUENTIAL_READS)).read.bw_bytes
    // One thread cannot saturate a fast drive.
    const jobs = Math.min(Math.max(cores, READ_JOBS.min), READ_JOBS.max)
    const one = (await run(timed, RANDOM_READS)).read.iops
    const several = (await run(timed, `${RANDOM_READS} --numjobs=${jobs} --group_reporting`)).read.iops
    const beside = await run(timed, RANDOM_READS, `${SEQUENTIAL_WRITES} --end_fsync=1`)
    return {
      writeBytesPerS,
      readsPerS: Math.max(one, several),
      readJobs: several > one ? jobs : 1,
      readsBesideWritesPerS: beside.read.iops,
      sequentialReadBytesPerS,
      syncMs: 1000 / Math.max(...syncs.map(({ write }) => write.iops)),
    }
  } finally {
    rmSync(join(dir, FILE), { force: true })
  }
}

/** One column of values for each measurement. */
export function limitRows(measurements: readonly Limits[]): string[][] {
  const mib = (bytes: number): string => `${formatNumber(bytes, 2 ** 20)} MiB/s`
  const rows: Record<string, (limits: Limits) => string> = {
    'Random reads of 8 KiB, 32 at a time in each job': ({ readsPerS, readJobs }) =>
      `${formatNumber(readsPerS)}/s with ${readJobs} ${readJobs === 1 ? 'job' : 'jobs'}`,
    'One such job beside sequential writes': limits => `${formatNumber(limits.readsBesideWritesPerS)}/s`,
    'Sequential reads of 1 MiB, 8 at a time': limits => mib(limits.sequentialReadBytesPerS),
    'Sequential writes of 1 MiB, 8 at a time': limits => mib(limits.writeBytesPerS),
    'A write of 4 KiB and its sync': ({ syncMs }) => `${formatNumber(syncMs)} ms, ${formatNumber(1000 / syncMs)}/s`,
  }
  return Object.entries(rows).map(([title, format]) => [title, ...measurements.map(format)])
}
