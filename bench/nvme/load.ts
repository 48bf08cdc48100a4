// What the machine did during a step, and how much of that the benchmark and its descendants did.

import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { CLOCK_TICKS_PER_S, unlessGone } from '../harness/processes.js'
import { allowedCores } from './host.js'
import type { Host } from './host.js'

/** Of the allowed cores, and of the directory's disk. */
export interface Load {
  readonly seconds: number
  readonly cores: number
  readonly stolenSeconds: number
  /** Only user time is compared: kernel threads have none, and they work for the benchmark too. */
  readonly userSeconds: number
  readonly ownUserSeconds: number
  readonly readBytes: number
  readonly ownReadBytes: number
  readonly writtenBytes: number
  readonly ownWrittenBytes: number
}

type Counters = Record<Exclude<keyof Load, 'cores'>, number>
type Read = (path: string) => string

const SAMPLE_MS = 250
const SECTOR_BYTES = 512
const PAIRS = [
  ['userSeconds', 'ownUserSeconds'],
  ['readBytes', 'ownReadBytes'],
  ['writtenBytes', 'ownWrittenBytes'],
] as const

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + (value || 0), 0)
const numbersIn = (text: string): number[] => (text.match(/\d+/g) ?? []).map(Number)

function treeOf(pid: number, read: Read): number[] {
  return [pid, ...numbersIn(read(`proc/${pid}/task/${pid}/children`)).flatMap(child => treeOf(child, read))]
}

function countersOf({ disks, device }: Host, cores: readonly number[], read: Read): Counters {
  const times = read('proc/stat')
    .split('\n')
    .filter(line => /^cpu\d/.test(line))
    .map(numbersIn)
    .filter(([core]) => cores.includes(core))
  // A RAID's members also write copies and parity, so there only the array itself can be compared.
  const disk = numbersIn(read(`sys/class/block/${disks.length === 1 ? disks[0].name : basename(device ?? '-')}/stat`))
  // A process's counters include those of the children that it has waited for.
  const own = treeOf(process.pid, read).map(pid => {
    const [stat, io] = [read(`proc/${pid}/stat`), read(`proc/${pid}/io`)]
    const fields = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .map(Number)
    const bytes = (name: string): number => Number(new RegExp(`^${name}_bytes: (\\d+)`, 'm').exec(io)?.[1])
    return { ticks: fields[11] + fields[13], read: bytes('read'), written: bytes('write') }
  })
  // Without the kernel's I/O accounting, all of the disk's traffic would seem foreign.
  const sectorBytes = Number.isNaN(own[0].read) ? 0 : SECTOR_BYTES
  return {
    seconds: performance.now() / 1000,
    stolenSeconds: sum(times.map(ticks => ticks[8])) / CLOCK_TICKS_PER_S,
    userSeconds: sum(times.map(([, user, nice]) => user + nice)) / CLOCK_TICKS_PER_S,
    ownUserSeconds: sum(own.map(({ ticks }) => ticks)) / CLOCK_TICKS_PER_S,
    readBytes: (disk[2] ?? 0) * sectorBytes,
    ownReadBytes: sum(own.map(each => each.read)),
    writtenBytes: (disk[6] ?? 0) * sectorBytes,
    ownWrittenBytes: sum(own.map(({ written }) => written)),
  }
}

/** @param root where /proc and /sys are */
export async function watchLoad<T>(host: Host, work: () => Promise<T>, root = '/'): Promise<[result: T, load: Load]> {
  const read: Read = path => unlessGone(() => readFileSync(join(root, path), 'latin1'), '')
  const cores = allowedCores(root)
  const first = countersOf(host, cores, read)
  const totals = Object.fromEntries(Object.keys(first).map(name => [name, 0])) as Counters
  let last = first
  const sample = (): void => {
    const now = countersOf(host, cores, read)
    for (const [all, own] of PAIRS) {
      // An orphan has taken its counters with it, so the benchmark's part of this interval is unknown.
      if (now[own] < last[own]) continue
      totals[all] += now[all] - last[all]
      totals[own] += now[own] - last[own]
    }
    last = now
  }
  const timer = setInterval(sample, SAMPLE_MS)
  const result = await work().finally(() => clearInterval(timer))
  sample()
  const [seconds, stolenSeconds] = [last.seconds - first.seconds, last.stolenSeconds - first.stolenSeconds]
  return [result, { ...totals, seconds, stolenSeconds, cores: host.cores }]
}
