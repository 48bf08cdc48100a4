// Resource limits that the operating system puts on this process.

import { readFileSync } from 'node:fs'
import { freemem, totalmem } from 'node:os'
import { CgroupMemory } from './cgroup-memory.js'
import { UsageError } from './errors.js'

const MIB = 1 << 20
/** What an empty server maps for its threads, heaps and buffers. */
const START_BYTES = 128 * MIB

const cgroup = new CgroupMemory(readText)

/** The soft limit on open files (`ulimit -n`), which Node raises to the hard limit at startup. Infinity if unknown. */
export function openFilesLimit(): number {
  return softLimit(readProc('limits'), 'open files')
}

/** The least of the machine's memory, the limits of the cgroups, and what `ulimit -d` leaves for memory in use. */
export function memoryLimit(): number {
  const cgroups = cgroup.limits(process.constrainedMemory()).map(({ limitBytes }) => limitBytes)
  const status = readProc('status')
  // `ulimit -d` also counts unused mappings, such as the 512 MiB that Node reserves for compiled code.
  const unusedBytes = Math.max(statusBytes(status, 'VmData') - statusBytes(status, 'RssAnon'), 0)
  return Math.min(totalmem(), ...cgroups, softLimit(readProc('limits'), 'data size') - unusedBytes)
}

/** @throws UsageError if a server would crash at its start under `ulimit -d` */
export function requireDataRoom(): void {
  const [limit, mapped] = [softLimit(readProc('limits'), 'data size'), statusBytes(readProc('status'), 'VmData')]
  if (limit - mapped >= START_BYTES) return
  const [limitMib, mappedMib] = [limit, mapped].map(bytes => Math.round(bytes / MIB))
  throw new UsageError(
    `The data limit (ulimit -d) of ${limitMib} MiB is too low, because Node ${process.versions.node} already maps ` +
      `${mappedMib} MiB. Allow that much plus twice the memory-budget.`,
  )
}

/** Bytes the process can still allocate within the machine's memory, its cgroup, `ulimit -d` and `ulimit -v`. */
export function availableMemory(): number {
  const limits = readProc('limits')
  const status = readProc('status')
  const used = (field: string): number => statusBytes(status, field)
  // A cgroup's statistics lag behind those of the process.
  const cgroups = cgroup
    .limits(process.constrainedMemory())
    .map(({ limitBytes, usedBytes }) => limitBytes - Math.max(usedBytes, used('RssAnon')))
  return Math.min(
    freemem(),
    ...cgroups,
    softLimit(limits, 'data size') - used('VmData'),
    softLimit(limits, 'address space') - used('VmSize'),
  )
}

/** Memory that holds nothing, not even cached files, within the machine and the cgroups. */
export function unusedMemory(): number {
  return Math.min(statusBytes(readText('/proc/meminfo'), 'MemFree'), cgroup.unusedBytes())
}

/** What `ulimit -v` leaves; Infinity without it. */
export function spareAddressSpace(): number {
  return softLimit(readProc('limits'), 'address space') - statusBytes(readProc('status'), 'VmSize')
}

function statusBytes(status: string, field: string): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0) * 1024
}

function softLimit(limits: string, name: string): number {
  return Number(new RegExp(`^Max ${name}\\s+(\\d+)`, 'm').exec(limits)?.[1] ?? Infinity)
}

function readProc(name: string): string {
  return readText(`/proc/self/${name}`)
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
