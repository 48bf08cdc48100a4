// Measures the memory of the process and of its JavaScript heap.

import { openSync, readSync } from 'node:fs'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'

const MIB = 1 << 20
const OLD_SPACE_OPTION = /--max[-_]old[-_]space[-_]size[= ](\d+)/g
/** V8's reported limit includes the young generation: up to this much, and up to half of it. */
const YOUNG_BYTES_MAX = 192 * MIB

const status = Buffer.allocUnsafeSlow(8192)
/** Stays open, so that measuring works when the process is out of descriptors. */
let statusFd: number | undefined

/** RssAnon: resident memory without file pages, which the kernel reclaims on demand. Estimated without /proc. */
export function anonymousBytes(): number {
  try {
    statusFd ??= openSync('/proc/self/status', 'r')
    const text = status.toString('latin1', 0, readSync(statusFd, status, 0, status.length, 0))
    const kib = /RssAnon:\s+(\d+) kB/.exec(text)?.[1]
    if (kib !== undefined) return Number(kib) * 1024
  } catch {
    // The estimate below needs no file.
  }
  const heap = getHeapStatistics()
  return heap.total_physical_size + heap.external_memory
}

/** The size of the old generation at which V8 ends the process. */
export function heapLimitBytes(): number {
  const limit = getHeapStatistics().heap_size_limit
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ')
  const given = Number([...options.matchAll(OLD_SPACE_OPTION)].at(-1)?.[1] ?? 0) * MIB
  return given > 0 ? Math.min(given, limit) : limit - Math.min(YOUNG_BYTES_MAX, limit / 2)
}

/** Of the old generation, garbage included. */
export function heapUsedBytes(): number {
  let bytes = 0
  for (const space of getHeapSpaceStatistics()) if (!space.space_name.startsWith('new_')) bytes += space.space_used_size
  return bytes
}
