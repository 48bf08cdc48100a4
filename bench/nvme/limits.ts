// The limits of the device, which fio finds with a file of its own.

import { RANDOM_READS, withFioFile } from '../harness/device.js'

export interface Limits {
  readonly writeBytesPerS: number
  readonly readsPerS: number
  readonly readBytesPerS: number
  readonly readsBesideWritesPerS: number
  /** The mean time of a small write and its sync. */
  readonly syncMs: number
}

const SEQUENTIAL_WRITES = '--rw=write --bs=1m --direct=1 --ioengine=libaio --iodepth=8 --refill_buffers'
const SYNCED_WRITES = '--rw=write --bs=4k --ioengine=psync --fdatasync=1'

/** @throws if fio fails */
export function measureLimits(fio: string, dir: string, fileBytes: number, seconds: number): Limits {
  return withFioFile(fio, dir, fileBytes, run => {
    // This job fills the file, because reads of unwritten blocks do not reach the device.
    const [writes] = run(undefined, `${SEQUENTIAL_WRITES} --end_fsync=1`)
    const [reads] = run(seconds, RANDOM_READS)
    const [beside] = run(seconds, RANDOM_READS, SEQUENTIAL_WRITES)
    const [synced] = run(seconds, SYNCED_WRITES)
    return {
      writeBytesPerS: writes.write.bw_bytes,
      readsPerS: reads.read.iops,
      readBytesPerS: reads.read.bw_bytes,
      readsBesideWritesPerS: beside.read.iops,
      syncMs: 1000 / synced.write.iops,
    }
  })
}
