// What a process costs, read from /proc.

import { readdirSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'

/** USER_HZ of Linux, the unit of /proc/<pid>/stat. */
export const CLOCK_TICKS_PER_S = 100

/**
 * Live threads are counted in nanoseconds, but exited ones only in the process total, which is rounded down to ticks.
 * Keeping the largest difference seen for each process keeps that rounding out of short measurements.
 */
const exitedThreadSeconds = new Map<string, number>()

/** Processor time of a process' threads and of its children, such as the one that rewrites Redis' log; seconds. */
export function cpuSecondsOf(pid: number): number {
  const { id, own, endedChildren } = statSeconds(pid)
  let seconds = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    seconds += unlessGone(() => parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1')) / 1e9, 0)
  }
  const exitedThreads = Math.max(exitedThreadSeconds.get(id) ?? 0, own - seconds)
  exitedThreadSeconds.set(id, exitedThreads)
  seconds += exitedThreads + endedChildren
  for (const child of childrenOf(pid)) seconds += unlessGone(() => cpuSecondsOf(child), 0)
  return seconds
}

/** For how long the first thread of a process has run, and for how long it was ready to run but had no core. */
export function mainThreadSeconds(pid: number): Record<'running' | 'runnable', number> {
  const text = unlessGone(() => readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1'), '0 0')
  const [running, runnable] = text.split(' ').map(nanoseconds => Number(nanoseconds) / 1e9)
  return { running, runnable }
}

/** Of this process and its children that have ended, such as redis-benchmark; the servers have not. */
export function ownCpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6 + statSeconds(process.pid).endedChildren
}

/** For how long, since the machine was started, a core of it was ready to run and its host ran something else. */
export function stolenSeconds(): number {
  const ticks = Number(readFileSync('/proc/stat', 'latin1').split(/ +/, 9)[8])
  return ticks / CLOCK_TICKS_PER_S / availableParallelism()
}

function statSeconds(pid: number): { id: string; own: number; endedChildren: number } {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const userAndSystem = (at: number): number => (Number(fields[at]) + Number(fields[at + 1])) / CLOCK_TICKS_PER_S
  return { id: `${pid} started ${fields[19]}`, own: userAndSystem(11), endedChildren: userAndSystem(13) }
}

/** 0 once the process has exited. */
export function procField(pid: number, file: string, name: string): number {
  const text = unlessGone(() => readFileSync(`/proc/${pid}/${file}`, 'latin1'), '')
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1] ?? 0)
}

export function childrenOf(pid: number): number[] {
  const listed = unlessGone(() => readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1'), '')
  return (listed.match(/\d+/g) ?? []).map(Number)
}

export function unlessGone<T>(look: () => T, otherwise: T): T {
  try {
    return look()
  } catch (error) {
    // The files of a zombie belong to root.
    if (['ENOENT', 'ESRCH', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return otherwise
    throw error
  }
}

/** Anonymous resident memory, without that of its children; 0 once it has exited. */
export function rssAnonBytesOf(pid: number): number {
  return procField(pid, 'status', 'RssAnon') * 1024
}
