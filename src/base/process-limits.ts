// Resource limits that the operating system puts on this process.

import { readFileSync } from 'node:fs'
import { freemem, totalmem } from 'node:os'

/** The soft limit on open files (`ulimit -n`), which Node raises to the hard limit at startup. Infinity if unknown. */
export function openFilesLimit(): number {
  return softLimit(readProc('limits'), 'open files')
}

/** The least of the machine's memory, the cgroup's limit and `ulimit -d`. */
export function memoryLimit(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity, softLimit(readProc('limits'), 'data size'))
}

/** Bytes the process can still allocate within the machine's memory, its cgroup, `ulimit -d` and `ulimit -v`. */
export function availableMemory(): number {
  const limits = readProc('limits')
  const status = readProc('status')
  const used = (field: string): number => Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0) * 1024
  return Math.min(
    freemem(),
    // The cgroup's own usage figure includes file pages, which the kernel reclaims on demand.
    (process.constrainedMemory() || Infinity) - used('RssAnon'),
    softLimit(limits, 'data size') - used('VmData'),
    softLimit(limits, 'address space') - used('VmSize'),
  )
}

function softLimit(limits: string, name: string): number {
  return Number(new RegExp(`^Max ${name}\\s+(\\d+)`, 'm').exec(limits)?.[1] ?? Infinity)
}

function readProc(name: string): string {
  try {
    return readFileSync(`/proc/self/${name}`, 'latin1')
  } catch {
    return ''
  }
}
