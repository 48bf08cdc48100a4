// The signs that a measurement was disturbed.

import { formatNumber } from '../harness/output.js'
import { CASES } from './cases.js'
import type { Limits } from './limits.js'
import type { Load } from './load.js'
import type { NvmeRun, Result } from './results.js'

export interface Doubt {
  readonly sign: 'cpu' | 'steal' | 'disk' | 'drift' | 'share'
  /** Orders the doubts of one sign. */
  readonly size: number
  /** A clause. */
  readonly text: string
}

/** Stands beside a disturbed figure. */
export const MARK = '†'
/** Two runs on a quiet machine differ by up to this factor. */
export const NOISE = 1.2

const MIB = 2 ** 20
/** Each threshold has an absolute part, which keeps the counters' coarseness out of short steps. */
const CPU_MAX = { share: 0.1, seconds: 1 }
/** Serving the benchmark's own I/O makes a hypervisor steal some time. */
const STEAL_SHARE_MAX = 0.2
const DISK_MAX = { bytesPerS: 20 * MIB, bytes: 128 * MIB }
/** The file system adds its metadata to what a process writes. */
const WRITE_AMPLIFICATION = 1.25
/** Short runs of fio on a virtual disk vary widely. */
const DRIFT_MAX = 2
const STEADY_LIMITS: Readonly<Record<string, (limits: Limits) => number>> = {
  'random reads': limits => limits.readsPerS,
  'sequential reads': limits => limits.sequentialReadBytesPerS,
  syncs: limits => 1 / limits.syncMs,
}

const percent = (share: number): string => `${formatNumber(Math.round(100 * share))} %`

/** @param isSynced each sync makes the file system write its journal, so foreign writes cannot be told apart */
function doubtsAboutLoad(load: Load | undefined, isSynced: boolean): Doubt[] {
  if (load === undefined) return []
  const doubts: Doubt[] = []
  const taken = (sign: Doubt['sign'], who: string, seconds: number, shareMax: number): void => {
    const size = Math.min(seconds / load.seconds / load.cores, 1)
    if (size <= shareMax || seconds <= CPU_MAX.seconds) return
    doubts.push({ sign, size, text: `${who} took ${percent(size)} of the CPU` })
  }
  taken('cpu', 'other processes', load.userSeconds - load.ownUserSeconds, CPU_MAX.share)
  taken('steal', 'the hypervisor', load.stolenSeconds, STEAL_SHARE_MAX)
  const written = isSynced ? 0 : load.writtenBytes - WRITE_AMPLIFICATION * load.ownWrittenBytes
  const bytes = Math.max(load.readBytes - load.ownReadBytes, 0) + Math.max(written, 0)
  const size = bytes / load.seconds
  if (bytes > DISK_MAX.bytes && size > DISK_MAX.bytesPerS) {
    doubts.push({ sign: 'disk', size, text: `other processes used the disk at ${formatNumber(size, MIB)} MiB/s` })
  }
  return doubts
}

function driftOf({ limits: [before, after] }: NvmeRun, names = Object.keys(STEADY_LIMITS)): Doubt[] {
  if (after === undefined) return []
  return names.flatMap((name): Doubt[] => {
    const ratio = STEADY_LIMITS[name](after) / STEADY_LIMITS[name](before)
    const size = Math.max(ratio, 1 / ratio)
    const text = `the device's ${name} were ${size.toFixed(1)} times ${ratio > 1 ? 'faster' : 'slower'} after the cases`
    return size > DRIFT_MAX ? [{ sign: 'drift', size, text }] : []
  })
}

export function doubtsAboutLimits(run: NvmeRun): Doubt[] {
  // fio saturates a virtual disk, which alone can cause any amount of steal time.
  const during = run.limits.flatMap(({ load }, i) =>
    doubtsAboutLoad(load && { ...load, stolenSeconds: 0 }, true).map(doubt => ({
      ...doubt,
      text: `${doubt.text} in fio's ${i === 0 ? 'first' : 'last'} run`,
    })),
  )
  return [...during, ...driftOf(run)]
}

/** Of the best limit that was measured; NaN if there is none. */
export function deviceShareOf({ limits }: NvmeRun, { name, figures }: Result): number {
  const { bound } = CASES[name]
  return bound && figures && limits.length > 0 ? Math.min(...limits.map(each => bound.shareOf(figures, each))) : NaN
}

export function doubtsAbout(run: NvmeRun, result: Result): Doubt[] {
  const { bound, isSynced = false } = CASES[result.name]
  const doubts = doubtsAboutLoad(result.load, isSynced)
  const size = deviceShareOf(run, result)
  if (size > NOISE) {
    doubts.push({
      sign: 'share',
      size,
      text: `a share of ${percent(size)} of the device's ${bound!.limit} is impossible`,
    })
  }
  // Only a result that has a share rests on the device.
  if (Number.isNaN(size)) return doubts
  return [...doubts, ...driftOf(run, isSynced ? ['syncs'] : ['random reads', 'sequential reads'])]
}
